package bugs

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"praetor/sim"
)

func bySeed(seed uint64, invariant string) detection { return detection{trial{seed: seed}, invariant} }

func byScenario(name, invariant string) detection {
	return detection{trial{scenario: name}, invariant}
}

// fakeReplayer returns a replayer for which exactly the given detections catch a bug,
// and a counter of the trials that it has run.
func fakeReplayer(earlier record, actual ...detection) (*replayer, *int) {
	runs := new(int)
	r := &replayer{earlier: earlier, scenarios: []trial{{scenario: "a"}, {scenario: "b"}}, limit: 300, replay: true}
	r.try = func(_ Bug, t trial) (string, error) {
		*runs++
		if i := slices.IndexFunc(actual, func(d detection) bool { return d.trial == t }); i >= 0 {
			return actual[i].invariant, nil
		}
		return "", nil
	}
	return r, runs
}

func TestReplaySearchesOnlyForWhatTheRecordNoLongerShows(t *testing.T) {
	type list = []detection
	s3, s40, s200 := bySeed(3, "r"), bySeed(40, "r"), bySeed(200, "r")
	b, story := byScenario("b", "r"), byScenario(ownStory, "r")
	for _, c := range []struct {
		name            string
		bug             Bug
		earlier         record
		keepScore, full bool
		actual, want    list
		runs            int
	}{
		{name: "current", earlier: record{"": {s40}}, actual: list{s3, s40}, want: list{s40}, runs: 1},
		{name: "other invariant", earlier: record{"": {bySeed(3, "q")}}, actual: list{s3}, want: list{s3}, runs: 1},
		{name: "shifted", earlier: record{"": {s40}}, actual: list{s3}, want: list{s3}, runs: 4},
		{name: "new bug", actual: list{s3}, want: list{s3}, runs: 3},
		{name: "removed scenario", earlier: record{"": {byScenario("c", "r")}}, actual: list{b}, want: list{b}, runs: 102},
		{name: "late seed", actual: list{s200}, want: list{s200}, runs: 202},
		{name: "no longer caught", earlier: record{"": {s3}}, runs: 303},
		{name: "never caught", earlier: record{"": nil}, runs: 302},
		{name: "rare", bug: Bug{Rare: "yes"}, earlier: record{"": nil}},
		{name: "known miss", earlier: record{"": {b}}, keepScore: true, actual: list{s3, b}, want: list{b}, runs: 1},
		{name: "story suffices", bug: Bug{Story: "x"}, earlier: record{"": {story, s40}},
			actual: list{story, s3}, want: list{story}, runs: 2},
		{name: "score needs a seed", bug: Bug{Story: "x"}, earlier: record{"": {story, s40}}, keepScore: true,
			actual: list{story, s3}, want: list{story, s3}, runs: 5},
		{name: "full search", earlier: record{"": {s40}}, keepScore: true, full: true,
			actual: list{s3, s40}, want: list{s3}, runs: 3},
	} {
		r, runs := fakeReplayer(c.earlier, c.actual...)
		r.keepScore, r.replay = c.keepScore, !c.full
		if got, err := r.detect(c.bug); err != nil || !slices.Equal(got, c.want) || *runs != c.runs {
			t.Errorf("%s: got %v, %v after %d runs; want %v after %d", c.name, got, err, *runs, c.want, c.runs)
		}
	}
}

// After a shift, a recorded seed may catch its bug with another invariant.
func TestReplayFindsAnotherRunForUncoveredInvariant(t *testing.T) {
	bugs := []Bug{{Name: "unrelated"}, {Name: "x"}, {Name: "y", Checker: "s"}}
	r, _ := fakeReplayer(record{"x": {bySeed(1, "r")}}, bySeed(1, "q"), bySeed(20, "r"), byScenario("b", "s"))
	current := record{"x": {bySeed(1, "q")}}
	for _, invariant := range []string{"q", "r", "s", "broken"} {
		if err := r.cover(invariant, bugs, current); err != nil {
			t.Fatal(err)
		}
	}
	want := record{"x": {bySeed(1, "q"), bySeed(20, "r")}, "y": {byScenario("b", "s")}}
	if !reflect.DeepEqual(current, want) {
		t.Errorf("got %v, want %v", current, want)
	}
}

// The earlier record claims that every invariant works, but only this run's results count.
func TestStrictReplayFailsIfInvariantCatchesNothing(t *testing.T) {
	bugs, earlier := []Bug{{Name: "x"}}, record{}
	for i, rule := range sim.Rules() {
		earlier["x"] = append(earlier["x"], bySeed(uint64(i+1), rule.Name))
	}
	for broken := range 2 {
		fake, _ := fakeReplayer(earlier, earlier["x"][broken:]...)
		var out bytes.Buffer
		c := Command{Out: &out, Now: func() time.Duration { return 0 }}
		r := recordRun{Command: c, replayer: *fake, all: bugs, selected: bugs}
		if _, err := r.detectAll(""); err != nil {
			t.Fatal(err)
		}
		r.reportOutdated()
		if got := strings.Contains(out.String(), refreshCommand); got != (broken > 0) {
			t.Errorf("%d broken invariants: unexpected output:\n%s", broken, &out)
		}
		err := r.checkInvariants()
		if named := strings.Contains(fmt.Sprint(err), sim.Rules()[0].Name); named != (broken > 0) || !named && err != nil {
			t.Errorf("%d broken invariants: checkInvariants() = %v", broken, err)
		}
	}
}

func TestTrialMustPassWithoutBug(t *testing.T) {
	b := &builder{root: t.TempDir()}
	file := filepath.Join(b.root, "sim")
	const script = `#!/bin/sh
case $` + Switch + `,$1 in
,run) ;;
,search) echo '{}' ;;
panics,*) printf 'panic: no\n\ngoroutine 1 [running]:' >&2; exit 2 ;;
*,run) printf '\nFAILED the rule (a paper): violated at 1s\n' ;;
*,search) echo '{"failures": [{"seed": 7, "rule": "the rule"}]}' ;;
esac
`
	if err := os.WriteFile(file, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ bug, control, want string }{
		{"fails", "", "the rule"},
		{"panics", "", simulatorCrashed},
		{"", "", ""},
		{"fails", "fails", ""},
		{"panics", "panics", ""},
	} {
		tester := &bugTester{builder: b, clean: program{file, c.control}, merged: program{file: file}}
		r := trialRunner{tester: tester, programs: map[string]program{}}
		for _, run := range []trial{{seed: 7}, {scenario: "a"}, {seed: 7}} {
			if got, err := r.try(t.Context(), Bug{Name: c.bug}, run); got != c.want || err != nil {
				t.Errorf("%+v, %v: got %q, %v", c, run, got, err)
			}
		}
	}
}

func TestRecordRoundTrip(t *testing.T) {
	file := filepath.Join(t.TempDir(), recordFile)
	bugs := []Bug{{Name: "x"}, {Name: "late"}, {Name: "missed"}, {Name: "new"}}
	if got, err := readRecord(file, bugs); len(got) != 0 || err != nil {
		t.Errorf("missing file: got %v, %v; want an empty record", got, err)
	}
	want := record{
		"x":    {byScenario(ownStory, "r"), bySeed(9, "s"), bySeed(4, "q")},
		"late": {bySeed(scoredSeeds+1, "r")}, "missed": nil, "removed": {bySeed(1, "r")},
	}
	if err := want.write(file); err != nil {
		t.Fatal(err)
	}
	delete(want, "removed")
	got, err := readRecord(file, bugs)
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Fatalf("got %v, %v; want %v", got, err, want)
	}
	m := got.matrix(bugs)
	if m.Summary() != "killed 1 of 3, median 4 seeds" || !slices.Equal(m.survivors(), []string{"missed"}) {
		t.Errorf("summary %q, survivors %v", m.Summary(), m.survivors())
	}
	for _, line := range []string{"<<<<<<< HEAD", "x\t\tr", "x\tseed 0\tr", "x\tseed many\tr"} {
		if err := os.WriteFile(file, []byte(recordHeader+line), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := readRecord(file, bugs); err == nil || !strings.Contains(err.Error(), recordFile+":2: ") {
			t.Errorf("%q: error %v, want one that names the line", line, err)
		}
	}
}

// The page is generated from the record, which "sim bugs -replay" checks against the
// simulator.
func TestKillMatrixListsAllBugs(t *testing.T) {
	all := mustAll(t)
	r, err := readRecord(recordFile, all)
	if err != nil {
		t.Fatal(err)
	}
	for _, b := range all {
		if _, ok := r[b.Name]; !ok {
			t.Errorf("%s is not in the record; run: %s -only %[1]s", b.Name, refreshCommand)
		}
	}
	if page, err := os.ReadFile(matrixFile); err != nil || string(page) != r.matrix(all).Markdown() {
		t.Errorf("%s does not match the bugs and their record (%v); run: %s", matrixFile, err, refreshCommand)
	}
}
