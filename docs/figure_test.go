package docs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"praetor/internal/dev/script"
)

var (
	figureLine    = regexp.MustCompile(`^!\[[^\]]+\]\((figures/[a-z0-9-]+\.svg)\)$`)
	figureCommand = regexp.MustCompile(`^<!-- (?:go run \./cmd/sim|PRAETOR_PLANTED=([a-z0-9-]+) ./planted) ((?:run|small) .+) -svg docs/(figures/[a-z0-9-]+\.svg) -->$`)
)

// A figure is an image on a page together with the command that generates it:
//
//	<!-- go run ./cmd/sim run first-run -seed 1 -svg docs/figures/first-run.svg -->
//	![What the picture shows.](figures/first-run.svg)
type figure struct {
	pos        string   // "file:line" of the image
	name       string   // image path, relative to the page
	bug        string   // planted bug to enable, if any
	args       []string // arguments to "sim", excluding -svg
	logsScript string   // if set, draw this script's logs instead; args selects the columns
}

// findFigures returns the figures on a page. It reports a problem for each image
// without a matching command and each command without an image.
func findFigures(p *page) (figs []figure, problems []string) {
	prose := p.prose()
	wantImage, bug, logsScript := "", "", "" // from the command on the previous line
	var args []string
	for i, line := range prose {
		fail := func(format string, args ...any) {
			problems = append(problems, fmt.Sprintf("%s:%d: ", p.file, i+1)+fmt.Sprintf(format, args...))
		}
		m := figureLine.FindStringSubmatch(line)
		switch {
		case m == nil && wantImage != "":
			fail("figure %s must directly follow the command that generates it", wantImage)
		case m == nil && strings.Contains(inlineCode.ReplaceAllString(line, ""), "](figures/"):
			fail("a figure must be on its own line, as ![description](figures/NAME.svg), below the command that generates it")
		case m != nil && m[1] != wantImage:
			fail("figure %s must be preceded by <!-- go run ./cmd/sim run ... -svg docs/%s -->", m[1], m[1])
		case m != nil:
			figs = append(figs, figure{fmt.Sprintf("%s:%d", p.file, i+1), m[1], bug, args, logsScript})
		}
		wantImage = ""
		if m := figureCommand.FindStringSubmatch(line); m != nil {
			bug, args, wantImage, logsScript = m[1], strings.Fields(m[2]), m[3], ""
		} else if m := logsCommand.FindStringSubmatch(line); m != nil {
			logsScript, args, wantImage, bug = m[1], strings.Fields(m[2]), m[3], ""
		}
	}
	return figs, problems
}

// TestFigures regenerates all figures without running the pages' console blocks. It
// requires -rewrite and is the fastest way to update the figures.
func TestFigures(t *testing.T) {
	if !script.Rewriting() {
		t.Skip("without -rewrite, TestBook checks the figures")
	}
	bin, err := programs()
	if err != nil {
		t.Fatal(err)
	}
	c := &checker{t: t, root: root, rewrite: script.Rewriting()}
	for _, file := range listPages(t) {
		p, err := readPage(file)
		if err != nil {
			t.Fatal(err)
		}
		figs, _ := findFigures(p) // TestBook reports the problems
		if len(figs) == 0 {
			continue
		}
		sh := newShell(t, bin, commandTimeout)
		for _, b := range p.blocks {
			if name := b.option("file"); name != "" {
				if err := sh.saveFile(name, b.body); err != nil {
					t.Fatal(err)
				}
			}
		}
		for _, f := range figs {
			if err := c.checkFigure(p, f, sh); err != nil {
				t.Errorf("%s: %v", f.pos, err)
			}
		}
	}
}

// checkFigure generates a figure and compares it with its file, or updates the file if
// c.rewrite is set. A failing simulation is drawn up to the point of failure.
func (c *checker) checkFigure(p *page, f figure, sh *shell) error {
	generated, err := f.draw(sh)
	if err != nil {
		return fmt.Errorf("figure %s: %w", f.name, err)
	}
	if err := checkLegible(generated); err != nil {
		return fmt.Errorf("figure %s: %w", f.name, err)
	}
	file := filepath.Join(filepath.Dir(p.file), f.name)
	stored, err := os.ReadFile(file)
	switch {
	case err == nil && bytes.Equal(stored, generated):
		return nil
	case c.rewrite:
		return os.WriteFile(file, generated, 0o644)
	case err != nil:
		return fmt.Errorf("figure: %w; run with -rewrite to generate it", err)
	}
	return fmt.Errorf("figure %s is stale: file has %d bytes, regenerated figure has %d, first difference on line %d; run with -rewrite to update it",
		f.name, len(stored), len(generated), firstDifference(splitLines(string(stored)), splitLines(string(generated))))
}

// draw generates the figure and returns it as SVG.
func (f figure) draw(sh *shell) ([]byte, error) {
	if f.logsScript != "" {
		return drawLogs(f.logsScript, f.args)
	}
	if err := preparePlantedBug(f.bug); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), commandTimeout)
	defer cancel()
	const outFile = "figure.svg"
	cmd, err := sh.simCommand(ctx, f.bug, slices.Concat(f.args, []string{"-svg", outFile}))
	if err != nil {
		return nil, err
	}
	var stderr strings.Builder
	cmd.Stderr = &stderr
	runErr := cmd.Run()
	path := filepath.Join(sh.dir, outFile)
	svg, err := os.ReadFile(path)
	if err != nil || stderr.Len() > 0 {
		return nil, fmt.Errorf("sim %s: %v %s", strings.Join(f.args, " "), errors.Join(runErr, err), stderr.String())
	}
	return svg, os.Remove(path)
}

// firstDifference returns the number of the first line that differs.
func firstDifference(a, b []string) int {
	n := 0
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return n + 1
}
