package lookup

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"praetor/catalog"
	"praetor/internal/lib/cache"
	"praetor/internal/lib/coalesce"
	"praetor/internal/lib/panics"
)

const (
	// fallbackWait is how long a lookup waits for a server before it uses the last
	// known answer. It is long enough to fail over from one unresponsive server, and
	// below the shortest timeout of common resolvers, which is one second.
	fallbackWait = 750 * time.Millisecond
	// outageWait is how long a lookup without a usable answer waits during an outage.
	outageWait = 250 * time.Millisecond
	// fetchTimeout limits a fetch that no client waits for.
	fetchTimeout = 4 * time.Second
	maxRefetches = 4 // see tryRefetch
)

// errAllGone is not reported as an empty answer, because new instances may exist.
var errAllGone = errors.New("no server responds, and all cached instances are gone")

// lookupKnown asks a server, and falls back to the last known answer unless the server
// responds promptly. Concurrent lookups of a popular name share requests.
func (c *Cache) lookupKnown(ctx context.Context, r Request) (Answer, error) {
	deadline := time.Now().Add(fallbackWait)
	var turn coalesce.Turn[Subject, Answer]
	if r.Kind != Query && r.Limit == 0 { // the answer depends only on the subject
		// Joining needs no timer, because the lookup that sends the request began earlier.
		var shared *Answer
		if shared, turn = c.shared.Join(ctx, r.Subject); shared != nil {
			return *shared, nil
		}
		defer turn.End()
	}
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	a, err := c.fetch(ctx, r)
	if err == nil {
		turn.Share(a)
	}
	if err == nil || isDefinite(err) {
		return a, err
	}
	if ctx.Err() != nil && c.tryRefetch() { // a lookup that is merely slow must still update its answer
		go c.fetchSlowly(r.whole())
	}
	c.suspect(r, err)
	if last, known := c.lastKnown(r); known {
		return c.fallBack(r, last)
	}
	return Answer{}, err
}

// lookupUnknown serves a request that has no usable answer to fall back on. During an
// outage, few such requests may wait, and only briefly, so that they cannot occupy the
// DNS server.
func (c *Cache) lookupUnknown(ctx context.Context, r Request) (Answer, error) {
	var cancel context.CancelFunc
	switch {
	case c.outageOf(r.Datacenter) == nil:
		ctx, cancel = context.WithCancel(ctx)
		defer time.AfterFunc(fallbackWait, func() { c.cancelIfOutage(ctx, cancel, r) }).Stop()
	case c.limiter.acquire(".outage"):
		defer c.limiter.release(".outage")
		ctx, cancel = context.WithTimeout(ctx, outageWait)
	default:
		return Answer{}, errTooManyLookups
	}
	defer cancel()
	a, err := c.fetch(ctx, r)
	if err != nil && !isDefinite(err) && r.cacheable {
		if last, known := c.lastKnown(r); known { // the outage may have become known meanwhile
			return c.fallBack(r, last)
		}
	}
	return a, err
}

// lastKnown returns the cached answer for r, unless it is too old. While an outage is
// suspected, the nodes of cached instances are known too, because SRV records name them.
func (c *Cache) lastKnown(r Request) (last cache.Item[Answer], ok bool) {
	last, ok = c.answers.Get(r.Subject)
	if r.Kind != Node || last.Watched {
		return last, ok && last.Age <= r.MaxStale
	}
	if o := c.suspected(r.Datacenter); o != nil {
		node, named := o.nodes()[r.Subject]
		if node.Age += time.Since(o.start); named && (!ok || node.Age < last.Age) {
			last, ok = node, true
		}
	}
	return last, ok && last.Age <= r.MaxStale
}

// nodesOfInstances returns an answer for the node of each cached instance, with its age at
// the given time. The token has already seen these nodes, in SRV answers.
func (c *Cache) nodesOfInstances(at time.Time) map[Subject]cache.Item[Answer] {
	nodes, since := map[Subject]cache.Item[Answer]{}, time.Since(at)
	for s, item := range c.answers.All() {
		if s.Kind = Node; item.Value.hasFailedOver(s.Datacenter) {
			s.Datacenter = strings.ToLower(item.Value.Query.Execution.Datacenter)
		}
		for _, i := range item.Value.allInstances() {
			s.Name = strings.ToLower(i.Node.Node)
			if other, ok := nodes[s]; !ok || item.Age-since < other.Age {
				nodes[s] = cache.Item[Answer]{Value: Answer{Node: i.Node}, Age: item.Age - since}
			}
		}
	}
	return nodes
}

// fallBack serves r from an answer that no server has confirmed.
func (c *Cache) fallBack(r Request, last cache.Item[Answer]) (Answer, error) {
	a := last.Value
	if all := a.allInstances(); c.FilterLive != nil && len(all) > 0 &&
		r.Datacenter == c.Datacenter && !a.hasFailedOver(r.Datacenter) {
		matching := slices.DeleteFunc(slices.Clone(all), func(i catalog.Instance) bool { return !r.Filter.Matches(i) })
		if len(matching) > 0 {
			if matching = c.FilterLive(matching); len(matching) == 0 {
				return Answer{}, errAllGone
			}
			a = a.withInstances(matching)
		}
	}
	c.countFallback(r.Datacenter, last.Age)
	return a, nil
}

func (c *Cache) fetchSlowly(r Request) {
	defer panics.Recover(c.Log, nil)
	defer c.endRefetch()
	ctx, cancel := context.WithTimeout(c.ctx, fetchTimeout)
	defer cancel()
	r.Rand = c.Rand.NewRand()
	_, _ = c.fetch(ctx, r) // the client already has its response
}

// tryRefetch reserves one of the few slots for repeating a read that has failed. If it
// succeeds, the caller must call endRefetch.
func (c *Cache) tryRefetch() bool {
	select {
	case c.refetches <- struct{}{}:
		return true
	default:
		return false
	}
}

func (c *Cache) endRefetch() { <-c.refetches }
