package client_test

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"praetor/api/client"
	"praetor/kv"
)

// killHolder lets the session of a holder end as if its process had been killed.
func killHolder(t *testing.T, f *fakeAgent) {
	f.invalidate(f.onlySession(t))
	time.Sleep(time.Hour)
}

// Another program writes to the keys of locks and semaphores. They must be usable
// again as soon as nobody holds them.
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
					t.Errorf("%s, n=%d: %v, and left behind is %v", name, n, err, f.keys)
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
			if _, err := c.Lock(t.Context(), "k", client.LockOptions{}); err == nil || !strings.Contains(err.Error(), "delete this key") {
				t.Errorf("%+v: got %v", e, err)
			}
		}
	})
}

// When all holders of a semaphore were killed, the next may say another number.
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
			t.Error("it has 3 slots, and one who says 2 got one")
		}
		if _, err := c.Semaphore(t.Context(), "k", 0, client.LockOptions{}); err == nil || !strings.Contains(err.Error(), "not 0") {
			t.Errorf("a semaphore without slots: %v", err)
		}
	})
}

// The server makes at most 60 s of a lock-delay.
func TestLockDelayIsSameAtClientAndServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeAgent()
		c, link := f.connect(t)
		l := mustLock(t, c, "k", client.LockOptions{TTL: 10 * time.Minute, LockDelay: 5 * time.Minute})
		partitionedAt := time.Now()
		link.setFaults(func(r *http.Request) fault { return hang })
		<-l.Context().Done()
		if e := mustBeLost(t, l); time.Since(partitionedAt) > 40*time.Second || e.Until.After(partitionedAt.Add(time.Minute)) {
			t.Errorf("gave up after %v, and says that others wait %v", time.Since(partitionedAt), e.Until.Sub(partitionedAt))
		}
		link.setFaults(nil)
		if _, err := c.Lock(t.Context(), "other", client.LockOptions{LockDelay: 500}); err == nil || !strings.Contains(err.Error(), "500ns") {
			t.Errorf("a lock-delay of 500 ns: %v", err)
		}
	})
}
