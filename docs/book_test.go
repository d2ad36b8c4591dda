package docs

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"praetor/internal/dev/process"
	"praetor/internal/dev/script"
	"praetor/internal/dev/testdepth"
)

// root is the repository root, relative to this directory.
const root = ".."

// programs builds the programs on first use and returns their paths by name.
var programs = sync.OnceValues(buildPrograms)

// tools lists the third-party commands that pages use. The test binary emulates them so
// that their output does not depend on the machine.
var tools = map[string]func(ctx context.Context, args []string) (string, error){"curl": curl, "dig": dig}

func TestMain(m *testing.M) {
	if tool := tools[filepath.Base(os.Args[0])]; tool != nil {
		out, err := tool(context.Background(), os.Args[1:])
		fmt.Print(out)
		if err != nil {
			fmt.Println(err)
			os.Exit(1)
		}
		return
	}
	process.Main(m, 4)
}

// listPages returns the files of the book, the manual and the reference, plus the
// repository's README.
func listPages(t *testing.T) []string {
	t.Helper()
	var files []string
	for _, pattern := range []string{"*.md", "manual/*.md", "reference/*.md"} {
		matches, err := filepath.Glob(pattern)
		if err != nil || len(matches) == 0 {
			t.Fatalf("no pages match %s: %v", pattern, err)
		}
		files = append(files, matches...)
	}
	if readme := filepath.Join(root, "README.md"); fileExists(readme) {
		files = append(files, readme)
	}
	return files
}

func fileExists(file string) bool {
	_, err := os.Stat(file)
	return err == nil
}

// slowPages run many agents or long simulations. Their commands and figures are
// checked only at full depth and by -rewrite.
var slowPages = []string{
	"02-first-cluster.md", "24-many-datacenters.md", "27-a-thousand-ways-to-fail.md",
	"manual/datacenters.md", "manual/recover.md",
}

// TestBook checks that the pages are accurate: excerpts match the source, commands and
// scenarios produce the output shown, and links resolve.
func TestBook(t *testing.T) {
	var mu sync.Mutex // guards tally
	tally := map[string][]string{}
	t.Cleanup(func() { checkTally(t, tally) })
	parent := t
	for _, file := range listPages(t) {
		t.Run(strings.TrimSuffix(file, ".md"), func(t *testing.T) {
			if !script.Rewriting() { // -rewrite saves whatever a command prints, so keep the machine lightly loaded
				t.Parallel()
			}
			pollTimeout := commandTimeout
			if parent.Failed() { // the test has already failed, so report the remaining problems quickly
				pollTimeout = 5 * time.Second
			}
			p, err := readPage(file)
			if err != nil {
				t.Fatal(err)
			}
			c := &checker{
				t: t, root: root, rewrite: script.Rewriting(), pollTimeout: pollTimeout, bin: programs, tally: map[string][]string{},
			}
			c.staticOnly = !c.rewrite && testdepth.Pick(true, slices.Contains(slowPages, file), false)
			for _, problem := range c.checkPage(p) {
				t.Error(problem)
			}
			if script.Rewriting() {
				if err := p.save(); err != nil {
					t.Error(err)
				}
			}
			mu.Lock()
			defer mu.Unlock()
			for category, blocks := range c.tally {
				tally[category] = append(tally[category], blocks...)
			}
		})
	}
}

// checkTally logs how many blocks were checked in each way. It fails the test if too
// many blocks are shown but never run.
func checkTally(t *testing.T, tally map[string][]string) {
	for _, category := range slices.Sorted(maps.Keys(tally)) {
		t.Logf("%d blocks: %s", len(tally[category]), category)
	}
	// Blocks that never run may be wrong, so list them and keep their number small.
	for _, pos := range tally[tallyNotRun] {
		t.Logf("%s: %s", pos, tallyNotRun)
	}
	if n, limit := len(tally[tallyNotRun]), 5+len(tally[tallyCompared])/10; n > limit {
		t.Errorf("%d blocks are shown but never run, want at most %d", n, limit)
	}
}

// TestNoUnusedFigures reports figures that no page references, because no other test
// would notice when they become stale.
func TestNoUnusedFigures(t *testing.T) {
	files, err := filepath.Glob("figures/*")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range listPages(t) {
		p, err := readPage(file)
		if err != nil {
			t.Fatal(err)
		}
		used, _ := findFigures(p)
		files = slices.DeleteFunc(files, func(name string) bool {
			return slices.ContainsFunc(used, func(f figure) bool { return f.name == name })
		})
	}
	for _, name := range files {
		t.Errorf("%s: figure is not used by any page", name)
	}
}

// chapterLine matches an entry in the table of contents, with or without a link.
var chapterLine = regexp.MustCompile(`^(\d+)\. (?:\[([^\]]+)\]\(([^)]+)\)|([^—(]+?)) — (.+)$`)

const unwrittenSuffix = "*(not written yet)*"

// TestContentsMatchChapterFiles compares the table of contents with the files. Chapter
// N must be in NN-name.md or be marked as not written yet.
func TestContentsMatchChapterFiles(t *testing.T) {
	p, err := readPage("README.md")
	if err != nil {
		t.Fatal(err)
	}
	chapters, err := filepath.Glob("[0-9][0-9]-*.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, problem := range checkContents(p, chapters) {
		t.Error(problem)
	}
}

// checkContents compares the table of contents on p with the chapter files and returns
// the problems it finds.
func checkContents(p *page, chapters []string) (problems []string) {
	unlisted := slices.Clone(chapters)
	next := 1
	for i, line := range p.prose() {
		m := chapterLine.FindStringSubmatch(line)
		if m == nil {
			continue
		}
		fail := func(format string, args ...any) {
			problems = append(problems, fmt.Sprintf("%s:%d: ", p.file, i+1)+fmt.Sprintf(format, args...))
		}
		if m[1] != fmt.Sprint(next) {
			fail("got chapter %s, want %d", m[1], next)
		}
		idx := slices.IndexFunc(unlisted, func(f string) bool { return strings.HasPrefix(f, fmt.Sprintf("%02d-", next)) })
		markedUnwritten := strings.HasSuffix(line, unwrittenSuffix)
		switch {
		case idx < 0 && !markedUnwritten:
			fail("chapter %d has no file, so its entry must end in %s", next, unwrittenSuffix)
		case idx >= 0 && (markedUnwritten || m[3] != unlisted[idx]):
			fail("chapter %d exists, so its entry must link to %s and not be marked unwritten", next, unlisted[idx])
		}
		if idx >= 0 {
			unlisted = slices.Delete(unlisted, idx, idx+1)
		}
		next++
	}
	if next == 1 {
		problems = append(problems, p.file+": no chapter is listed")
	}
	for _, f := range unlisted {
		problems = append(problems, f+": chapter is missing from the table of contents")
	}
	return problems
}
