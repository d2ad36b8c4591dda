package cache

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"praetor/internal/lib/slowlock"
)

var errDown = errors.New("no server")

// A response is what a scripted server does with one fetch.
type response struct {
	delay time.Duration
	index uint64
	err   error
}

var (
	fail = response{err: errDown}
	hang = response{delay: 24 * time.Hour}
)

// A scripted cache has a server that follows a script, whose last response repeats.
type scripted struct {
	*Cache[int, int]
	t     *testing.T
	start time.Time

	mu      sync.Mutex
	script  []response
	fetches []string // "TIME@INDEX"
}

// withScript runs test on a cache in which key 0 has index 10 and is watched.
func withScript(t *testing.T, script []response, test func(*scripted)) {
	synctest.Test(t, func(t *testing.T) {
		c := New[int, int](t.Context(), Limits{Entries: 99, Watches: 99}, noJitter)
		s := &scripted{Cache: c, t: t, start: time.Now(), script: script}
		s.put(0, 10, "dc1")
		test(s)
		s.StopWatches()
		time.Sleep(time.Second)
		c.mu.Lock()
		defer c.mu.Unlock()
		for name, dc := range c.datacenters {
			if len(dc.slots)+len(dc.demandSlots)+c.watches != 0 {
				t.Errorf("%s: %d slots, %d demand slots and %d watches remain", name, len(dc.slots), len(dc.demandSlots), c.watches)
			}
		}
	})
}

func (s *scripted) put(key int, index uint64, dc string) {
	s.Put(key, Result[int]{Index: index}, time.Now(), &Watch[int]{Datacenter: dc, Fetch: s.serve})
	synctest.Wait()
}

func (s *scripted) serve(ctx context.Context, index uint64) (Result[int], error) {
	s.mu.Lock()
	r := s.script[min(len(s.fetches), len(s.script)-1)]
	s.fetches = append(s.fetches, fmt.Sprint(time.Since(s.start), "@", index))
	s.mu.Unlock()
	if r.delay > 0 && !slowlock.Sleep(ctx, r.delay) {
		return Result[int]{}, ctx.Err()
	}
	return Result[int]{Index: r.index}, r.err
}

// at advances the clock and returns the item of key 0 without using it.
func (s *scripted) at(elapsed time.Duration) Item[int] {
	time.Sleep(time.Until(s.start.Add(elapsed)))
	synctest.Wait()
	return s.All()[0]
}

func (s *scripted) wantFetches(want string) {
	s.t.Helper()
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	if got := strings.Join(s.fetches, " "); got != want {
		s.t.Errorf("fetches:\n got %s\nwant %s", got, want)
	}
}

func TestWatchSchedule(t *testing.T) {
	const s = time.Second
	for _, test := range []struct {
		name              string
		script            []response
		fetches           string        // in the first 100 s
		index             uint64        // at the end, like the rest
		age, failingSince time.Duration // failingSince is -1 if the watch works
	}{
		{"backoff doubles up to its limit", []response{fail}, "0s@10 1s@0 3s@0 7s@0 15s@0 31s@0 1m1s@0 1m31s@0", 10, 100 * s, 0},
		{"hung fetches time out", []response{hang}, "0s@10 1m16s@0 1m33s@0", 10, 100 * s, 75 * s},
		{"slow fetches succeed", []response{fail, {delay: 14 * s, index: 11}, {delay: 74 * s, index: 12}, hang},
			"0s@10 1s@0 15s@11 1m29s@12", 12, 11 * s, -1},
		{"an unchanged result is current", []response{{delay: Wait, index: 10}}, "0s@10 1m0s@10", 10, 40 * s, -1},
		{"a refetch keeps the backoff", []response{fail, fail, {index: 11}, fail, hang},
			"0s@10 1s@0 3s@0 3s@11 7s@0 30s@0 1m1s@0", 11, 97 * s, 3 * s},
		{"a blocking query resets the backoff", []response{fail, fail, {index: 11}, {delay: 30 * s, index: 12}, fail, {index: 13}, hang},
			"0s@10 1s@0 3s@0 3s@11 33s@12 34s@0 34s@13", 13, 66 * s, -1},
		{"a rejection evicts", []response{fail, {err: fmt.Errorf("token: %w", ErrEvict)}}, "0s@10 1s@0", 0, 0, -1},
	} {
		t.Run(test.name, func(t *testing.T) {
			withScript(t, test.script, func(c *scripted) {
				item, failingSince := c.at(100*s), time.Duration(-1)
				if !item.FailingSince.IsZero() {
					failingSince = item.FailingSince.Sub(c.start)
				}
				if item.Index != test.index || item.Age != test.age || failingSince != test.failingSince {
					c.t.Errorf("index %d, age %v, failing since %v; want %+v", item.Index, item.Age, failingSince, test)
				}
				c.wantFetches(test.fetches)
			})
		})
	}
}

func TestWatchEndsOnlyWhenUnused(t *testing.T) {
	const usedAt = 10 * Wait
	for name, use := range map[string]func(*scripted){
		"Get": func(s *scripted) { s.at(usedAt); s.Get(0) },
		"Put": func(s *scripted) { s.at(usedAt); s.put(0, 10, "dc1") },
		"Pin": func(s *scripted) { defer s.Pin(0)(); s.at(usedAt + 2*idleTimeout) },
	} {
		withScript(t, []response{{delay: Wait, index: 10}}, func(s *scripted) {
			use(s)
			end := time.Since(s.start) + idleTimeout
			before := s.at(end)
			if wasClosed, after := isClosed(before.Changed), s.at(end+Wait); !before.Watched || wasClosed || after.Watched {
				s.t.Errorf("%s: %+v at the idle timeout and %+v after it, want the watch to end in between", name, before, after)
			}
			if s.put(0, 10, "dc1"); !isClosed(before.Changed) || s.Usage().Watches != 1 {
				s.t.Errorf("%s: the end was not announced, or no new watch has started", name)
			}
		})
	}
	withScript(t, []response{fail}, func(s *scripted) {
		if s.at(idleTimeout + Wait).Watched {
			s.t.Error("an unused watch that fails is still running")
		}
	})
}

func TestPutWhileWatching(t *testing.T) {
	const s = time.Second
	for _, test := range []struct {
		script  []response
		index   uint64 // is put after 2 s
		fetches string
	}{
		{[]response{{delay: 5 * s, index: 11}, hang}, 12, "0s@10 5s@12"}, // overtakes the response
		{[]response{{delay: 5 * s, index: 10}, hang}, 12, "0s@10 5s@12"},
		{[]response{fail, fail, hang}, 10, "0s@10 1s@0 2s@10"}, // ends the backoff
		{[]response{hang}, 3, "0s@10 2s@3"},                    // the cluster was rebuilt
	} {
		withScript(t, test.script, func(c *scripted) {
			c.at(2 * s)
			c.put(0, test.index, "dc1")
			if item := c.at(10 * s); item.Index != test.index || item.Age != 8*s || !item.FailingSince.IsZero() || !item.Watched {
				c.t.Errorf("%+v: got %+v", test, item)
			}
			c.wantFetches(test.fetches)
		})
	}
}

func TestAgeCountsFromRequestAndNeverJumpsUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const s = time.Second
		c := New[int, int](t.Context(), Limits{Entries: 1}, noJitter)
		for i, step := range []struct{ took, staleness, age time.Duration }{{2 * s, 3 * s, 5 * s}, {s, time.Hour, 6 * s}, {s, 0, s}} {
			sent := time.Now()
			time.Sleep(step.took)
			if item, _ := c.Put(0, Result[int]{Index: uint64(i + 1), Staleness: step.staleness}, sent, nil); item.Age != step.age {
				t.Errorf("%+v: age %v", step, item.Age)
			}
		}
		// This request was sent after the previous one, but before that one's response arrived.
		if _, outdated := c.Put(0, Result[int]{Index: 2}, time.Now().Add(-s/2), nil); !outdated {
			t.Error("a concurrent read with a lower index replaced the result")
		}
	})
}

func TestLostServersFailWatchesFromEarliestEvidence(t *testing.T) {
	const s = time.Second
	// The last response arrives after 10 s, and the watch fails after 20 s.
	withScript(t, []response{{delay: 10 * s, index: 11}, {delay: 10 * s, err: errDown}, hang}, func(c *scripted) {
		for _, step := range []struct{ now, lost, want time.Duration }{
			{15 * s, 5 * s, 10 * s}, {15 * s, 12 * s, 12 * s}, {30 * s, 5 * s, 10 * s}, {30 * s, 12 * s, 12 * s}, {30 * s, 25 * s, 20 * s},
		} {
			c.ServersLostAt = func() time.Time { return c.start.Add(step.lost) }
			if got := c.at(step.now).FailingSince.Sub(c.start); got != step.want {
				c.t.Errorf("%+v: failing since %v", step, got)
			}
		}
		if item, _ := c.Put(1, Result[int]{}, time.Now(), nil); !item.FailingSince.IsZero() {
			c.t.Errorf("an entry without a watch is failing: %+v", item)
		}
	})
}

func TestRefreshSkipsBackoffAndWaitsOnceASecond(t *testing.T) {
	const ms = time.Millisecond
	slowFail := response{delay: 100 * ms, err: errDown}
	script := []response{fail, fail, fail, slowFail, slowFail, {delay: 100 * ms, index: 11},
		slowFail, {delay: 9000 * ms, index: 12}, hang}
	withScript(t, script, func(s *scripted) {
		for _, step := range []struct{ at, takes time.Duration }{
			{4000 * ms, 100 * ms},
			{4700 * ms, 0}, // still demands an attempt
			{5100 * ms, 300 * ms},
			{5600 * ms, time.Second}, // until its context is done
			{20000 * ms, 0},          // the watch works
		} {
			s.at(step.at)
			ctx, cancel := context.WithTimeout(s.t.Context(), time.Second)
			if s.Refresh(ctx, 0); time.Since(s.start)-step.at != step.takes {
				s.t.Errorf("%+v: took %v", step, time.Since(s.start)-step.at)
			}
			s.Refresh(ctx, 1) // no such key
			cancel()
		}
		s.wantFetches("0s@10 1s@0 3s@0 4s@0 4.7s@0 5.3s@0 5.4s@11 6s@0 15s@12")
	})
}

func TestPinEndsBackoff(t *testing.T) {
	withScript(t, []response{fail}, func(s *scripted) {
		s.at(4 * time.Second)
		unpin := s.Pin(0)
		s.at(5 * time.Second)
		unpin()
		s.at(30 * time.Second)
		s.wantFetches("0s@10 1s@0 3s@0 4s@0 4.5s@0 5s@0 5.5s@0")
	})
}

// Each datacenter has its own slots, and entries in demand have theirs.
func TestRefetchSlotsAreSeparate(t *testing.T) {
	const keys = 40
	withScript(t, append(slices.Repeat([]response{fail}, keys), hang), func(s *scripted) {
		for key := 1; key < keys; key++ {
			if s.put(key, 10, fmt.Sprint("dc", 1+key%2)); key >= keys/2 {
				defer s.Pin(key)()
			}
		}
		s.at(10 * time.Second)
		s.wantFetches(strings.TrimSpace(
			strings.Repeat("0s@10 ", keys) + strings.Repeat("500ms@0 ", 2*maxDemanded) + strings.Repeat("1s@0 ", 2*maxRefetches)))
	})
}

func TestOnlyFailedAttemptsKeepTheirDemandSlot(t *testing.T) {
	const keys = maxDemanded + 1
	for attempt, want := range map[response]int{fail: maxDemanded, {delay: time.Millisecond, index: 11}: keys} {
		script := slices.Concat(slices.Repeat([]response{fail}, keys), slices.Repeat([]response{attempt}, 2*keys), []response{hang})
		withScript(t, script, func(s *scripted) {
			for key := range keys {
				if key > 0 {
					s.put(key, 10, "dc1")
				}
				defer s.Pin(key)()
			}
			s.at(900 * time.Millisecond)
			s.mu.Lock()
			defer s.mu.Unlock()
			if got := strings.Count(strings.Join(s.fetches, " "), "@0"); got != want {
				s.t.Errorf("%+v: %d attempts, want %d", attempt, got, want)
			}
		})
	}
}
