package world

import (
	"slices"
	"testing"

	"praetor/internal/dev/testdepth"
	"praetor/internal/lib/tracepoint"
	"praetor/sim/random"
	"praetor/sim/scenario"
)

// rareTracepoints lists the tracepoints that only longer searches reach. Servers from
// two clusters exchange Raft messages only if an address is reused, which a script in
// package raft covers. The simulated gossip driver never rejects new members.
var rareTracepoints = []string{
	"raft: receives a snapshot of committed entries", "raft: receives a snapshot of entries already in its log",
	"raft: ignores %s of cluster %x", "raft: begins epoch %v after index %d", "raft: stops: %s",
	"swim: rejects new members",
	"swim: %s failed at incarnation %d, reported by %s", "swim: reaped %s, %v since %v",
	"wal: drops a superseded snapshot",
}

// Together, the scenarios, a few random runs for each random.Focus, and two seeds chosen
// for rare cases must reach every tracepoint in the protocol code. A missed tracepoint
// needs a new scenario; an unreachable one marks dead code.
func TestEveryTracepointIsReached(t *testing.T) {
	testdepth.SkipUnlessFull(t, "it runs every scenario and many random ones")
	run := func(s *scenario.Scenario, seed uint64) {
		t.Helper()
		if r, err := Play(s, Options{Seed: seed}); err != nil || r.Failure != nil {
			t.Errorf("%s, seed %d: error %v, failure %v", s.Name, seed, err, r.Failure)
		}
	}
	for _, name := range scenario.Names() {
		s, err := scenario.Load(name)
		if err != nil {
			t.Fatal(err)
		}
		run(s, 1)
	}
	for f := range random.Focuses {
		seeds := uint64(8)
		if random.Focus(f) == random.Long {
			seeds = 1
		}
		for seed := range seeds {
			run(random.Scenario(random.Focus(f), seed), seed)
		}
	}
	run(random.Scenario(random.Raft, 16), 16)
	run(random.Scenario(random.Raft, 103), 103)
	for _, name := range tracepoint.Missed() {
		if !slices.Contains(rareTracepoints, name) {
			t.Errorf("no run reached tracepoint %s", name)
		}
	}
}
