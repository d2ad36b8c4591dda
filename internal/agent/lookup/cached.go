package lookup

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"praetor/dns"
	"praetor/internal/access"
	"praetor/internal/acl"
	"praetor/internal/lib/cache"
	"praetor/internal/state"
)

const (
	// fallbackWait is how long a lookup waits for a server before it uses the last
	// known result. It is long enough to fail over from one unresponsive server, and
	// below the shortest timeout of common resolvers, which is one second.
	fallbackWait = 750 * time.Millisecond
	// outageWait is how long a lookup without a usable result waits during an outage.
	outageWait = 250 * time.Millisecond
	// fetchTimeout limits a fetch that no client waits for.
	fetchTimeout = 4 * time.Second
	// unwatchedMaxAge is how long UseCache reuses a result that has no watch.
	unwatchedMaxAge = time.Second
	maxRefetches    = 4 // see tryRefetch

	deniedLogInterval = time.Minute

	// A fallback must serve any tag and record type, so it needs the whole result. A
	// result with more than largeResult instances is too costly to fetch for every
	// lookup. Until it is wholeMaxAge old, lookups ask the server for a sample instead.
	largeResult = 32
	wholeMaxAge = 10 * time.Second
)

var errWatchFailing = errors.New("the blocking query for a cached result is failing")

// caches reports whether results for k are cached.
func (s *Source) caches(cfg *Config, k key) bool {
	return cfg.MaxStale > 0 && !(s.HasState && k.dc == s.Datacenter)
}

// lookup serves r from a server or from the cache.
func (s *Source) lookup(ctx context.Context, r request) (answer, error) {
	a, err := s.resolve(ctx, r)
	if err != nil && acl.IsForbidden(err) {
		s.logDenied(r, err)
	}
	return a, err
}

// logDenied explains a SERVFAIL that a token caused, at most once per deniedLogInterval.
func (s *Source) logDenied(r request, err error) {
	now, last := time.Now(), s.deniedAt.Load()
	if (last == nil || now.Sub(*last) >= deniedLogInterval) && s.deniedAt.CompareAndSwap(last, &now) {
		s.Log.Warn("dns: lookup failed because its token was rejected; check acl.tokens.dns, or the prepared query's token",
			"datacenter", r.dc, "name", r.name, "error", err)
	}
}

func (s *Source) resolve(ctx context.Context, r request) (answer, error) {
	cfg := s.cfg.Load()
	cached, tokenCurrent := s.caches(cfg, r.key), true
	if cached && s.Permissions != nil {
		var err error
		r.permissions, tokenCurrent, err = s.Permissions(ctx)
		cached = err == nil // otherwise only a server can decide
	}
	if !cached {
		a, _, err := s.fetch(ctx, r)
		return a, err
	}
	r.token = access.FromContext(ctx)
	last, known := s.cache.Get(r.key)
	if cfg.UseCache || r.dc != s.Datacenter || last.Value.instanceCount() <= largeResult || last.Age > wholeMaxAge {
		r = r.whole()
	}
	switch {
	case !known || last.Age > cfg.MaxStale:
		return s.lookupUnknown(ctx, r.whole())
	case cfg.UseCache && tokenCurrent && r.isServedBy(last, cfg.MaxAge):
		s.hits.Add(1)
		return last.Value, nil
	case s.outageOf(r.dc) != nil:
		return s.serveStale(r, last), nil
	case last.Watched && !last.FailingSince.IsZero() && tokenCurrent:
		// After an outage, all watched names are in this state at once.
		if !s.tryRefetch() {
			s.suspect(r, errWatchFailing)
			return s.serveStale(r, last), nil
		}
		defer s.endRefetch()
	}
	return s.lookupKnown(ctx, r)
}

// isServedBy reports whether UseCache may serve r from a result without asking a server.
func (r request) isServedBy(last cache.Item[answer], maxAge time.Duration) bool {
	switch {
	case maxAge > 0 && last.Age > maxAge, !last.Value.isOrderedFor(r):
		return false
	case last.Watched:
		return last.FailingSince.IsZero()
	case r.kind == kindQuery:
		return last.Age <= cmp.Or(maxAge, unwatchedMaxAge)
	}
	return last.Age <= unwatchedMaxAge
}

func (a answer) isOrderedFor(r request) bool {
	return !a.sortedFor.IsValid() || a.sortedFor == r.client.Addr
}

// lookupUnknown serves a request that has no usable result to fall back on. During an
// outage, few such requests may wait, and only briefly, so that they cannot occupy the
// DNS server.
func (s *Source) lookupUnknown(ctx context.Context, r request) (answer, error) {
	if s.outageOf(r.dc) == nil {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer time.AfterFunc(fallbackWait, func() { s.cancelIfOutage(ctx, cancel, r) }).Stop()
		return s.update(ctx, r)
	}
	release, ok := s.limiter.acquire(".outage")
	if !ok {
		return answer{}, errTooManyLookups
	}
	defer release()
	ctx, cancel := context.WithTimeout(ctx, outageWait)
	defer cancel()
	return s.update(ctx, r)
}

// lookupKnown asks a server, and falls back to the last known result unless the server
// responds promptly.
func (s *Source) lookupKnown(ctx context.Context, r request) (answer, error) {
	ctx, cancel := context.WithTimeout(ctx, fallbackWait)
	defer cancel()
	a, err := s.updateShared(ctx, r)
	if err == nil || isDefinite(err) {
		return a, err
	}
	if ctx.Err() != nil && s.tryRefetch() { // a lookup that is merely slow must still update its result
		go s.updateSlowly(r.whole())
	}
	last, known := s.cache.Get(r.key)
	s.suspect(r, err)
	if !known || last.Age > s.cfg.Load().MaxStale {
		return answer{}, err
	}
	return s.serveStale(r, last), nil
}

// updateShared is like update, but concurrent lookups of a popular name share requests.
func (s *Source) updateShared(ctx context.Context, r request) (answer, error) {
	if r.kind == kindQuery || r.limit > 0 { // the result depends on more than the key
		return s.update(ctx, r)
	}
	return s.shared.Do(ctx, r.key, func() (answer, error) { return s.update(ctx, r) })
}

func (s *Source) updateSlowly(r request) {
	defer s.endRefetch()
	ctx, cancel := context.WithTimeout(r.token.NewContext(s.ctx), fetchTimeout)
	defer cancel()
	r.rng = s.Rand.NewRand()
	_, _ = s.update(ctx, r) // the client already has its response
}

// tryRefetch reserves one of the few slots for repeating a read that has failed. If it
// succeeds, the caller must call endRefetch.
func (s *Source) tryRefetch() bool {
	select {
	case s.refetches <- struct{}{}:
		return true
	default:
		return false
	}
}

func (s *Source) endRefetch() { <-s.refetches }

// isDefinite reports whether err is a server's verdict rather than a failure to get one.
func isDefinite(err error) bool {
	return acl.IsForbidden(err) || errors.Is(err, dns.ErrUnknownDatacenter)
}

// update fetches and stores the result for r. If the server's result is older than the
// cached one, it returns the cached one.
func (s *Source) update(ctx context.Context, r request) (answer, error) {
	var staleness time.Duration
	sent := time.Now()
	a, index, err := s.fetch(state.OnStaleness(ctx, func(age time.Duration) { staleness = age }), r)
	if err != nil {
		s.forgetIfRejected(r.key, err)
		return answer{}, err
	}
	if r.limit > 0 {
		return s.reconcile(ctx, r, a, staleness)
	}
	if a.isEmpty() && a.query != nil && a.query.Execution.Silent > 0 {
		// The query has no instances of its own, and cannot reach its failover targets.
		// Instances that it found there earlier may still exist.
		if last, _ := s.cache.Get(r.key); last.Value.hasFailedOver(r.dc) {
			return answer{}, errIncomplete
		}
	}
	if a.instanceCount() > largeResult && r.dc == s.Datacenter && !s.cfg.Load().UseCache { // later lookups are sampled
		a = a.indexed()
	}
	var w *cache.Watch[answer]
	if s.watches(r.key) && !a.isEmpty() { // anyone can make up names that do not exist
		w = s.watchFor(r.key)
	}
	if newer, outdated := s.cache.Put(r.key, a.result(r.key, index, staleness), sent, w); outdated && newer.Value.isOrderedFor(r) {
		return newer.Value, nil
	}
	return a, nil
}

func (a answer) hasFailedOver(from string) bool {
	return a.query != nil && !a.isEmpty() && !strings.EqualFold(cmp.Or(a.query.Execution.Datacenter, from), from)
}

// forgetIfRejected removes the results that are invalid if a read of k has failed with
// err. A rejected token or an unknown datacenter invalidates all names, but a prepared
// query may have been rejected because of its own token.
func (s *Source) forgetIfRejected(k key, err error) {
	if !isDefinite(err) {
		return
	}
	if _, known := s.cache.Get(k); known {
		s.cache.RemoveFunc(func(other key) bool {
			return other == k || k.kind != kindQuery && other.dc == k.dc && other.token == k.token
		})
	}
}

// watchFor returns the watch that keeps the result for k current.
func (s *Source) watchFor(k key) *cache.Watch[answer] {
	return &cache.Watch[answer]{Datacenter: k.dc, Fetch: func(ctx context.Context, after uint64) (cache.Result[answer], error) {
		var staleness time.Duration
		ctx = state.OnStaleness(k.token.NewContext(ctx), func(age time.Duration) { staleness = age })
		a, index, err := s.fetchHTTP(ctx, k, after)
		s.forgetIfRejected(k, err)
		return a.result(k, index, staleness), err
	}}
}
