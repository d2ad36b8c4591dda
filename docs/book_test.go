package docs

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"praetor/internal/dev/script"
	"praetor/internal/dev/testdepth"
)

// root is the folder of the repository, seen from this one.
const root = ".."

var binDir string // the folder of the programs, "" while there are none

// programs builds the programs when the first page needs them.
var programs = sync.OnceValues(func() (map[string]string, error) {
	var err error
	if binDir, err = os.MkdirTemp("", "praetor-docs-"); err != nil {
		return nil, err
	}
	return buildPrograms(root, binDir)
})

// tools are what pages use besides our programs. The test plays them, so that
// their output does not depend on the machine.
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
	// Pages mostly wait for their agents, so run more of them at once than there
	// are cores. An explicit -parallel overrides this default.
	flag.Set("test.parallel", fmt.Sprint(max(4, runtime.GOMAXPROCS(0))))
	code := m.Run()
	if binDir != "" {
		os.RemoveAll(binDir)
	}
	os.Exit(code)
}

// listPages returns the files of the book, of the manual and of the reference, and the
// README of the repository.
func listPages(t *testing.T) []string {
	t.Helper()
	var files []string
	for _, pattern := range []string{"*.md", "manual/*.md", "reference/*.md"} {
		matches, err := filepath.Glob(pattern)
		if err != nil || len(matches) == 0 {
			t.Fatalf("no pages %s: %v", pattern, err)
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

// TestBook checks that what the pages show is so: excerpts are the source,
// consoles print what they show, scenarios play as shown, links lead somewhere.
func TestBook(t *testing.T) {
	var mu sync.Mutex // guards tally
	tally := map[string][]string{}
	t.Cleanup(func() { checkTally(t, tally) })
	parent := t
	for _, file := range listPages(t) {
		t.Run(strings.TrimSuffix(file, ".md"), func(t *testing.T) {
			if !script.Rewriting() { // a rewrite records whatever it sees, so keep the machine quiet
				t.Parallel()
			}
			pollTimeout := commandTimeout
			if parent.Failed() { // the outcome is known, and the rest of the list is wanted soon
				pollTimeout = 5 * time.Second
			}
			p, err := readPage(file)
			if err != nil {
				t.Fatal(err)
			}
			c := &checker{t: t, root: root, rewrite: script.Rewriting(), pollTimeout: pollTimeout, bin: programs, tally: map[string][]string{}}
			c.static = !c.rewrite && testdepth.Pick(true, slices.Contains(slowPages, file), false)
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

// checkTally logs how the blocks were checked and limits those that never run.
func checkTally(t *testing.T, tally map[string][]string) {
	for _, category := range slices.Sorted(maps.Keys(tally)) {
		t.Logf("%d blocks: %s", len(tally[category]), category)
	}
	// What is not run may be wrong, so there is little of it, and it is known.
	for _, pos := range tally[tallyNotRun] {
		t.Logf("%s: %s", pos, tallyNotRun)
	}
	if n, limit := len(tally[tallyNotRun]), 5+len(tally[tallyCompared])/10; n > limit {
		t.Errorf("%d blocks are shown but never run, at most %d may be", n, limit)
	}
}

// TestNoUnusedFigures finds pictures that no page shows any more: nothing
// would notice that they are stale.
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
		t.Errorf("%s: no page shows this figure", name)
	}
}

// chapterLine is a line of the contents, with or without a link.
var chapterLine = regexp.MustCompile(`^(\d+)\. (?:\[([^\]]+)\]\(([^)]+)\)|([^—(]+?)) — (.+)$`)

const unwrittenSuffix = "*(not written yet)*"

// TestContentsMatchChapterFiles compares the contents with the files: chapter N
// is the file NN-name.md, and one that has no file says so.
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

// checkContents returns what is wrong with the contents, given the files of
// the chapters.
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
			fail("chapter %s, expected %d", m[1], next)
		}
		idx := slices.IndexFunc(unlisted, func(f string) bool { return strings.HasPrefix(f, fmt.Sprintf("%02d-", next)) })
		markedUnwritten := strings.HasSuffix(line, unwrittenSuffix)
		switch {
		case idx < 0 && !markedUnwritten:
			fail("chapter %d has no file, so its line shall end in %s", next, unwrittenSuffix)
		case idx >= 0 && (markedUnwritten || m[3] != unlisted[idx]):
			fail("chapter %d is %s, but is not linked to as written", next, unlisted[idx])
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
		problems = append(problems, f+": the contents do not list this chapter")
	}
	return problems
}
