package client_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"praetor/api/client"
	"praetor/kv"
)

// A contender takes the lock k, or a slot of the semaphore k if there are several.
type contender struct {
	*link
	t     *testing.T
	c     *client.Client
	other *client.Client // has no faults
	slots int
	key   string // the one that names the holders
}

func withLockAndSemaphore(t *testing.T, test func(*testing.T, *contender)) {
	withSlots(t, 1, test)
	withSlots(t, 2, test)
}

func withSlots(t *testing.T, slots int, test func(*testing.T, *contender)) {
	synctest.Test(t, func(t *testing.T) {
		f, x := newFakeAgent(), &contender{t: t, slots: slots, key: "k"}
		x.c, x.link = f.connect(t)
		if x.other, _ = f.connect(t); slots > 1 {
			x.key = "k/.lock"
		}
		test(t, x)
	})
}

func (x *contender) acquire(ctx context.Context, c *client.Client, o client.LockOptions) (*client.Lock, error) {
	if x.slots == 1 {
		return c.Lock(ctx, "k", o)
	}
	return c.Semaphore(ctx, "k/", x.slots, o)
}

// hold acquires the lock or a slot, and releases it at the end of the test.
func (x *contender) hold(c *client.Client, o client.LockOptions) *client.Lock {
	x.t.Helper()
	ctx, cancel := context.WithTimeout(x.t.Context(), time.Hour)
	defer cancel()
	l, err := x.acquire(ctx, c, o)
	if err != nil {
		x.t.Fatalf("%d slots: %v", x.slots, err)
	}
	x.t.Cleanup(func() { _ = l.Unlock(x.t.Context()) })
	synctest.Wait()
	return l
}

// forEachRequest runs test with n = 1, 2, ... until its client sends fewer than n requests.
// at(f) makes f choose the fault of request n.
func forEachRequest(t *testing.T, test func(t *testing.T, x *contender, at func(f func() fault))) {
	for _, slots := range []int{1, 2} {
		for n, reached := int32(1), true; reached; n++ {
			withSlots(t, slots, func(t *testing.T, x *contender) {
				var requests atomic.Int32
				test(t, x, func(f func() fault) {
					x.setFaults(func(r *http.Request) fault {
						if r.Method == "GET" && !r.URL.Query().Has("consistent") {
							t.Errorf("%s may return a stale result", r.URL)
						}
						isBackground := r.URL.Query().Has("index") || strings.Contains(r.URL.Path, "renew")
						if !isBackground && requests.Add(1) == n {
							return f()
						}
						return noFault
					})
				})
				if reached = requests.Load() >= n; t.Failed() {
					t.Logf("at request %d with %d slots", n, slots)
				}
			})
		}
	}
}

func TestAcquisitionSurvivesFaultInAnyRequest(t *testing.T) {
	for _, injected := range []fault{serverError, rateLimited, leaderLost, delayResponse} {
		forEachRequest(t, func(t *testing.T, x *contender, at func(func() fault)) {
			if err := x.other.KV.Put(t.Context(), "k/unrelated", nil, 0); err != nil {
				t.Fatal(err)
			}
			at(func() fault { return injected })
			start := time.Now()
			l := x.hold(x.c, client.LockOptions{Value: []byte("mine")})
			x.setFaults(nil)
			took := time.Since(start)
			time.Sleep(time.Minute)
			synctest.Wait()
			own := map[int]string{1: "k", 2: "k/" + x.onlySession(t)}[x.slots]
			if took > responseDelay || !isHeld(l) || l.Fence != x.keys[x.key].ModifyIndex || string(x.keys[own].Value) != "mine" {
				t.Errorf("fault %d: took %v, held = %v, fence = %d, keys = %+v", injected, took, isHeld(l), l.Fence, x.keys)
			}
		})
	}
}

// After a failed attempt, the next client must find everything available at once.
func TestFailedAcquisitionLeavesNothingBehind(t *testing.T) {
	for _, injected := range []fault{forbidden, hang, delayResponse} {
		forEachRequest(t, func(t *testing.T, x *contender, at func(func() fault)) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			var reached, created atomic.Bool
			at(func() fault {
				reached.Store(true)
				created.Store(len(x.sessions) > 0)
				return injected
			})
			l, err := x.acquire(ctx, x.c, client.LockOptions{})
			if x.setFaults(nil); (err != nil) != reached.Load() || errors.Is(err, context.DeadlineExceeded) && injected == forbidden {
				t.Errorf("fault %d: error = %v", injected, err)
			}
			if err == nil {
				assertEqual(t, "Unlock", nil, nil, l.Unlock(t.Context()))
			}
			if synctest.Wait(); created.Load() && len(x.sessions) > 0 { // otherwise the client never learned the ID
				t.Errorf("fault %d: a session remains", injected)
			}
			start := time.Now()
			for range x.slots {
				x.hold(x.other, client.LockOptions{})
			}
			assertEqual(t, "time to acquire", time.Since(start), time.Duration(0), nil)
		})
	}
}

// Rivals take all they can just before each request, and leave a minute later.
func TestRivalsAtAnyRequestNeverExceedLimit(t *testing.T) {
	forEachRequest(t, func(t *testing.T, x *contender, at func(func() fault)) {
		var rivals atomic.Int32
		at(func() fault {
			for range x.slots {
				ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
				if l, err := x.acquire(ctx, x.other, client.LockOptions{}); err == nil {
					rivals.Add(1)
					time.AfterFunc(time.Minute, func() {
						rivals.Add(-1)
						if err := l.Unlock(t.Context()); err != nil {
							t.Error(err)
						}
					})
				}
				cancel()
			}
			return noFault
		})
		start := time.Now()
		l := x.hold(x.c, client.LockOptions{})
		if x.setFaults(nil); int(rivals.Load()) >= x.slots || time.Since(start) > time.Minute+time.Second {
			t.Errorf("acquired after %v beside %d rivals", time.Since(start), rivals.Load())
		}
		if time.Sleep(2 * time.Minute); !isHeld(l) {
			t.Error(context.Cause(l.Context()))
		}
	})
}

func TestUnlockAndRemoveSpareRivalAtAnyRequest(t *testing.T) {
	forEachRequest(t, func(t *testing.T, x *contender, at func(func() fault)) {
		l := x.hold(x.c, client.LockOptions{})
		var rival *client.Lock
		at(func() fault {
			ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			defer cancel()
			rival, _ = x.acquire(ctx, x.other, client.LockOptions{})
			return noFault
		})
		err := errors.Join(l.Unlock(t.Context()), l.Remove(t.Context()))
		if x.setFaults(nil); rival != nil {
			time.Sleep(time.Second)
			err = errors.Join(err, rival.Unlock(t.Context()), rival.Remove(t.Context()))
		}
		if err != nil || len(x.keys)+len(x.sessions) > 0 {
			t.Errorf("error = %v, keys = %v, sessions = %v, want none", err, x.keys, x.sessions)
		}
	})
}

func TestWaiterReportsHoldersAndReplacesLostSession(t *testing.T) {
	withLockAndSemaphore(t, func(t *testing.T, x *contender) {
		var holders []string
		for range x.slots {
			x.hold(x.other, client.LockOptions{})
		}
		for id := range x.sessions {
			holders = append(holders, id)
		}
		slices.Sort(holders)
		var reports []string
		var requests atomic.Int32
		x.setFaults(func(r *http.Request) fault {
			id, isRenewal := strings.CutPrefix(r.URL.Path, "/v1/session/renew/")
			if isRenewal && requests.Add(1) == 1 {
				x.invalidate(id)
			} else if !isRenewal && len(reports) > 50 {
				return forbidden // the client is not blocking
			}
			return noFault
		})
		start := time.Now()
		time.AfterFunc(time.Minute, func() { x.invalidate(holders[0]) })
		l := x.hold(x.c, client.LockOptions{Waiting: func(ids []string) { reports = append(reports, fmt.Sprint(ids)) }})
		want, wait := []string{fmt.Sprint(holders)}, time.Minute
		if x.slots == 1 {
			want, wait = append(want, "[]"), wait+client.DefaultLockDelay
		}
		assertEqual(t, "reports", slices.Compact(reports), want, nil)
		if took := time.Since(start); took < wait || took > wait+time.Second || !isHeld(l) {
			t.Errorf("%d slots: acquired after %v, want %v", x.slots, took, wait)
		}
	})
}

func TestHolderNoticesLossAfterUnrelatedChangesAndErrors(t *testing.T) {
	for _, blind := range []bool{false, true} { // whether the blocking queries hang
		withLockAndSemaphore(t, func(t *testing.T, x *contender) {
			faults := []fault{serverError, dropRequest, noFault, rateLimited}
			x.setFaults(func(r *http.Request) (f fault) {
				if r.URL.Query().Has("index") && blind {
					return hang
				} else if r.URL.Query().Has("index") && len(faults) > 0 {
					f, faults = faults[0], faults[1:]
				}
				return f
			})
			l := x.hold(x.c, client.LockOptions{})
			for range 3 {
				time.Sleep(2 * time.Second)
				assertEqual(t, "held", isHeld(l), true, x.other.KV.Put(t.Context(), "k/unrelated", nil, 0))
			}
			time.Sleep(2 * time.Second)
			assertEqual(t, "held", isHeld(l), true, nil)
			assertEqual(t, "delete", nil, nil, x.other.KV.Delete(t.Context(), x.key))
			if synctest.Wait(); isHeld(l) != blind {
				t.Errorf("%d slots, blind = %v: held = %v after the deletion", x.slots, blind, isHeld(l))
			}
			if err := l.Unlock(t.Context()); !errors.As(err, new(*client.LostError)) || len(x.sessions) > 0 {
				t.Errorf("%d slots, blind = %v: Unlock() = %v, leaving %d sessions", x.slots, blind, err, len(x.sessions))
			}
		})
	}
}

func TestLockIsLostIfKeyPassesDirectlyToAnotherSession(t *testing.T) {
	withSlots(t, 1, func(t *testing.T, x *contender) {
		l := x.hold(x.c, client.LockOptions{})
		x.mu.Lock()
		x.keys["k"] = kv.Entry{Key: "k", Session: "another"}
		x.notifyChange()
		x.mu.Unlock()
		if lost := awaitLoss(t, l.Context()); lost.What != "k" || !lost.Until.IsZero() {
			t.Errorf("got %+v, want k without a lock-delay", lost)
		}
	})
}

func TestLockOfInvalidatedSessionReportsLockDelay(t *testing.T) {
	withSlots(t, 1, func(t *testing.T, x *contender) {
		l, want := x.hold(x.c, client.LockOptions{}), time.Now().Add(client.DefaultLockDelay)
		time.Sleep(time.Second)
		x.invalidate(x.onlySession(t))
		if lost := awaitLoss(t, l.Context()); lost.What != "k" || !lost.Until.Equal(want) {
			t.Errorf("got %+v, want k until %v", lost, want)
		}
	})
}

func TestOverwrittenSemaphoreAdmitsNobodyWhileHolderLives(t *testing.T) {
	for _, e := range []kv.Entry{{Value: []byte("junk")}, {Value: []byte(`{"Limit": 0}`)}, {Value: []byte(`{"Limit": 2}`), Flags: 7}} {
		withSlots(t, 2, func(t *testing.T, x *contender) {
			l := x.hold(x.c, client.LockOptions{})
			assertEqual(t, "put", nil, nil, x.other.KV.Put(t.Context(), x.key, e.Value, e.Flags))
			awaitLoss(t, l.Context())
			_, err := x.acquire(t.Context(), x.other, client.LockOptions{})
			if got, ok := errors.AsType[*client.Error](err); !ok || got.Status != http.StatusConflict {
				t.Errorf("%s: error = %v, want status 409", e.Value, err)
			}
		})
	}
}

func TestRemoveKeepsKeyThatIsInUse(t *testing.T) {
	withLockAndSemaphore(t, func(t *testing.T, x *contender) {
		l := x.hold(x.c, client.LockOptions{})
		assertEqual(t, "unlock", nil, nil, l.Unlock(t.Context()))
		if x.slots == 1 {
			x.keys["k"] = kv.Entry{Key: "k", Flags: 7}
		} else {
			x.keys["k/waiter"] = kv.Entry{Key: "k/waiter", Session: "waiter"}
		}
		err := l.Remove(t.Context())
		assertEqual(t, "remaining key", x.keys[x.key].Key, x.key, err)
	})
}
