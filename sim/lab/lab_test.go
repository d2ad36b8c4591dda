package lab

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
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

func TestEveryStubHasHintsAndEveryScriptExists(t *testing.T) {
	for _, l := range labs {
		var stubs, hinted []string
		for _, f := range parse(t, l.text(".go.txt")) {
			stubs = append(stubs, f.name[strings.Index(f.name, ".")+1:])
		}
		for _, h := range l.hints() {
			if h.nudge != "" && h.recipe != "" {
				hinted = append(hinted, h.function)
			}
		}
		if !slices.Equal(hinted, stubs) {
			t.Errorf("lab %s has hints for %v, want %v", l.name, hinted, stubs)
		}
		for _, name := range l.scripts {
			read(t, filepath.Join(root, l.pkg, "testdata", name+".txt"))
		}
	}
}

func TestHintDoesNotRevealRecipe(t *testing.T) {
	t.Chdir(t.TempDir()) // hints need no repository
	for flag, wantSteps := range map[string]bool{"-hint": false, "-recipe": true} {
		var out strings.Builder
		err := Run(t.Context(), &out, []string{"elections", flag, "startElection"})
		if err != nil || strings.Contains(out.String(), "r.setTerm") != wantSteps ||
			strings.Contains(out.String(), "-recipe") == wantSteps {
			t.Errorf("%s: %v:\n%s", flag, err, &out)
		}
	}
}

func TestReportShowsOnlyTheFailedCase(t *testing.T) {
	c := checker{lab: labs[0]}
	const transcript = "=== rules_vote.txt\n> nodes n2\n# Rule: First.\n> reset\n> nodes n1\n# Rule: Second,\n# continued.\n> timer n1\ndebugging\n"
	const failed = "--- FAIL: TestScripts (0.00s)\n    --- FAIL: TestScripts/rules_vote (0.00s)\n"
	const heading = "Rule: Second,\n      continued.\n\n> nodes n1\n> timer n1\ndebugging\n\n"
	for result, want := range map[string]string{
		failed +
			"        script.go:9: rules_vote.txt:7: timer\n            got:\n            a\nFAIL\n": "rules_vote.txt:7: timer\ngot:\na",
		failed + "panic: oops [recovered]\n\ngoroutine 7:\n\t/x/raft/lab.go:12 +0x1\n": "raft/lab.go:12: panic: oops",
	} {
		if got := strings.TrimSpace(c.explain(transcript + result)); got != heading+want {
			t.Errorf("got:\n%s\nwant:\n%s", got, heading+want)
		}
	}
}

func TestFailedSetupLeavesNoLab(t *testing.T) {
	testdepth.SkipIfShort(t, "it runs the go command")
	t.Setenv("GOMODCACHE", t.TempDir())
	t.Setenv("GOPROXY", "off")
	parent := t.TempDir()
	err := labs[0].setUp(t.Context(), root, filepath.Join(parent, "copy"))
	if left, _ := os.ReadDir(parent); err == nil || !strings.Contains(err.Error(), "go: downloading") || len(left) > 0 {
		t.Errorf("without a network, setUp() = %v and leaves %v", err, left)
	}
}

func TestRunInsideLabKeepsReadersFile(t *testing.T) {
	testdepth.SkipUnlessFull(t, "it compiles a copy of the module")
	clone := t.TempDir()
	if err := copyModule(root, clone); err != nil {
		t.Fatal(err)
	}
	t.Chdir(clone)
	var out strings.Builder
	if err := Run(t.Context(), &out, []string{"log"}); err != nil || !strings.Contains(out.String(), "updateCommitIndex") {
		t.Fatalf("%v:\n%s", err, &out)
	}
	t.Chdir("data/labs/log/raft")
	write(t, "lab.go", "mine")
	if err := Run(t.Context(), &out, []string{"log"}); !errors.Is(err, command.ErrFailed) || read(t, "lab.go") != "mine" ||
		!strings.Contains(out.String(), "does not compile") {
		t.Errorf("the second call must test the file without overwriting it: %v:\n%s", err, &out)
	}
}

func TestInvalidArgumentsAreRejected(t *testing.T) {
	t.Chdir(t.TempDir())
	for args, want := range map[string]string{
		"election":                `did you mean "elections"?`,
		"log gossip":              `unexpected argument "gossip"`,
		"-seeds 5 log":            "name before -seeds",
		"log -seeds 0":            "must be 1 to",
		"log -hint findConflicts": `did you mean "findConflict"?`,
		"log -hint a -recipe b":   "use either",
		"log":                     "run this in Praetor's repository",
	} {
		if err := Run(t.Context(), io.Discard, strings.Fields(args)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("sim lab %s: %v; want %s", args, err, want)
		}
	}
}
