package cache

import (
	"context"
	"errors"
	"time"

	"praetor/internal/lib/panics"
	"praetor/internal/lib/slowlock"
)

// Wait is the wait time of the blocking queries that keep entries current.
const Wait = time.Minute

const (
	idleTimeout  = 20 * time.Minute // a watch ends this long after its entry's last use
	fetchTimeout = 15 * time.Second // in addition to any wait time

	// After an outage, every watch of every agent must fetch its result again. The
	// backoff spreads out the agents. The other limits cap the load from an agent with
	// many watches. Entries in demand skip the backoff and the pause.
	minBackoff   = time.Second // doubles after each failure; up to half is subtracted as jitter
	maxBackoff   = 30 * time.Second
	maxRefetches = 2                      // concurrent refetches for each datacenter
	maxDemanded  = 8                      // likewise for entries in demand
	refetchPause = 500 * time.Millisecond // maximum random pause before each one
)

// A datacenter holds what the watches of one datacenter share.
type datacenter struct {
	slots, demandSlots chan struct{} // running refetches
	downAt             time.Time     // when Refresh last waited in vain; zero after any success
}

// A retry is a failed watch's next attempt.
type retry struct {
	dc     *datacenter
	demand func()        // skips the backoff
	done   chan struct{} // closed after the attempt
}

// ErrEvict is wrapped by the error of a fetch after which the cached result must not be
// used anymore, for example because the token was rejected.
var ErrEvict = errors.New("the cached result is no longer valid")

// A Watch describes how to keep an entry current.
type Watch[V any] struct {
	// Datacenter separates the limits on refetches, so that an unreachable datacenter
	// does not delay the others.
	Datacenter string
	// Fetch reads the result. If index is not 0, it first waits up to Wait for a change
	// after that index. A successful result must have an index.
	Fetch func(ctx context.Context, index uint64) (Result[V], error)
}

// StopWatches ends all watches but keeps their results.
func (c *Cache[K, V]) StopWatches() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range c.entries {
		c.unwatch(e)
	}
}

func (c *Cache[K, V]) unwatch(e *entry[K, V]) {
	if e.stop != nil {
		e.stop()
		e.stop = nil
		e.notify()
		c.watches--
	}
}

// watch keeps e current until ctx is canceled. After a failure, it refetches the result
// without blocking, so that it learns promptly that the servers are back.
func (c *Cache[K, V]) watch(ctx context.Context, e *entry[K, V], w *Watch[V], index uint64) {
	for backoff := minBackoff; ctx.Err() == nil; {
		if index == 0 {
			index = c.refetch(ctx, e, w, backoff-c.jitter(backoff/2))
			backoff = min(2*backoff, maxBackoff)
		} else if index = c.fetch(ctx, e, w, index, Wait+fetchTimeout); index > 0 {
			backoff = minBackoff
		}
	}
}

// Refresh asks the failed watch of key, if any, to retry without its backoff, and waits for
// the attempt until ctx is done. In an outage, callers wait only once a second.
func (c *Cache[K, V]) Refresh(ctx context.Context, key K) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[key]
	if e == nil || e.stop == nil || e.failingSince.IsZero() || e.retry == nil {
		return
	}
	r := e.retry
	if r.demand(); time.Since(r.dc.downAt) < time.Second {
		return
	}
	c.mu.Unlock()
	select {
	case <-r.done:
	case <-ctx.Done():
	}
	if c.mu.Lock(); !e.failingSince.IsZero() {
		r.dc.downAt = time.Now()
	}
}

// refetch is a non-blocking fetch that waits for the backoff and for its turn.
func (c *Cache[K, V]) refetch(ctx context.Context, e *entry[K, V], w *Watch[V], backoff time.Duration) (next uint64) {
	unwanted, demand := context.WithCancel(ctx) // done once the entry is in demand
	defer demand()
	c.mu.Lock()
	dc := c.datacenters[w.Datacenter]
	if dc == nil {
		dc = &datacenter{slots: make(chan struct{}, maxRefetches), demandSlots: make(chan struct{}, maxDemanded)}
		c.datacenters[w.Datacenter] = dc
	}
	if ctx.Err() == nil { // otherwise e may belong to another watch
		e.retry = &retry{dc, demand, make(chan struct{})}
		defer close(e.retry.done)
	}
	if e.pins > 0 {
		demand()
	}
	c.mu.Unlock()

	slowlock.Sleep(ctx, minBackoff/2)
	slowlock.Sleep(unwanted, backoff-minBackoff/2)
	if acquire(unwanted, dc.slots) {
		defer func() { <-dc.slots }()
		slowlock.Sleep(unwanted, c.jitter(refetchPause))
	} else if acquire(ctx, dc.demandSlots) {
		defer func() {
			if next == 0 { // limits the rate of failing attempts
				time.AfterFunc(refetchPause, func() { <-dc.demandSlots })
			} else {
				<-dc.demandSlots
			}
		}()
	}
	if ctx.Err() != nil {
		return 0
	}
	return c.fetch(ctx, e, w, 0, fetchTimeout)
}

// acquire takes a slot, unless ctx is done first.
func acquire(ctx context.Context, slots chan struct{}) bool {
	if ctx.Err() != nil {
		return false
	}
	select {
	case slots <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

// fetch reads e's result once and records the outcome. It returns the index for the
// next blocking query, or 0 after a failure.
func (c *Cache[K, V]) fetch(
	ctx context.Context, e *entry[K, V], w *Watch[V], index uint64, timeout time.Duration,
) (next uint64) {
	sent := time.Now()
	fetchCtx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	r, err := func() (_ Result[V], err error) {
		defer panics.Recover(nil, &err)
		return w.Fetch(fetchCtx, index)
	}()

	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case ctx.Err() != nil: // e has been removed, or belongs to another watch
		return 0
	case errors.Is(err, ErrEvict):
		c.remove(e)
	case err == nil && !e.isNewerThan(r, sent):
		c.store(e, r, time.Now()) // a blocking query reads at the end of its wait
		next = e.Index
		if e.retry != nil {
			e.retry.dc.downAt, e.retry = time.Time{}, nil
		}
	case err == nil && 0 < index && index <= r.Index: // Put overtook this response
		next = e.Index
	case e.failingSince.IsZero(): // an error, or a server that lags behind the cache
		e.failingSince = time.Now()
	}
	if e.pins == 0 && time.Since(e.lastUsed) > idleTimeout {
		c.unwatch(e)
	}
	return next
}
