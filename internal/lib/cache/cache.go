// Package cache stores the results of reads from the servers, and can keep each one
// current with a blocking query. However many of an agent's clients read the same data,
// the servers see only one watcher. HTTP's ?cached and DNS both use it.
//
//	client            agent                       server
//	GET ?cached --->  miss      --------------->  "x" at index 7
//	            <---  stores "x" <--------------
//	                  index=7 ------------------>  (waits for a change)
//	GET ?cached --->  hit
//	            <---  "x", Age: 0
//	                  stores "y" <---------------  "y" at index 9
//	                  index=9 ------------------>  (waits)
//
// The cache only records how old each result is. The caller decides what is too old,
// and must put everything that a result depends on, such as a token, into its key.
package cache

import (
	"container/list"
	"context"
	"sync"
	"time"
)

// Limits bounds the resources of a Cache.
type Limits struct {
	Entries, Bytes int // for each group; the least recently used entry is evicted first
	Watches        int // in total; each costs a goroutine and a blocking query on a server
}

// A Result is a server's response to a read.
type Result[V any] struct {
	Value     V
	Index     uint64        // for the next blocking query; 0 if the read cannot block
	Staleness time.Duration // the age of the server's state, as reported by the server
	Size      int           // bytes of memory
	Group     int           // a result evicts only results of the same group
}

// An Item describes a cached result at the time of a call.
type Item[V any] struct {
	Value V
	Index uint64
	// Age is the server's staleness plus the time since its last response. It is an
	// upper bound, because a watch that is waiting would have reported a change.
	Age          time.Duration
	Watched      bool
	FailingSince time.Time       // when the watch began to fail; zero if it works
	Changed      <-chan struct{} // closed when the index changes or the watch ends
}

// A Cache maps keys to results. It is safe for concurrent use.
type Cache[K comparable, V any] struct {
	// ServersLostAt, if set before the first use, returns when the last server was
	// declared failed, or the zero time if one is alive. A watch cannot tell a hung
	// server from an idle one, so all watches count as failing from then on.
	ServersLostAt func() time.Time

	ctx    context.Context
	limits Limits
	jitter func(time.Duration) time.Duration

	mu          sync.Mutex // guards everything below, including the entries' fields
	entries     map[K]*entry[K, V]
	groups      map[int]*group
	datacenters map[string]*datacenter
	watches     int
}

type group struct {
	order list.List // of entries, most recently used first
	bytes int
}

type entry[K comparable, V any] struct {
	Result[V]
	key       K
	currentAt time.Time // the latest time at which the result is known to have been current
	received  time.Time
	lastUsed  time.Time
	element   *list.Element
	pins      int

	stop         context.CancelFunc // ends the watch; nil if there is none
	failingSince time.Time
	retry        *retry // the latest one, while the watch is failing
	changed      chan struct{}
}

// New returns an empty cache whose watches run until ctx is canceled. jitter returns a
// random duration that is less than its argument.
func New[K comparable, V any](
	ctx context.Context, limits Limits, jitter func(time.Duration) time.Duration,
) *Cache[K, V] {
	return &Cache[K, V]{ctx: ctx, limits: limits, jitter: jitter,
		entries: map[K]*entry[K, V]{}, groups: map[int]*group{}, datacenters: map[string]*datacenter{}}
}

// Get returns the result for key and marks it as used.
func (c *Cache[K, V]) Get(key K) (item Item[V], ok bool) {
	now := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[key]
	if e == nil {
		return item, false
	}
	e.lastUsed = now
	c.groups[e.Group].order.MoveToFront(e.element)
	return c.item(e, now), true
}

func (c *Cache[K, V]) item(e *entry[K, V], now time.Time) Item[V] {
	item := Item[V]{e.Value, e.Index, now.Sub(e.currentAt), e.stop != nil, e.failingSince, e.changed}
	if !item.Watched || c.ServersLostAt == nil {
		return item
	}
	if lost := c.ServersLostAt(); !lost.IsZero() && (e.failingSince.IsZero() || lost.Before(e.failingSince)) {
		if item.FailingSince = lost; e.received.After(lost) {
			item.FailingSince = e.received
		}
	}
	return item
}

// Put stores the result of a read that was sent at the given time, and starts w unless
// it is nil or too many watches are running. If the cache has a newer result, Put keeps
// that one and reports outdated. It returns the newer of the two results, even if there
// is no room to store it.
func (c *Cache[K, V]) Put(key K, r Result[V], sent time.Time, w *Watch[V]) (item Item[V], outdated bool) {
	now := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[key]
	switch {
	case e == nil:
		e = &entry[K, V]{key: key, changed: make(chan struct{})}
		c.entries[key] = e
	case e.isNewerThan(r, sent):
		return c.item(e, now), true
	case !e.failingSince.IsZero() || r.Index < e.Index:
		c.unwatch(e) // it is backing off, or waiting for an index that no longer exists
	}
	e.lastUsed = now
	if c.store(e, r, sent) && w != nil && r.Index > 0 && e.stop == nil && c.watches < c.limits.Watches {
		var ctx context.Context
		ctx, e.stop = context.WithCancel(c.ctx)
		c.watches++
		go c.watch(ctx, e, w, r.Index)
	}
	return c.item(e, now), false
}

// isNewerThan reports whether e is newer than the result of a read that was sent at the
// given time. Responses can overtake each other, and servers can lag.
//
// A lower index does not prove that r is older, because the cluster may have been
// rebuilt from a snapshot. A server that was current after e arrived is always right.
func (e *entry[K, V]) isNewerThan(r Result[V], sent time.Time) bool {
	currentAt := sent.Add(-r.Staleness)
	if r.Index == 0 || e.Index == 0 {
		return currentAt.Before(e.currentAt)
	}
	return r.Index < e.Index && !currentAt.After(e.received)
}

// store replaces e's result with r, which the server read no earlier than readAt. If
// there is no room for r, store removes e and returns false.
func (c *Cache[K, V]) store(e *entry[K, V], r Result[V], readAt time.Time) bool {
	c.unlink(e)
	if r.Index != e.Index {
		e.notify()
	}
	e.Result, e.received, e.failingSince = r, time.Now(), time.Time{}
	if at := readAt.Add(-r.Staleness); at.After(e.currentAt) {
		e.currentAt = at
	}
	g := c.groups[r.Group]
	if g == nil {
		g = new(group)
		c.groups[r.Group] = g
	}
	for next := g.order.Back(); g.order.Len() >= c.limits.Entries || g.bytes+r.Size > c.limits.Bytes; {
		if next == nil || r.Size > c.limits.Bytes {
			c.remove(e)
			return false
		}
		victim := next.Value.(*entry[K, V])
		if next = next.Prev(); victim.pins == 0 {
			c.remove(victim)
		}
	}
	e.element = g.order.PushFront(e)
	g.bytes += r.Size
	return true
}

func (e *entry[K, V]) notify() {
	close(e.changed)
	e.changed = make(chan struct{})
}

// unlink takes e out of its group.
func (c *Cache[K, V]) unlink(e *entry[K, V]) {
	if e.element != nil {
		g := c.groups[e.Group]
		g.order.Remove(e.element)
		g.bytes -= e.Size
		e.element = nil
	}
}

func (c *Cache[K, V]) remove(e *entry[K, V]) {
	c.unwatch(e)
	c.unlink(e)
	delete(c.entries, e.key)
}

// Pin protects the entry for key from eviction, and keeps its watch running and in
// demand, until unpin is called.
func (c *Cache[K, V]) Pin(key K) (unpin func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[key]
	if e == nil {
		return func() {}
	}
	if e.pins++; e.retry != nil {
		e.retry.demand()
	}
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		e.pins--
		e.lastUsed = time.Now()
	}
}

// All returns every result, without marking any as used.
func (c *Cache[K, V]) All() map[K]Item[V] {
	now := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	all := make(map[K]Item[V], len(c.entries))
	for key, e := range c.entries {
		all[key] = c.item(e, now)
	}
	return all
}

// RemoveFunc removes the entries whose keys match.
func (c *Cache[K, V]) RemoveFunc(matches func(K) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for key, e := range c.entries {
		if matches(key) {
			c.remove(e)
		}
	}
}

// Usage returns what the cache currently holds, in all groups together.
func (c *Cache[K, V]) Usage() Limits {
	c.mu.Lock()
	defer c.mu.Unlock()
	u := Limits{Entries: len(c.entries), Watches: c.watches}
	for _, g := range c.groups {
		u.Bytes += g.bytes
	}
	return u
}
