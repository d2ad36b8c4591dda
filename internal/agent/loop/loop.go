// Package loop runs a pure core in the real world: one goroutine takes in its
// events, one after the other, and carries its effects out.
package loop

import (
	"context"
	"errors"
	"time"
)

// Clock is time since the agent started. It goes on while the process is
// stopped, so that a lease cannot outlive a pause. It stands still while the
// whole machine is suspended; (Clock).Both shows that.
type Clock struct{ start time.Time }

// NewClock returns a clock that starts now.
func NewClock() Clock { return Clock{time.Now()} }

// Now returns the time since the agent started.
func (c Clock) Now() time.Duration { return time.Since(c.start) }

// WallAndMonotonic reads the wall clock and the agent's clock at the same moment.
func (c Clock) WallAndMonotonic() (wall, monotonic time.Duration) {
	t := time.Now()
	return time.Duration(t.UnixNano()), t.Sub(c.start)
}

// ErrStopped is the error of a request that was under way when the agent
// stopped.
var ErrStopped = errors.New("the agent is stopping")

// Loop owns a pure core: one goroutine runs everything that touches it. An
// event is a function that waits in a queue. After a burst of events, and
// whenever the core's deadline has come, Settle carries out the core's effects.
type Loop struct {
	Clock
	inbox    chan func(now time.Duration)
	Tick     func(now time.Duration) // tells the core that its deadline has come
	Deadline func() time.Duration    // returns the core's deadline
	Flush    func(now time.Duration) // carries out the core's effects; must not wait
	Done     chan struct{}           // closed when Run has returned
}

// The limits of a loop: how many events may wait; and how many are run, and for
// how long, before effects are carried out. Running events in bursts lets their
// effects be combined. Bursts are short, so that slow events, such as joins in a
// large group, do not hold up a leader's heartbeats.
const (
	inboxSize = 4096
	burstSize = 512
	burstTime = 10 * time.Millisecond
)

// New returns a loop. Set its functions before Run.
func New(c Clock) *Loop {
	return &Loop{Clock: c, inbox: make(chan func(time.Duration), inboxSize), Done: make(chan struct{})}
}

// Run runs until ctx ends.
func (l *Loop) Run(ctx context.Context) {
	defer close(l.Done)
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case f := <-l.inbox:
			now := l.Now()
			f(now)
			l.runBurst(now + burstTime)
		case <-timer.C:
		case <-ctx.Done():
			return
		}
		now := l.Now()
		if l.Deadline() <= now {
			l.Tick(now)
		}
		l.Flush(now)
		timer.Reset(max(0, l.Deadline()-l.Now()))
	}
}

// runBurst runs the events that are queued already. It begins no new event after
// the time until.
func (l *Loop) runBurst(deadline time.Duration) {
	for n := 0; n < burstSize && l.Now() < deadline; n++ {
		select {
		case f := <-l.inbox:
			f(l.Now())
		default:
			return
		}
	}
}

// Post queues f. It waits while the inbox is full, and gives up when ctx or
// the loop ends; the error says which.
func (l *Loop) Post(ctx context.Context, f func(now time.Duration)) error {
	select {
	case l.inbox <- f:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-l.Done:
		return ErrStopped
	}
}

// TryPost queues f unless the inbox is full.
func (l *Loop) TryPost(f func(now time.Duration)) bool {
	select {
	case l.inbox <- f:
		return true
	default:
		return false
	}
}

// Call queues f and waits until it has run. An error says that f has not run
// and never will. Once f is queued, it runs even if ctx ends.
func (l *Loop) Call(ctx context.Context, f func(now time.Duration)) error {
	ran := make(chan struct{})
	if err := l.Post(ctx, func(now time.Duration) { f(now); close(ran) }); err != nil {
		return err
	}
	select {
	case <-ran:
		return nil
	case <-l.Done:
	}
	select {
	case <-ran: // f was the last event that ran
		return nil
	default:
		return ErrStopped
	}
}
