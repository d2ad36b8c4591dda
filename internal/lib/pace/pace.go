// Package pace keeps a burst of requests from delaying the rest of the process.
//
// Go's scheduler has no priorities. A goroutine that the network wakes joins the back of
// the run queue, so behind 5,000 handlers that each compute for 200 µs, a Raft heartbeat
// waits half a second on two processors. A [Lane] keeps such handlers out of the run
// queue: they wait in the lane, and leave it as fast as processors become free.
//
//	handlers ---> lane (thousands) ---> run queue (a few) ---> processors
//	heartbeats -----------------------------^
//
// A goroutine holds nothing after [Lane.Wait], so it may go on to wait for a change, the
// log or a slow client. A computation that may be long also holds a slot ([Lane.Acquire]).
package pace

import (
	"runtime"
	"sync/atomic"
	"time"
)

// Limits of a lane.
const (
	MaxWaiting        = 1 << 17              // goroutines in a lane; see [Lane.Enter]
	timeSlice         = 2 * time.Millisecond // how long a turn is passed on before the rest of the process runs
	slotsPerProcessor = 2                    // more than one, so that a long computation does not block a lane
)

// A Lane is a first-in, first-out queue for the processors. Busy lanes take turns, so work
// in one does not wait for the backlog of another. A nil Lane never waits.
type Lane struct {
	Waiting atomic.Int64   // goroutines in Wait or Acquire
	Slots   chan struct{}  // one element for each computation
	turns   chan time.Time // one for each processor: when its holder last yielded
}

// NewLane returns an empty lane.
func NewLane() *Lane {
	n := runtime.GOMAXPROCS(0)
	l := &Lane{turns: make(chan time.Time, n), Slots: make(chan struct{}, n*slotsPerProcessor)}
	for range n {
		l.turns <- time.Time{}
	}
	return l
}

// Wait returns when the caller may run. Call it before new work, and after any wait that
// many goroutines may leave at once.
//
// The caller passes its turn on before it continues. That makes the next goroutine runnable,
// but that one cannot wake a third until it has a processor itself.
func (l *Lane) Wait() {
	if l == nil {
		return
	}
	l.Waiting.Add(1)
	yielded := <-l.turns
	l.Waiting.Add(-1)
	if time.Since(yielded) > timeSlice {
		runtime.Gosched()
		yielded = time.Now()
	}
	l.turns <- yielded
}

// Enter is like Wait, for work that has not begun. It returns false at once if the lane is
// full.
func (l *Lane) Enter() bool {
	if l != nil && l.Waiting.Load() >= MaxWaiting {
		return false
	}
	l.Wait()
	return true
}

// Acquire takes a slot, and reports whether it had to wait for one. The caller must call
// Release before it waits for anything else.
//
// Wait alone does not bound long computations. The scheduler preempts them and the garbage
// collector suspends them, and either lets more goroutines leave the lane.
func (l *Lane) Acquire() (waited bool) {
	if l == nil {
		return false
	}
	select {
	case l.Slots <- struct{}{}:
		return false
	default:
	}
	l.Waiting.Add(1)
	defer l.Waiting.Add(-1)
	l.Slots <- struct{}{}
	runtime.Gosched() // a goroutine that a channel wakes would run ahead of the run queue
	return true
}

// Release returns the slot that Acquire took.
func (l *Lane) Release() {
	if l != nil {
		<-l.Slots
	}
}
