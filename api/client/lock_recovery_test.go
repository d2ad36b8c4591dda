package client_test

import (
	"errors"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"praetor/api/client"
	"praetor/kv"
)

// killHolder invalidates the holder's session as if its process had been killed, and
// waits out the lock-delay.
func killHolder(t *testing.T, f *fakeAgent) {
	f.invalidate(f.onlySession(t))
	time.Sleep(time.Hour)
}

// If another program overwrites the key of a lock or semaphore, the key must become
// usable again as soon as it has no holder.
func TestLockIsUsableAfterForeignWrite(t *testing.T) {
	for name, overwrite := range map[string]func(c *client.Client, key, session string) error{
		"put": func(c *client.Client, key, _ string) error { return c.KV.Put(t.Context(), key, []byte("hello"), 0) },
		"release": func(c *client.Client, key, session string) error {
			_, err := c.KV.Release(t.Context(), kv.Entry{Key: key, Session: session})
			return err
		},
		"empty": func(c *client.Client, key, _ string) error { return c.KV.Put(t.Context(), key, nil, 0) },
	} {
		for _, n := range []int{1, 2} {
			synctest.Test(t, func(t *testing.T) {
				f := newFakeAgent()
				c, _ := f.connect(t)
				_, err := acquireLockOrSlot(t.Context(), c, n)
				if err != nil {
					t.Fatal(err)
				}
				key := "k"
				if n > 1 {
					key = "k/.lock"
				}
				if err := overwrite(c, key, f.onlySession(t)); err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
				if len(f.sessions) > 0 {
					killHolder(t, f)
				}
				next, err := acquireLockOrSlot(t.Context(), c, n)
				if err != nil {
					t.Fatalf("%s, n=%d: %v", name, n, err)
				}
				if err := errors.Join(next.Unlock(t.Context()), next.Remove(t.Context())); err != nil || len(f.keys) > 0 {
					t.Errorf("%s, n=%d: cleanup error = %v, remaining keys = %v, want none", name, n, err, f.keys)
				}
			})
		}
	}
}

func TestLockRejectsNonLockKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeAgent()
		c, _ := f.connect(t)
		for _, e := range []kv.Entry{{Value: []byte("config")}, {Flags: 7}} {
			if err := c.KV.Put(t.Context(), "k", e.Value, e.Flags); err != nil {
				t.Fatal(err)
			}
			if _, err := c.Lock(t.Context(), "k", client.LockOptions{}); err == nil || !strings.Contains(err.Error(), "delete this one") {
				t.Errorf("Lock on entry %+v: error = %v, want advice to delete the key", e, err)
			}
		}
	})
}

// Once all holders of a semaphore have died, the next client may use a different limit.
func TestUnheldSemaphoreAcceptsNewLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeAgent()
		c, _ := f.connect(t)
		if _, err := c.Semaphore(t.Context(), "k", 2, client.LockOptions{}); err != nil {
			t.Fatal(err)
		}
		killHolder(t, f)
		for range 3 {
			l, err := c.Semaphore(t.Context(), "k", 3, client.LockOptions{})
			if err != nil {
				t.Fatal(err)
			}
			defer l.Unlock(t.Context())
		}
		if _, err := c.Semaphore(t.Context(), "k", 2, client.LockOptions{}); err == nil {
			t.Error("Semaphore with limit 2 succeeded while the limit is 3, want error")
		}
		if _, err := c.Semaphore(t.Context(), "k", 0, client.LockOptions{}); err == nil || !strings.Contains(err.Error(), "not 0") {
			t.Errorf("Semaphore with limit 0: error = %v, want an invalid limit error", err)
		}
	})
}

// The server caps the lock-delay at 60 s, so the client must too.
func TestLockDelayIsSameAtClientAndServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeAgent()
		c, link := f.connect(t)
		l := mustLock(t, c, "k", client.LockOptions{TTL: 10 * time.Minute, LockDelay: 5 * time.Minute})
		partitionedAt := time.Now()
		link.setFaults(func(r *http.Request) fault { return hang })
		<-l.Context().Done()
		if e := mustBeLost(t, l); time.Since(partitionedAt) > 40*time.Second || e.Until.After(partitionedAt.Add(time.Minute)) {
			t.Errorf("gave up after %v with Until at %v, want at most 40s and 1m", time.Since(partitionedAt), e.Until.Sub(partitionedAt))
		}
		link.setFaults(nil)
		if _, err := c.Lock(t.Context(), "other", client.LockOptions{LockDelay: 500}); err == nil ||
			!strings.Contains(err.Error(), "500ns") {
			t.Errorf("Lock with a 500ns lock-delay: error = %v, want it rejected", err)
		}
	})
}

// Each request that Unlock and Remove send fails in turn, before or after it is applied.
func TestUnlockSurvivesLeaderElection(t *testing.T) {
	for _, failure := range []fault{serverError, leaderLost} {
		for _, n := range []int{1, 2} {
			for failAt, reached := int32(1), true; reached; failAt++ {
				synctest.Test(t, func(t *testing.T) {
					f := newFakeAgent()
					c, link := f.connect(t)
					l, err := acquireLockOrSlot(t.Context(), c, n)
					if err != nil {
						t.Fatal(err)
					}
					synctest.Wait()
					var requests atomic.Int32
					link.setFaults(func(*http.Request) fault {
						if requests.Add(1) == failAt {
							return failure
						}
						return noFault
					})
					err = errors.Join(l.Unlock(t.Context()), l.Remove(t.Context()))
					if err != nil || len(f.keys)+len(f.sessions) > 0 {
						t.Errorf("fault %d in request %d, n=%d: error = %v, keys = %v, sessions = %v, want none",
							failure, failAt, n, err, f.keys, f.sessions)
					}
					reached = requests.Load() >= failAt
				})
			}
		}
	}
}

func TestUnlockGivesUpWithoutLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, link := newFakeAgent().connect(t)
		l := mustLock(t, c, "k", client.LockOptions{})
		link.setFaults(func(*http.Request) fault { return serverError })
		start := time.Now()
		if err := l.Unlock(t.Context()); err == nil || time.Since(start) > 20*time.Second {
			t.Errorf("Unlock() = %v after %v, want an error within 20s", err, time.Since(start))
		}
	})
}
