package api

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"praetor/catalog"
	"praetor/internal/access"
	"praetor/internal/diagnosis"
	"praetor/internal/lib/cache"
	"praetor/internal/lib/coalesce"
	"praetor/internal/lib/entropy"
	"praetor/internal/lib/gather"
	"praetor/internal/lib/inprocess"
	"praetor/internal/lib/pace"
	"praetor/internal/lib/progress"
	"praetor/internal/lib/sizes"
	"praetor/kv"
)

// Config configures an API.
type Config struct {
	Datacenter string // this agent's datacenter
	Agent      Agent
	Store      Store        // nil on a client agent
	Forward    http.Handler // on a client agent, forwards requests that need a Store to a server

	// MaxWaiting limits the number of blocking queries that wait concurrently. Further
	// queries are rejected with 429. Zero means DefaultMaxWaiting.
	MaxWaiting int
	// ParkBeyond has no effect.
	//
	// Deprecated: every blocking query waits in its handler.
	ParkBeyond int
	// MaxValue and MaxTxn limit the request bodies of PUT /v1/kv and /v1/txn, in bytes.
	// Zero means 512 KiB. A value can never exceed kv.MaxValue.
	MaxValue, MaxTxn int
	Rates            Rates // limits on requests that need the Store
	// DiscoveryMaxStale lets any server serve catalog and health reads that specify no
	// consistency mode, provided that its state is no older than this. If zero, only
	// the leader serves them.
	DiscoveryMaxStale time.Duration
	// MetricsHost is the host name to include in gauge names, or empty for none.
	MetricsHost string
	// MetricName maps the name of a metric to the name under which it is reported, or to
	// "" to omit it. If nil, all metrics are reported under their own names.
	MetricName func(name string) string
	// NoCache disables the cache. ?cached is still accepted but has no effect.
	NoCache bool
	// ServersLostAt returns the time since which a client agent has known no live
	// server, or the zero time if it knows one. Cached responses age from then on. It
	// may be nil.
	ServersLostAt func() time.Time
	// Context stops the background refresh of cached responses when it is canceled. If
	// nil, the refresh is never stopped.
	Context context.Context
	// Jitter returns a random duration in [0, max) for max > 0. The result is added to
	// a blocking query's wait time so that queries do not all time out together. If
	// nil, system randomness is used.
	Jitter func(max time.Duration) time.Duration
	// Now returns the current time, for responses that contain timestamps. If nil,
	// time.Now is used.
	Now func() time.Time
	// Seed returns random bytes for generating IDs and shuffling results. If nil,
	// system randomness is used.
	Seed func() [32]byte
	// Datacenters forwards requests to other datacenters. It is nil if there are none.
	Datacenters Datacenters
	// AskDatacenter is an HTTP round tripper for requests that this server itself sends
	// to another datacenter. If nil, keyring operations cover only the gossip pools
	// that Agent belongs to.
	AskDatacenter func(datacenter string, r *http.Request) (*http.Response, error)
	// Elsewhere returns the failover datacenters for prepared queries, along with a
	// function that queries them. It is nil if there are no other datacenters.
	Elsewhere func(context.Context) catalog.RemoteDatacenters
	// Gossip returns the current members of the local gossip pool. If nil, no members
	// are reported.
	Gossip func(context.Context) []GossipMember
	// Cluster returns the agent's view of the servers, for /v1/agent/status. If nil, no
	// server is known.
	Cluster func() diagnosis.Cluster
	// SessionTTLMin is the minimum session TTL. Zero means 10 s.
	SessionTTLMin time.Duration
	// Access resolves the token of each request. If nil, ACLs are disabled and every
	// request is allowed.
	Access *access.Guard
}

// DefaultMaxWaiting is the default limit on an agent's blocking queries. Each query
// costs a connection, two net/http goroutines and about 20 KiB, so this many queries
// use about 1 GiB. The system's open file limit may be reached first.
const DefaultMaxWaiting = 50000

// API is the HTTP API of an agent. It is an http.Handler.
type API struct {
	cfg     Config
	router  router
	limiter atomic.Pointer[rateLimiter]
	waiting atomic.Int64 // number of blocking queries currently waiting
	waker   waker        // wakes blocking queries
	cache   *responseCache
	refills coalesce.Group[string, *inprocess.Response] // by cache key
	logins  loginState
	sizes   sizes.Overrides
}

// New returns an API for the agent and the store in cfg.
func New(cfg Config) *API {
	cfg.MaxWaiting = cmp.Or(cfg.MaxWaiting, DefaultMaxWaiting)
	cfg.MaxValue = cmp.Or(cfg.MaxValue, kv.DefaultMaxValue)
	cfg.MaxTxn = cmp.Or(cfg.MaxTxn, defaultMaxTxnBytes)
	if cfg.Jitter == nil {
		cfg.Jitter = entropy.Source{}.Duration
	}
	if cfg.MetricName == nil {
		cfg.MetricName = func(name string) string { return name }
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	cfg.SessionTTLMin = cmp.Or(cfg.SessionTTLMin, defaultSessionTTLMin)
	cfg.Context = cmp.Or(cfg.Context, context.Background())
	if cfg.Seed == nil {
		cfg.Seed = entropy.Source{}.Seed
	}
	if cfg.Elsewhere == nil {
		cfg.Elsewhere = func(context.Context) (none catalog.RemoteDatacenters) { return none }
	}
	if cfg.Gossip == nil {
		cfg.Gossip = func(context.Context) []GossipMember { return nil }
	}
	if cfg.Cluster == nil {
		cfg.Cluster = func() (none diagnosis.Cluster) { return none }
	}
	a := &API{cfg: cfg, sizes: sizes.From(cfg.Context)}
	a.SetRates(cfg.Rates)
	a.router = newRouter(a.statusRoutes(), a.kvRoutes(), a.sessionRoutes(), a.txnRoutes(),
		a.catalogRoutes(), a.overviewRoutes(), a.healthRoutes(), a.queryRoutes(),
		a.agentRoutes(), a.diagnosisRoutes(), a.agentLogRoutes(), a.eventRoutes(),
		a.agentServiceRoutes(), a.agentCheckRoutes(),
		a.agentHealthRoutes(), a.operatorRoutes(), a.autopilotRoutes(), a.keyringRoutes(),
		a.coordinateRoutes(), a.snapshotRoutes(), a.historyRoutes(), a.aclRoutes())
	for _, r := range a.router.all {
		if cfg.Store != nil && !r.local {
			r.reads, r.writes, r.background = pace.NewLane(), pace.NewLane(), pace.NewLane()
		}
	}
	a.cache = cache.New[string, *inprocess.Response](cfg.Context, cacheLimits, cfg.Jitter)
	a.cache.ServersLostAt = cfg.ServersLostAt
	return a
}

// serveAudience serves a request if its route is available to the given kind of caller.
func (a *API) serveAudience(from audience, w http.ResponseWriter, r *http.Request) {
	start := a.cfg.Now()
	r = a.router.cleanPath(r)
	route, rest := a.router.find(r.URL.Path)
	if route == nil || route.audience&from == 0 {
		if !a.cfg.Access.ChecksTokens() && isACLPath(r.URL.Path+"/") {
			writeError(w, r, errACLDisabled)
			return
		}
		writeError(w, r, noRouteError(r.URL.Path))
		return
	}
	c := &call{w: w, r: a.addAgentInfo(r), pathArg: rest, isDiscovery: isDiscoveryPath(route.path)}
	status := a.serve(c, route)
	if status >= http.StatusInternalServerError && r.Context().Err() == context.Canceled {
		status = statusCanceled
	}
	route.stats.forMethod(r.Method).record(status, a.cfg.Now().Sub(start), c.waited)
}

// serve handles a request for route. It returns the status code, or 0 if the request
// was forwarded to another agent.
func (a *API) serve(c *call, route *route) (status int) {
	if c.r.Method == http.MethodOptions {
		c.w.Header().Set("Allow", route.allow())
		return http.StatusOK
	}
	if a.cfg.NoCache { // otherwise a server would answer the forwarded request from its own cache
		c.r = withoutCached(c.r)
	}
	useCache := a.usesCache(c, route)
	if !route.local && a.cfg.Store == nil && !useCache {
		c.forward(a.cfg.Forward)
		return 0
	}
	if !a.cfg.Access.ChecksTokens() && isACLPath(route.path) {
		return writeError(c.w, c.r, errACLDisabled)
	}
	m, ok := route.method(c.r.Method)
	if !ok {
		c.w.Header().Set("Allow", route.allow())
		return writeError(c.w, c.r, &Error{http.StatusMethodNotAllowed, "method " + c.r.Method + " not allowed"})
	}
	c.chunkSize = a.sizes.ResponseChunk
	c.isDelete = m.name == http.MethodDelete || m.name == http.MethodPut && route.putDeletes
	value, err := a.callHandler(c, route, m, useCache)
	if remote, ok := errors.AsType[otherDatacenterError](err); ok {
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
	// If respond panics to abort the connection, complete stays false.
	complete := false
	defer func() { c.endCompression(complete) }()
	status = c.respond(c.translateResult(value, a.cfg.Datacenter))
	complete = true
	return status
}

// callHandler validates the request's parameters, authorizes it, and calls the method's
// handler.
func (a *API) callHandler(c *call, route *route, m method, useCache bool) (any, error) {
	var err error
	if c.params, err = parseQuery(withoutNamespace(c.r.URL), m, c.isDelete); err != nil {
		return nil, err
	}
	if err := checkTenant(c.r.Header); err != nil {
		return nil, err
	}
	if err := c.enter(route); err != nil {
		return nil, err
	}
	if isRead(c.r.Method) && c.r.ContentLength != 0 {
		// No handler needs this body, but net/http detects a client disconnect only
		// after the body has been read.
		if _, err := c.body(maxJSONBytes); err != nil {
			return nil, err
		}
	}
	if useCache {
		if err := a.authorize(c, route, m.permission, true); err != nil {
			return nil, err
		}
		return a.readCached(c)
	}
	if route.forwardable() {
		if err := a.checkDatacenter(cmp.Or(c.params.text("datacenter"), c.params.text("dc"))); err != nil {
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
	if len(c.params.ignored) > 0 {
		c.warn("ignored parameters: " + strings.Join(c.params.ignored, ", "))
	}
	if c.pathArg == "" && route.missing != "" {
		return nil, Invalidf("%s", strings.Replace(route.missing, "*", route.path, 1))
	}
	return m.handle(c)
}

// isRead reports whether an HTTP method is read-only.
func isRead(method string) bool { return method == http.MethodGet || method == http.MethodHead }

// serveUncached serves the requests that the cache sends to refresh its entries.
func (a *API) serveUncached(w http.ResponseWriter, r *http.Request) {
	route, rest := a.router.find(r.URL.Path)
	a.serve(&call{w: w, r: r, pathArg: rest, isDiscovery: isDiscoveryPath(route.path)}, route)
}

// checkTenant rejects a non-default namespace or partition in a header. parseQuery does
// the same for the query string.
func checkTenant(h http.Header) error {
	for _, name := range []string{"X-Consul-Namespace", "X-Consul-Partition"} {
		if v := h.Get(name); v != "" && !defaultOnly.accepts(v, false) {
			return Invalidf("Invalid value %q of header %s: expected %s", v, name, paramTypes[defaultOnly].hint)
		}
	}
	return nil
}

// addAgentInfo returns r with the information that a server would lack if the request
// were forwarded to it:
//
//   - Prepared query and session creation requests get this agent's node name in a
//     header. A query's definition may refer to _agent, and a new session belongs to
//     the agent's node.
//   - On a client agent, discovery reads get this agent's DiscoveryMaxStale.
//   - ?near=_agent is replaced with this agent's node name, because the server would
//     resolve _agent to itself.
func (a *API) addAgentInfo(r *http.Request) *http.Request {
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

// addMaxStale adds this client agent's DiscoveryMaxStale to requests that it applies
// to. Otherwise the server would use its own setting.
func (a *API) addMaxStale(r *http.Request) *http.Request {
	if a.cfg.DiscoveryMaxStale <= 0 || !isDiscoveryPath(r.URL.Path) {
		return r
	}
	q := r.URL.Query()
	if slices.ContainsFunc([]string{"stale", "max_stale", "consistent", "leader"}, q.Has) {
		return r
	}
	q.Set("max_stale", a.cfg.DiscoveryMaxStale.String())
	r = r.Clone(r.Context())
	r.URL.RawQuery = q.Encode()
	return r
}

// Limits that protect against slow or malicious clients. There is no overall timeout,
// because a blocking query may take 10 minutes. Instead, request bodies and responses
// must make progress (package progress).
const (
	headerTimeout  = 10 * time.Second
	idleTimeout    = 2 * time.Minute
	maxHeaderBytes = 64 * 1024 // for the request line and all headers together
)

// NewServer returns an HTTP server for h that limits the time and memory a client can
// consume. Request contexts derive from ctx. When ctx is canceled, waiting blocking
// queries fail immediately with 500, so the server's Shutdown does not have to wait for
// them. The server's Handler, ConnContext and ConnState must not be replaced.
func NewServer(ctx context.Context, h http.Handler) *http.Server {
	s := &http.Server{
		Handler:           h,
		ReadHeaderTimeout: headerTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeaderBytes,
		BaseContext:       func(net.Listener) context.Context { return ctx },
		ConnContext:       gather.ConnContext,
		HTTP2:             new(http.HTTP2Config),
	}
	progress.Limit(s)
	return s
}
