package gossip

import (
	"context"
	"errors"
	"time"

	"praetor/swim"
)

// Ping sends a datagram to a member, regardless of its state, and waits for the ack.
// ctx should have a deadline, because the ack may never arrive.
func (p *Pool) Ping(ctx context.Context, member string) error {
	var id swim.PingID
	var err error
	acked := make(chan struct{})
	loopErr := p.Loop.Call(ctx, func(now time.Duration) {
		if id, err = p.core.Ping(now, member); err == nil {
			p.pings[id] = acked
		}
	})
	if err := errors.Join(loopErr, err); err != nil {
		return err
	}
	select {
	case <-acked:
		return nil
	case <-ctx.Done():
		p.Loop.TryPost(func(time.Duration) { delete(p.pings, id) })
		return context.Cause(ctx)
	}
}

// completePings wakes the callers whose pings were acknowledged.
func (p *Pool) completePings(ids []swim.PingID) {
	for _, id := range ids {
		if c := p.pings[id]; c != nil {
			close(c)
			delete(p.pings, id)
		}
	}
}
