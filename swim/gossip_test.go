package swim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// naiveQueue is a reference implementation of queue: a list that is sorted on every
// fill.
type naiveQueue struct {
	list  []naiveUpdate
	clock int
}

type naiveUpdate struct {
	key, data       string
	sent, touchedAt int
}

func (q *naiveQueue) put(key, data string) {
	for i, u := range q.list {
		if u.key == key && u.sent == 0 {
			q.list[i].data = data
			return
		}
	}
	q.list = slices.DeleteFunc(q.list, func(u naiveUpdate) bool { return u.key == key })
	q.clock++
	q.list = append(q.list, naiveUpdate{key: key, data: data, touchedAt: q.clock})
}

func (q *naiveQueue) fill(size, limit int, except string) string {
	// Sort by transmission count, then by most recently queued or sent.
	slices.SortStableFunc(q.list, func(a, b naiveUpdate) int {
		if a.sent != b.sent {
			return a.sent - b.sent
		}
		return b.touchedAt - a.touchedAt
	})
	var out strings.Builder
	var taken []int
	for i, u := range q.list {
		if u.key != except && out.Len()+len(u.data) <= size {
			out.WriteString(u.data)
			taken = append(taken, i)
		}
	}
	for _, i := range slices.Backward(taken) {
		q.clock++
		q.list[i].sent++
		q.list[i].touchedAt = q.clock
	}
	q.list = slices.DeleteFunc(q.list, func(u naiveUpdate) bool { return u.sent >= limit })
	return out.String()
}

// The tiered queue behaves like a sorted list for any sequence of puts, drops and
// fills.
func TestQueueMatchesReferenceModel(t *testing.T) {
	for seed := range uint64(300) {
		rng := rand.New(rand.NewPCG(seed, 1))
		q := newQueue(maxQueue, maxQueueBytes)
		var naive naiveQueue
		limit := 1 + rng.IntN(6)
		for step := range 200 {
			key := fmt.Sprint("m", rng.IntN(12))
			switch k := rng.IntN(10); {
			case k < 5:
				data := strings.Repeat(string(rune('a'+rng.IntN(26))), 1+rng.IntN(9))
				q.put(key, []byte(data))
				naive.put(key, data)
			case k == 5:
				q.drop(key)
				naive.list = slices.DeleteFunc(naive.list, func(u naiveUpdate) bool { return u.key == key })
			default:
				size := rng.IntN(40)
				got, want := string(q.fill(nil, size, limit, key)), naive.fill(size, limit, key)
				if got != want {
					t.Fatalf("seed %d step %d: fill = %q, want %q", seed, step, got, want)
				}
			}
			checkQueue(t, &q)
			if q.len() != len(naive.list) {
				t.Fatalf("seed %d step %d: %d updates, want %d", seed, step, q.len(), len(naive.list))
			}
		}
	}
}

func TestFullQueueDropsMostTransmittedUpdate(t *testing.T) {
	q := newQueue(maxQueue, maxQueueBytes)
	q.put("first", []byte("x"))
	q.fill(nil, 100, 9, "")
	for i := range maxQueue - 1 {
		if !q.put(fmt.Sprint(i), []byte("y")) {
			t.Fatalf("no room for update %d", i)
		}
	}
	if q.put("last", []byte("z")) {
		t.Error("put on a full queue = true, want false")
	}
	if q.has("first") || !q.has("last") || q.len() != maxQueue {
		t.Errorf("has(first) = %v, has(last) = %v, len = %d; want false, true, maxQueue", q.has("first"), q.has("last"), q.len())
	}
}

// A packet is filled in bounded time, even if many updates do not fit.
func TestFillLimitsSkippedUpdates(t *testing.T) {
	q := newQueue(maxQueue, maxQueueBytes)
	q.put("small", []byte("s"))
	for i := range maxSkippedUpdates + 1 {
		q.put(fmt.Sprint(i), []byte(strings.Repeat("x", 50)))
	}
	if got := q.fill(nil, 10, 3, ""); len(got) != 0 {
		t.Errorf("fill = %q, want nothing", got)
	}
	if got := q.fill(nil, 60, 3, ""); len(got) != 50 {
		t.Errorf("filled %d bytes, want 50", len(got))
	}
	if q.len() != maxSkippedUpdates+2 {
		t.Errorf("%d updates left, want %d", q.len(), maxSkippedUpdates+2)
	}
}

// checkQueue verifies the queue's counters and limits against its contents.
func checkQueue(t *testing.T, q *queue) {
	t.Helper()
	bytes, superseded, current := 0, 0, 0
	for _, tier := range q.tiers {
		for _, u := range tier {
			if u.data == nil {
				superseded++
				continue
			}
			bytes += len(u.data)
			current++
		}
	}
	if bytes != q.bytes || superseded != q.superseded || current != q.len() {
		t.Fatalf("tiers hold %d updates (%d bytes) and %d superseded, but the counters are %d, %d and %d",
			current, bytes, superseded, q.len(), q.bytes, q.superseded)
	}
	if q.len() > q.maxLen || bytes > q.maxBytes || superseded > maxSuperseded+q.len()+1 {
		t.Fatalf("queue exceeds its limits: %d updates (%d bytes), %d superseded", current, bytes, superseded)
	}
}

// In Consul issues 14200 and 9927, the queue grew without bound under a flood of
// updates. The number of updates, their size and the number of superseded updates must
// stay within their limits, whether the flood concerns many members or few, and even if
// most updates are never sent.
func TestQueueStaysWithinLimitsUnderFlood(t *testing.T) {
	for _, members := range []int{1, 100, 3000, 100_000} {
		rng := rand.New(rand.NewPCG(1, uint64(members)))
		q := newQueue(1000, 64<<10)
		for i := range 20_000 {
			q.put(fmt.Sprint(rng.IntN(members)), make([]byte, 1+rng.IntN(500)))
			if i%30 == 0 { // so rarely that fill never reaches the upper tiers
				q.fill(nil, 1400, 8, "")
			}
			if i%50 == 0 {
				checkQueue(t, &q)
			}
		}
		checkQueue(t, &q)
	}
}
