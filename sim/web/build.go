package web

import (
	"bytes"
	"compress/gzip"
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"

	"praetor/sim/bugs"
	"praetor/sim/command"
	"praetor/sim/internal/former"
	"praetor/sim/random"
	"praetor/sim/scenario"
	"praetor/sim/web/play"
)

// assets lists glob patterns for the site's scripts and styles.
var assets = []string{
	"sim/web/page/*.js", "sim/web/page/*.css", "sim/web/page/vendor/*",
	"sim/story/*.js", "sim/story/*.css", "ui/page/vendor/*", "ui/page/icon.svg",
}

// welcomeScenario is the start page's scenario. It has no expectations, so any fault
// can be added to it. It is run at build time, so the first diagram does not have to
// wait for the WebAssembly program.
//
//go:embed welcome.txt
var welcomeScenario string

// build builds the site.
func build(ctx context.Context, out io.Writer) (site, error) {
	var env struct{ GOMOD, GOROOT string }
	text, err := exec.CommandContext(ctx, "go", "env", "-json", "GOMOD", "GOROOT").Output()
	if err == nil {
		err = json.Unmarshal(text, &env)
	}
	if err != nil {
		return nil, fmt.Errorf("the go command is needed to compile the simulator: %w", err)
	}
	s := site{".nojekyll": nil} // keeps GitHub Pages from converting the Markdown files
	if err := s.addSources(os.DirFS(filepath.Dir(env.GOMOD))); err != nil {
		return nil, fmt.Errorf("run this command in a checkout of praetor: %w", err)
	}
	if s["wasm_exec.js"], err = os.ReadFile(filepath.Join(env.GOROOT, "lib", "wasm", "wasm_exec.js")); err != nil {
		return nil, err
	}
	fmt.Fprintln(out, "compiling the simulator to WebAssembly; the first time takes a minute or two")
	missing, err := s.addProgram(ctx)
	if err != nil {
		return nil, err
	}
	return s, s.addContents(missing)
}

// addSources adds the files that the site takes from the repository.
func (s site) addSources(repo fs.FS) (err error) {
	if s["index.html"], err = fs.ReadFile(repo, "sim/web/page/index.html"); err != nil {
		return err
	}
	for _, pattern := range assets {
		names, _ := fs.Glob(repo, pattern) // only a malformed pattern is an error
		for _, name := range names {
			if s[name], err = fs.ReadFile(repo, name); err != nil {
				return err
			}
		}
	}
	s.addLinked(repo, "docs/README.md")
	return nil
}

var markdownLink = regexp.MustCompile(`\]\(([^)#:\s]+)[)#]`)

// addLinked adds a file and, if it is Markdown, every file that it links to. It skips
// targets that are not files in the repository, such as directories. The site shows
// links to those as plain text.
func (s site) addLinked(repo fs.FS, name string) {
	if _, ok := s[sitePath(name)]; ok {
		return
	}
	content, err := fs.ReadFile(repo, name)
	if err != nil {
		return
	}
	s[sitePath(name)] = content
	if path.Ext(name) == ".md" {
		for _, m := range markdownLink.FindAllSubmatch(content, -1) {
			s.addLinked(repo, path.Join(path.Dir(name), string(m[1])))
		}
	}
}

// sitePath returns a file's path in the site. Go files get a .txt suffix; otherwise "go
// build ./..." would compile a site that was written into the checkout.
func sitePath(name string) string {
	if path.Ext(name) == ".go" {
		return name + ".txt"
	}
	return name
}

// addProgram compiles the simulator. It returns the planted bugs that were left out.
func (s site) addProgram(ctx context.Context) (missing []string, err error) {
	dir, err := os.MkdirTemp("", "praetor-web-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	file := filepath.Join(dir, "sim.wasm")
	if missing, err = bugs.BuildWasm(ctx, file, "./sim/web/wasm"); err != nil {
		return nil, err
	}
	program, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	_, err = z.Write(program)
	err = errors.Join(err, z.Close())
	s[programFile] = packed.Bytes()
	return missing, err
}

// addContents adds contents.json, which lists what the reader can choose from.
func (s site) addContents(missingBugs []string) error {
	planted, err := bugs.All()
	if err != nil {
		return err
	}
	generated := command.Topic{Heading: "random: scenarios generated from the seed"}
	for i := range random.Focuses {
		generated.Lines = append(generated.Lines, random.Scenario(random.Focus(i), 1).Name)
	}
	s["contents.json"], err = json.Marshal(map[string]any{
		"scenarios": append(scenario.Names(), generated.Lines...),
		"topics":    append(command.Topics(), generated),
		"bugs":      slices.DeleteFunc(planted, func(b bugs.Bug) bool { return slices.Contains(missingBugs, b.Name) }),
		"renamed":   former.RenamedFiles(),
		"welcome":   play.Run(play.Request{Text: welcomeScenario, Seed: "1"}),
		"steps":     scenario.Usage(),
		"files":     slices.Sorted(maps.Keys(s)),
	})
	return err
}
