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

// mustBeLost returns the reason that l was lost. It fails the test if l was not lost.
func mustBeLost(t *testing.T, l *client.Lock) *client.LostError {
	t.Helper()
	var e *client.LostError
	if !errors.As(context.Cause(l.Context()), &e) {
		t.Fatalf("context cause = %v, want a *LostError", context.Cause(l.Context()))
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
			t.Fatal("the first client no longer holds the lock")
		}
		if err := first.Unlock(t.Context()); err != nil {
			t.Fatal(err)
		}
		second := <-next
		if d := time.Since(start); d != 3*time.Hour {
			t.Errorf("second client acquired the lock after %v, want exactly 3h", d)
		}
		if second.Fence <= first.Fence {
			t.Errorf("fences = %d, then %d, want increasing", first.Fence, second.Fence)
		}
		if err := second.Unlock(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := second.Remove(t.Context()); err != nil || len(f.keys) != 0 || len(f.sessions) != 0 {
			t.Errorf("after Remove: keys = %v, sessions = %v, err = %v, want none", f.keys, f.sessions, err)
		}
	})
}

// A client that cannot reach the agent must not assume that it still holds the lock. It
// gives up two thirds of the TTL after sending the last successful renewal, and reports
// how long the server will keep blocking other clients.
func TestPartitionedHolderGivesUpBeforeSessionExpires(t *testing.T) {
	for _, injected := range []fault{hang, dropRequest, serverError, dropResponse} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeAgent()
			c, link := f.connect(t)
			l := mustLock(t, c, "k", client.LockOptions{})
			time.Sleep(time.Minute) // exactly sixteen renewal intervals, so a renewal was just sent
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
				t.Errorf("fault %d: Until is %v from now, want 5s", injected, left)
			}
			time.Sleep(time.Until(e.Until) - 1)
			if f.holder("k") == "" {
				t.Errorf("fault %d: the server released the lock before Until", injected)
			}
			time.Sleep(time.Minute)
			link.setFaults(nil)
			if err := l.Unlock(t.Context()); !errors.As(err, &e) {
				t.Errorf("fault %d: Unlock() = %v, want a *LostError", injected, err)
			}
		})
	}
}

// The server measures the TTL from when a renewal arrives, so the client must not
// measure it from when the response arrives.
func TestSlowResponseDoesNotExtendLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeAgent()
		c, link := f.connect(t)
		l := mustLock(t, c, "k", client.LockOptions{})
		var last time.Time // when the last successful renewal was sent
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
			t.Errorf("gave up %v after the last successful renewal was sent, want 10s", d)
		}
		if left := time.Until(mustBeLost(t, l).Until); left != 5*time.Second {
			t.Errorf("Until is %v from now, want 5s", left)
		}
	})
}

func TestTemporaryErrorsDoNotLoseLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeAgent()
		c, link := f.connect(t)
		start := time.Now()
		link.setFaults(func(*http.Request) fault { // no leader at first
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
			t.Errorf("holder was notified after %v, want 0s", d)
		}
		until := mustBeLost(t, l).Until
		other := mustLock(t, b, "k", client.LockOptions{})
		if d := time.Since(invalidatedAt); d < 15*time.Second || d > 17*time.Second || time.Now().Before(until) {
			t.Errorf("second client acquired the lock after %v (%v after Until), want 15s to 17s and not before Until",
				d, time.Since(until))
		}
		if err := l.Unlock(t.Context()); err == nil {
			t.Error("Unlock of a lost lock succeeded, want error")
		}
		if err := other.Unlock(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// Releasing or deleting the key manually does not start a lock-delay.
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
			if e := mustBeLost(t, l); !e.Until.IsZero() || !strings.Contains(e.Error(), "manually") {
				t.Errorf("%s: error = %v, Until = %v, want a manual release and a zero Until", name, e, e.Until)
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
			t.Errorf("LockIndex = %d, want 1 after a dropped response", f.keys["k"].LockIndex)
		}
		if err := l.Unlock(t.Context()); err != nil {
			t.Fatal(err)
		}
		// An abandoned attempt leaves no lock holder and no session behind. Reads fail
		// after the Acquire, so the client never learns that it holds the lock.
		var acquireSent atomic.Bool
		link.setFaults(func(r *http.Request) fault {
			if r.URL.Query().Has("acquire") {
				acquireSent.Store(true)
				return dropResponse
			}
			if r.Method == "GET" && acquireSent.Load() {
				return serverError
			}
			return noFault
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := c.Lock(ctx, "k", client.LockOptions{}); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Lock() error = %v, want context.DeadlineExceeded", err)
		}
		if got := f.keys["k"].LockIndex; got != 2 {
			t.Errorf("LockIndex = %d, want 2 after the abandoned attempt", got)
		}
		if f.holder("k") != "" || len(f.sessions) != 0 {
			t.Errorf("keys = %v, sessions = %v, want no holder and no sessions", f.keys, f.sessions)
		}
		link.setFaults(nil)
		start := time.Now()
		l = mustLock(t, c, "k", client.LockOptions{})
		if d := time.Since(start); d != 0 {
			t.Errorf("next Lock() took %v, want no lock-delay", d)
		}
		if err := l.Unlock(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// While the cluster has no leader, each error is reported to LockOptions.Failed, both
// before and after the session is created.
func TestLockReportsNoLeaderErrors(t *testing.T) {
	for _, slots := range []int{1, 2} {
		for _, okRequests := range []int{0, 1} { // requests that succeed first: none, or session creation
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
						t.Errorf("Failed called with %v, want status 500", err)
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
					t.Fatalf("Failed called %d times, want 2; err = %v", reported, err)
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
			t.Errorf("Lock() error = %v after %v, want context.DeadlineExceeded after 500ms", err, time.Since(start))
		}
		if err := l.Unlock(t.Context()); err != nil || len(f.sessions) != 0 {
			t.Errorf("Unlock() = %v with %d sessions left, want nil and 0", err, len(f.sessions))
		}
		// Lock also returns on errors that waiting cannot fix.
		if err := c.KV.Put(t.Context(), "config", nil, 0); err != nil {
			t.Fatal(err)
		}
		var e *client.Error
		if _, err := c.Lock(t.Context(), "config", client.LockOptions{}); !errors.As(err, &e) || e.Status != http.StatusConflict {
			t.Errorf("Lock on a non-lock key: error = %v, want status 409", err)
		}
		link.setFaults(func(*http.Request) fault { return dropRequest })
		if _, err := c.Lock(t.Context(), "k", client.LockOptions{}); !errors.Is(err, errBroken) {
			t.Errorf("Lock with an unreachable agent: error = %v, want errBroken", err)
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
			t.Fatalf("%d extra clients acquired a slot, want the first two to hold both slots", len(got))
		}
		// A partitioned holder gives up before its slot is reassigned.
		link.setFaults(func(*http.Request) fault { return hang })
		third := <-got
		if isHeld(second) || time.Now().Before(mustBeLost(t, second).Until) || third.Fence <= second.Fence {
			t.Errorf("slot was reassigned while still held: fences %d and %d", second.Fence, third.Fence)
		}
		link.setFaults(nil)
		_ = second.Unlock(t.Context())
		for _, l := range []*client.Lock{first, third} {
			if err := l.Remove(t.Context()); err != nil || len(f.keys) == 0 {
				t.Errorf("Remove failed or deleted a semaphore that is still held: err = %v", err)
			}
			var e *client.Error
			if _, err := c.Semaphore(t.Context(), "sem", 3, client.LockOptions{}); !errors.As(err, &e) || e.Status != http.StatusConflict ||
				!strings.Contains(e.Message, "sem/.lock") {
				t.Errorf("Semaphore with a different limit: error = %v, want status 409", err)
			}
			if err := l.Unlock(t.Context()); err != nil {
				t.Error(err)
			}
		}
		if err := third.Remove(t.Context()); err != nil || len(f.keys)+len(f.sessions) != 0 {
			t.Errorf("after Remove: err = %v, keys = %v, sessions = %v, want none", err, f.keys, f.sessions)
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
			t.Errorf("Campaign() = %v with fences %v, want the error from lead and 3 increasing fences", err, fences)
		}
		ctx, cancel := context.WithCancel(t.Context())
		err = c.Campaign(ctx, "leader", client.LockOptions{}, func(ctx context.Context, _ uint64) error {
			cancel()
			<-ctx.Done()
			return nil
		})
		if !errors.Is(err, context.Canceled) || f.holder("leader") != "" || len(f.sessions) != 0 {
			t.Errorf("Campaign() = %v with keys %v and sessions %v, want context.Canceled, no holder and no sessions",
				err, f.keys, f.sessions)
		}
	})
}

// If the agent is down for longer than the TTL, as during an upgrade, the leader loses
// the lock but Campaign continues.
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
			t.Errorf("Campaign() = %v after %d terms and %d reported errors, want nil, 2 terms and at least 1 error", err, terms, reported)
		}
		link.setFaults(func(*http.Request) fault { return dropRequest })
		if err := c.Campaign(t.Context(), "leader", o, nil); !errors.Is(err, errBroken) {
			t.Errorf("Campaign() with an initially unreachable agent = %v, want errBroken", err)
		}
	})
}

// A renewal hangs forever on a silently dropped connection. The next renewal uses a new
// connection.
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

func TestLockRetriesHungSessionCreation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, link := newFakeAgent().connect(t)
		faults := []fault{serverError, hang}
		link.setFaults(func(r *http.Request) (f fault) {
			if strings.Contains(r.URL.Path, "create") && len(faults) > 0 {
				f, faults = faults[0], faults[1:]
			}
			return f
		})
		if err := mustLock(t, c, "k", client.LockOptions{}).Unlock(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// Under random faults, at most one client at a time believes that it holds a lock, and
// at most n believe that they hold a semaphore slot.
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
					t.Errorf("seed %d: got %d holders, want at most %d", seed, holders.Load(), n)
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
		t.Errorf("seed %d: the lock was acquired %d times in 20 minutes, want at least 2", seed, acquisitions.Load())
	}
}

// randomFaults returns a fault picker that switches to a random fault, or none, every
// few seconds until ctx is done.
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
			// Pick noFault 7 times out of 12, and otherwise a fault from dropRequest to
			// delayResponse.
			current, until = fault(max(0, rng.IntN(12)-6)), now.Add(time.Duration(rng.Int64N(int64(20*time.Second))))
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
