package raft

import (
	"errors"
	"math"
	"math/rand/v2"
	"testing"
)

func TestEpochsIncreaseRegardlessOfClock(t *testing.T) {
	var e Epoch
	for _, unix := range []int64{-1, 0, 1_800_000_000, 1_800_000_000, 5, math.MaxInt64, math.MaxInt64} {
		next := e.next(unix, 2)
		if first := next.FirstTerm(); next <= e || first > math.MaxInt64 || (first+1<<24).Epoch() != next {
			t.Fatalf("%v.next(%d) = %v with first term %d, want a later, valid epoch", e, unix, next, first)
		}
		if other := e.next(unix, 3); other == next {
			t.Errorf("two servers got the same epoch %v", next)
		}
		e = next
	}
	if e := Term(100 * recoveryTermJump).Epoch(); e != 0 {
		t.Errorf("term from an older release's recovery is in epoch %v, want 0", e)
	}
}

// Election safety (raft 5.2) rules out two leaders in one term, unless an operator has
// forced it.
func TestSecondLeaderInTermStopsServerOnceTermIsDurable(t *testing.T) {
	config := Entry{Index: 1, Term: 1, Kind: EntryConfig, Data: AppendConfiguration(nil, configOf("n1"))}
	r, err := New(0, Config{ID: "n1", Rand: rand.New(rand.NewPCG(1, 2))}, Stored{Hard: HardState{Term: 1}, Entries: []Entry{config}})
	if err != nil || r.Role() != Leader {
		t.Fatal(r, err)
	}
	r.Receive(0, Message{From: "n2", To: "n1", Term: r.Term(), Body: Heartbeat{}})
	if r.Role() != Follower || r.Err() != nil {
		t.Errorf("before the write: Role() = %v, Err() = %v; want follower, nil", r.Role(), r.Err())
	}
	r.Persisted(0, r.Effects().Write.ID)
	r.Tick(Never / 2)
	if r.Role() != Follower || !errors.Is(r.Err(), ErrDiverged) {
		t.Errorf("after the write: Role() = %v, Err() = %v; want follower, ErrDiverged", r.Role(), r.Err())
	}
}
