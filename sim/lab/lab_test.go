package lab

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"praetor/internal/dev/testdepth"
	"praetor/sim/command"
)

const root = "../.."

func read(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func write(t *testing.T, file, text string) {
	t.Helper()
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

func functionsIn(t *testing.T, file string) []function {
	t.Helper()
	all, err := parseFunctions([]byte(read(t, file)))
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// solution returns the lab's file with the real functions.
func solution(t *testing.T, l lab) string {
	t.Helper()
	sources := map[string]string{}
	files, _ := filepath.Glob(filepath.Join(root, l.pkg, "*.go"))
	for _, file := range files {
		for _, f := range functionsIn(t, file) {
			sources[f.name] = f.source
		}
	}
	text := ""
	for _, f := range functionsIn(t, l.name+".go.txt") {
		if sources[f.name] == "" {
			t.Fatalf("package %s has no function %s", l.pkg, f.name)
		}
		text += sources[f.name] + "\n"
	}
	if strings.Contains(text, "slices.") {
		text = "import \"slices\"\n" + text
	}
	return "package " + l.pkg + "\n" + text
}

// mustFailScripts runs the lab's scripts, which must fail, and returns their output.
func mustFailScripts(t *testing.T, c checker) string {
	t.Helper()
	var out strings.Builder
	c.out = &out
	if err := c.checkScripts(t.Context()); !errors.Is(err, command.ErrFailed) {
		t.Fatalf("checkScripts() = %v, want ErrFailed:\n%s", err, &out)
	}
	return out.String()
}

func TestLabsFailWithStubsAndPassWithSolution(t *testing.T) {
	testdepth.SkipIfShort(t, "it copies the module for each lab")
	tmp := t.TempDir() // one directory for all labs, so that the build cache is reused
	for _, l := range labs {
		t.Run(l.name, func(t *testing.T) {
			var out strings.Builder
			c := checker{lab: l, dir: filepath.Join(tmp, "copy"), tmp: tmp, out: &out}
			defer os.RemoveAll(c.dir)
			if err := l.setUp(root, c.dir); err != nil {
				t.Fatal(err)
			}
			for _, name := range l.scripts { // go test passes if a name matches nothing
				read(t, filepath.Join(c.dir, l.pkg, "testdata", name+".txt"))
			}
			solved := solution(t, l)
			if !testdepth.Full() {
				return // compiling takes seconds for each lab
			}
			if got := mustFailScripts(t, c); !strings.Contains(got, "is not written yet") || strings.Contains(got, "goroutine") {
				t.Errorf("with the stubs, the output must name a missing function:\n%s", got)
			}
			write(t, l.file(c.dir), solved)
			if err := c.checkScripts(t.Context()); err != nil {
				t.Fatalf("%v:\n%s", err, &out)
			}
			c.dir = root // it has the same functions, and its simulator is already compiled
			if err := c.checkSimulator(t.Context(), 1); err != nil {
				t.Fatalf("%v:\n%s", err, &out)
			}
		})
	}
}

func TestMistakeIsReportedOnceWithLocation(t *testing.T) {
	testdepth.SkipUnlessFull(t, "it compiles a copy of the module")
	c := checker{lab: labs[0], dir: filepath.Join(t.TempDir(), "copy"), tmp: t.TempDir()}
	if err := c.setUp(root, c.dir); err != nil {
		t.Fatal(err)
	}
	write(t, c.file(c.dir), strings.Replace(solution(t, c.lab), "canVote && upToDate", "canVote", 1))
	if got := mustFailScripts(t, c); strings.Count(got, "\nwant:\n") != 1 || !strings.Contains(got, "election_up_to_date.txt:") {
		t.Errorf("unexpected output for a vote that ignores the log:\n%s", got)
	}
	write(t, c.file(c.dir), "package raft\n\nfunc {\n")
	if got := mustFailScripts(t, c); !strings.Contains(got, "does not compile") || !strings.Contains(got, "lab.go:3") {
		t.Errorf("unexpected output for a syntax error:\n%s", got)
	}
}

func TestMissingModuleIsReportedAsDownloadError(t *testing.T) {
	testdepth.SkipIfShort(t, "it runs the go command")
	t.Setenv("GOMODCACHE", t.TempDir())
	t.Setenv("GOPROXY", "off")
	c := checker{lab: labs[0], dir: root, tmp: t.TempDir()}
	if got := mustFailScripts(t, c); !strings.Contains(got, "could not download") {
		t.Errorf("unexpected output without a network:\n%s", got)
	}
}

func TestRunInsideLabKeepsReadersFile(t *testing.T) {
	testdepth.SkipIfShort(t, "it runs the go command")
	clone := t.TempDir()
	if err := copyModule(root, clone); err != nil {
		t.Fatal(err)
	}
	t.Chdir(clone)
	var out strings.Builder
	if err := Run(t.Context(), &out, []string{"log"}); err != nil || !strings.Contains(out.String(), "advanceCommit") {
		t.Fatalf("%v:\n%s", err, &out)
	}
	t.Chdir("data/labs/log/raft")
	write(t, "lab.go", "mine")
	if err := Run(t.Context(), &out, []string{"log"}); !errors.Is(err, command.ErrFailed) || read(t, "lab.go") != "mine" {
		t.Errorf("the second call must test the file without overwriting it: %v:\n%s", err, &out)
	}
}

func TestInvalidArgumentsAreRejected(t *testing.T) {
	t.Chdir(t.TempDir())
	for args, want := range map[string]string{
		"election":     `did you mean "elections"?`,
		"log gossip":   `unexpected argument "gossip"`,
		"log -seeds 0": "must be 1 to",
		"log":          "run this in Praetor's repository",
	} {
		if err := Run(t.Context(), io.Discard, strings.Fields(args)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("sim lab %s: %v; want %s", args, err, want)
		}
	}
}
