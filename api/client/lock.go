package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"praetor/kv"
)

// lockFlags mark the keys of locks. Consul's clients use the same flags, so
// their locks and these exclude each other.
const lockFlags = 0x2ddccbc058a50c18

// lockDelayPollInterval is the time between attempts to take a lock during its lock-delay.
// There is no way to wait for the end of a lock-delay.
const lockDelayPollInterval = time.Second

// abandonTimeout limits the cleanup at the agent after an attempt to lock was
// given up.
const abandonTimeout = 5 * time.Second

// sessionCheckTimeout limits the request that asks whether the session of a lost lock
// still exists. The agent has just answered, so it should be fast.
const sessionCheckTimeout = 500 * time.Millisecond

// LockOptions are the options of a lock. The zero value is right for most.
type LockOptions struct {
	Name      string        // of the session, for people to read
	Value     []byte        // the key's value while the lock is held, for others to read
	TTL       time.Duration // of the session, at least MinTTL; 0 means DefaultTTL
	LockDelay time.Duration // as in NewSession

	// Failed, if it is set, is called for each error that does not end the
	// attempt to lock, for example because there is no leader.
	Failed func(error)

	retryUnreachable bool // keep trying even if no agent answers the first attempt
}

// reportAndWait reports an error and waits before the next attempt. It returns false
// if ctx has ended.
func (o LockOptions) reportAndWait(ctx context.Context, err error, retry *backoff) bool {
	if o.Failed != nil && ctx.Err() == nil {
		o.Failed(err)
	}
	return retry.wait(ctx)
}

// Lock is a held lock, or a held slot of a semaphore.
//
// It is held until its Context ends, which happens before another client can
// hold it. This protects against failures of the network, but not of the
// machine: a process that is suspended in the middle of a write for longer than
// the TTL completes the write before it looks at its context. If two clients
// must never write at the same time, the store that they write to must check
// the fence.
type Lock struct {
	// Fence is greater for each holder than for all earlier ones. It is the
	// ModifyIndex that the key got when it was locked. Send it with every write
	// to a store that refuses numbers smaller than the greatest it has seen.
	// LockIndex, which counts the holders of a key, would not do: it starts
	// again when the key is deleted.
	Fence uint64

	key     string
	lease   *Lease
	ctx     context.Context
	cancel  context.CancelCauseFunc
	release func(context.Context) (held bool, err error) // while the session still exists
	remove  func(context.Context) error                  // deletes the key, if nobody holds the lock
}

// Lock waits until it holds the lock of a key, or until ctx ends. If the key is
// used for something else, the error is an *Error with status 409. A key that
// was locked before is always accepted, whatever was written to it since. If
// the agent or its cluster fails in the meantime, Lock keeps trying. Only if no
// agent answers the first attempt does it return the error.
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

// Context returns a context that ends when the lock may be lost. Its cause is
// then a *LostError. It also ends at Unlock. All work under the lock should use
// it.
func (l *Lock) Context() context.Context { return l.ctx }

// Unlock releases the lock, without a lock-delay for the next holder. If the
// lock was lost before, the error is a *LostError: another client may have held
// the lock during the last work under it.
func (l *Lock) Unlock(ctx context.Context) error {
	var lost *LostError
	if errors.As(context.Cause(l.ctx), &lost) {
		l.abandon(ctx)
		return lost
	}
	l.cancel(context.Canceled)
	held, err := l.release(ctx)
	if err == nil && !held {
		err = &LostError{What: l.key, Reason: "it was not held any more when it was given up"}
	}
	return errors.Join(err, l.lease.Close(ctx))
}

// Remove deletes the key of an unlocked lock or of a semaphore, unless another
// client holds it.
func (l *Lock) Remove(ctx context.Context) error { return l.remove(ctx) }

func (c *Client) removeLock(ctx context.Context, key string) error {
	e, _, err := c.KV.Get(ctx, key, QueryOptions{Consistency: Consistent})
	if err != nil || e == nil || e.Session != "" || e.Flags != lockFlags {
		return err
	}
	_, err = c.KV.DeleteCAS(ctx, key, e.ModifyIndex)
	return err
}

// acquireWithSession creates sessions until try gets the lock with one of them.
func (c *Client) acquireWithSession(ctx context.Context, key string, s NewSession, o LockOptions, try func(*Lock, context.Context) error) (*Lock, error) {
	var retry backoff
	for first := !o.retryUnreachable; ; first = false {
		lease, err := c.Session.Keep(ctx, s)
		if err == nil {
			l := &Lock{key: key, lease: lease}
			l.ctx, l.cancel = context.WithCancelCause(lease.ctx)
			if err = l.attempt(ctx, try); err == nil {
				return l, nil
			}
			l.abandon(ctx)
		} else if first && !errors.As(err, new(*Error)) {
			return nil, err // no agent answers
		}
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		if !isTransient(err) || !o.reportAndWait(ctx, err, &retry) {
			return nil, err
		}
	}
}

// attempt calls try with a context that ends with ctx and with the lease.
func (l *Lock) attempt(ctx context.Context, try func(*Lock, context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(l.ctx, cancel)()
	err := try(l, ctx)
	if l.ctx.Err() != nil { // lost, even if try has got it
		return context.Cause(l.ctx)
	}
	return err
}

// abandon ends the session of a lock that is not held, or perhaps not. An
// attempt whose answer was lost may have got the lock, so it is released first.
func (l *Lock) abandon(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abandonTimeout)
	defer cancel()
	l.cancel(context.Canceled)
	_, _ = l.release(ctx)  // if these two fail,
	_ = l.lease.Close(ctx) // the session ends by its TTL
}

// acquire waits for the lock of e.Key and takes it for e.Session. It returns
// the index from which to watch the key.
func (l *Lock) acquire(ctx context.Context, e kv.Entry, lo LockOptions) (index uint64, err error) {
	o := QueryOptions{Consistency: Consistent}
	var retry backoff
	for {
		cur, meta, err := l.lease.c.KV.Get(ctx, e.Key, o)
		switch {
		case err == nil && cur != nil && !isLockKey(cur):
			return 0, conflictError(e.Key, "is used for something else than a lock")
		case err == nil && cur != nil && cur.Session == e.Session: // even if the answer to Acquire was lost
			l.Fence = cur.ModifyIndex
			return meta.Index, nil
		case err == nil && cur != nil && cur.Session != "":
			retry.reset()
			o.Index, o.Wait = meta.Index, 0 // until it changes
			continue
		}
		ok := false
		if err == nil {
			ok, err = l.lease.c.KV.Acquire(ctx, e)
		}
		switch {
		case err == nil && ok:
			o.Index = 0
		case err == nil: // another client was faster, or the lock-delay is not over
			retry.reset()
			o.Index, o.Wait = meta.Index, jitter(lockDelayPollInterval)
		case !isTransient(err):
			return 0, err
		case !lo.reportAndWait(ctx, err, &retry):
			return 0, context.Cause(ctx)
		default:
			o.Index = 0
		}
	}
}

// isLockKey reports whether a key may be used as a lock. The key loses its flags
// when a client without flags writes to it, such as 'kv put -release'. But its
// LockIndex still shows that it was locked before.
func isLockKey(e *kv.Entry) bool {
	return e.Flags == lockFlags || e.Flags == 0 && e.LockIndex > 0
}

// conflictError returns the error for a key that cannot be used for a lock or
// semaphore.
func conflictError(key, reason string) error {
	return &Error{"PUT", "/v1/kv/" + key, http.StatusConflict,
		fmt.Sprintf("the key %s %s: take another one, or delete this key if nobody needs it", key, reason)}
}

// watchKey ends the lock when the key no longer belongs to its session. Errors
// do not end the lock: the lease decides how long they may last.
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

// markLost ends a lock that its session no longer holds. Either the session has
// ended, or somebody has released the lock by hand. In the second case there is
// no lock-delay.
func (l *Lock) markLost() {
	lost := &LostError{What: l.key, Reason: "somebody has released or deleted it by hand"}
	ctx, cancel := context.WithTimeout(l.ctx, sessionCheckTimeout)
	defer cancel()
	if err := l.lease.c.Session.Renew(ctx, l.lease.ID); IsMissing(err) {
		lost = l.lease.invalidatedError()
		lost.What = l.key
	}
	l.cancel(lost)
}

// isTransient reports whether another attempt may succeed: the agent could not be
// reached, or it has a problem of its own.
func isTransient(err error) bool {
	var e *Error
	return !errors.As(err, &e) || e.Status >= http.StatusInternalServerError || e.Status == http.StatusTooManyRequests
}
