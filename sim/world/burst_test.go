package world

import (
	"testing"

	"praetor/internal/dev/testdepth"
	"praetor/sim/scenario"
)

// Installing a snapshot replaces a server's state and wakes its blocking queries. The
// checkers must learn about the snapshot before the queries wake, however long the
// burst is.
func TestSnapshotWakesWatchesDuringBursts(t *testing.T) {
	s, err := scenario.Parse("bursts", `bursts 10ms
servers 3 snapshot=10
expect voters n1,n2,n3
transfer n1
expect leader n1
put quiet 1
wait 1s
get quiet mode=stale via n3
get quiet mode=stale index=last wait=20s via n3 nowait=1 outcome=any
isolate n3
clients 2 via n1 think=50ms mix=put:1
wait 3s
heal
wait 5s`)
	if err != nil {
		t.Fatal(err)
	}
	for seed := range testdepth.Pick[uint64](1, 8, 8) {
		if r, err := Play(s, Options{Seed: seed + 1}); err != nil || r.Failure != nil {
			t.Errorf("Play: error %v, failure %v", err, r.Failure)
		}
	}
}

func TestRestoreWithoutServerIsNoOp(t *testing.T) {
	mustPass(t, threeServers+"kill all\nrestore a\n")
}
