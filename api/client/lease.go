package client

import (
	"cmp"
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"praetor/internal/lib/slowlock"
	"praetor/kv"
)

// Lease is a session that is renewed in the background. Its context is canceled as soon
// as the client can no longer be sure that the session exists.
//
//	renewal sent        client             earliest expiry
//	|   acknowledged    gives up           on the server
//	|---|---------------|------------------|------------> the client's clock
//	 <- 2/3 of window -> <----- 1/3 ------>
//
// The server measures the TTL from when a renewal arrives, but the client measures it
// from when the renewal was sent, which is earlier. A slow or lost response can
// therefore only make the client give up sooner. The last third of the window gives a
// lock holder time to stop its work and allows for clock drift.
//
// The window is normally the TTL. If the session has checks and its lock-delay is
// shorter than the TTL, the window is the lock-delay: a critical check can invalidate
// the session at any time, and then only the lock-delay prevents other clients from
// acquiring the lock.
type Lease struct {
	ID string // session ID

	c         *Client
	window    time.Duration
	lockDelay time.Duration

	ctx    context.Context
	cancel context.CancelCauseFunc
	done   chan struct{} // closed when the lease is no longer renewed
	expiry *time.Timer   // cancels ctx at the deadline

	lastRenewalSent atomic.Pointer[time.Time] // when the last successful renewal was sent
}

// LostError explains why a lease or lock was lost before its holder released it. It is
// the context.Cause of the lease's or lock's context.
type LostError struct {
	What   string // the lock's key, or "session ID"
	Reason string

	// Until is the earliest time at which another client can acquire the lock. Work
	// protected by the lock must stop before then. The zero time means that another
	// client may already hold the lock.
	Until time.Time
}

func (e *LostError) Error() string { return fmt.Sprintf("%s is lost: %s", e.What, e.Reason) }

// Number of renewal attempts per window while renewals succeed and while they fail,
// respectively.
const (
	renewalsPerWindow = 4
	retriesPerWindow  = 15
)

// minWindow is the shortest window that leaves time to renew a session.
const minWindow = 100 * time.Millisecond

// Keep creates a session and keeps it alive by renewing it in the background until
// Close is called or the session is lost. ctx applies only to creating the session.
func (s Session) Keep(ctx context.Context, spec NewSession) (*Lease, error) {
	spec.TTL = cmp.Or(spec.TTL, DefaultTTL)
	l := &Lease{c: s.c, window: spec.TTL, lockDelay: min(spec.LockDelay, kv.MaxLockDelay), done: make(chan struct{})}
	switch {
	case l.lockDelay == 0:
		l.lockDelay = DefaultLockDelay
	case l.lockDelay < 0:
		l.lockDelay = 0
		spec.NodeChecks = []string{} // with no lock-delay, a failed check could free the locks at any time
	}
	// nil selects the node's liveness check, so the session has checks in both cases.
	if spec.NodeChecks == nil || len(spec.NodeChecks) > 0 {
		l.window = min(l.window, l.lockDelay)
	}
	if l.window < minWindow {
		return nil, fmt.Errorf("keep a session: a TTL of %v and a LockDelay of %v leave no time to renew it: use at least %v, or NoLockDelay",
			spec.TTL, spec.LockDelay, minWindow)
	}
	l.lastRenewalSent.Store(new(time.Now()))
	id, err := s.Create(ctx, spec)
	if err != nil {
		return nil, err
	}
	l.ID = id
	l.ctx, l.cancel = context.WithCancelCause(context.WithoutCancel(ctx))
	l.expiry = time.AfterFunc(time.Until(l.deadline()), func() { l.cancel(l.timeoutError()) })
	go l.renew()
	return l, nil
}

// Context returns a context that is canceled when the client can no longer be sure that
// the session exists, with a *LostError as its cause. Close also cancels it.
func (l *Lease) Context() context.Context { return l.ctx }

// Close destroys the session. Any locks that it still holds cannot be acquired until
// the lock-delay has passed. If the agent is unreachable, the session expires on its
// own within twice its TTL.
func (l *Lease) Close(ctx context.Context) error {
	l.cancel(context.Canceled)
	<-l.done
	l.expiry.Stop()
	return retryCleanup(ctx, func(ctx context.Context) error { return l.c.Session.Destroy(ctx, l.ID) })
}

// renew renews the session until the lease's context is canceled.
func (l *Lease) renew() {
	defer close(l.done)
	for next := l.window / renewalsPerWindow; slowlock.Sleep(l.ctx, next); {
		sent := time.Now()
		switch err := l.renewOnce(); {
		case err == nil:
			l.lastRenewalSent.Store(&sent)
			l.expiry.Reset(time.Until(l.deadline()))
			next = l.window / renewalsPerWindow
		case IsNotFound(err):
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

// deadline returns the time at which the client gives up on the session.
func (l *Lease) deadline() time.Time {
	return l.lastRenewalSent.Load().Add(l.window - l.window/3)
}

// timeoutError returns the error for a session that was not renewed in time.
func (l *Lease) timeoutError() *LostError {
	return &LostError{"session " + l.ID, "no renewal succeeded in time", l.lastRenewalSent.Load().Add(l.window)}
}

// invalidatedError returns the error for a session that no longer exists on the server.
// The session was invalidated after the last successful renewal, so its lock-delay
// started no earlier than that.
func (l *Lease) invalidatedError() *LostError {
	lost := &LostError{
		What: "session " + l.ID, Reason: "the session has ended: it was destroyed, or one of its checks has failed",
	}
	if l.lockDelay > 0 {
		lost.Until = l.lastRenewalSent.Load().Add(l.lockDelay)
	}
	return lost
}
