package world

import (
	"slices"
	"testing"

	"praetor/internal/dev/testdepth"
	"praetor/internal/lib/tracepoint"
	"praetor/sim/random"
	"praetor/sim/scenario"
)

// rareTracepoints are the marks that only longer searches come by. Servers of two clusters
// meet no more in Raft: that takes an address which changes hands, and a script
// of package raft. The simulated driver of gossip keeps nobody out.
var rareTracepoints = []string{
	"raft: is sent a snapshot of committed entries", "raft: is sent a snapshot of entries that it has",
	"raft: ignores %s of cluster %x", "raft: begins epoch %v after index %d", "raft: stops: %s",
	"swim: keeps newcomers out of the group",
	"swim: %s failed at incarnation %d, says %s", "swim: %s is forgotten, %v since %v",
	"wal: drops a snapshot that a newer one has overtaken",
}

// TestEveryTracepointIsReached: the scenarios, a few random runs of each aim, and one
// that hits upon what is rare, come by every place of the cores that has a mark.
// One that they miss needs a scenario that goes there; one that nothing can
// reach marks dead code.
func TestEveryTracepointIsReached(t *testing.T) {
	testdepth.SkipUnlessFull(t, "it runs every scenario and many random ones")
	run := func(s *scenario.Scenario, seed uint64) {
		t.Helper()
		if r, err := Play(s, Options{Seed: seed}); err != nil || r.Failure != nil {
			t.Errorf("%s, seed %d: %v %v", s.Name, seed, err, r.Failure)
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
	run(random.Scenario(random.Raft, 103), 103)
	for _, name := range tracepoint.Missed() {
		if !slices.Contains(rareTracepoints, name) {
			t.Errorf("nothing has come by %s", name)
		}
	}
}
