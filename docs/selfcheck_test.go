package docs

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"praetor/internal/dev/testdepth"
)

// loadSample returns a page from testdata and a checker for it. Excerpt paths in sample
// pages are relative to this directory.
func loadSample(t *testing.T, name string, rewrite bool) (*page, *checker) {
	t.Helper()
	if name == "agent.md" || name == "sim.md" {
		testdepth.SkipIfShort(t, "builds and runs the programs")
	}
	p, err := readPage(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	return p, &checker{t: t, root: ".", rewrite: rewrite, pollTimeout: commandTimeout, bin: programs, tally: map[string][]string{}}
}

func TestValidSamplePagesPass(t *testing.T) {
	for name, want := range map[string]map[string]int{
		"excerpts.md": {tallyCompared: 5, tallyPlain: 2},
		"agent.md":    {tallyCompared: 5, tallySaved: 1, tallyNotRun: 1, tallyExists: 1},
		"sim.md":      {tallyCompared: 1},
	} {
		t.Run(name, func(t *testing.T) {
			p, c := loadSample(t, name, false)
			if name == "agent.md" {
				c.root = root // its sh block builds the program
			}
			before := p.text()
			for _, problem := range c.checkPage(p) {
				t.Error(problem)
			}
			got := map[string]int{}
			for category, blocks := range c.tally {
				got[category] = len(blocks)
			}
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("tally (-want +got):\n%s", diff)
			}
			if p.text() != before {
				t.Error("checkPage modified the page without -rewrite")
			}
		})
	}
}

// A mutation is an edit that breaks a sample page, with a substring of the expected
// error.
type mutation struct{ page, old, new, want string }

// skipIfSlow skips the cases that start an agent unless the tests run at full depth.
// One case with wrong output always runs.
func (m mutation) skipIfSlow(t *testing.T) {
	if m.page == "agent.md" && !strings.HasPrefix(m.new, "good night") {
		testdepth.SkipUnlessFull(t, "replays a whole page with an agent")
	}
}

// TestBrokenPagesAreReported breaks each kind of block and checks the reported problem.
func TestBrokenPagesAreReported(t *testing.T) {
	for _, test := range []mutation{
		{"excerpts.md", "return &Log{}", "return new(Log)", "excerpts.md:6: the page differs"},
		{"excerpts.md", "\t// ...\n", "", "excerpts.md:16: the page differs"},
		{"excerpts.md", "sample.go New", "sample.go Old", "does not define Old; it defines"},
		{"excerpts.md", "sample.go Large", "nowhere.go Large", "no such file"},
		{"excerpts.md", "sample.go Large", "sample.go", "must name a file and a definition"},
		{"excerpts.md", "first\n...", "second\n...", "the page differs"},
		{"excerpts.md", "x := 1", "x := = 1", "is not valid Go"},
		{"excerpts.md", "```go\nx", "```gogo\nx", `unknown block kind "gogo"`},
		{"excerpts.md", "```go\nx", "```yaml deploy.yaml\nx", "no such file"},
		{"agent.md", "good morning\n$ curl", "good night\n$ curl", "praetor kv get greeting: the page differs"},
		{"agent.md", "1 1 80 n1", "1 1 81 n1", "SRV +short: the page differs"},
		{"agent.md", "127.0.0.1:8301  alive", "127.0.0.1:8301  failed", "praetor members: the page differs"},
		{"agent.md", "$ praetor members", "$ praetor member", "the page differs"},
		{"agent.md", "$ praetor members", "$ mkae install", "mkae: command not found"},
		{"agent.md", "$ rm flag", "$ rm flog", "rm flog"},
		{"agent.md", ">n1.log 2>&1 &", "&", "into the reader's terminal"},
		{"agent.md", "$ kill -9 %?n1", "$ kill %2", "%2: no such job"},
		{"agent.md", "$ kill -9 %?n1", "", "agents are still running at the end"},
		{"agent.md", "*Save as `web.json`*", "A file:", "block must be preceded by *Save as `web.json`*"},
		{"agent.md", "praetor kv get -h", "praetor kv got -h", "praetor kv got: no such command"},
		{"agent.md", "by `praetor members`", "by `praetor membres`", "praetor membres: no such command"},
		{"agent.md", "./cmd/praetor ", "./cmd/pretor ", "no such package ./cmd/pretor"},
		{"agent.md", "file=web.json", "file=../web.json", "must not include a directory"},
		{"sim.md", "...", "something else", "the page differs"},
		{"sim.md", "first-run", "no-such-scenario", "no scenario"},
		{"sim.md", "```console", "```console fails", "want simulation to fail: true"},
		{"sim.md", "$ sim", "$ PRAETOR_PLANTED=no-such-bug planted", `unknown planted bug "no-such-bug"`},
	} {
		t.Run(test.page+"/"+test.new, func(t *testing.T) {
			t.Parallel()
			test.skipIfSlow(t)
			p, c := loadSample(t, test.page, false)
			c.pollTimeout = time.Second // the output will never match
			if test.page == "agent.md" {
				c.root = root
			}
			text := strings.Replace(p.text(), test.old, test.new, 1)
			if text == p.text() {
				t.Fatalf("%q is not in the sample", test.old)
			}
			p, err := parsePage(filepath.Join("testdata", test.page), text)
			if err != nil {
				t.Fatal(err)
			}
			problems := c.checkPage(p)
			if !slices.ContainsFunc(problems, func(s string) bool { return strings.Contains(s, test.want) }) {
				t.Errorf("got %q, want a problem containing %q", problems, test.want)
			}
		})
	}
}

// TestRewriteRestoresBrokenPages breaks a page and checks that -rewrite restores it,
// apart from values that vary between runs. If a block omits lines and one of its
// visible lines no longer exists, the block must be left for a manual fix.
func TestRewriteRestoresBrokenPages(t *testing.T) {
	for _, test := range []struct {
		mutation
		needsManualFix bool
	}{
		{mutation{"excerpts.md", "return &Log{}", "return new(Log)", ""}, false},
		{mutation{"excerpts.md", "\treturn l.last()", "  return  l.last()", ""}, false},
		{mutation{"excerpts.md", "return l.last()", "return 1", `"\treturn 1" no longer appears`}, true},
		{mutation{"excerpts.md", "first\n...", "  first\n...", ""}, false},
		{mutation{"excerpts.md", "first\n...", "second\n...", `"second" appears, but out of place`}, true},
		{mutation{"sim.md", "0.000000", "0.000017", ""}, false},
		{mutation{"sim.md", "servers 3", "server 3", "fix the block by hand"}, true},
		{mutation{"agent.md", "good morning\n$ curl", "good night\n$ curl", ""}, false},
		{mutation{"agent.md", "0\tIN\tA", "5\tIN\tA", ""}, false},
		{mutation{"agent.md", "A\t127.0.0.1", "A\t127.0.0.7", `A\t127.0.0.7" no longer appears`}, true},
	} {
		t.Run(test.page+"/"+test.new, func(t *testing.T) {
			t.Parallel()
			test.skipIfSlow(t)
			original, c := loadSample(t, test.page, true)
			if test.page == "agent.md" {
				c.root = root
			}
			p, err := parsePage(filepath.Join("testdata", test.page), strings.Replace(original.text(), test.old, test.new, 1))
			if err != nil {
				t.Fatal(err)
			}
			problems := c.checkPage(p)
			if (len(problems) > 0) != test.needsManualFix || test.needsManualFix && !strings.Contains(problems[0], test.want) {
				t.Errorf("checkPage() = %q, want problems: %v, containing %q", problems, test.needsManualFix, test.want)
			}
			if restored := slices.EqualFunc(splitLines(p.text()), splitLines(original.text()),
				equivalent); restored == test.needsManualFix {
				t.Errorf("page restored = %v, want %v\n%s", restored, !test.needsManualFix, cmp.Diff(original.text(), p.text()))
			}
		})
	}
}

func TestUnclosedFenceIsRejected(t *testing.T) {
	for _, text := range []string{"```go\nx", "````\n```\n", "~~~\n```\n", "```\n``` text\n"} {
		if _, err := parsePage("p.md", "\n"+text); err == nil || !strings.Contains(err.Error(), "p.md:2: unclosed code fence") {
			t.Errorf("parsePage(%q) error = %v, want an unclosed fence error", text, err)
		}
	}
	if _, err := parsePage("p.md", "- a list\n\n  ```go a.go B\n  ```\n"); err == nil {
		t.Error("parsePage accepted an indented checked block, want an error")
	}
}

func TestSaveReplacesOnlyBlockBody(t *testing.T) {
	file := filepath.Join(t.TempDir(), "p.md")
	if err := os.WriteFile(file, []byte("a\n```text\nold\n```\nz\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	p, err := readPage(file)
	if err != nil {
		t.Fatal(err)
	}
	p.blocks[0].body = []string{"new", "newer"}
	if err := p.save(); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(file); err != nil || string(got) != "a\n```text\nnew\nnewer\n```\nz\n" {
		t.Errorf("saved page = %q, %v, want only the block body replaced", got, err)
	}
}

func TestLinksAreChecked(t *testing.T) {
	p, _ := loadSample(t, "links.md", false)
	want := []string{
		"testdata/links.md:13: link to nowhere.md: no such file",
		"testdata/links.md:14: link to excerpts.md#nowhere: no such heading",
		"testdata/links.md:14: link to #twice-2: no such heading",
		"testdata/links.md:15: link to src/sample.go#L10: anchors must refer to Markdown headings, because line numbers go stale",
		"testdata/links.md:21: link to nowhere-either.md: no such file",
	}
	if diff := cmp.Diff(want, checkLinks(p)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestContentsAreChecked(t *testing.T) {
	for _, test := range []struct {
		lines    string
		chapters []string
		want     []string
	}{
		{"1. [A](01-a.md) — x\n2. B — y " + unwrittenSuffix, []string{"01-a.md"}, nil},
		{"1. A — x", nil, []string{"r.md:1: chapter 1 has no file, so its entry must end in " + unwrittenSuffix}},
		{"1. A — x " + unwrittenSuffix, []string{"01-a.md"},
			[]string{"r.md:1: chapter 1 exists, so its entry must link to 01-a.md and not be marked unwritten"}},
		{"1. [A](01-b.md) — x", []string{"01-a.md"},
			[]string{"r.md:1: chapter 1 exists, so its entry must link to 01-a.md and not be marked unwritten"}},
		{
			"2. B — y " + unwrittenSuffix, nil,
			[]string{"r.md:1: got chapter 2, want 1", "r.md:1: chapter 1 has no file, so its entry must end in " + unwrittenSuffix},
		},
		{"1. A — x " + unwrittenSuffix, []string{"09-z.md"}, []string{"09-z.md: chapter is missing from the table of contents"}},
		{"nothing", nil, []string{"r.md: no chapter is listed"}},
	} {
		p, err := parsePage("r.md", test.lines)
		if err != nil {
			t.Fatal(err)
		}
		got := checkContents(p, test.chapters)
		if strings.HasPrefix(test.lines, "2.") {
			got = got[:1]
			test.want = test.want[:1]
		}
		if diff := cmp.Diff(test.want, got); diff != "" {
			t.Errorf("%q (-want +got):\n%s", test.lines, diff)
		}
	}
}
