package kernel

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// TestQueueOrdersEvents compares the heap with a sorted slice.
func TestQueueOrdersEvents(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	var q Queue
	var want []Event
	for range 20_000 {
		if len(want) > 0 && r.IntN(5) < 2 {
			if at, ok := q.Next(); !ok || at != want[0].At {
				t.Fatalf("Next() = %v, want %v", at, want[0].At)
			}
			if e := q.Take(); e.At != want[0].At || e.seq != want[0].seq {
				t.Fatalf("Take() = %v/%d, want %v/%d", e.At, e.seq, want[0].At, want[0].seq)
			}
			want = want[1:]
			continue
		}
		at := time.Duration(r.IntN(50)) // a small range, to force ties
		q.Add(at, nil)
		e := Event{At: at, seq: q.seq}
		i, _ := slices.BinarySearchFunc(want, e, func(a, b Event) int {
			if a.before(b) {
				return -1
			}
			return 1
		})
		want = slices.Insert(want, i, e)
	}
}
