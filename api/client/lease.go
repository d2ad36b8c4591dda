package client

import (
	"context"
	"fmt"
	"sync"
	"time"

	"praetor/kv"
)

// Lease is a session that is renewed in the background. Its context ends as
// soon as the client cannot be sure that the session still exists.
//
//	renewal sent        the last moment    it may end
//	|   answered        to be sure         at the server
//	|---|---------------|------------------|------------> the client's clock
//	 <------- 2/3 of the span ---> <- 1/3 ->
//
// The server counts the TTL from the arrival of a renewal, which is later than
// the moment when the client sent it. The client counts from that earlier
// moment. So a slow or lost answer makes the client give up earlier, never
// later. The last third gives the holder of a lock time to stop its work, and
// allows for clocks that run at different speeds.
//
// The span is the TTL. It is the lock-delay if that is shorter and the session
// has checks: a critical check can end the session at any time, and then only
// the lock-delay keeps others from taking the lock.
type Lease struct {
	ID string // of the session

	c         *Client
	window    time.Duration
	lockDelay time.Duration // its lock-delay
	ttl       time.Duration

	ctx    context.Context
	cancel context.CancelCauseFunc
	done   chan struct{} // closed when the lease is no longer renewed
	expiry *time.Timer   // ends ctx at the last moment to be sure

	mu        sync.Mutex
	confirmed time.Time // when the last answered renewal was sent
}

// LostError is why a lease or a lock ended before it was given up. It is the
// context.Cause of its context.
type LostError struct {
	What   string // the key of the lock, or "session ID"
	Reason string

	// Until is the earliest time at which another client may hold the lock.
	// Work under the lock must stop before it. The zero time means that another
	// client may hold the lock already.
	Until time.Time
}

func (e *LostError) Error() string { return fmt.Sprintf("%s is lost: %s", e.What, e.Reason) }

// renewals is the number of renewals in a span if all of them succeed. retries
// is the number of attempts if they fail.
const (
	renewalsPerWindow = 4
	retriesPerWindow  = 15
)

// minWindow is the shortest span in which a session can be renewed.
const minWindow = 100 * time.Millisecond

// Keep creates a session and renews it in the background until Close is called
// or the session is lost. ctx only limits the creation.
func (k Session) Keep(ctx context.Context, s NewSession) (*Lease, error) {
	if s.TTL == 0 {
		s.TTL = DefaultTTL
	}
	l := &Lease{c: k.c, ttl: s.TTL, window: s.TTL, lockDelay: min(s.LockDelay, kv.MaxLockDelay), done: make(chan struct{})}
	switch {
	case l.lockDelay == 0:
		l.lockDelay = DefaultLockDelay
	case l.lockDelay < 0:
		l.lockDelay = 0
		s.NodeChecks = []string{} // they could end the session, and free its locks, at any time
	}
	if s.NodeChecks == nil || len(s.NodeChecks) > 0 {
		l.window = min(l.window, l.lockDelay)
	}
	if l.window < minWindow {
		return nil, fmt.Errorf("keep a session: a TTL of %v and a LockDelay of %v leave no time to renew it: at least %v are needed, or NoLockDelay", l.ttl, s.LockDelay, minWindow)
	}
	l.confirmed = time.Now()
	id, err := k.Create(ctx, s)
	if err != nil {
		return nil, err
	}
	l.ID = id
	l.ctx, l.cancel = context.WithCancelCause(context.WithoutCancel(ctx))
	l.expiry = time.AfterFunc(time.Until(l.deadline()), func() { l.cancel(l.timeoutError()) })
	go l.renew()
	return l, nil
}

// Context returns a context that ends when the client cannot be sure that the
// session still exists. Its cause is then a *LostError. It also ends at Close.
func (l *Lease) Context() context.Context { return l.ctx }

// Close ends the session. If the session still holds locks, nobody can take
// them during its lock-delay. If the agent cannot be reached, the session ends
// by itself within twice its TTL.
func (l *Lease) Close(ctx context.Context) error {
	l.cancel(context.Canceled)
	<-l.done
	l.expiry.Stop()
	return l.c.Session.Destroy(ctx, l.ID)
}

// renew renews the session until the context ends.
func (l *Lease) renew() {
	defer close(l.done)
	for next := l.window / renewalsPerWindow; sleep(l.ctx, next); {
		sent := time.Now()
		switch err := l.renewOnce(); {
		case err == nil:
			l.confirm(sent)
			next = l.window / renewalsPerWindow
		case IsMissing(err):
			l.cancel(l.invalidatedError())
		default:
			next = l.window / retriesPerWindow
		}
	}
}

// renewOnce sends one renewal. Its timeout leaves time for another attempt: a
// broken connection may never return an error, and the next attempt uses a new
// connection.
func (l *Lease) renewOnce() error {
	ctx, cancel := context.WithTimeout(l.ctx, l.window/renewalsPerWindow)
	defer cancel()
	return l.c.Session.Renew(ctx, l.ID)
}

// confirm notes that the session still existed after the time sent.
func (l *Lease) confirm(sent time.Time) {
	l.mu.Lock()
	l.confirmed = sent
	l.mu.Unlock()
	l.expiry.Reset(time.Until(l.deadline()))
}

// deadline returns the last moment at which the client can be sure.
func (l *Lease) deadline() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.confirmed.Add(l.window - l.window/3)
}

// timeoutError returns the error for a session whose renewals were not answered.
func (l *Lease) timeoutError() *LostError {
	l.mu.Lock()
	defer l.mu.Unlock()
	return &LostError{"session " + l.ID, "no renewal was answered in time", l.confirmed.Add(l.window)}
}

// invalidatedError returns the error for a session that has ended at the server. It ended
// after the last answered renewal, and its lock-delay began then.
func (l *Lease) invalidatedError() *LostError {
	l.mu.Lock()
	defer l.mu.Unlock()
	lost := &LostError{What: "session " + l.ID, Reason: "the session has ended: it was destroyed, or one of its checks has failed"}
	if l.lockDelay > 0 {
		lost.Until = l.confirmed.Add(l.lockDelay)
	}
	return lost
}
