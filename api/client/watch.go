package client

import (
	"context"
	"errors"
	"iter"
	"math/rand/v2"
	"reflect"
	"time"
)

// The waits after errors double from the first to the last. Each wait is
// random, between half of its length and all of it, so that many clients of a
// failed agent do not all return at once.
const (
	minBackoff = 200 * time.Millisecond
	maxBackoff = 30 * time.Second
)

// minPollInterval is the shortest time between two reads of Watch if the read does
// not block.
const minPollInterval = time.Second

// Watch reads something now and again whenever it has changed. It stops when
// ctx ends or the loop is left:
//
//	read := func(ctx context.Context, o client.QueryOptions) (*kv.Entry, client.QueryMeta, error) {
//		return c.KV.Get(ctx, "greeting", o)
//	}
//	for e, err := range client.Watch(ctx, client.QueryOptions{}, read) {
//		if err != nil {
//			log.Print(err) // go on: it is tried again, ever more slowly
//			continue
//		}
//		show(e)
//	}
//
// Watch does not yield the same value twice in a row, as compared by
// reflect.DeepEqual. A higher index alone is not a change, because it may come
// from something that the answer leaves out. Watch may skip a value between two
// changes, but it always yields the newest one. It yields one error for each
// failed attempt. A read that does not block is repeated once a second. If the
// index decreases, as on a Consul server that was restored from a backup, Watch
// starts again.
func Watch[T any](ctx context.Context, o QueryOptions, read func(context.Context, QueryOptions) (T, QueryMeta, error)) iter.Seq2[T, error] {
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
				o.Index = 0 // the server has started to count again
				seen = false
				continue
			}
			retry.reset()
			if seen && meta.Index == o.Index { // a blocking read has waited in vain
				interval := minPollInterval
				if o.Wait > 0 {
					interval = min(interval, o.Wait)
				}
				sleep(ctx, time.Until(start.Add(interval)))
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

// errNoIndex is the error for an answer without an index to wait on.
var errNoIndex = errors.New("the answer has no X-Consul-Index: it does not come from an agent, or cannot be waited for")

// backoff waits longer after each failure.
type backoff struct{ next time.Duration }

func (b *backoff) reset() { b.next = 0 }

// wait waits before the next attempt. It returns false if ctx has ended.
func (b *backoff) wait(ctx context.Context) bool {
	b.next = min(max(2*b.next, minBackoff), maxBackoff)
	return sleep(ctx, jitter(b.next))
}

// jitter returns a random duration between half of d and d.
func jitter(d time.Duration) time.Duration { return d/2 + rand.N(d/2+1) }

// sleep waits for d. It returns false if ctx has ended.
func sleep(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}
