package client_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"praetor/api/client"
	"praetor/internal/dev/testdepth"
	"praetor/kv"
)

func mustLock(t *testing.T, c *client.Client, key string, o client.LockOptions) *client.Lock {
	t.Helper()
	l, err := c.Lock(t.Context(), key, o)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// mustBeLost returns why a lock was lost, and fails if it was not.
func mustBeLost(t *testing.T, l *client.Lock) *client.LostError {
	t.Helper()
	var e *client.LostError
	if !errors.As(context.Cause(l.Context()), &e) {
		t.Fatalf("the lock is not lost: %v", context.Cause(l.Context()))
	}
	return e
}

func isHeld(l *client.Lock) bool { return l.Context().Err() == nil }

func TestUnlockPassesLockToNextClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeAgent()
		a, _ := f.connect(t)
		b, _ := f.connect(t)
		first := mustLock(t, a, "k", client.LockOptions{Value: []byte("a")})
		start := time.Now()
		next := make(chan *client.Lock)
		go func() { next <- mustLock(t, b, "k", client.LockOptions{Value: []byte("b")}) }()
		time.Sleep(3 * time.Hour)
		if !isHeld(first) || string(f.keys["k"].Value) != "a" {
			t.Fatal("the first holder does not hold it")
		}
		if err := first.Unlock(t.Context()); err != nil {
			t.Fatal(err)
		}
		second := <-next
		if d := time.Since(start); d != 3*time.Hour {
			t.Errorf("handed over after %v, want at once after 3h", d)
		}
		if second.Fence <= first.Fence {
			t.Errorf("fences %d, then %d", first.Fence, second.Fence)
		}
		if err := second.Unlock(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := second.Remove(t.Context()); err != nil || len(f.keys) != 0 || len(f.sessions) != 0 {
			t.Errorf("left behind: %v, %v, %v", f.keys, f.sessions, err)
		}
	})
}

// What a client cannot know it must not believe: cut off, it gives up two thirds
// of the TTL after the last renewal that was answered was sent, and says for how
// long the server will keep the others out.
func TestPartitionedHolderGivesUpBeforeSessionExpires(t *testing.T) {
	for _, injected := range []fault{hang, dropRequest, serverError, dropResponse} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeAgent()
			c, link := f.connect(t)
			l := mustLock(t, c, "k", client.LockOptions{})
			time.Sleep(time.Minute) // sixteen renewals, the last 0 s ago
			partitionedAt := time.Now()
			link.setFaults(func(r *http.Request) fault {
				if injected == dropResponse && strings.Contains(r.URL.Path, "renew") || injected != dropResponse {
					return injected
				}
				return noFault
			})
			<-l.Context().Done()
			e := mustBeLost(t, l)
			if d := time.Since(partitionedAt); d > 10*time.Second || d < 6*time.Second {
				t.Errorf("fault %d: gave up after %v, want 10s after the last renewal", injected, d)
			}
			if left := time.Until(e.Until); left != 5*time.Second {
				t.Errorf("fault %d: it says %v are left, want 5s", injected, left)
			}
			time.Sleep(time.Until(e.Until) - 1)
			if f.holder("k") == "" {
				t.Errorf("fault %d: the server has given the lock away before Until", injected)
			}
			time.Sleep(time.Minute)
			link.setFaults(nil)
			if err := l.Unlock(t.Context()); !errors.As(err, &e) {
				t.Errorf("fault %d: Unlock of a lost lock: %v", injected, err)
			}
		})
	}
}

// The server counts from when a renewal arrives, so the client must not count
// from when its answer does.
func TestSlowResponseDoesNotExtendLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeAgent()
		c, link := f.connect(t)
		l := mustLock(t, c, "k", client.LockOptions{})
		var last time.Time // when the last renewal that is answered is sent
		link.setFaults(func(r *http.Request) fault {
			switch {
			case !strings.Contains(r.URL.Path, "renew"):
				return noFault
			case last.IsZero():
				last = time.Now()
				return delayResponse
			}
			return hang
		})
		<-l.Context().Done()
		if d := time.Since(last); d != 10*time.Second {
			t.Errorf("gave up %v after the last answered renewal was sent, want 10s", d)
		}
		if left := time.Until(mustBeLost(t, l).Until); left != 5*time.Second {
			t.Errorf("it says %v are left, want 5s", left)
		}
	})
}

func TestTemporaryErrorsDoNotLoseLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeAgent()
		c, link := f.connect(t)
		start := time.Now()
		link.setFaults(func(*http.Request) fault { // no leader, to begin with
			if time.Since(start) < 5*time.Second {
				return serverError
			}
			return noFault
		})
		l := mustLock(t, c, "k", client.LockOptions{})
		for _, injected := range []fault{serverError, dropRequest, dropResponse, serverError} {
			link.setFaults(func(*http.Request) fault { return injected })
			time.Sleep(6 * time.Second)
			link.setFaults(nil)
			time.Sleep(5 * time.Second)
		}
		if !isHeld(l) {
			t.Fatal(context.Cause(l.Context()))
		}
		if err := l.Unlock(t.Context()); err != nil {
			t.Fatal(err)
		}
	})
}

func TestSessionInvalidationCancelsLockImmediately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeAgent()
		a, _ := f.connect(t)
		b, _ := f.connect(t)
		l := mustLock(t, a, "k", client.LockOptions{})
		id := f.onlySession(t)
		time.Sleep(time.Second)
		invalidatedAt := time.Now()
		f.invalidate(id)
		<-l.Context().Done()
		if d := time.Since(invalidatedAt); d != 0 {
			t.Errorf("told after %v", d)
		}
		until := mustBeLost(t, l).Until
		other := mustLock(t, b, "k", client.LockOptions{})
		if d := time.Since(invalidatedAt); d < 15*time.Second || d > 17*time.Second || time.Now().Before(until) {
			t.Errorf("the other got it after %v, %v after Until", d, time.Since(until))
		}
		if err := l.Unlock(t.Context()); err == nil {
			t.Error("the lost lock was given up without an error")
		}
		if err := other.Unlock(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// No lock-delay follows when a person releases or deletes the key.
func TestManualReleaseHasNoLockDelay(t *testing.T) {
	for name, breakLock := range map[string]func(*client.Client, string) error{
		"release": func(c *client.Client, id string) error {
			_, err := c.KV.Release(t.Context(), kv.Entry{Key: "k", Session: id})
			return err
		},
		"delete": func(c *client.Client, _ string) error { return c.KV.Delete(t.Context(), "k") },
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeAgent()
			c, _ := f.connect(t)
			l := mustLock(t, c, "k", client.LockOptions{})
			if err := breakLock(c, f.onlySession(t)); err != nil {
				t.Fatal(err)
			}
			<-l.Context().Done()
			if e := mustBeLost(t, l); !e.Until.IsZero() || !strings.Contains(e.Error(), "by hand") {
				t.Errorf("%s: %v, until %v", name, e, e.Until)
			}
			_ = l.Unlock(t.Context())
		})
	}
}

func TestLostResponseDoesNotLoseLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeAgent()
		c, link := f.connect(t)
		dropNext := true
		link.setFaults(func(r *http.Request) fault {
			if r.URL.Query().Has("acquire") && dropNext {
				dropNext = false
				return dropResponse
			}
			return noFault
		})
		l := mustLock(t, c, "k", client.LockOptions{})
		if dropNext || f.keys["k"].LockIndex != 1 {
			t.Errorf("LockIndex %d", f.keys["k"].LockIndex)
		}
		if err := l.Unlock(t.Context()); err != nil {
			t.Fatal(err)
		}
		// An attempt that was given up leaves nothing behind, even if it succeeded.
		link.setFaults(func(r *http.Request) fault {
			if r.URL.Query().Has("acquire") {
				return dropResponse
			}
			if r.Method == "GET" {
				return serverError
			}
			return noFault
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := c.Lock(ctx, "k", client.LockOptions{}); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v", err)
		}
		if f.holder("k") != "" || len(f.sessions) != 0 {
			t.Errorf("left behind: %v %v", f.keys, f.sessions)
		}
	})
}

// A client that waits because there is no leader is told so, with and without a session.
func TestLockReportsNoLeaderErrors(t *testing.T) {
	for _, slots := range []int{1, 2} {
		for _, okRequests := range []int{0, 1} { // requests before the trouble: none, the session's
			synctest.Test(t, func(t *testing.T) {
				c, link := newFakeAgent().connect(t)
				requests, reported := 0, 0
				link.setFaults(func(*http.Request) fault {
					if requests++; requests > okRequests && reported < 2 {
						return serverError
					}
					return noFault
				})
				o := client.LockOptions{Failed: func(err error) {
					if reported++; !strings.Contains(err.Error(), "500") {
						t.Errorf("told of %v", err)
					}
				}}
				var l *client.Lock
				var err error
				if slots == 1 {
					l, err = c.Lock(t.Context(), "k", o)
				} else {
					l, err = c.Semaphore(t.Context(), "k", slots, o)
				}
				if err != nil || reported != 2 {
					t.Fatalf("told %d times, want 2; %v", reported, err)
				}
				if err := l.Unlock(t.Context()); err != nil {
					t.Error(err)
				}
			})
		}
	}
}

func TestLockStopsWaitingOnTimeoutOrPermanentError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeAgent()
		c, link := f.connect(t)
		l := mustLock(t, c, "k", client.LockOptions{})
		ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
		defer cancel()
		start := time.Now()
		_, err := c.Lock(ctx, "k", client.LockOptions{})
		if !errors.Is(err, context.DeadlineExceeded) || time.Since(start) != 500*time.Millisecond {
			t.Errorf("got %v after %v", err, time.Since(start))
		}
		if err := l.Unlock(t.Context()); err != nil || len(f.sessions) != 0 {
			t.Errorf("%v, %d sessions left", err, len(f.sessions))
		}
		// What waiting cannot change ends it too.
		if err := c.KV.Put(t.Context(), "config", nil, 0); err != nil {
			t.Fatal(err)
		}
		var e *client.Error
		if _, err := c.Lock(t.Context(), "config", client.LockOptions{}); !errors.As(err, &e) || e.Status != http.StatusConflict {
			t.Errorf("a key that is no lock: %v", err)
		}
		link.setFaults(func(*http.Request) fault { return dropRequest })
		if _, err := c.Lock(t.Context(), "k", client.LockOptions{}); !errors.Is(err, errBroken) {
			t.Errorf("no agent: %v", err)
		}
	})
}

func TestSemaphoreHasNHolders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeAgent()
		c, _ := f.connect(t)
		flakyClient, link := f.connect(t)
		got := make(chan *client.Lock, 3)
		acquire := func(c *client.Client) {
			l, err := c.Semaphore(t.Context(), "sem", 2, client.LockOptions{})
			if err != nil {
				t.Error(err)
			}
			got <- l
		}
		acquire(c)
		acquire(flakyClient)
		first, second := <-got, <-got
		go acquire(c)
		time.Sleep(time.Hour)
		if len(got) != 0 || !isHeld(first) || !isHeld(second) {
			t.Fatalf("%d more got a slot of two", len(got))
		}
		// One that is cut off knows it before its slot is given away.
		link.setFaults(func(*http.Request) fault { return hang })
		third := <-got
		if isHeld(second) || time.Now().Before(mustBeLost(t, second).Until) || third.Fence <= second.Fence {
			t.Errorf("given away while it is held: fences %d and %d", second.Fence, third.Fence)
		}
		link.setFaults(nil)
		_ = second.Unlock(t.Context())
		for _, l := range []*client.Lock{first, third} {
			if err := l.Remove(t.Context()); err != nil || len(f.keys) == 0 {
				t.Errorf("removed while it is held: %v", err)
			}
			var e *client.Error
			if _, err := c.Semaphore(t.Context(), "sem", 3, client.LockOptions{}); !errors.As(err, &e) || e.Status != http.StatusConflict || !strings.Contains(e.Message, "sem/.lock") {
				t.Errorf("another number of slots: %v", err)
			}
			if err := l.Unlock(t.Context()); err != nil {
				t.Error(err)
			}
		}
		if err := third.Remove(t.Context()); err != nil || len(f.keys)+len(f.sessions) != 0 {
			t.Errorf("left behind: %v %v %v", err, f.keys, f.sessions)
		}
	})
}

func TestCampaignRestartsAfterLostLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeAgent()
		c, _ := f.connect(t)
		var fences []uint64
		stop := errors.New("enough")
		err := c.Campaign(t.Context(), "leader", client.LockOptions{}, func(ctx context.Context, fence uint64) error {
			if fences = append(fences, fence); len(fences) == 3 {
				return stop
			}
			f.invalidate(f.onlySession(t))
			<-ctx.Done()
			return ctx.Err()
		})
		if err != stop || len(fences) != 3 || fences[0] >= fences[1] || fences[1] >= fences[2] {
			t.Errorf("%v, fences %v", err, fences)
		}
		ctx, cancel := context.WithCancel(t.Context())
		err = c.Campaign(ctx, "leader", client.LockOptions{}, func(ctx context.Context, _ uint64) error {
			cancel()
			<-ctx.Done()
			return nil
		})
		if !errors.Is(err, context.Canceled) || f.holder("leader") != "" || len(f.sessions) != 0 {
			t.Errorf("%v, %v %v", err, f.keys, f.sessions)
		}
	})
}

// An agent that is away for longer than the TTL, as when it is replaced by a newer
// one, ends a term and not the campaign.
func TestCampaignSurvivesAgentRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeAgent()
		c, link := f.connect(t)
		terms, reported := 0, 0
		o := client.LockOptions{Failed: func(error) { reported++ }}
		err := c.Campaign(t.Context(), "leader", o, func(ctx context.Context, _ uint64) error {
			if terms++; terms == 2 {
				return nil
			}
			link.setFaults(func(*http.Request) fault { return dropRequest })
			time.AfterFunc(time.Minute, func() { link.setFaults(nil) })
			<-ctx.Done()
			return ctx.Err()
		})
		if err != nil || terms != 2 || reported == 0 {
			t.Errorf("%v after %d terms, told of %d errors", err, terms, reported)
		}
		link.setFaults(func(*http.Request) fault { return dropRequest })
		if err := c.Campaign(t.Context(), "leader", o, nil); !errors.Is(err, errBroken) {
			t.Errorf("no agent to begin with: %v", err)
		}
	})
}

// A connection that was cut without a word keeps a renewal waiting for ever; the
// next one takes another connection.
func TestOneHungRenewalDoesNotLoseLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeAgent()
		c, link := f.connect(t)
		l := mustLock(t, c, "k", client.LockOptions{})
		renewals := 0
		link.setFaults(func(r *http.Request) fault {
			if strings.Contains(r.URL.Path, "renew") {
				if renewals++; renewals%2 == 1 {
					return hang
				}
			}
			return noFault
		})
		time.Sleep(time.Minute)
		if !isHeld(l) {
			t.Error(context.Cause(l.Context()))
		}
		link.setFaults(nil)
		_ = l.Unlock(t.Context())
	})
}

// Under any faults, never do two believe that they hold a lock, and never more
// than n that they hold a slot.
func TestSemaphoreNeverHasTooManyHolders(t *testing.T) {
	for seed := range testdepth.Pick[uint64](2, 10, 40) {
		for _, n := range []int{1, 2} {
			synctest.Test(t, func(t *testing.T) { runContenders(t, seed, n) })
		}
	}
}

func runContenders(t *testing.T, seed uint64, n int) {
	f := newFakeAgent()
	var holders, acquisitions atomic.Int32
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Minute)
	defer cancel()
	done := make(chan struct{})
	const clients = 4
	for i := range clients {
		c, link := f.connect(t)
		link.setFaults(randomFaults(ctx, rand.New(rand.NewPCG(seed, uint64(i)))))
		go func() {
			defer func() { done <- struct{}{} }()
			for ctx.Err() == nil {
				l, err := acquireLockOrSlot(ctx, c, n)
				if err != nil {
					time.Sleep(time.Second)
					continue
				}
				if acquisitions.Add(1); holders.Add(1) > int32(n) && isHeld(l) {
					t.Errorf("seed %d: %d hold it, and %d may", seed, holders.Load(), n)
				}
				select {
				case <-l.Context().Done():
				case <-time.After(40 * time.Second):
				}
				holders.Add(-1)
				unlockCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
				_ = l.Unlock(unlockCtx)
				cancel()
			}
		}()
	}
	for range clients {
		<-done
	}
	if acquisitions.Load() < 2 {
		t.Errorf("seed %d: the lock was held %d times in 20 minutes", seed, acquisitions.Load())
	}
}

// randomFaults is a network that changes its mind every some seconds, until ctx ends.
func randomFaults(ctx context.Context, rng *rand.Rand) func(*http.Request) fault {
	var mu sync.Mutex
	current, until := noFault, time.Now()
	return func(*http.Request) fault {
		mu.Lock()
		defer mu.Unlock()
		switch now := time.Now(); {
		case ctx.Err() != nil:
			return noFault
		case now.After(until):
			current, until = fault(max(0, rng.IntN(11)-6)), now.Add(time.Duration(rng.Int64N(int64(20*time.Second))))
		}
		return current
	}
}

func acquireLockOrSlot(ctx context.Context, c *client.Client, n int) (*client.Lock, error) {
	if n == 1 {
		return c.Lock(ctx, "k", client.LockOptions{})
	}
	return c.Semaphore(ctx, "k", n, client.LockOptions{})
}
