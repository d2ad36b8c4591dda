package world

import (
	"testing"
	"time"

	"praetor/internal/server"
	"praetor/raft"
	"praetor/sim/scenario"
)

func TestReplayDeliversMessagesOfEarlierTermsUntilRecovery(t *testing.T) {
	sc, err := scenario.Parse("replay", `
strict
servers 3
expect leader n1 within 5s
replay all all rate=50%
clients 2 keys=2 think=50ms
at 2s transfer n2
at 3s heal
at 6s recover all
at 9s stop
`)
	if err != nil {
		t.Fatal(err)
	}
	terms := map[string]raft.Term{} // the highest term that each server has received
	var lastStale time.Duration
	observe := func(to string, now time.Duration, b *server.PeerBody) {
		if b.Raft == nil {
			return
		}
		if b.Raft.Term < terms[to] {
			lastStale = now
		}
		terms[to] = max(terms[to], b.Raft.Term)
	}
	r, err := Play(sc, Options{Seed: 1, Tamper: func() Tamper { return observe }})
	if err != nil || r.Failure != nil {
		t.Fatal(err, r.Failure)
	}
	if lastStale < 4*time.Second || lastStale > 6*time.Second {
		t.Errorf("the last message of an earlier term arrived at %v, want between 4s and 6s", lastStale)
	}
}
