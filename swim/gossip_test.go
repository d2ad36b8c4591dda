package swim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// naiveQueue is the simplest correct queue: a list that is sorted anew each
// time.
type naiveQueue struct {
	list []naiveUpdate
	age  int
}

type naiveUpdate struct {
	key, data string
	sent, age int
}

func (q *naiveQueue) put(key, data string) {
	for i, u := range q.list {
		if u.key == key && u.sent == 0 {
			q.list[i].data = data
			return
		}
	}
	q.list = slices.DeleteFunc(q.list, func(u naiveUpdate) bool { return u.key == key })
	q.age++
	q.list = append(q.list, naiveUpdate{key: key, data: data, age: q.age})
}

func (q *naiveQueue) fill(size, limit int, except string) string {
	// Least sent first, and of those the one that was queued or sent last.
	slices.SortStableFunc(q.list, func(a, b naiveUpdate) int {
		if a.sent != b.sent {
			return a.sent - b.sent
		}
		return b.age - a.age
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
		q.age++
		q.list[i].sent++
		q.list[i].age = q.age
	}
	q.list = slices.DeleteFunc(q.list, func(u naiveUpdate) bool { return u.sent >= limit })
	return out.String()
}

// The tiers give the same results as a sorted list, for any puts, drops and
// fills.
func TestQueueMatchesASortedList(t *testing.T) {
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
					t.Fatalf("seed %d step %d: filled %q, want %q", seed, step, got, want)
				}
			}
			checkQueue(t, &q)
			if q.len() != len(naive.list) {
				t.Fatalf("seed %d step %d: %d updates, want %d", seed, step, q.len(), len(naive.list))
			}
		}
	}
}

func TestFullQueueDropsTheUpdateSentMostOften(t *testing.T) {
	q := newQueue(maxQueue, maxQueueBytes)
	q.put("first", []byte("x"))
	q.fill(nil, 100, 9, "")
	for i := range maxQueue - 1 {
		if !q.put(fmt.Sprint(i), []byte("y")) {
			t.Fatalf("no room for update %d", i)
		}
	}
	if q.put("last", []byte("z")) {
		t.Error("put over the bound reports no drop")
	}
	if q.has("first") || !q.has("last") || q.len() != maxQueue {
		t.Errorf("has first: %v, has last: %v, %d updates", q.has("first"), q.has("last"), q.len())
	}
}

// A packet is filled in bounded time, even if many updates do not fit.
func TestFillSkipsABoundedNumberOfUpdates(t *testing.T) {
	q := newQueue(maxQueue, maxQueueBytes)
	q.put("small", []byte("s"))
	for i := range skipLimit + 1 {
		q.put(fmt.Sprint(i), []byte(strings.Repeat("x", 50)))
	}
	if got := q.fill(nil, 10, 3, ""); len(got) != 0 {
		t.Errorf("filled %q", got)
	}
	if got := q.fill(nil, 60, 3, ""); len(got) != 50 {
		t.Errorf("filled %d bytes, want 50", len(got))
	}
	if q.len() != skipLimit+2 {
		t.Errorf("%d updates left, want %d", q.len(), skipLimit+2)
	}
}

// checkQueue recounts what the queue keeps count of.
func checkQueue(t *testing.T, q *queue) {
	t.Helper()
	bytes, superseded, kept := 0, 0, 0
	for _, tier := range q.tiers {
		for _, u := range tier {
			if u.data == nil {
				superseded++
				continue
			}
			bytes += len(u.data)
			kept++
		}
	}
	if bytes != q.bytes || superseded != q.superseded || kept != q.len() {
		t.Fatalf("walked %d updates of %d bytes and %d superseded, counted %d, %d and %d", kept, bytes, superseded, q.len(), q.bytes, q.superseded)
	}
	if q.len() > q.maxLen || bytes > q.maxBytes || superseded > maxSuperseded+q.len()+1 {
		t.Fatalf("%d updates of %d bytes and %d superseded: over the bound", kept, bytes, superseded)
	}
}

// Consul issues 14200, 9927: the queue grew without end in a flood of news.
// Here the updates, their bytes and the superseded updates stay within their
// bounds. It does not matter whether the news is about many members or few,
// nor that most of it is never sent.
func TestQueueStaysWithinLimitsUnderFlood(t *testing.T) {
	for _, members := range []int{1, 100, 3000, 100_000} {
		rng := rand.New(rand.NewPCG(1, uint64(members)))
		q := newQueue(1000, 64<<10)
		for i := range 20_000 {
			q.put(fmt.Sprint(rng.IntN(members)), make([]byte, 1+rng.IntN(500)))
			if i%30 == 0 { // so seldom that the upper tiers are never come to
				q.fill(nil, 1400, 8, "")
			}
			if i%50 == 0 {
				checkQueue(t, &q)
			}
		}
		checkQueue(t, &q)
	}
}
