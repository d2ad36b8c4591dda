package bugs

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
)

// Build builds a simulator that contains all bugs, each disabled, and writes it to the
// file out. It uses the module in the working directory. An environment variable
// selects the bug to enable:
//
//	PRAETOR_PLANTED=commits-an-old-term ./planted run story.txt -seed 7
//
// Build returns the names of the bugs that it left out: those that change more than
// function bodies, and those that no longer apply.
func Build(ctx context.Context, out string) (missing []string, err error) {
	return buildAll(ctx, "", out, nativeTarget)
}

// BuildWasm is like [Build], but compiles the main package pkg for a browser.
func BuildWasm(ctx context.Context, out, pkg string) (missing []string, err error) {
	return buildAll(ctx, "", out, target{pkg: pkg, env: []string{"GOOS=js", "GOARCH=wasm"}})
}

func buildAll(ctx context.Context, dir, out string, t target) (missing []string, err error) {
	all, err := load(dir)
	if err != nil {
		return nil, err
	}
	bld, err := newBuilder(ctx)
	if err != nil {
		return nil, err
	}
	defer bld.close()
	all = slices.DeleteFunc(all, func(b Bug) bool {
		_, err := b.Plant(bld.read)
		if err != nil {
			missing = append(missing, b.Name)
		}
		return err != nil
	})
	files, unmerged, err := merge(all, bld.read)
	if err != nil {
		return nil, err
	}
	for _, b := range unmerged {
		missing = append(missing, b.Name)
	}
	if out, err = filepath.Abs(out); err != nil {
		return nil, fmt.Errorf("bugs: %w", err)
	}
	_, err = bld.buildTo(ctx, out, files, t)
	return missing, err
}
