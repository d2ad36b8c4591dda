package raftlab

import (
	"errors"
	"io"
	"strings"
	"testing"

	"praetor/internal/smallraft"
	"praetor/sim/scenario"
)

func TestSmallPlaysAndDrawsAFile(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, "ok.txt", "servers 3\nput a 1\n")
	write(t, "bad.txt", "servers 3\nexpect leader within 1ms\n")
	var out strings.Builder
	if err := Small(&out, strings.Fields("-seed 2 ok.txt -svg a.svg -html a.html")); err != nil ||
		!strings.Contains(out.String(), "ok at index 1") {
		t.Fatalf("%v:\n%s", err, &out)
	}
	if !strings.Contains(read(t, "a.svg"), "RequestVote") || !strings.Contains(read(t, "a.html"), "ok.txt, seed 2") {
		t.Error("the diagrams do not show the run")
	}
	if err := Small(&out, []string{"bad.txt"}); !errors.Is(err, ErrFailed) || !strings.Contains(out.String(), "no server is leader") {
		t.Errorf("%v:\n%s", err, &out)
	}
}

func TestInvalidArgumentsAreRejected(t *testing.T) {
	t.Chdir(t.TempDir())
	for args, want := range map[string]string{
		"-stage log":            "the stages are elections, replication, persistence",
		"-stage 4":              "there is no stage",
		"-seeds 0":              "must be at least 1",
		"-seed 7":               "-seed needs a scenario file",
		"a.txt -stage 1":        "-stage does not apply",
		"a.txt b.txt":           "only one scenario",
		"a.txt":                 "cannot read the scenario",
		"a.txt -from 2s -to 1s": "must be later",
		"-hint":                 `run "sim lab raft -h"`,
	} {
		err := Judge{Out: io.Discard, New: smallraft.New}.Run(strings.Fields(args))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("sim lab raft %s: %v; want %s", args, err, want)
		}
	}
}

// unresponsive is the small Raft, but it ignores all messages after its first restart.
type unresponsive struct {
	smallraft.Node
	restarted bool
}

func newUnresponsive(id, size int, host smallraft.Host) smallraft.Node {
	return unresponsive{smallraft.New(id, size, host), host.Load() != nil}
}

func (d unresponsive) Receive(from int, message any) {
	if !d.restarted {
		d.Node.Receive(from, message)
	}
}

func TestShrinkKeepsOnlyWhatAFairFailureNeeds(t *testing.T) {
	r := run{seed: 1, scenario: mustParse("test", `# A comment.
		servers 3
		put a 1
		isolate n1,n2
		cut n1 n2
		wait 1s
		bounce all
		clock n3 drift=5
		heal
		put b 2
		expect agreement`)}
	got := shrink(r, newUnresponsive, r.violation(newUnresponsive))
	var verbs []string
	for _, st := range got.scenario.Steps {
		verbs = append(verbs, st.Verb)
	}
	// "servers, isolate, cut, put" would fail as well, but so would a correct Raft.
	if s := strings.Join(verbs, " "); s != "servers put bounce put" && s != "servers wait bounce put" {
		t.Errorf("shrunk to:\n%s", got.scenario.Text)
	}
	if _, err := scenario.Parse("saved", got.scenario.Text); err != nil || got.scenario.Title() != "A comment." {
		t.Errorf("the shrunk scenario lost its comment or does not parse: %v\n%s", err, got.scenario.Text)
	}
}

func TestNondeterministicCodeIsPointedOut(t *testing.T) {
	var out strings.Builder
	starts := 0
	j := Judge{Out: &out, Dir: t.TempDir(), New: func(id, size int, host smallraft.Host) smallraft.Node {
		if starts++; starts == 1 {
			panic("only once")
		}
		return smallraft.New(id, size, host)
	}}
	if err := j.Run(nil); !errors.Is(err, ErrFailed) || !strings.Contains(out.String(), "only once") ||
		!strings.Contains(out.String(), "not deterministic") {
		t.Errorf("%v:\n%s", err, &out)
	}
}
