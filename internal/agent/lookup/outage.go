package lookup

import (
	"cmp"
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"praetor/api"
	"praetor/catalog"
	"praetor/internal/lib/cache"
	"praetor/internal/lib/panics"
	"praetor/internal/lib/slowlock"
)

// probePause is the maximum pause between probes. Up to half is subtracted as jitter.
const probePause = time.Second

// An outage is a period in which a datacenter does not respond. A failed lookup only
// raises the suspicion, because the failure may be specific to its name. The outage is
// confirmed if a probe fails too, and it ends when a probe succeeds.
type outage struct {
	start     time.Time
	nodes     func() map[Subject]cache.Item[Answer] // see nodesOfInstances; computed once
	confirmed atomic.Bool

	mu     sync.Mutex
	served int           // lookups served from the cache
	oldest time.Duration // age of the oldest answer served
}

// outageOf returns the confirmed outage that affects lookups in dc, or nil. A client
// agent reaches other datacenters only through its own servers.
func (c *Cache) outageOf(dc string) *outage {
	for _, name := range [...]string{c.Datacenter, dc} {
		if o, ok := c.outages.Load(name); ok && o.(*outage).confirmed.Load() {
			return o.(*outage)
		}
	}
	return nil
}

// suspected is like outageOf, but also returns an outage that is not confirmed yet.
func (c *Cache) suspected(dc string) *outage {
	v, _ := c.outages.Load(dc)
	o, _ := v.(*outage)
	return cmp.Or(c.outageOf(dc), o)
}

// countFallback records that a lookup in dc was served an unconfirmed answer of that age.
func (c *Cache) countFallback(dc string, age time.Duration) {
	c.stale.Add(1)
	if o := c.suspected(dc); o != nil {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.served++
		o.oldest = max(o.oldest, age)
	}
}

// suspect starts probing the datacenter of r, which has failed with cause.
func (c *Cache) suspect(r Request, cause error) {
	o := &outage{start: time.Now()}
	o.nodes = sync.OnceValue(func() map[Subject]cache.Item[Answer] { return c.nodesOfInstances(o.start) })
	if _, probing := c.outages.LoadOrStore(r.Datacenter, o); !probing {
		go c.track(r.Subject, o, cause)
	}
}

// suspectSlow is like suspect, for a slow lookup that has no cached answer. That proves less:
// the name of another datacenter may be made up, and an agent without answers may still be
// joining its cluster.
func (c *Cache) suspectSlow(r Request) {
	if r.Datacenter == c.Datacenter && c.answers.Usage().Entries > 0 {
		c.suspect(r, context.DeadlineExceeded)
	}
}

// cancelIfOutage cancels a slow lookup if an outage turns out to be the cause, so that
// its client gets an error before it times out.
func (c *Cache) cancelIfOutage(ctx context.Context, cancel context.CancelFunc, r Request) {
	c.suspectSlow(r)
	if _, known := c.lastKnown(r); known && r.cacheable { // such as the node of a cached instance
		cancel()
	}
	// Look just after track has decided.
	if slowlock.Sleep(ctx, fallbackWait+50*time.Millisecond) && c.outageOf(r.Datacenter) != nil {
		cancel()
	}
}

// track probes the datacenter of s until it responds, and logs the outage if there is one.
func (c *Cache) track(s Subject, o *outage, cause error) {
	defer c.outages.Delete(s.Datacenter)
	recovered := make(chan struct{})
	go func() {
		defer panics.Recover(c.Log, nil)
		defer close(recovered)
		for !c.probe(s) && c.ctx.Err() == nil {
			slowlock.Sleep(c.ctx, probePause-c.Rand.Duration(probePause/2))
		}
	}()
	select {
	case <-recovered:
		return
	case <-time.After(fallbackWait):
	}
	o.confirmed.Store(true)
	c.Log.Warn("dns: no server responds; only names with a cached result within max_stale resolve",
		o.logAttrs("datacenter", s.Datacenter, "max_stale", c.cfg.Load().MaxStale,
			"error", strings.ReplaceAll(cause.Error(), "\n", "; "))...)
	<-recovered
	if c.ctx.Err() == nil {
		c.Log.Info("dns: the servers respond again",
			o.logAttrs("datacenter", s.Datacenter, "outage", time.Since(o.start).Round(time.Millisecond))...)
	}
}

// logAttrs appends to attrs what has been served from the cache so far.
func (o *outage) logAttrs(attrs ...any) []any {
	o.mu.Lock()
	defer o.mu.Unlock()
	if attrs = append(attrs, "served_from_cache", o.served); o.served > 0 {
		attrs = append(attrs, "oldest_age", o.oldest.Round(time.Millisecond))
	}
	return attrs
}

// probe reports whether the datacenter of s serves a small lookup.
func (c *Cache) probe(s Subject) bool {
	ctx, cancel := context.WithTimeout(c.ctx, fetchTimeout)
	defer cancel()
	s.Kind, s.Name = Service, catalog.ServersService
	_, err := c.fetch(ctx, Request{Subject: s, MaxStale: c.cfg.Load().MaxStale})
	return err == nil || isDefinite(err)
}

// AddMetrics adds the metrics of the cache to m.
func (c *Cache) AddMetrics(m *api.Metrics) {
	var outages int
	var oldest time.Duration
	for _, v := range c.outages.Range {
		o := v.(*outage)
		o.mu.Lock()
		if o.confirmed.Load() {
			outages, oldest = outages+1, max(oldest, o.oldest)
		}
		o.mu.Unlock()
	}
	usage := c.answers.Usage()
	m.Gauges = append(m.Gauges,
		api.Gauge{Name: "consul.dns.cache.entries", Value: float64(usage.Entries)},
		api.Gauge{Name: "consul.dns.cache.bytes", Value: float64(usage.Bytes)},
		api.Gauge{Name: "consul.dns.cache.watches", Value: float64(usage.Watches)},
		api.Gauge{Name: "consul.dns.cache.outages", Value: float64(outages)},
		api.Gauge{Name: "consul.dns.cache.age_seconds", Value: oldest.Seconds()})
	m.Counters = append(m.Counters, api.Count("consul.dns.cache.hits", c.hits.Load(), nil),
		api.Count("consul.dns.stale_queries", c.stale.Load(), nil))
}
