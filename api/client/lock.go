package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"praetor/kv"
)

// lockFlags marks a key as a lock. Consul's clients use the same value, so both kinds
// of client can compete for the same lock.
const lockFlags = 0x2ddccbc058a50c18

// lockDelayPollInterval is the time between attempts to acquire a lock during its
// lock-delay. Polling is necessary because a blocking query cannot wait for a
// lock-delay to expire.
const lockDelayPollInterval = time.Second

// abandonTimeout limits the cleanup requests sent after a lock attempt is abandoned.
const abandonTimeout = 5 * time.Second

// cleanupRetryTime limits how long a failed release or deletion is retried.
const cleanupRetryTime = 10 * time.Second

// sessionCreateTimeout limits each request to create a lock's session. A broken
// connection may never return an error, and there is no lease yet to end the wait.
const sessionCreateTimeout = 30 * time.Second

// sessionCheckTimeout limits the request that checks whether a lost lock's session
// still exists. It is short because the agent has just responded.
const sessionCheckTimeout = 500 * time.Millisecond

// LockOptions configures a lock. The zero value is suitable for most uses.
type LockOptions struct {
	Name      string        // human-readable session name
	Value     []byte        // stored in the key while the lock is held
	TTL       time.Duration // session TTL, at least MinTTL; 0 means DefaultTTL
	LockDelay time.Duration // as in NewSession

	// Failed, if not nil, is called for each error after which the attempt to lock is
	// retried, such as the cluster having no leader.
	Failed func(error)

	// Waiting, if not nil, is called whenever the lock is found to be unavailable, with the
	// sorted IDs of the sessions that hold it. There are none during a lock-delay.
	Waiting func(sessions []string)

	retryUnreachable bool // retry even if the agent is unreachable on the first attempt
}

func (o LockOptions) reportHolders(sessions ...string) {
	if o.Waiting != nil {
		o.Waiting(sessions)
	}
}

// reportAndWait reports err and waits before the next attempt. It returns false if ctx
// is done.
func (o LockOptions) reportAndWait(ctx context.Context, err error, retry *backoff) bool {
	if o.Failed != nil && ctx.Err() == nil {
		o.Failed(err)
	}
	return retry.wait(ctx)
}

// Lock represents a held lock or semaphore slot.
//
// The lock is held until its Context is canceled, which happens before another client
// can acquire it. This protects against network failures but not against process
// pauses: a process that is suspended in the middle of a write for longer than the TTL
// completes the write before it checks its context. If two clients must never write
// concurrently, the storage system that they write to must check the fencing token,
// Fence.
type Lock struct {
	// Fence is a fencing token: each holder's value is greater than that of all earlier
	// holders. It is the key's ModifyIndex at the time the lock was acquired. Send it
	// with every write to a storage system that rejects tokens lower than the highest
	// it has seen. LockIndex, which counts a key's holders, is unsuitable because it
	// resets when the key is deleted.
	Fence uint64

	key     string
	lease   *Lease
	ctx     context.Context
	cancel  context.CancelCauseFunc
	release func(context.Context) (held bool, err error) // requires that the session still exists
	remove  func(context.Context) error                  // deletes the key unless the lock is held
}

// Lock blocks until it acquires the lock on key or ctx is done. If the key is in use
// for another purpose, the error is an *Error with status 409. A key that has been
// locked before is always accepted, regardless of what was written to it since. Lock
// retries if the agent or its cluster fails while it is waiting, but it returns an
// error if the agent is unreachable on the first attempt.
func (c *Client) Lock(ctx context.Context, key string, o LockOptions) (*Lock, error) {
	s := NewSession{Name: o.Name, TTL: o.TTL, LockDelay: o.LockDelay}
	return c.acquireWithSession(ctx, key, s, o, func(l *Lock, ctx context.Context) error {
		e := kv.Entry{Key: key, Value: o.Value, Flags: lockFlags, Session: l.lease.ID}
		l.release = func(ctx context.Context) (bool, error) { return c.KV.Release(ctx, e) }
		l.remove = func(ctx context.Context) error { return c.removeLock(ctx, key) }
		index, err := l.acquire(ctx, e, o)
		if err == nil {
			go l.watchKey(key, index)
		}
		return err
	})
}

// Context returns a context that is canceled when the lock may have been lost, with a
// *LostError as its cause. Unlock also cancels it. All work protected by the lock
// should use this context.
func (l *Lock) Context() context.Context { return l.ctx }

// Unlock releases the lock without imposing a lock-delay on the next holder. If the
// lock was already lost, the error is a *LostError, which means that another client may
// have held the lock while the caller was still working. Unlock retries each step for
// up to 10 seconds if the cluster fails, for example during a leader election.
func (l *Lock) Unlock(ctx context.Context) error {
	if lost, ok := errors.AsType[*LostError](context.Cause(l.ctx)); ok {
		l.abandon(ctx)
		return lost
	}
	l.cancel(context.Canceled)
	mayHaveReleased := false // a failed attempt may still have been applied
	err := retryCleanup(ctx, func(ctx context.Context) error {
		held, err := l.release(ctx)
		if err == nil && !held && !mayHaveReleased {
			return &LostError{What: l.key, Reason: "it was no longer held at the time of release"}
		}
		mayHaveReleased = true
		return err
	})
	return errors.Join(err, l.lease.Close(ctx))
}

// Remove deletes the key of an unlocked lock or of a semaphore, unless another
// client holds it.
func (l *Lock) Remove(ctx context.Context) error { return retryCleanup(ctx, l.remove) }

func (c *Client) removeLock(ctx context.Context, key string) error {
	e, _, err := c.KV.Get(ctx, key, QueryOptions{Consistency: Consistent})
	if err != nil || e == nil || e.Session != "" || e.Flags != lockFlags {
		return err
	}
	_, err = c.KV.DeleteCAS(ctx, key, e.ModifyIndex)
	return err
}

// acquireWithSession calls try repeatedly, each time with a new session, until try
// acquires the lock.
func (c *Client) acquireWithSession(
	ctx context.Context, key string, s NewSession, o LockOptions, try func(*Lock, context.Context) error,
) (*Lock, error) {
	var retry backoff
	for first := !o.retryUnreachable; ; first = false {
		createCtx, cancel := context.WithTimeout(ctx, sessionCreateTimeout)
		lease, err := c.Session.Keep(createCtx, s)
		cancel()
		if err == nil {
			l := &Lock{key: key, lease: lease}
			l.ctx, l.cancel = context.WithCancelCause(lease.ctx)
			if err = l.attempt(ctx, try); err == nil {
				return l, nil
			}
			l.abandon(ctx)
		} else if first && !errors.As(err, new(*Error)) {
			return nil, err // the agent is unreachable, or the options are invalid
		}
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		if !isTransient(err) || !o.reportAndWait(ctx, err, &retry) {
			return nil, err
		}
	}
}

// attempt calls try with a context that is canceled when either ctx or the lease ends.
func (l *Lock) attempt(ctx context.Context, try func(*Lock, context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(l.ctx, cancel)()
	err := try(l, ctx)
	if l.ctx.Err() != nil { // the lock is lost even if try acquired it
		return context.Cause(l.ctx)
	}
	return err
}

// abandon destroys the session of a lock that may or may not be held. It releases the
// lock first, because an attempt whose response was lost may have acquired it.
func (l *Lock) abandon(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abandonTimeout)
	defer cancel()
	l.cancel(context.Canceled)
	// Errors are ignored: the session is no longer renewed, so its TTL will end it.
	_, _ = l.release(ctx)
	_ = l.lease.Close(ctx)
}

// acquire waits for the lock on e.Key and acquires it for e.Session. It returns the
// index from which to watch the key.
func (l *Lock) acquire(ctx context.Context, e kv.Entry, lockOpts LockOptions) (index uint64, err error) {
	o := QueryOptions{Consistency: Consistent}
	var retry backoff
	for {
		cur, meta, err := l.lease.c.KV.Get(ctx, e.Key, o)
		switch {
		case err == nil && cur != nil && !isLockKey(cur):
			return 0, conflictError(e.Key, "is used for something other than a lock")
		case err == nil && cur != nil && cur.Session == e.Session: // held, even if the Acquire response was lost
			l.Fence = cur.ModifyIndex
			return meta.Index, nil
		case err == nil && cur != nil && cur.Session != "":
			retry.reset()
			lockOpts.reportHolders(cur.Session)
			o.Index, o.Wait = meta.Index, 0 // block until the key changes
			continue
		}
		ok := false
		if err == nil {
			ok, err = l.lease.c.KV.Acquire(ctx, e)
		}
		switch {
		case err == nil && ok:
			// Reread the key without blocking to learn the fence.
			o.Index = 0
		case err == nil: // another client won the race, or a lock-delay is in effect
			if o.Wait != 0 { // refused twice with no holder in between, so it was no race
				lockOpts.reportHolders()
			}
			retry.reset()
			o.Index, o.Wait = meta.Index, jitter(lockDelayPollInterval)
		case !isTransient(err):
			return 0, err
		case !lockOpts.reportAndWait(ctx, err, &retry):
			return 0, context.Cause(ctx)
		default:
			o.Index = 0
		}
	}
}

// isLockKey reports whether a key may be used as a lock. A write without flags, such as
// 'kv put -release', clears the key's flags, but its LockIndex still shows that it has
// been locked before.
func isLockKey(e *kv.Entry) bool {
	return e.Flags == lockFlags || e.Flags == 0 && e.LockIndex > 0
}

// conflictError returns the error for a key that cannot be used for a lock or
// semaphore.
func conflictError(key, reason string) error {
	return &Error{"PUT", "/v1/kv/" + key, http.StatusConflict,
		fmt.Sprintf("the key %s %s: use another key, or delete this one if it is no longer needed", key, reason)}
}

// watchKey marks the lock as lost when its session no longer holds the key. It ignores
// errors, because the lease already limits how long the agent may be unreachable.
func (l *Lock) watchKey(key string, index uint64) {
	read := func(ctx context.Context, o QueryOptions) (*kv.Entry, QueryMeta, error) {
		return l.lease.c.KV.Get(ctx, key, o)
	}
	for e, err := range Watch(l.ctx, QueryOptions{Index: index, Consistency: Consistent}, read) {
		if err == nil && (e == nil || e.Session != l.lease.ID) {
			l.markLost()
			return
		}
	}
}

// markLost cancels the context of a lock that its session no longer holds. Either the
// session was invalidated or the lock was released manually. In the latter case there
// is no lock-delay.
func (l *Lock) markLost() {
	lost := &LostError{What: l.key, Reason: "it was released or deleted manually"}
	ctx, cancel := context.WithTimeout(l.ctx, sessionCheckTimeout)
	defer cancel()
	if err := l.lease.c.Session.Renew(ctx, l.lease.ID); IsNotFound(err) {
		lost = l.lease.invalidatedError()
		lost.What = l.key
	}
	l.cancel(lost)
}

// isTransient reports whether a retry may succeed: the agent was unreachable,
// overloaded or had an internal error.
func isTransient(err error) bool {
	var e *Error
	return !errors.As(err, &e) || e.Status >= http.StatusInternalServerError || e.Status == http.StatusTooManyRequests
}

// retryCleanup calls the idempotent operation op until it succeeds, so that a leader
// election does not leave a lock or session behind. It gives up after cleanupRetryTime,
// and at once if the agent is unreachable or the error is permanent.
func retryCleanup(ctx context.Context, op func(context.Context) error) error {
	retryCtx, cancel := context.WithTimeout(ctx, cleanupRetryTime)
	defer cancel()
	var retry backoff
	for {
		err := op(ctx)
		if !errors.As(err, new(*Error)) || !isTransient(err) || !retry.wait(retryCtx) {
			return err
		}
	}
}
