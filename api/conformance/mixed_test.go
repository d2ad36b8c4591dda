package conformance

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/hashicorp/consul/api"

	"praetor/api/client"
)

// heldLock is an acquired lock or semaphore slot. held reports whether it is definitely
// still held. release releases it and then deletes its key if no other client is using
// it. The other clients must tolerate that deletion.
type heldLock struct {
	held    func() bool
	release func() error
}

// TestLocksInteroperateWithConsulClient has four clients that use HashiCorp's library
// and four that use Praetor's compete for one lock, and then for one semaphore. Each
// agent serves one client of each kind. The test checks the number of concurrent
// holders.
func TestLocksInteroperateWithConsulClient(t *testing.T) {
	t.Parallel()
	agents := startCluster(t)
	for _, slots := range []int{1, 2} {
		t.Run(fmt.Sprint(slots, " slots"), func(t *testing.T) {
			var wg sync.WaitGroup
			var section criticalSection
			const acquisitionsPerClient = 12
			for _, a := range agents {
				consulClient, err := a.client()
				expect(t, "NewClient", true, err)
				praetorClient, err := client.New(client.Config{Address: a.ip + ":8500"})
				expect(t, "New", true, err)
				for _, acquire := range []func() (*heldLock, error){
					func() (*heldLock, error) { return acquireWithConsul(consulClient, slots) },
					func() (*heldLock, error) { return acquireWithPraetor(praetorClient, slots) },
				} {
					wg.Go(func() {
						for done := 0; done < acquisitionsPerClient; {
							h, err := acquire()
							if !expect(t, "acquire "+a.name, true, err) {
								return
							}
							if section.enter(h) {
								done++
							}
							_, err = consulClient.KV().Put(&api.KVPair{Key: "mixed-work/" + a.name}, nil) // simulate some work
							expect(t, "Put", true, err)
							section.leave(h)
							expect(t, "release "+a.name, true, h.release())
						}
					})
				}
			}
			wg.Wait()
			t.Logf("%d acquisitions, at most %d concurrent holders", section.acquisitions, section.maxHolders)
			if want := 2 * len(agents) * acquisitionsPerClient; section.maxHolders > slots || section.acquisitions != want {
				t.Errorf("got %d concurrent holders, want at most %d; got %d acquisitions, want %d",
					section.maxHolders, slots, section.acquisitions, want)
			}
		})
	}
}

// criticalSection tracks the clients that are working under the lock.
type criticalSection struct {
	mu                       sync.Mutex
	inside                   []*heldLock
	maxHolders, acquisitions int
}

// enter adds h to the critical section and reports whether h still holds its lock. It
// counts only the clients that still hold their lock, because on a busy machine a
// client may have lost its lock and be about to leave.
func (s *criticalSection) enter(h *heldLock) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.inside = append(s.inside, h)
	n := 0
	for _, other := range s.inside {
		if other.held() {
			n++
		}
	}
	s.maxHolders = max(s.maxHolders, n)
	if !h.held() {
		return false
	}
	s.acquisitions++
	return true
}

func (s *criticalSection) leave(h *heldLock) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.inside = slices.DeleteFunc(s.inside, func(other *heldLock) bool { return other == h })
}

func acquireWithConsul(c *api.Client, slots int) (*heldLock, error) {
	h := &heldLock{}
	var lost <-chan struct{}
	h.held = func() bool {
		select {
		case <-lost:
			return false
		default:
			return true
		}
	}
	if slots > 1 {
		s, err := c.SemaphoreOpts(&api.SemaphoreOptions{Prefix: "mixed-slots", Limit: slots})
		if err == nil {
			lost, err = s.Acquire(nil)
		}
		h.release = func() error {
			return ignoreErr(errors.Join(s.Release(), ignoreErr(s.Destroy(), api.ErrSemaphoreInUse)), api.ErrSemaphoreNotHeld)
		}
		return h, err
	}
	l, err := c.LockOpts(&api.LockOptions{Key: "mixed-lock"})
	if err == nil {
		lost, err = l.Lock(nil)
	}
	h.release = func() error {
		return ignoreErr(errors.Join(l.Unlock(), ignoreErr(l.Destroy(), api.ErrLockInUse)), api.ErrLockNotHeld)
	}
	return h, err
}

func acquireWithPraetor(c *client.Client, slots int) (*heldLock, error) {
	ctx := context.Background()
	var l *client.Lock
	var err error
	if slots > 1 {
		l, err = c.Semaphore(ctx, "mixed-slots", slots, client.LockOptions{})
	} else {
		l, err = c.Lock(ctx, "mixed-lock", client.LockOptions{})
	}
	if err != nil {
		return nil, err
	}
	return &heldLock{
		held: func() bool { return l.Context().Err() == nil },
		release: func() error {
			if err := l.Unlock(ctx); err != nil && !errors.As(err, new(*client.LostError)) {
				return err
			}
			return l.Remove(ctx)
		},
	}, nil
}

// ignoreErr returns nil if err matches expected, and err otherwise.
func ignoreErr(err, expected error) error {
	if errors.Is(err, expected) {
		return nil
	}
	return err
}
