// Package loop runs a deterministic core in real time. A single goroutine feeds events
// to the core one at a time and applies the resulting effects.
package loop

import (
	"cmp"
	"context"
	"errors"
	"time"
)

// Clock measures the time since the agent started. It keeps running while the process
// is paused, so a lease expires on time even during a pause. It stops while the whole
// machine is suspended. Callers can detect a suspend with [Clock.WallAndMonotonic].
type Clock struct{ start time.Time }

// NewClock returns a clock that starts now.
func NewClock() Clock { return Clock{time.Now()} }

// Now returns the time since the agent started.
func (c Clock) Now() time.Duration { return time.Since(c.start) }

// WallAndMonotonic reads the wall clock and the agent's clock at the same instant.
func (c Clock) WallAndMonotonic() (wall, monotonic time.Duration) {
	t := time.Now()
	return time.Duration(t.UnixNano()), t.Sub(c.start)
}

// ErrStopped is returned for a request that was in progress when the agent stopped.
var ErrStopped = errors.New("the agent is stopping")

// Loop owns a deterministic core: all code that touches the core runs on one goroutine.
// An event is a queued function. After each burst of events, and whenever the core's
// deadline passes, the loop calls Flush to apply the core's effects.
type Loop struct {
	Clock
	inbox    chan event
	urgent   chan event              // see PostUrgent
	batched  chan event              // see PostBatched
	Tick     func(now time.Duration) // called when the core's deadline has passed
	Deadline func() time.Duration    // returns the core's deadline
	Flush    func(now time.Duration) // applies the core's effects; must not block
	Done     chan struct{}           // closed when Run has returned

	// HoldUntil returns the time before which no event from PostBatched may run. Only
	// a loop that receives such events needs it.
	HoldUntil func() time.Duration
}

type event = func(now time.Duration)

// inboxSize limits the events in each queue. burstSize and burstTime limit how many
// events run, and for how long, before effects are applied. Running events in bursts
// allows their effects to be batched. Bursts are kept short so that slow events, such
// as joins in a large pool, do not delay a leader's heartbeats.
const (
	inboxSize = 4096
	burstSize = 512
	burstTime = 10 * time.Millisecond
)

// New returns a loop. Set Tick, Deadline and Flush before calling Run.
func New(c Clock) *Loop {
	queue := func() chan event { return make(chan event, inboxSize) }
	return &Loop{Clock: c, inbox: queue(), urgent: queue(), batched: queue(), Done: make(chan struct{})}
}

// Run processes events until ctx is canceled.
func (l *Loop) Run(ctx context.Context) {
	defer close(l.Done)
	timer := time.NewTimer(0)
	defer timer.Stop()
	var held event       // the first event of the next batch
	batched := l.batched // nil while an event is held, so that the others do not wake the loop
	for {
		select {
		case f := <-l.urgent:
			f(l.Now())
		case f := <-l.inbox:
			l.runBurst(f, l.inbox)
		case held = <-batched:
			batched = nil
		case <-timer.C:
		case <-ctx.Done():
			return
		}
		if len(l.urgent) > 0 {
			l.runBurst(<-l.urgent, l.urgent)
		}
		if held != nil && l.HoldUntil() <= l.Now() {
			l.runBurst(held, l.batched)
			held, batched = nil, l.batched
		}
		now := l.Now()
		if l.Deadline() <= now {
			l.Tick(now)
		}
		l.Flush(now)
		next := l.Deadline()
		if held != nil {
			next = min(next, l.HoldUntil())
		}
		timer.Reset(max(0, next-l.Now()))
	}
}

// runBurst runs first, and then the events that are already in queue.
func (l *Loop) runBurst(first event, queue <-chan event) {
	start := l.Now()
	first(start)
	for range burstSize {
		now := l.Now()
		if now >= start+burstTime {
			return
		}
		select {
		case f := <-queue:
			f(now)
		default:
			return
		}
	}
}

// Post queues f, blocking while the inbox is full. It gives up if ctx is canceled or
// the loop stops, and the error indicates which.
func (l *Loop) Post(ctx context.Context, f func(now time.Duration)) error {
	return l.post(ctx, l.inbox, f)
}

// PostUrgent is like Post, but f overtakes the backlog of other events, and one burst of such
// events runs before each Tick. A timeout therefore rarely expires while the message that it
// awaits is queued.
func (l *Loop) PostUrgent(ctx context.Context, f func(now time.Duration)) error {
	return l.post(ctx, l.urgent, f)
}

// PostBatched is like Post, but f waits until the time that HoldUntil returns, and then
// runs in one burst with the other events that have accumulated. Batched events run in
// order, but events from Post may overtake them.
func (l *Loop) PostBatched(ctx context.Context, f func(now time.Duration)) error {
	return l.post(ctx, l.batched, f)
}

func (l *Loop) post(ctx context.Context, queue chan<- event, f event) error {
	select {
	case queue <- f:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-l.Done:
		return ErrStopped
	}
}

// TryPost queues f unless the inbox is full, and reports whether it did.
func (l *Loop) TryPost(f func(now time.Duration)) bool {
	select {
	case l.inbox <- f:
		return true
	default:
		return false
	}
}

// Call queues f and waits until it has run. An error means that f has not run and never
// will. Once f is queued, it runs even if ctx is canceled.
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

// Do is like Call, but also returns the error of f.
func (l *Loop) Do(ctx context.Context, f func(now time.Duration) error) (err error) {
	callErr := l.Call(ctx, func(now time.Duration) { err = f(now) })
	return cmp.Or(callErr, err)
}
