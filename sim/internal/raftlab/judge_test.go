package raftlab

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"praetor/internal/dev/testdepth"
	"praetor/internal/smallraft"
)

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
	if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(text), 0o644)); err != nil {
		t.Fatal(err)
	}
}

func TestSmallRaftPassesAllStages(t *testing.T) {
	var out strings.Builder
	j := Judge{Out: &out, Dir: t.TempDir(), New: smallraft.New}
	if err := j.Run([]string{"-seeds", testdepth.Pick("20", "200", "1000")}); err != nil ||
		!strings.Contains(out.String(), "passes all three stages") {
		t.Fatalf("%v:\n%s", err, &out)
	}
}

// A solution is a source file that defines New.
type solution struct {
	name, source string
	failsAt      string // the first stage that must fail, or ""
}

// aliases lets a copy of the small Raft compile in another package.
const aliases = `import (
	"time"
	"praetor/internal/smallraft"
)
type (Node = smallraft.Node; Host = smallraft.Host; Entry = smallraft.Entry; Role = smallraft.Role)
const Follower, Candidate, Leader = smallraft.Follower, smallraft.Candidate, smallraft.Leader
`

// mistakes applies each edit in testdata/mistakes.txt to a correct implementation.
func mistakes(t *testing.T) (list []solution) {
	indentation := regexp.MustCompile(`\n\t+`)
	original := strings.Replace(read(t, "../../../internal/smallraft/raft.go"), `import "time"`, aliases, 1)
	old := ""
	for line := range strings.Lines(read(t, "testdata/mistakes.txt")) {
		mark, text, _ := strings.Cut(strings.TrimSpace(line), " ")
		switch text = strings.ReplaceAll(text, `\n`, "\n"); mark {
		case "edit":
			original = read(t, "testdata/"+text)
		case "==":
			name, stage, _ := strings.Cut(text, " ")
			list = append(list, solution{name, indentation.ReplaceAllString(original, "\n"), stage})
		case "-":
			old = text
		case "+":
			s := &list[len(list)-1]
			if n := strings.Count(s.source, old); n != 1 {
				t.Errorf("%s: %q occurs %d times, want once", s.name, old, n)
			}
			s.source = strings.Replace(s.source, old, text, 1)
		}
	}
	return list
}

func TestMistakesStillApply(t *testing.T) {
	if len(mistakes(t)) == 0 {
		t.Error("testdata/mistakes.txt lists no mistakes")
	}
}

// buildSolutions builds one program that judges the solution named by $SOLUTION.
func buildSolutions(t *testing.T, solutions []solution) string {
	dir := t.TempDir()
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	imports, cases := "", ""
	for i, s := range solutions {
		_, source, _ := strings.Cut(s.source, "\n") // all but the package clause
		write(t, filepath.Join(dir, s.name, "raft.go"), "package solution\n"+source)
		imports += fmt.Sprintf("import s%d \"praetor/sim/solutions/%s\"\n", i, s.name)
		cases += fmt.Sprintf("case %q: raftlab.Main(s%d.New)\n", s.name, i)
	}
	write(t, filepath.Join(dir, "go.mod"),
		fmt.Sprintf("module praetor/sim/solutions\ngo 1.26\nrequire praetor v0.0.0\nreplace praetor => %q\n", root))
	write(t, filepath.Join(dir, "main.go"), fmt.Sprintf(`package main
		import ("os"; "praetor/sim/internal/raftlab")
		%s
		func main() { switch os.Getenv("SOLUTION") { %s } }`, imports, cases))
	cmd := exec.CommandContext(t.Context(), "go", "build", "-buildvcs=false", "-o", "solutions.exe", ".")
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "GOWORK=off")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	return filepath.Join(dir, "solutions.exe")
}

var (
	failedTest = regexp.MustCompile(`(?m)^FAIL .*`)
	verdict    = regexp.MustCompile(`(?m)^FAILED .*`)
	replayLine = regexp.MustCompile(`(?m)^Replay:  sim lab raft (failure.txt -seed \d+)`)
	shrunkTo   = regexp.MustCompile(`shrunk from \d+ steps to \d+`)
)

func TestJudgeAcceptsCorrectDesignsAndRejectsMistakes(t *testing.T) {
	testdepth.SkipUnlessFull(t, "it compiles and judges dozens of implementations")
	solutions := mistakes(t)
	files, _ := filepath.Glob("testdata/correct/*.go.txt")
	if len(files) == 0 {
		t.Fatal("testdata/correct is empty")
	}
	for _, file := range files {
		solutions = append(solutions, solution{name: strings.TrimSuffix(filepath.Base(file), ".go.txt"), source: read(t, file)})
	}
	program := buildSolutions(t, solutions)
	for _, s := range solutions {
		t.Run(s.name, func(t *testing.T) {
			dir := t.TempDir()
			judge := func(args ...string) (string, error) {
				cmd := exec.CommandContext(t.Context(), program, args...)
				cmd.Dir, cmd.Env = dir, append(os.Environ(), "SOLUTION="+s.name)
				out, err := cmd.CombinedOutput()
				return string(out), err
			}
			if s.failsAt == "" {
				if out, err := judge(); err != nil || !strings.Contains(out, "passes all three stages") {
					t.Errorf("%v:\n%s", err, out)
				}
				return
			}
			out, err := judge("-stage", s.failsAt)
			replay := replayLine.FindStringSubmatch(out)
			if err == nil || replay == nil {
				t.Fatalf("the judge did not report the mistake: %v:\n%s", err, out)
			}
			t.Logf("%s; %s; %s", failedTest.FindString(out), shrunkTo.FindString(out), verdict.FindString(out))
			if again, _ := judge(strings.Fields(replay[1])...); verdict.FindString(again) != verdict.FindString(out) {
				t.Errorf("the replay differs from the report:\n%s\n%s", again, out)
			}
			for _, picture := range []string{"failure.svg", "failure.html"} {
				if !strings.Contains(read(t, filepath.Join(dir, picture)), "violated: ") {
					t.Errorf("%s does not mark the violation", picture)
				}
			}
		})
	}
}
