package random

import (
	"slices"
	"strings"
	"testing"

	"praetor/internal/dev/testdepth"
	"praetor/sim/scenario"
	"praetor/sim/world"
)

// TestEverySequenceAndKindIsGenerated checks that 2,000 seeds per focus cover all of
// that focus's steps.
func TestEverySequenceAndKindIsGenerated(t *testing.T) {
	testdepth.SkipIfShort(t, "it generates thousands of scenarios")
	want := map[Focus][]string{All: {
		"bursts ", "crash", "kill", "isolate", "-> n", "fail=sync", "drift=", "snapshot=", "append=1\n", "loss=", "duplicate=",
		"joins all", "leave", "resign", "any leads", "any votes", "any appends", "any snapshots", "any starts",
		"restart longest", "mark a-learner-catches-up", "mark a-follower-needs-a-snapshot", "restores snapshot", "uses the configuration",
		"keys=1 think=5ms", "isolate leader,n", "agents ", "services ", "lookups ", "lockers ",
		"wipe n", "at=install", "wait 17m", "catalog-register tea", "servers 4 expect=3", "mix=txn",
		"fire e1", "queries=1", "keys=12", "mix=stale-watch", "clog all -> it", "wait 240s",
		"partition ring", "clog", "pause leader", "cpu", "bounce", "burst=",
		"reorder=", "tail=", "flip=", "garble=", "reset=", "bandwidth=",
		"users ", "restores=1", "flood", "tamper ", "reload ", "prune=1", "reap=", "expect voters", "at 20m", "datacenters 3", "tokens ",
	}}
	want[Raft] = []string{"any votes", "replay all all", "put tail", "any campaigns #2"}
	want[SWIM] = []string{"restart all\nquiet 30s"}
	want[KV] = []string{"pre-vote? by"}
	want[Catalog] = []string{"agents "}
	want[Long] = []string{"address=", "tag=", "alias=", "uncheck", "maintenance a1 e", "at=snapshot", "servers 5", "at 29m"}
	minSeeds := testdepth.Pick[uint64](100, 100, 2000) // seeds to try even if nothing is missing
	for i := range Focuses {
		f := Focus(i)
		for seed := uint64(0); seed < minSeeds || seed < 2000 && len(want[f]) > 0; seed++ {
			text := Scenario(f, seed).Text
			want[f] = slices.DeleteFunc(want[f], func(word string) bool { return strings.Contains(text, word) })
			if f == Raft && strings.Contains(text, "agents") {
				t.Fatalf("seed %d: a scenario focused on Raft has agents", seed)
			}
		}
		if len(want[f]) > 0 {
			t.Errorf("no random scenario focused on %s has %q", f, want[f])
		}
	}
}

// TestClusterRecoversFromEveryCheckpoint checks that the cluster can recover from the
// state at every mark.
func TestClusterRecoversFromEveryCheckpoint(t *testing.T) {
	testdepth.SkipUnlessFull(t, "it runs a scenario for each starting situation")
	for _, cp := range checkpoints() {
		s, err := scenario.Parse("marked", "strict\n"+strings.Join(cp.lines, "\n")+
			"\nat 1s crash leader\nat 5s recover quorum\nprogress\nrecover all\nprogress\nquiet 30s")
		if err != nil {
			t.Fatal(err)
		}
		if r, err := world.Play(s, world.Options{Seed: 2}); err != nil || r.Failure != nil {
			t.Errorf("%s: Play() error = %v, failure = %v, want neither", cp.name, err, r.Failure)
		}
	}
}
