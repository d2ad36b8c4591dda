package lookup

import (
	"context"
	"strings"
	"sync"
	"time"

	"praetor/api"
	"praetor/catalog"
	"praetor/internal/lib/cache"
)

// probePause is the maximum pause between probes. Up to half is subtracted as jitter.
const probePause = time.Second

// An outage is a period in which a datacenter does not respond. A failed lookup only
// raises the suspicion, because the failure may be specific to its name. The outage is
// confirmed if a probe fails too, and it ends when a probe succeeds.
type outage struct {
	mu        sync.Mutex
	confirmed bool
	served    int           // lookups served from the cache
	oldest    time.Duration // age of the oldest result served
}

// outageOf returns the confirmed outage that affects lookups in dc, or nil. A client
// agent reaches other datacenters only through its own servers.
func (s *Source) outageOf(dc string) *outage {
	for _, name := range [...]string{s.Datacenter, dc} {
		if v, ok := s.outages.Load(name); ok {
			o := v.(*outage)
			o.mu.Lock()
			confirmed := o.confirmed
			o.mu.Unlock()
			if confirmed {
				return o
			}
		}
	}
	return nil
}

// serveStale records that r is served from a result that no server has confirmed.
func (s *Source) serveStale(r request, last cache.Item[answer]) answer {
	s.stale.Add(1)
	o := s.outageOf(r.dc)
	if v, suspected := s.outages.Load(r.dc); o == nil && suspected {
		o = v.(*outage)
	}
	if o != nil {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.served++
		o.oldest = max(o.oldest, last.Age)
	}
	return last.Value
}

// suspect starts probing the datacenter of r, which has failed with cause.
func (s *Source) suspect(r request, cause error) {
	o := new(outage)
	if _, probing := s.outages.LoadOrStore(r.dc, o); !probing {
		go s.track(r.key, o, cause)
	}
}

// cancelIfOutage cancels a slow lookup if an outage turns out to be the cause, so that
// its client gets an error before it times out.
func (s *Source) cancelIfOutage(ctx context.Context, cancel context.CancelFunc, r request) {
	// Other datacenter names may be made up, and an agent without results may still be
	// joining its cluster.
	if r.dc == s.Datacenter && s.cache.Usage().Entries > 0 {
		s.suspect(r, context.DeadlineExceeded)
	}
	select {
	case <-time.After(fallbackWait + 50*time.Millisecond): // just after track has decided
		if s.outageOf(r.dc) != nil {
			cancel()
		}
	case <-ctx.Done():
	}
}

// track probes the datacenter of k until it responds, and logs the outage if there is one.
func (s *Source) track(k key, o *outage, cause error) {
	defer s.outages.Delete(k.dc)
	start, recovered := time.Now(), make(chan struct{})
	go func() {
		defer close(recovered)
		for !s.probe(k) && s.ctx.Err() == nil {
			select {
			case <-time.After(probePause - s.Rand.Duration(probePause/2)):
			case <-s.ctx.Done():
			}
		}
	}()
	select {
	case <-recovered:
		return
	case <-time.After(fallbackWait):
	}
	o.mu.Lock()
	o.confirmed = true
	o.mu.Unlock()
	s.Log.Warn("dns: no server responds; only names with a cached result within max_stale resolve",
		o.logAttrs("datacenter", k.dc, "max_stale", s.cfg.Load().MaxStale, "error", strings.ReplaceAll(cause.Error(), "\n", "; "))...)
	<-recovered
	if s.ctx.Err() == nil {
		s.Log.Info("dns: the servers respond again", o.logAttrs("datacenter", k.dc, "outage", time.Since(start).Round(time.Millisecond))...)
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

// probe reports whether the datacenter of k serves a small lookup.
func (s *Source) probe(k key) bool {
	ctx, cancel := context.WithTimeout(k.token.NewContext(s.ctx), fetchTimeout)
	defer cancel()
	_, _, err := s.fetch(ctx, newRequest(kindService, k.dc, catalog.ServersService))
	return err == nil || isDefinite(err)
}

// AddMetrics adds the metrics of the cache to m.
func (s *Source) AddMetrics(m *api.Metrics) {
	var outages int
	var oldest time.Duration
	for _, v := range s.outages.Range {
		o := v.(*outage)
		o.mu.Lock()
		if o.confirmed {
			outages, oldest = outages+1, max(oldest, o.oldest)
		}
		o.mu.Unlock()
	}
	usage := s.cache.Usage()
	m.Gauges = append(m.Gauges,
		api.Gauge{Name: "consul.dns.cache.entries", Value: float64(usage.Entries)},
		api.Gauge{Name: "consul.dns.cache.bytes", Value: float64(usage.Bytes)},
		api.Gauge{Name: "consul.dns.cache.watches", Value: float64(usage.Watches)},
		api.Gauge{Name: "consul.dns.cache.outages", Value: float64(outages)},
		api.Gauge{Name: "consul.dns.cache.age_seconds", Value: oldest.Seconds()})
	m.Counters = append(m.Counters, api.Count("consul.dns.cache.hits", s.hits.Load(), nil), api.Count("consul.dns.stale_queries", s.stale.Load(), nil))
}
