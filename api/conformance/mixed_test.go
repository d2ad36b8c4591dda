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

// heldLock is a lock or a slot that is held: whether it certainly is still, and how to
// give it up. The key is removed then if nobody uses it, which others have to cope with.
type heldLock struct {
	held    func() bool
	release func() error
}

// TestLocksOfBothLibraries lets four who use HashiCorp's library and four who use
// praetor's take turns on one key, each through another agent, and as many share a
// semaphore. It counts who is inside.
func TestLocksOfBothLibraries(t *testing.T) {
	for _, slots := range []int{1, 2} {
		t.Run(fmt.Sprint(slots, " at once"), func(t *testing.T) {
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
							if !expect(t, "take "+a.name, true, err) {
								return
							}
							if section.enter(h) {
								done++
							}
							_, err = consulClient.KV().Put(&api.KVPair{Key: "mixed-work/" + a.name}, nil) // takes its time
							expect(t, "Put", true, err)
							section.leave(h)
							expect(t, "give up "+a.name, true, h.release())
						}
					})
				}
			}
			wg.Wait()
			t.Logf("%d turns, at most %d at once", section.acquisitions, section.maxHolders)
			if want := 2 * len(agents) * acquisitionsPerClient; section.maxHolders > slots || section.acquisitions != want {
				t.Errorf("%d were inside at once, and %d may; %d turns, want %d", section.maxHolders, slots, section.acquisitions, want)
			}
		})
	}
}

// criticalSection is where the holders work.
type criticalSection struct {
	mu                       sync.Mutex
	inside                   []*heldLock
	maxHolders, acquisitions int
}

// enter lets a holder in, and counts those who are inside and hold what they took: on a
// busy machine one may have lost it and be on the way out. It reports whether h does.
func (r *criticalSection) enter(h *heldLock) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.inside = append(r.inside, h)
	n := 0
	for _, other := range r.inside {
		if other.held() {
			n++
		}
	}
	r.maxHolders = max(r.maxHolders, n)
	if !h.held() {
		return false
	}
	r.acquisitions++
	return true
}

func (r *criticalSection) leave(h *heldLock) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.inside = slices.DeleteFunc(r.inside, func(other *heldLock) bool { return other == h })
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

// ignoreErr returns an error that is not the expected one.
func ignoreErr(err, expected error) error {
	if errors.Is(err, expected) {
		return nil
	}
	return err
}
