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

// lossOf returns why a lock was lost, and fails if it was not.
func lossOf(t *testing.T, l *client.Lock) *client.LostError {
	t.Helper()
	var e *client.LostError
	if !errors.As(context.Cause(l.Context()), &e) {
		t.Fatalf("the lock is not lost: %v", context.Cause(l.Context()))
	}
	return e
}

func held(l *client.Lock) bool { return l.Context().Err() == nil }

func TestUnlockPassesLockToNextClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		a, _ := f.connect(t)
		b, _ := f.connect(t)
		first := mustLock(t, a, "k", client.LockOptions{Value: []byte("a")})
		began := time.Now()
		next := make(chan *client.Lock)
		go func() { next <- mustLock(t, b, "k", client.LockOptions{Value: []byte("b")}) }()
		time.Sleep(3 * time.Hour)
		if !held(first) || string(f.keys["k"].Value) != "a" {
			t.Fatal("the first holder does not hold it")
		}
		if err := first.Unlock(t.Context()); err != nil {
			t.Fatal(err)
		}
		second := <-next
		if d := time.Since(began); d != 3*time.Hour {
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
func TestLockEndsBeforeUnansweredSessionCanEnd(t *testing.T) {
	for _, how := range []fault{silent, unreached, failing, lost} {
		synctest.Test(t, func(t *testing.T) {
			f := newFake()
			c, link := f.connect(t)
			l := mustLock(t, c, "k", client.LockOptions{})
			time.Sleep(time.Minute) // sixteen renewals, the last 0 s ago
			cut := time.Now()
			link.meets(func(r *http.Request) fault {
				if how == lost && strings.Contains(r.URL.Path, "renew") || how != lost {
					return how
				}
				return none
			})
			<-l.Context().Done()
			e := lossOf(t, l)
			if d := time.Since(cut); d > 10*time.Second || d < 6*time.Second {
				t.Errorf("fault %d: gave up after %v, want 10s after the last renewal", how, d)
			}
			if left := time.Until(e.Until); left != 5*time.Second {
				t.Errorf("fault %d: it says %v are left, want 5s", how, left)
			}
			time.Sleep(time.Until(e.Until) - 1)
			if f.holder("k") == "" {
				t.Errorf("fault %d: the server has given the lock away before Until", how)
			}
			time.Sleep(time.Minute)
			link.meets(nil)
			if err := l.Unlock(t.Context()); !errors.As(err, &e) {
				t.Errorf("fault %d: Unlock of a lost lock: %v", how, err)
			}
		})
	}
}

// The server counts from when a renewal arrives, so the client must not count
// from when its answer does.
func TestSlowAnswerDoesNotExtendLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		c, link := f.connect(t)
		l := mustLock(t, c, "k", client.LockOptions{})
		var last time.Time // when the last renewal that is answered is sent
		link.meets(func(r *http.Request) fault {
			switch {
			case !strings.Contains(r.URL.Path, "renew"):
				return none
			case last.IsZero():
				last = time.Now()
				return slow
			}
			return silent
		})
		<-l.Context().Done()
		if d := time.Since(last); d != 10*time.Second {
			t.Errorf("gave up %v after the last answered renewal was sent, want 10s", d)
		}
		if left := time.Until(lossOf(t, l).Until); left != 5*time.Second {
			t.Errorf("it says %v are left, want 5s", left)
		}
	})
}

func TestTemporaryErrorsDoNotLoseLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		c, link := f.connect(t)
		began := time.Now()
		link.meets(func(*http.Request) fault { // no leader, to begin with
			if time.Since(began) < 5*time.Second {
				return failing
			}
			return none
		})
		l := mustLock(t, c, "k", client.LockOptions{})
		for _, how := range []fault{failing, unreached, lost, failing} {
			link.meets(func(*http.Request) fault { return how })
			time.Sleep(6 * time.Second)
			link.meets(nil)
			time.Sleep(5 * time.Second)
		}
		if !held(l) {
			t.Fatal(context.Cause(l.Context()))
		}
		if err := l.Unlock(t.Context()); err != nil {
			t.Fatal(err)
		}
	})
}

func TestEndOfSessionEndsLockAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		a, _ := f.connect(t)
		b, _ := f.connect(t)
		l := mustLock(t, a, "k", client.LockOptions{})
		id := f.only(t)
		time.Sleep(time.Second)
		ended := time.Now()
		f.end(id)
		<-l.Context().Done()
		if d := time.Since(ended); d != 0 {
			t.Errorf("told after %v", d)
		}
		until := lossOf(t, l).Until
		other := mustLock(t, b, "k", client.LockOptions{})
		if d := time.Since(ended); d < 15*time.Second || d > 17*time.Second || time.Now().Before(until) {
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
	for name, byHand := range map[string]func(*client.Client, string) error{
		"release": func(c *client.Client, id string) error {
			_, err := c.KV.Release(t.Context(), kv.Entry{Key: "k", Session: id})
			return err
		},
		"delete": func(c *client.Client, _ string) error { return c.KV.Delete(t.Context(), "k") },
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFake()
			c, _ := f.connect(t)
			l := mustLock(t, c, "k", client.LockOptions{})
			if err := byHand(c, f.only(t)); err != nil {
				t.Fatal(err)
			}
			<-l.Context().Done()
			if e := lossOf(t, l); !e.Until.IsZero() || !strings.Contains(e.Error(), "by hand") {
				t.Errorf("%s: %v, until %v", name, e, e.Until)
			}
			_ = l.Unlock(t.Context())
		})
	}
}

func TestLostAnswerDoesNotLoseLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		c, link := f.connect(t)
		cut := true
		link.meets(func(r *http.Request) fault {
			if r.URL.Query().Has("acquire") && cut {
				cut = false
				return lost
			}
			return none
		})
		l := mustLock(t, c, "k", client.LockOptions{})
		if cut || f.keys["k"].LockIndex != 1 {
			t.Errorf("LockIndex %d", f.keys["k"].LockIndex)
		}
		if err := l.Unlock(t.Context()); err != nil {
			t.Fatal(err)
		}
		// An attempt that was given up leaves nothing behind, even if it succeeded.
		link.meets(func(r *http.Request) fault {
			if r.URL.Query().Has("acquire") {
				return lost
			}
			if r.Method == "GET" {
				return failing
			}
			return none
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
func TestLockReportsThatThereIsNoLeader(t *testing.T) {
	for _, slots := range []int{1, 2} {
		for _, healthy := range []int{0, 1} { // requests before the trouble: none, the session's
			synctest.Test(t, func(t *testing.T) {
				c, link := newFake().connect(t)
				asked, told := 0, 0
				link.meets(func(*http.Request) fault {
					if asked++; asked > healthy && told < 2 {
						return failing
					}
					return none
				})
				o := client.LockOptions{Failed: func(err error) {
					if told++; !strings.Contains(err.Error(), "500") {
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
				if err != nil || told != 2 {
					t.Fatalf("told %d times, want 2; %v", told, err)
				}
				if err := l.Unlock(t.Context()); err != nil {
					t.Error(err)
				}
			})
		}
	}
}

func TestWaitForLockEndsWithContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		c, link := f.connect(t)
		l := mustLock(t, c, "k", client.LockOptions{})
		ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
		defer cancel()
		began := time.Now()
		_, err := c.Lock(ctx, "k", client.LockOptions{})
		if !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != 500*time.Millisecond {
			t.Errorf("got %v after %v", err, time.Since(began))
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
		link.meets(func(*http.Request) fault { return unreached })
		if _, err := c.Lock(t.Context(), "k", client.LockOptions{}); !errors.Is(err, errBroken) {
			t.Errorf("no agent: %v", err)
		}
	})
}

func TestSemaphoreHasNHolders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		c, _ := f.connect(t)
		cut, link := f.connect(t)
		got := make(chan *client.Lock, 3)
		take := func(c *client.Client) {
			l, err := c.Semaphore(t.Context(), "sem", 2, client.LockOptions{})
			if err != nil {
				t.Error(err)
			}
			got <- l
		}
		take(c)
		take(cut)
		first, second := <-got, <-got
		go take(c)
		time.Sleep(time.Hour)
		if len(got) != 0 || !held(first) || !held(second) {
			t.Fatalf("%d more got a slot of two", len(got))
		}
		// One that is cut off knows it before its slot is given away.
		link.meets(func(*http.Request) fault { return silent })
		third := <-got
		if held(second) || time.Now().Before(lossOf(t, second).Until) || third.Fence <= second.Fence {
			t.Errorf("given away while it is held: fences %d and %d", second.Fence, third.Fence)
		}
		link.meets(nil)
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
		f := newFake()
		c, _ := f.connect(t)
		var fences []uint64
		stop := errors.New("enough")
		err := c.Campaign(t.Context(), "leader", client.LockOptions{}, func(ctx context.Context, fence uint64) error {
			if fences = append(fences, fence); len(fences) == 3 {
				return stop
			}
			f.end(f.only(t))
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
func TestCampaignSurvivesRestartOfAgent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		c, link := f.connect(t)
		terms, told := 0, 0
		o := client.LockOptions{Failed: func(error) { told++ }}
		err := c.Campaign(t.Context(), "leader", o, func(ctx context.Context, _ uint64) error {
			if terms++; terms == 2 {
				return nil
			}
			link.meets(func(*http.Request) fault { return unreached })
			time.AfterFunc(time.Minute, func() { link.meets(nil) })
			<-ctx.Done()
			return ctx.Err()
		})
		if err != nil || terms != 2 || told == 0 {
			t.Errorf("%v after %d terms, told of %d errors", err, terms, told)
		}
		link.meets(func(*http.Request) fault { return unreached })
		if err := c.Campaign(t.Context(), "leader", o, nil); !errors.Is(err, errBroken) {
			t.Errorf("no agent to begin with: %v", err)
		}
	})
}

// A connection that was cut without a word keeps a renewal waiting for ever; the
// next one takes another connection.
func TestOneUnansweredRenewalDoesNotLoseLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		c, link := f.connect(t)
		l := mustLock(t, c, "k", client.LockOptions{})
		renewals := 0
		link.meets(func(r *http.Request) fault {
			if strings.Contains(r.URL.Path, "renew") {
				if renewals++; renewals%2 == 1 {
					return silent
				}
			}
			return none
		})
		time.Sleep(time.Minute)
		if !held(l) {
			t.Error(context.Cause(l.Context()))
		}
		link.meets(nil)
		_ = l.Unlock(t.Context())
	})
}

// Under any faults, never do two believe that they hold a lock, and never more
// than n that they hold a slot.
func TestSemaphoreNeverHasTooManyHolders(t *testing.T) {
	for seed := range testdepth.Pick[uint64](2, 10, 40) {
		for _, n := range []int{1, 2} {
			synctest.Test(t, func(t *testing.T) { crowd(t, seed, n) })
		}
	}
}

func crowd(t *testing.T, seed uint64, n int) {
	f := newFake()
	var inside, entered atomic.Int32
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Minute)
	defer cancel()
	done := make(chan struct{})
	const clients = 4
	for i := range clients {
		c, link := f.connect(t)
		link.meets(moods(ctx, rand.New(rand.NewPCG(seed, uint64(i)))))
		go func() {
			defer func() { done <- struct{}{} }()
			for ctx.Err() == nil {
				l, err := lockOrSlot(ctx, c, n)
				if err != nil {
					time.Sleep(time.Second)
					continue
				}
				if entered.Add(1); inside.Add(1) > int32(n) && held(l) {
					t.Errorf("seed %d: %d hold it, and %d may", seed, inside.Load(), n)
				}
				select {
				case <-l.Context().Done():
				case <-time.After(40 * time.Second):
				}
				inside.Add(-1)
				bye, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
				_ = l.Unlock(bye)
				cancel()
			}
		}()
	}
	for range clients {
		<-done
	}
	if entered.Load() < 2 {
		t.Errorf("seed %d: the lock was held %d times in 20 minutes", seed, entered.Load())
	}
}

// moods is a network that changes its mind every some seconds, until ctx ends.
func moods(ctx context.Context, rng *rand.Rand) func(*http.Request) fault {
	var mu sync.Mutex
	mood, until := none, time.Now()
	return func(*http.Request) fault {
		mu.Lock()
		defer mu.Unlock()
		switch now := time.Now(); {
		case ctx.Err() != nil:
			return none
		case now.After(until):
			mood, until = fault(max(0, rng.IntN(11)-6)), now.Add(time.Duration(rng.Int64N(int64(20*time.Second))))
		}
		return mood
	}
}

func lockOrSlot(ctx context.Context, c *client.Client, n int) (*client.Lock, error) {
	if n == 1 {
		return c.Lock(ctx, "k", client.LockOptions{})
	}
	return c.Semaphore(ctx, "k", n, client.LockOptions{})
}
