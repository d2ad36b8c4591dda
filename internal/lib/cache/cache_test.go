package cache

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"praetor/internal/lib/slowlock"
)

func noJitter(time.Duration) time.Duration { return 0 }

func TestOlderResultNeverReplacesNewer(t *testing.T) {
	const s = time.Second
	for _, test := range []struct {
		name               string
		cachedIndex, index uint64
		sent, staleness    time.Duration // sent is relative to the cached result
		outdated           bool
	}{
		{"higher index from a stale server", 10, 12, s, 60 * s, false},
		{"same index", 10, 10, -s, 0, false},
		{"overtaken response", 10, 8, -s, 0, true},
		{"lagging server", 10, 8, s, 60 * s, true},
		{"rebuilt cluster", 10, 3, 2 * s, s, false},
		{"no index, later", 0, 0, s, 0, false},
		{"no index, overtaken response", 0, 0, -s, 0, true},
		{"no index, lagging server", 0, 0, s, 60 * s, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			c, start := New[int, string](t.Context(), Limits{Entries: 1}, noJitter), time.Now()
			c.Put(0, Result[string]{Value: "cached", Index: test.cachedIndex}, start, nil)
			time.Sleep(5 * s)
			item, outdated := c.Put(0, Result[string]{Value: "new", Index: test.index, Staleness: test.staleness},
				start.Add(test.sent), nil)
			if outdated != test.outdated || (item.Value == "cached") != outdated {
				t.Errorf("%s: Put() = %q, %v; want outdated = %v", test.name, item.Value, outdated, test.outdated)
			}
		})
	}
}

func TestLimitsApplyToEachGroup(t *testing.T) {
	c := New[int, int](t.Context(), Limits{Entries: 3, Bytes: 100}, noJitter)
	put := func(key, size, group int) { c.Put(key, Result[int]{Size: size, Group: group}, time.Now(), nil) }
	put(1, 40, 0)
	put(2, 40, 0)
	c.Get(1)
	put(3, 40, 0)  // evicts 2
	put(4, 101, 0) // too large to evict anything
	for key := 100; key < 200; key++ {
		put(key, 1, 1)
	}
	for key, want := range map[int]bool{1: true, 2: false, 3: true, 4: false, 196: false, 197: true} {
		if _, ok := c.Get(key); ok != want {
			t.Errorf("key %d cached = %v, want %v", key, ok, want)
		}
	}
	put(3, 101, 0) // must not leave the old result behind
	if got, want := c.Usage(), (Limits{Entries: 4, Bytes: 43}); got != want {
		t.Errorf("Usage() = %+v, want %+v", got, want)
	}
}

// A blocking query that times out on a lagging server returns an older result. So does
// one on a rebuilt cluster, but that server is current.
func TestWatchAcceptsLowerIndexOnlyFromCurrentServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var staleness atomic.Int64
		staleness.Store(int64(time.Hour))
		c := New[int, int](t.Context(), Limits{Entries: 1, Watches: 1}, noJitter)
		c.Put(0, Result[int]{Index: 10}, time.Now(), &Watch[int]{Fetch: func(ctx context.Context, index uint64) (Result[int], error) {
			if index > 0 {
				slowlock.Sleep(ctx, Wait)
			}
			return Result[int]{Index: 3, Staleness: time.Duration(staleness.Load())}, nil
		}})
		time.Sleep(2 * Wait)
		if item, _ := c.Get(0); item.Index != 10 || item.FailingSince.IsZero() || item.Age != 2*Wait {
			t.Errorf("with a lagging server: %+v, want index 10, failing and aging", item)
		}
		staleness.Store(0)
		time.Sleep(maxBackoff)
		if item, _ := c.Get(0); item.Index != 3 || !item.FailingSince.IsZero() {
			t.Errorf("with a rebuilt cluster: %+v, want index 3", item)
		}
	})
}

func TestPinnedWatchSurvivesPanicAndSkipsBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		back := time.Now().Add(40 * time.Second)
		c := New[int, int](t.Context(), Limits{Entries: 1, Watches: 1}, noJitter)
		c.Put(0, Result[int]{Index: 1}, time.Now(), &Watch[int]{Fetch: func(ctx context.Context, index uint64) (Result[int], error) {
			if time.Now().Before(back) {
				panic(http.ErrAbortHandler)
			}
			if index > 0 {
				slowlock.Sleep(ctx, Wait)
			}
			return Result[int]{Index: 2}, nil
		}})
		defer c.Pin(0)()
		time.Sleep(41 * time.Second)
		if item, _ := c.Get(0); item.Index != 2 {
			t.Errorf("1 s after the outage, the index is %d, want 2", item.Index)
		}
	})
}

// reconnect simulates agents whose watches all fail at the same instant. Until the
// servers return, refetches fail immediately. It returns the most refetches that the
// servers received in one second after that, and the most that one agent had in flight.
func reconnect(t *testing.T, agents, watches int, outage, recovery time.Duration) (perSecond, perAgent int) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		load, inFlight, back := map[time.Duration]int{}, make([]int, agents), time.Now().Add(outage)
		rng := rand.New(rand.NewPCG(1, 2))
		jitter := func(d time.Duration) time.Duration {
			mu.Lock()
			defer mu.Unlock()
			return time.Duration(rng.Int64N(int64(d)))
		}
		count := func(agent, delta int) {
			mu.Lock()
			defer mu.Unlock()
			inFlight[agent] += delta
			second := time.Since(back) / time.Second
			load[second] += max(delta, 0)
			perSecond, perAgent = max(perSecond, load[second]), max(perAgent, inFlight[agent])
		}
		caches := make([]*Cache[int, int], agents)
		for agent := range caches {
			w := &Watch[int]{Fetch: func(ctx context.Context, index uint64) (Result[int], error) {
				if time.Now().Before(back) {
					return Result[int]{}, errors.New("no server")
				}
				if index > 0 {
					slowlock.Sleep(ctx, Wait)
				} else {
					count(agent, +1)
					slowlock.Sleep(ctx, 200*time.Millisecond)
					count(agent, -1)
				}
				return Result[int]{Index: 2}, nil
			}}
			caches[agent] = New[int, int](t.Context(), Limits{Entries: watches, Watches: watches}, jitter)
			for key := range watches {
				caches[agent].Put(key, Result[int]{Index: 1}, time.Now(), w)
			}
		}
		time.Sleep(outage + recovery)
		for agent, c := range caches {
			for key := range watches {
				if item, _ := c.Get(key); item.Index != 2 {
					t.Fatalf("agent %d has not refetched key %d within %v", agent, key, recovery)
				}
			}
		}
	})
	return perSecond, perAgent
}

func TestFiveThousandAgentsReconnectGradually(t *testing.T) {
	const agents = 5000
	perSecond, _ := reconnect(t, agents, 1, 40*time.Second, maxBackoff+time.Second)
	if t.Logf("peak of %d refetches per second", perSecond); perSecond > agents/10 {
		t.Errorf("want at most %d", agents/10)
	}
}

func TestAgentWithManyWatchesRefetchesFewAtOnce(t *testing.T) {
	perSecond, concurrent := reconnect(t, 1, 200, 5*time.Second, 2*time.Minute)
	if concurrent != maxRefetches || perSecond > 10 {
		t.Errorf("%d concurrent refetches and %d per second, want %d and at most 10", concurrent, perSecond, maxRefetches)
	}
}
