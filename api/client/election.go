package client

import (
	"context"
	"errors"
)

// Campaign takes part in an election. It waits until it holds the lock of the
// key, and then calls lead. The context of lead ends when the lock may be lost
// or ctx ends; fence is the lock's Fence. If the lock was lost, Campaign starts
// again.
//
// It returns the error of lead if lead returns while the lock is held, and the
// cause of ctx if ctx ends. If no agent answers at the first attempt, it
// returns that error.
//
// While there is a leader, the key contains the leader's o.Value:
//
//	e, _, err := c.KV.Get(ctx, key, client.QueryOptions{})
//	if e != nil && e.Session != "" { /* e.Value leads */ }
func (c *Client) Campaign(ctx context.Context, key string, o LockOptions, lead func(ctx context.Context, fence uint64) error) error {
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
		var lost *LostError
		unlockCtx, cancelUnlock := context.WithTimeout(context.WithoutCancel(ctx), abandonTimeout)
		unlockErr := l.Unlock(unlockCtx)
		cancelUnlock()
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case !errors.As(unlockErr, &lost):
			return err
		}
		o.retryUnreachable = true // the lock is often lost because the agent is unreachable
	}
}
