package command

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"praetor/internal/dev/testdepth"
	"praetor/sim/random"
	"praetor/sim/scenario"
)

func run(args ...string) (string, error) {
	var out strings.Builder
	err := Command{Out: &out}.Run(args)
	return out.String(), err
}

func TestHelpAndSteps(t *testing.T) {
	out, err := run("-h")
	if err != nil || !strings.Contains(out, "sim run NAME|FILE|random[-AREA]") {
		t.Errorf("sim -h: error %v, output:\n%s", err, out)
	}
	if out, err = run("steps"); err != nil || out != scenario.Usage() {
		t.Errorf("sim steps: error %v, unexpected output:\n%s", err, out)
	}
}

func TestSubcommandHelp(t *testing.T) {
	for _, command := range []string{"list", "run", "search", "bugs", "shrink", "table", "bench"} {
		out, err := run(command, "-h")
		if err != nil || !strings.HasPrefix(out, "sim "+command) || strings.Count(out, "sim "+command) != 1 ||
			strings.Contains(out, "all steps") {
			t.Errorf("%s -h: %v\n%s", command, err, out)
		}
	}
	if out, err := run("search", "-seeds", "1", "-h"); err != nil || !strings.Contains(out, "-twice") {
		t.Errorf("search -h: error %v, output:\n%s", err, out)
	}
}

func TestUsageErrors(t *testing.T) {
	for args, want := range map[string]string{
		"fly":                            `unknown command "fly"`,
		"serch":                          `did you mean "search"?`,
		"run refuted-suspicion -from 1s": "add -svg FILE",
		"run refuted-suspicion -svg x -from 2s -to 1s": "must be later",
		"list gosip":                     `did you mean "gossip"?`,
		"list log kv":                    "one topic at a time",
		"run":                            "missing scenario name",
		"run no-such-thing":              `no scenario is named "no-such-thing"`,
		"run first-run -fast":            "-fast",
		"run -seed 1":                    "missing scenario name",
		"run minority refuted-suspicion": "one scenario at a time",
		"search raft -seeds 1":           `unexpected argument "raft"`,
	} {
		if _, err := run(strings.Fields(args)...); err == nil || errors.Is(err, ErrFailed) || !strings.Contains(err.Error(), want) {
			t.Errorf("sim %q: error %v, want %s", args, err, want)
		}
	}
}

func TestFlagsMayPrecedeScenarioName(t *testing.T) {
	after, err := run("run", "first-run", "-seed", "3")
	if err != nil {
		t.Fatal(err)
	}
	if before, err := run("run", "-seed", "3", "first-run"); err != nil || before != after {
		t.Errorf("with -seed before the name: error %v, or the output differs", err)
	}
}

func TestFailurePrintsReplayCommand(t *testing.T) {
	file := filepath.Join(t.TempDir(), "mine.txt")
	if err := os.WriteFile(file, []byte("# A leader out of nothing.\nexpect leader\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	out, err := run("run", file, "-seed", "7")
	if !errors.Is(err, ErrFailed) {
		t.Errorf("error = %v, want ErrFailed", err)
	}
	for _, want := range []string{"FAILED scenario expectations hold", "replay: go run ./cmd/sim run " + file + " -seed 7", "trace hash "} {
		if !strings.Contains(out, want) {
			t.Errorf("output does not contain %q:\n%s", want, out)
		}
	}
}

func TestSearchPrintsSummary(t *testing.T) {
	testdepth.SkipIfShort(t, "it runs random scenarios")
	out, err := run("search", "-seeds", "2", "-twice")
	if err != nil || len(lines(out)) != 3 || !strings.HasPrefix(out, "2 seeds, ") ||
		!strings.HasSuffix(out, "\nPASSED: no invariant violated, and every run was reproducible\n") {
		t.Errorf("sim search: error %v, output:\n%s", err, out)
	}
	out, err = run("search", "-seeds", "1", "-v")
	if err != nil || !strings.HasPrefix(out, "fault ") || !strings.Contains(out, "\n  raft: ") || strings.Contains(out, "%") {
		t.Errorf("sim search -v: error %v, output:\n%s", err, out)
	}
}

func TestPrintedRandomScenarioParses(t *testing.T) {
	out, err := run("run", "random", "-seed", "3", "-print")
	if err != nil || out != random.Scenario(random.All, 3).Text {
		t.Fatalf("sim run -print: error %v, output:\n%s", err, out)
	}
	if _, err := scenario.Parse("kept", out); err != nil {
		t.Error(err)
	}
}

// The command lists the tables and rejects an unknown name.
func TestTableCommand(t *testing.T) {
	var out strings.Builder
	if err := (Command{Out: &out}).Run([]string{"table"}); err != nil || !strings.Contains(out.String(), "raft-election ") {
		t.Errorf("sim table: error %v, output %q", err, out.String())
	}
	if err := (Command{Out: &out}).Run([]string{"table", "nothing"}); err == nil ||
		!strings.Contains(err.Error(), `unknown table "nothing"`) {
		t.Errorf("error = %v, want an unknown table error", err)
	}
}

// A search gives the same result with one worker and with several.
func TestSearchResultIsIndependentOfWorkers(t *testing.T) {
	testdepth.SkipIfShort(t, "it runs random scenarios")
	var outputs []string
	for _, workers := range []string{"1", "3"} {
		out, err := run("search", "-seeds", testdepth.Pick("2", "2", "6"), "-json", "-workers", workers)
		if err != nil {
			t.Fatal(err)
		}
		outputs = append(outputs, regexp.MustCompile(`"wall_s":[^,]*`).ReplaceAllString(out, ""))
	}
	if outputs[0] != outputs[1] {
		t.Errorf("with 1 worker:\n%s\nwith 3 workers:\n%s", outputs[0], outputs[1])
	}
}

func TestSearchWithoutRunsIsAnError(t *testing.T) {
	var out strings.Builder
	if err := (Command{Out: &out}).Run([]string{"search", "-seeds", "0"}); err == nil || out.Len() > 0 {
		t.Errorf("got error %v and output %q", err, &out)
	}
}
