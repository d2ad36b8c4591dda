package lookup

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"praetor/catalog"
	"praetor/dns"
	"praetor/internal/access"
	"praetor/internal/acl"
	"praetor/internal/lib/cache"
	"praetor/internal/lib/coalesce"
	"praetor/internal/lib/entropy"
	"praetor/internal/lib/sizes"
)

// Config holds the reloadable settings of a Cache.
type Config struct {
	// MaxStale is the maximum age of an answer, whether it comes from a server or from
	// the cache. If it is 0, the leader confirms each read and nothing is cached.
	MaxStale time.Duration
	// UseCache serves lookups from the cache even while the servers respond. An answer
	// older than MaxAge is fetched again; 0 means no limit.
	UseCache bool
	MaxAge   time.Duration
}

// CacheOptions connects a Cache to its agent. The functions may be nil.
type CacheOptions struct {
	Datacenter string // the local datacenter, in lower case
	Next       Finder
	HasState   bool // Next serves the local datacenter from memory, so that it needs no cache
	// Permissions returns a fingerprint of a token's permissions. A cached answer is used
	// only with the fingerprint that it was fetched with, and not at all after an error. If
	// the permissions are not current, it is used only when no server responds.
	Permissions func(context.Context, access.Credential) (fingerprint string, current bool, err error)
	// ServersLostAt returns the time since which gossip has shown no live server, or
	// the zero time.
	ServersLostAt func() time.Time
	// FilterLive removes from a cached list of local instances those that the agent knows
	// to be gone. It may modify the list.
	FilterLive func([]catalog.Instance) []catalog.Instance
	Rand       entropy.Source
	Log        *slog.Logger
}

// A Cache is a Finder that keeps the answers of the next one. It sets the MaxStale of
// every request.
type Cache struct {
	CacheOptions
	ctx      context.Context // ends the background work
	cfg      atomic.Pointer[Config]
	limiter  limiter
	maxWhole int // see largeAnswer

	answers     *cache.Cache[Subject, Answer]
	shared      coalesce.Group[Subject, Answer]
	refetches   chan struct{} // see tryRefetch
	outages     sync.Map      // of *outage, by datacenter
	hits, stale atomic.Uint64
	deniedAt    atomic.Pointer[time.Time] // when a denied lookup was last logged
}

const (
	// unwatchedMaxAge is how long UseCache reuses an answer that has no watch.
	unwatchedMaxAge = time.Second

	deniedLogInterval = time.Minute

	// A fallback must serve any tag and record type, so it needs the whole answer. An
	// answer with more than largeAnswer instances is too costly to fetch for every
	// lookup. Until it is wholeMaxAge old, lookups ask the server for a sample instead.
	largeAnswer = 32
	wholeMaxAge = 10 * time.Second
)

var errWatchFailing = errors.New("the blocking query for a cached result is failing")

// NewCache returns a Cache whose background work runs until ctx is canceled.
func NewCache(ctx context.Context, cfg Config, opts CacheOptions) *Cache {
	c := &Cache{CacheOptions: opts, ctx: ctx, refetches: make(chan struct{}, maxRefetches)}
	z, limits := sizes.From(ctx), cacheLimits
	c.maxWhole, limits.Entries = cmp.Or(z.LargeAnswer, largeAnswer), cmp.Or(z.CachedAnswers, limits.Entries)
	c.answers = cache.New[Subject, Answer](ctx, limits, opts.Rand.Duration)
	c.answers.ServersLostAt = opts.ServersLostAt
	c.Configure(cfg)
	return c
}

// Configure replaces the configuration. It is safe to call during lookups.
func (c *Cache) Configure(cfg Config) {
	c.cfg.Store(&cfg)
	switch {
	case cfg.MaxStale == 0: // lookups no longer update the answers
		c.answers.RemoveFunc(func(Subject) bool { return true })
	case !cfg.UseCache:
		c.answers.StopWatches()
	}
}

// Lookup implements Finder.
func (c *Cache) Lookup(ctx context.Context, r Request) (Answer, error) {
	cfg := c.cfg.Load()
	if r.MaxStale = cfg.MaxStale; r.MaxStale == 0 || c.HasState && r.Datacenter == c.Datacenter {
		return c.fetch(ctx, r)
	}
	var tokenCurrent bool
	var err error
	if r.permissions, tokenCurrent, err = c.permissionsFor(ctx, r); err != nil {
		if ctx.Err() != nil {
			c.suspectSlow(r)
		}
		return c.lookupUnknown(ctx, r) // only a server can decide
	}
	r.cacheable, r.Watch = true, cfg.UseCache && (r.Kind == Service || r.Kind == Node)
	last, known := c.lastKnown(r)
	if cfg.UseCache || r.Datacenter != c.Datacenter ||
		len(last.Value.allInstances()) <= c.maxWhole || last.Age > wholeMaxAge {
		r = r.whole()
	}
	switch {
	case !known:
		return c.lookupUnknown(ctx, r.whole())
	case c.outageOf(r.Datacenter) != nil: // a watch may take much longer to notice
		return c.fallBack(r, last)
	case cfg.UseCache && tokenCurrent && r.isServedBy(last, cfg.MaxAge):
		c.hits.Add(1)
		return last.Value, nil
	case last.Watched && !last.FailingSince.IsZero() && tokenCurrent:
		// After an outage, all watched names are in this state at once.
		if !c.tryRefetch() {
			c.suspect(r, errWatchFailing)
			return c.fallBack(r, last)
		}
		defer c.endRefetch()
	}
	return c.lookupKnown(ctx, r)
}

// whole returns a request for the complete answer, which is the only kind that is stored.
func (r Request) whole() Request {
	r.Limit, r.Client.Limit, r.Client.IPv6 = 0, 0, false
	return r
}

// permissionsFor calls Permissions, which may have to ask a server, with a short timeout
// if an outage is suspected.
func (c *Cache) permissionsFor(ctx context.Context, r Request) (_ string, current bool, _ error) {
	if c.Permissions == nil {
		return "", true, nil
	}
	if c.suspected(c.Datacenter) != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, outageWait/2)
		defer cancel()
	}
	return c.Permissions(ctx, r.Token)
}

// isServedBy reports whether UseCache may serve r from an answer without asking a server.
func (r Request) isServedBy(last cache.Item[Answer], maxAge time.Duration) bool {
	switch {
	case maxAge > 0 && last.Age > maxAge, !last.Value.isOrderedFor(r):
		return false
	case last.Watched:
		return last.FailingSince.IsZero()
	case r.Kind == Query:
		return last.Age <= cmp.Or(maxAge, unwatchedMaxAge)
	}
	return last.Age <= unwatchedMaxAge
}

func (a Answer) isOrderedFor(r Request) bool {
	return !a.sortedFor.IsValid() || a.sortedFor == r.Client.Addr
}

// fetch passes r to the next Finder, and stores the answer if r is cacheable.
func (c *Cache) fetch(ctx context.Context, r Request) (Answer, error) {
	if party := r.slowParty(c.Datacenter); party != "" {
		if !c.limiter.acquire(party) {
			return Answer{}, errTooManyLookups
		}
		defer c.limiter.release(party)
	}
	sent := time.Now()
	a, err := c.Next.Lookup(ctx, r)
	if err != nil {
		c.noteRejection(r.Subject, err)
		return Answer{}, err
	}
	if !r.cacheable {
		return a, nil
	}
	return c.store(ctx, r, a, sent)
}

// slowParty names what may delay r while the local servers are healthy, or returns "".
func (r Request) slowParty(local string) string {
	switch {
	case r.Datacenter != local:
		return r.Datacenter
	case r.Kind == Query: // it may fail over to another datacenter
		return r.Name + ".query"
	}
	return ""
}

// store keeps a server's answer to a request that was sent at the given time. It returns
// the answer to use, which is the cached one if that is newer.
func (c *Cache) store(ctx context.Context, r Request, a Answer, sent time.Time) (Answer, error) {
	if r.Limit > 0 {
		return c.reconcile(ctx, r, a)
	}
	local := r.Datacenter == c.Datacenter
	if a.Query != nil && a.Query.Execution.Sorted && local {
		a.sortedFor = r.Client.Addr
	}
	if a.Query != nil && a.Query.Execution.Silent > 0 && a.isEmpty() {
		// The query has no instances of its own, and cannot reach its failover targets.
		// Instances that it found there earlier may still exist.
		if last, _ := c.answers.Get(r.Subject); last.Value.hasFailedOver(r.Datacenter) {
			return Answer{}, errors.New("a failover datacenter did not respond")
		}
	}
	if len(a.allInstances()) > c.maxWhole && local && !c.cfg.Load().UseCache { // later lookups are sampled
		a = a.indexed()
	}
	var w *cache.Watch[Answer]
	if r.Watch && !a.isEmpty() && c.cfg.Load().UseCache { // anyone can make up names that do not exist
		w = c.watchFor(r.Subject)
	}
	if newer, outdated := c.answers.Put(r.Subject, a.result(r.Subject), sent, w); outdated &&
		newer.Value.isOrderedFor(r) {
		return newer.Value, nil
	}
	return a, nil
}

func (a Answer) hasFailedOver(from string) bool {
	return a.Query != nil && !a.isEmpty() && !strings.EqualFold(cmp.Or(a.Query.Execution.Datacenter, from), from)
}

// watchFor returns the watch that keeps the answer for s current.
func (c *Cache) watchFor(s Subject) *cache.Watch[Answer] {
	return &cache.Watch[Answer]{Datacenter: s.Datacenter,
		Fetch: func(ctx context.Context, after uint64) (cache.Result[Answer], error) {
			a, err := c.Next.Lookup(ctx, Request{
				Subject: s, MaxStale: c.cfg.Load().MaxStale, Watch: true, After: after,
			})
			c.noteRejection(s, err)
			return a.result(s), err
		}}
}

// isDefinite reports whether err is a server's verdict rather than a failure to get one.
func isDefinite(err error) bool {
	return acl.IsForbidden(err) || errors.Is(err, dns.ErrUnknownDatacenter)
}

// noteRejection removes the answers that are invalid if a lookup of s has failed with
// err. A rejected token or an unknown datacenter invalidates all names, but a prepared
// query may have been rejected because of its own token. It also explains the SERVFAIL
// that a token causes, at most once per deniedLogInterval.
func (c *Cache) noteRejection(s Subject, err error) {
	if !isDefinite(err) {
		return
	}
	if _, known := c.answers.Get(s); known {
		c.answers.RemoveFunc(func(other Subject) bool {
			return other == s || s.Kind != Query && other.Datacenter == s.Datacenter && other.Token == s.Token
		})
	}
	now, last := time.Now(), c.deniedAt.Load()
	if acl.IsForbidden(err) && (last == nil || now.Sub(*last) >= deniedLogInterval) &&
		c.deniedAt.CompareAndSwap(last, &now) {
		c.Log.Warn("dns: lookup failed because its token was rejected; check acl.tokens.dns, or the prepared query's token",
			"datacenter", s.Datacenter, "name", s.Name, "error", err)
	}
}
