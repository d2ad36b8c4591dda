package radix

import (
	"sync"
	"sync/atomic"
)

// A Waiter waits for a change to any data that was read with it. Pass it to Get, All or
// Since for every tree and key that a result depends on. The first change to any of
// them calls the wake function, exactly once.
//
//	w := radix.NewWaiter(func() { close(changed) })
//	defer w.Stop()
//	value, ok := tree.Get("a", w)
//
// A Waiter may be registered and stopped while other goroutines commit and notify.
// Always call Stop when done waiting, whether or not the Waiter fired.
type Waiter struct {
	wake  func()
	fired atomic.Bool

	// mu is acquired before any list's mutex, and is never held while wake runs.
	mu      sync.Mutex
	stopped bool
	regs    []*registration
}

// NewWaiter returns a Waiter that calls wake when it fires. wake must not block,
// because it runs on the notifying goroutine, or on the registering goroutine if the
// change has already happened. If wake is nil, poll Fired instead.
func NewWaiter(wake func()) *Waiter { return &Waiter{wake: wake} }

// Fired reports whether something that was read with w has changed.
func (w *Waiter) Fired() bool { return w.fired.Load() }

// Stop unregisters w and makes later reads with it register nothing. A concurrent
// notification may still call wake. It is safe to call Stop more than once, or on a nil
// Waiter.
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

// register adds a registration for key to l. If l is closed, w has read an outdated
// version and fires immediately.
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

// reregister adds r, whose list was closed, to l. If l is also closed, w fires.
func (w *Waiter) reregister(r *registration, l *waitList) {
	w.mu.Lock()
	stale := !w.stopped && !w.Fired() && !l.add(r)
	w.mu.Unlock()
	if stale {
		w.fire()
	}
}
