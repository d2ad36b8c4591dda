package api

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"praetor/catalog"
	"praetor/internal/access"
	"praetor/internal/lib/entropy"
	"praetor/kv"
)

// Config has what an API needs.
type Config struct {
	Datacenter string // of this agent
	Agent      Agent
	Store      Store        // nil on a client agent
	Forward    http.Handler // on a client agent: sends requests that need a Store to a server

	// MaxWaiting limits how many blocking queries wait at the same time. One
	// more is answered with 429. 0 means DefaultMaxWaiting.
	MaxWaiting int
	// ParkBeyond has no effect.
	//
	// Deprecated: every blocking query waits in its handler.
	ParkBeyond int
	// MaxValue and MaxTxn limit the bodies of PUT /v1/kv and of /v1/txn, in
	// bytes. 0 means 512 KiB. No value can be longer than kv.MaxValue.
	MaxValue, MaxTxn int
	Rates            Rates // limits on requests that need the Store
	// DiscoveryMaxStale lets any server answer reads of the catalog and of
	// health that name no consistency mode, as long as its state is not older
	// than this. 0: only the leader answers them.
	DiscoveryMaxStale time.Duration
	// MetricsHost is the host's name in the names of gauges. "" means none.
	MetricsHost string
	// NoCache turns ?cached off: the parameter is accepted and has no effect.
	NoCache bool
	// Context ends the work that goes on between requests: refreshing cached
	// answers. nil: it never ends.
	Context context.Context
	// Jitter returns a random duration in [0, max) for max > 0. It is added to
	// the wait of a blocking query, so that many queries do not all time out
	// together. nil means the system's randomness.
	Jitter func(max time.Duration) time.Duration
	// Now returns the time of day, for answers that contain a time. nil means
	// the system's clock.
	Now func() time.Time
	// Seed returns random bytes, from which IDs and random orders are made. nil
	// means the system's randomness.
	Seed func() [32]byte
	// Datacenters sends requests to other datacenters. nil: there are none.
	Datacenters Datacenters
	// AskDatacenter sends a request of this server's own to another datacenter.
	// nil: keyring operations cover only the pools that Agent is in.
	AskDatacenter func(datacenter string, r *http.Request) (*http.Response, error)
	// Elsewhere returns how a prepared query reaches other datacenters. nil:
	// there are none.
	Elsewhere func(context.Context) catalog.Elsewhere
	// Gossip returns the members of the local gossip pool as they are now. nil:
	// they are unknown.
	Gossip func(context.Context) []GossipMember
	// SessionTTLMin is the shortest TTL that a session may have. 0 means 10 s.
	SessionTTLMin time.Duration
	// Access tells who makes a request. nil: everybody may do everything.
	Access *access.Guard
}

// DefaultMaxWaiting is the default limit on an agent's blocking queries. Each
// one costs a connection, two goroutines of net/http and some 20 KiB, so
// together they take at most 1 GiB. The system's limit on open files may be
// lower.
const DefaultMaxWaiting = 50000

// API is the HTTP API of an agent. It is an http.Handler.
type API struct {
	cfg     Config
	router  router
	limiter atomic.Pointer[rateLimiter]
	waiting atomic.Int64 // how many blocking queries wait now
	waker   waker        // wakes them
	cache   *cache
	logins  logins
}

// New returns an API for the agent and the store in cfg.
func New(cfg Config) *API {
	if cfg.MaxWaiting == 0 {
		cfg.MaxWaiting = DefaultMaxWaiting
	}
	cfg.MaxValue = cmp.Or(cfg.MaxValue, kv.DefaultMaxValue)
	cfg.MaxTxn = cmp.Or(cfg.MaxTxn, maxTxn)
	if cfg.Jitter == nil {
		cfg.Jitter = entropy.Source{}.Duration
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	cfg.SessionTTLMin = cmp.Or(cfg.SessionTTLMin, defaultSessionTTLMin)
	if cfg.Context == nil {
		cfg.Context = context.Background()
	}
	if cfg.Seed == nil {
		cfg.Seed = entropy.Source{}.Seed
	}
	if cfg.Elsewhere == nil {
		cfg.Elsewhere = func(context.Context) (none catalog.Elsewhere) { return none }
	}
	if cfg.Gossip == nil {
		cfg.Gossip = func(context.Context) []GossipMember { return nil }
	}
	a := &API{cfg: cfg}
	a.SetRates(cfg.Rates)
	a.router = newRouter(a.statusRoutes(), a.kvRoutes(), a.sessionRoutes(), a.txnRoutes(), a.catalogRoutes(), a.overviewRoutes(), a.healthRoutes(), a.queryRoutes(),
		a.agentRoutes(), a.agentLogRoutes(), a.eventRoutes(), a.agentServiceRoutes(), a.agentCheckRoutes(),
		a.agentHealthRoutes(), a.operatorRoutes(), a.usageRoutes(), a.autopilotRoutes(), a.keyringRoutes(), a.coordinateRoutes(), a.snapshotRoutes(), a.aclRoutes())
	a.cache = newCache(cfg.Context, http.HandlerFunc(a.serveUncached))
	return a
}

// serveTo serves one request of a caller.
func (a *API) serveTo(from audience, w http.ResponseWriter, r *http.Request) {
	start := a.cfg.Now()
	setBodyDeadline(w, r)
	r = a.router.cleanPath(r)
	route, rest := a.router.find(r.URL.Path)
	if route == nil || route.audience&from == 0 {
		if a.cfg.Access == nil && isACLPath(r.URL.Path+"/") {
			writeError(w, r, errNoACL)
			return
		}
		writeError(w, r, noRouteError(r.URL.Path))
		return
	}
	c := &call{w: w, r: a.resolveNearAgent(r), rest: rest, isDiscovery: isDiscoveryPath(route.path), forwardable: route.forwardable()}
	status := a.serve(c, route)
	route.stats.forMethod(r.Method).record(status, a.cfg.Now().Sub(start), c.waited)
}

// serve answers a request for a route. It returns the status, or 0 if another
// agent answered.
func (a *API) serve(c *call, route *route) (status int) {
	if c.r.Method == http.MethodOptions {
		c.w.Header().Set("Allow", route.allow())
		return http.StatusOK
	}
	useCache := a.usesCache(c, route)
	if !route.local && a.cfg.Store == nil && !useCache {
		c.forward(a.cfg.Forward)
		return 0
	}
	if a.cfg.Access == nil && isACLPath(route.path) {
		return writeError(c.w, c.r, errNoACL)
	}
	m, ok := route.method(c.r.Method)
	if !ok {
		return writeError(c.w, c.r, &methodError{c.r.Method, route.allow()})
	}
	c.deletes = m.name == http.MethodDelete || m.name == http.MethodPut && route.deletes
	value, err := a.callHandler(c, route, m, useCache)
	var remote otherDatacenterError
	if errors.As(err, &remote) {
		if err = a.forwardToDatacenter(c, string(remote)); err == nil {
			return 0
		}
	}
	if err != nil {
		return writeError(c.w, c.r, err)
	}
	if s, ok := value.(stream); ok {
		value = a.authorizedStream(c, s)
	}
	complete := false
	defer func() { c.endCompression(complete) }()
	status = c.respond(c.translateResult(value, a.cfg.Datacenter))
	complete = true
	return status
}

// callHandler checks the request's parameters and its token, and calls the method's handler.
func (a *API) callHandler(c *call, route *route, m method, useCache bool) (any, error) {
	var err error
	if c.q, err = parseQuery(withoutNamespace(c.r.URL), m, c.deletes); err != nil {
		return nil, err
	}
	if err := checkTenant(c.r.Header); err != nil {
		return nil, err
	}
	if isRead(c.r.Method) && c.r.ContentLength != 0 {
		// No handler needs this body. But net/http notices that a client has
		// gone only after the body is read.
		if _, err := c.body(maxJSON); err != nil {
			return nil, err
		}
	}
	if useCache {
		if err := a.authorize(c, route, m.permission, true); err != nil {
			return nil, err
		}
		return a.readCached(c)
	}
	if c.forwardable {
		if err := a.checkDatacenter(cmp.Or(c.q.text("datacenter"), c.q.text("dc"))); err != nil {
			return nil, err
		}
	}
	if !route.local {
		if err := a.limiter.Load().admit(c.r.Method, a.cfg.Now); err != nil {
			return nil, err
		}
	}
	if err := a.authorize(c, route, m.permission, false); err != nil {
		return nil, err
	}
	if len(c.q.ignored) > 0 {
		c.warn("parameters without effect here: " + strings.Join(c.q.ignored, ", "))
	}
	return m.handle(c)
}

// isRead reports whether a method only reads.
func isRead(method string) bool { return method == http.MethodGet || method == http.MethodHead }

// serveUncached answers a request that the cache makes to refresh an answer.
func (a *API) serveUncached(w http.ResponseWriter, r *http.Request) {
	route, rest := a.router.find(r.URL.Path)
	a.serve(&call{w: w, r: r, rest: rest, isDiscovery: isDiscoveryPath(route.path), forwardable: route.forwardable()}, route)
}

// checkTenant refuses a namespace or partition in a header. parseQuery refuses
// those in the query string.
func checkTenant(h http.Header) error {
	for _, name := range []string{"X-Consul-Namespace", "X-Consul-Partition"} {
		if v := h.Get(name); v != "" && !defaultOnly.accepts(v, false) {
			return Invalidf("Invalid value %q of header %s: expected %s", v, name, expected[defaultOnly])
		}
	}
	return nil
}

// resolveNearAgent replaces ?near=_agent by ?near= with this agent's name: to the server
// that may answer, "the agent" would mean itself. A prepared query may contain
// "near the agent", and a new session belongs to the agent's node, so these
// requests carry the name as well.
func (a *API) resolveNearAgent(r *http.Request) *http.Request {
	if strings.HasPrefix(r.URL.Path, queryPath) || r.URL.Path == sessionCreatePath {
		r = a.addOriginHeaders(r)
	}
	if a.cfg.Store == nil {
		r = a.addMaxStale(r)
	}
	if !strings.Contains(r.URL.RawQuery, catalog.NearAgent) {
		return r
	}
	q := r.URL.Query()
	if q.Get("near") != catalog.NearAgent {
		return r
	}
	q.Set("near", a.cfg.Agent.Self().Config.NodeName)
	r = r.Clone(r.Context())
	r.URL.RawQuery = q.Encode()
	return r
}

// addMaxStale adds this client agent's DiscoveryMaxStale to a request that it
// applies to. The server that answers would use its own otherwise.
func (a *API) addMaxStale(r *http.Request) *http.Request {
	if a.cfg.DiscoveryMaxStale <= 0 || !isDiscoveryPath(r.URL.Path) {
		return r
	}
	q := r.URL.Query()
	for _, mode := range []string{"stale", "max_stale", "consistent", "leader"} {
		if q.Has(mode) {
			return r
		}
	}
	q.Set("max_stale", a.cfg.DiscoveryMaxStale.String())
	r = r.Clone(r.Context())
	r.URL.RawQuery = q.Encode()
	return r
}

// The limits for clients that are slow, by accident or on purpose. There is no
// limit on a whole request or answer, because a blocking query may take 10
// minutes. Instead, each body and each answer gets its own deadline when it
// starts (bodyTimeout, responseTimeout).
const (
	headerTimeout = 10 * time.Second
	idleTimeout   = 2 * time.Minute
	maxHeader     = 64 * 1024 // bytes: the request line and all headers
)

// NewServer returns an HTTP server for the handler that limits the time and
// memory that a client can take. Requests live in ctx: when it ends, waiting
// blocking queries are answered with 500 at once, so that the server's Shutdown
// need not wait for them.
func NewServer(ctx context.Context, h http.Handler) *http.Server {
	return &http.Server{
		Handler:           h,
		ReadHeaderTimeout: headerTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeader,
		BaseContext:       func(net.Listener) context.Context { return ctx },
	}
}
