package client

import (
	"context"
	"errors"
)

// Campaign runs a leader election. It blocks until it acquires the lock on key and then
// calls lead. The context passed to lead is canceled when the lock may have been lost
// or ctx is done, and fence is the lock's Fence. If the lock is lost, Campaign tries to
// acquire it again.
//
// If lead returns while the lock is held, Campaign returns its error. If ctx is done,
// Campaign returns the context's cause. If the agent is unreachable on the first
// attempt, Campaign returns that error.
//
// While there is a leader, the key holds the leader's o.Value:
//
//	e, _, err := c.KV.Get(ctx, key, client.QueryOptions{})
//	if e != nil && e.Session != "" { /* e.Value identifies the leader */ }
func (c *Client) Campaign(
	ctx context.Context, key string, o LockOptions, lead func(ctx context.Context, fence uint64) error,
) error {
	for {
		l, err := c.Lock(ctx, key, o)
		if err != nil {
			return err
		}
		leadCtx, cancel := context.WithCancel(l.ctx)
		stop := context.AfterFunc(ctx, cancel)
		err = lead(leadCtx, l.Fence)
		stop()
		cancel()
		unlockCtx, cancelUnlock := context.WithTimeout(context.WithoutCancel(ctx), abandonTimeout)
		unlockErr := l.Unlock(unlockCtx)
		cancelUnlock()
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case !errors.As(unlockErr, new(*LostError)):
			return err
		}
		o.retryUnreachable = true // an unreachable agent is a common reason for losing the lock
	}
}
