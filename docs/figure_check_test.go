package docs

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"praetor/internal/dev/testdepth"
)

const (
	figureOnPage = `# A page with a figure

<!-- go run ./cmd/sim run first-run -seed 2 -to 100ms -svg docs/figures/first-run.svg -->
![A write](figures/first-run.svg)
`
	figureFile = "figures/first-run.svg"
)

// TestStaleFigureIsDetectedAndRegenerated checks a figure that is first missing, then
// generated, and then made stale by changes to its command or file.
func TestStaleFigureIsDetectedAndRegenerated(t *testing.T) {
	testdepth.SkipIfShort(t, "builds and runs the simulator")
	dir := t.TempDir()
	file := filepath.Join(dir, figureFile)
	if err := os.Mkdir(filepath.Dir(file), 0o755); err != nil {
		t.Fatal(err)
	}
	check := func(text string, rewrite bool) string {
		t.Helper()
		p, err := parsePage(filepath.Join(dir, "p.md"), text)
		if err != nil {
			t.Fatal(err)
		}
		figs, problems := findFigures(p)
		if len(figs) != 1 || len(problems) > 0 {
			t.Fatalf("findFigures() = %v, %q, want one figure and no problems", figs, problems)
		}
		c := &checker{t: t, root: root, rewrite: rewrite, pollTimeout: time.Second, bin: programs, tally: map[string][]string{}}
		return strings.Join(c.checkPage(p), "\n")
	}
	if got := check(figureOnPage, false); !strings.Contains(got, "-rewrite to generate it") {
		t.Errorf("missing figure: got problems %q, want a hint to use -rewrite", got)
	}
	if got := check(figureOnPage, true); got != "" {
		t.Errorf("missing figure with -rewrite: got problems %q, want none", got)
	}
	svg, err := os.ReadFile(file)
	if err != nil || !strings.Contains(string(svg), "<svg") {
		t.Fatalf("generated figure = %q, %v, want an SVG", svg, err)
	}
	if got := check(figureOnPage, false); got != "" {
		t.Errorf("up-to-date figure: got problems %q, want none", got)
	}
	for want, text := range map[string]string{
		"p.md:4: figure " + figureFile + " is stale": strings.Replace(figureOnPage, "-to 100ms", "-to 5ms", 1),
		"pixels wide": strings.Replace(figureOnPage, "-to 100ms", "-to 2s", 1),
		"no scenario": strings.Replace(figureOnPage, "run first-run", "run no-such-scenario", 1),
		`unknown planted bug "no-such-thing"`: strings.Replace(figureOnPage,
			"go run ./cmd/sim", "PRAETOR_PLANTED=no-such-thing ./planted", 1),
	} {
		if got := check(text, false); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	if err := os.WriteFile(file, append(svg, '\n', '\n'), 0o644); err != nil {
		t.Fatal(err)
	}
	if got := check(figureOnPage, false); !strings.Contains(got, "is stale") {
		t.Errorf("edited figure: got problems %q, want it reported as stale", got)
	}
}

// TestFigureRequiresCommand checks that a figure and its command must appear together
// and in the expected format. Otherwise the figure would go unchecked.
func TestFigureRequiresCommand(t *testing.T) {
	for _, test := range []struct{ old, new, want string }{
		{"first-run.svg -->", "other.svg -->", "p.md:4: figure figures/first-run.svg must be preceded by"},
		{"-->\n!", "-->\n\n!", "p.md:4: figure figures/first-run.svg must directly follow the command"},
		{"![A write](", "", "p.md:4: figure figures/first-run.svg must directly follow the command"},
		{"\n![A write]", "\n\n![A](figures/a.svg) ![A write]", "p.md:5: a figure must be on its own line"},
		{"<!-- go run ./cmd/sim run", "<!-- sim", "p.md:4: figure figures/first-run.svg must be preceded by"},
	} {
		p, err := parsePage("p.md", strings.Replace(figureOnPage, test.old, test.new, 1))
		if err != nil {
			t.Fatal(err)
		}
		_, problems := findFigures(p)
		if !slices.ContainsFunc(problems, func(s string) bool { return strings.HasPrefix(s, test.want) }) {
			t.Errorf("with %q instead of %q: got %q, want %q", test.new, test.old, problems, test.want)
		}
	}
}
