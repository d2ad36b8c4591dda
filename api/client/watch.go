package client

import (
	"context"
	"errors"
	"iter"
	"math/rand/v2"
	"reflect"
	"time"

	"praetor/internal/lib/slowlock"
)

// The retry backoff doubles from minBackoff up to maxBackoff. Each wait is randomized
// to between half and all of the current backoff, so that the clients of a failed agent
// do not all retry at the same time.
const (
	minBackoff = 200 * time.Millisecond
	maxBackoff = 30 * time.Second
)

// minPollInterval is the minimum time between reads in Watch when the read does not
// block.
const minPollInterval = time.Second

// Watch calls read repeatedly and yields the current value, followed by each change. It
// stops when ctx is done or the caller exits the loop:
//
//	read := func(ctx context.Context, o client.QueryOptions) (*kv.Entry, client.QueryMeta, error) {
//		return c.KV.Get(ctx, "greeting", o)
//	}
//	for e, err := range client.Watch(ctx, client.QueryOptions{}, read) {
//		if err != nil {
//			log.Print(err) // Watch retries with exponential backoff
//			continue
//		}
//		show(e)
//	}
//
// Watch never yields the same value twice in a row, as determined by reflect.DeepEqual.
// A higher index alone does not count as a change, because it may be caused by data
// that is not part of the result. Watch may skip intermediate values but always yields
// the latest one. It yields one error per failed attempt. A read that does not block is
// repeated once per second. If the index decreases, as it does when a Consul server is
// restored from a backup, Watch starts over.
func Watch[T any](
	ctx context.Context, o QueryOptions, read func(context.Context, QueryOptions) (T, QueryMeta, error),
) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		var retry backoff
		var last T // the last value that was yielded
		seen := false
		for ctx.Err() == nil {
			start := time.Now()
			v, meta, err := read(ctx, o)
			if err == nil && meta.Index == 0 {
				err = errNoIndex
			}
			switch {
			case ctx.Err() != nil:
				return
			case err != nil:
				if !yield(v, err) || !retry.wait(ctx) {
					return
				}
				continue
			case meta.Index < o.Index:
				o.Index = 0 // the server's index was reset
				seen = false
				continue
			}
			retry.reset()
			if seen && meta.Index == o.Index { // the read returned without a change
				interval := minPollInterval
				if o.Wait > 0 {
					interval = min(interval, o.Wait)
				}
				slowlock.Sleep(ctx, time.Until(start.Add(interval)))
				continue
			}
			if !seen || !reflect.DeepEqual(v, last) {
				if !yield(v, nil) {
					return
				}
				last = v
			}
			seen, o.Index = true, meta.Index
		}
	}
}

// errNoIndex is returned for a response that has no index to block on.
var errNoIndex = errors.New("the response has no X-Consul-Index: the responder is not an agent, or the endpoint does not support blocking queries")

// backoff implements exponential backoff with jitter.
type backoff struct{ next time.Duration }

func (b *backoff) reset() { b.next = 0 }

// wait sleeps until the next attempt. It returns false if ctx is done.
func (b *backoff) wait(ctx context.Context) bool {
	b.next = min(max(2*b.next, minBackoff), maxBackoff)
	return slowlock.Sleep(ctx, jitter(b.next))
}

// jitter returns a random duration between half of d and d.
func jitter(d time.Duration) time.Duration { return d/2 + rand.N(d/2+1) }
