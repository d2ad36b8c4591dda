package radix

import (
	"sync"
	"sync/atomic"
)

// A Waiter waits for a change of anything that was read with it. Pass it to
// Get, All or Since, on as many trees and keys as an answer depends on. The
// first change of any of them calls the wake function, once.
//
//	w := radix.NewWaiter(func() { close(changed) })
//	defer w.Stop()
//	value, ok := tree.Get("a", w)
//
// A Waiter may be registered and stopped while other goroutines commit and
// notify. Call Stop when you no longer wait, whether the Waiter fired or not.
type Waiter struct {
	wake  func()
	fired atomic.Bool

	// mu is taken before the mutex of a list, and never while wake runs.
	mu      sync.Mutex
	stopped bool
	regs    []*registration
}

// NewWaiter returns a Waiter that calls wake when it fires. wake runs on the
// goroutine that notifies, or on the one that registers if the change came
// first, so it must not block. wake may be nil; then ask Fired.
func NewWaiter(wake func()) *Waiter { return &Waiter{wake: wake} }

// Fired reports whether something that was read with w has changed.
func (w *Waiter) Fired() bool { return w.fired.Load() }

// Stop ends the wait. Reading with w then registers nothing. If another
// goroutine is already about to call wake, that call may still come. Stop may
// be called twice, and on a nil Waiter.
func (w *Waiter) Stop() {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stopped = true
	for _, r := range w.regs {
		r.list.remove(r)
	}
	w.regs = nil
}

// fire calls wake, but only the first time.
func (w *Waiter) fire() {
	if w.fired.CompareAndSwap(false, true) && w.wake != nil {
		w.wake()
	}
}

// register makes w wait on l for key. If l is closed, w has read an old
// version, and fires.
func (w *Waiter) register(key string, s scope, l *waitList) {
	if w.Fired() {
		return // one change is enough
	}
	w.mu.Lock()
	r := &registration{waiter: w, key: key, scope: s}
	stale := false
	if !w.stopped {
		if stale = !l.add(r); !stale {
			w.regs = append(w.regs, r)
		}
	}
	w.mu.Unlock()
	if stale {
		w.fire()
	}
}

// reregister puts r, whose list was closed, on l.
func (w *Waiter) reregister(r *registration, l *waitList) {
	w.mu.Lock()
	stale := !w.stopped && !w.Fired() && !l.add(r)
	w.mu.Unlock()
	if stale {
		w.fire()
	}
}
