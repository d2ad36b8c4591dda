package api

import (
	"net/http"
	"slices"
	"strings"

	"praetor/internal/lib/pace"
)

// A handler serves one request. The returned value becomes the response body (see
// (*call).respond). If there is an error, the value is ignored, and the error is sent as
// its message, with the status code from statusOf.
type handler func(*call) (any, error)

// method describes one HTTP method of a route.
type method struct {
	name       string // "GET", "PUT", "POST" or "DELETE"
	params     string // accepted query parameters, separated by spaces
	permission *permission
	handle     handler
}

// get returns the methods of a route that accepts only GET.
func get(params string, p *permission, h handler) []method { return []method{{"GET", params, p, h}} }

// put returns the methods of a route that accepts only PUT.
func put(params string, p *permission, h handler) []method { return []method{{"PUT", params, p, h}} }

// route describes a path.
type route struct {
	path          string   // "/v1/status/leader", or a prefix that ends in "/"
	audience      audience // callers that may use the route
	local         bool     // served by every agent; other routes need the Store
	global        bool     // the response covers all datacenters, so ?dc= has no effect
	crossDC       bool     // a local route that ?dc= still forwards to another datacenter
	putDeletes    bool     // PUT deletes data, so it is validated as strictly as DELETE
	leaderless    bool     // works without a leader, even without ?stale
	resolvesToken bool     // the handler identifies the caller itself
	missing       string   // if set, the error for a path that has no name after the prefix
	methods       []method
	stats         *routeStats // request metrics

	// A server paces the requests of each route separately, so that a flood of one kind does
	// not delay the others. The lanes are nil on a client agent and for a local route.
	reads, writes *pace.Lane
	background    *pace.Lane // blocking queries, and the rest of a long response
}

// The values of route.missing, in which * stands for the route's prefix.
const (
	noAddress      = "Missing address: the path is *ADDRESS"
	noEvent        = "Missing name: the path is *NAME"
	noNode         = "Missing node name: the path is *NODE"
	noNodeName     = "Missing node name: the path is *NAME"
	noServiceName  = "Missing service name: the path is *NAME"
	noQueryID      = "Missing query ID: the path is *ID"
	noServiceID    = "Missing service ID: the path is *ID"
	noNodeAtEnd    = "Missing node name: add it to the end of the path"
	noServiceAtEnd = "Missing service name: add it to the end of the path"
	noCheckID      = "Missing check ID: add it to the end of the path"
	noState        = "Missing check state: add it to the end of the path"
	noSession      = "Missing session: add the session ID to the end of the path"
)

// method looks up an HTTP method. HEAD is treated as GET; net/http omits the body.
func (r *route) method(name string) (method, bool) {
	if name == "HEAD" {
		name = "GET"
	}
	i := slices.IndexFunc(r.methods, func(m method) bool { return m.name == name })
	if i < 0 {
		return method{}, false
	}
	return r.methods[i], true
}

// allow returns the value of the Allow header.
func (r *route) allow() string {
	names := []string{"OPTIONS"}
	for _, m := range r.methods {
		names = append(names, m.name)
		if m.name == "GET" {
			names = append(names, "HEAD")
		}
	}
	return strings.Join(names, ", ")
}

// router finds routes by path. It uses maps rather than an http.ServeMux, because a key
// may be any string, such as "a//b", and ServeMux would redirect to the cleaned path.
type router struct {
	all          []*route
	exact        map[string]*route // by path; prefixes also appear without the trailing slash
	prefixes     map[string]*route
	maxPrefixLen int // length of the longest prefix
}

// newRouter returns a router with all routes of all groups.
func newRouter(groups ...[]route) router {
	rt := router{exact: map[string]*route{}, prefixes: map[string]*route{}}
	for _, r := range slices.Concat(groups...) {
		r.stats = new(routeStats)
		rt.all = append(rt.all, &r)
		rt.exact[r.path] = &r
	}
	for _, r := range rt.all {
		short, isPrefix := strings.CutSuffix(r.path, "/")
		if !isPrefix {
			continue
		}
		rt.prefixes[r.path] = r
		rt.maxPrefixLen = max(rt.maxPrefixLen, len(r.path))
		if rt.exact[short] == nil {
			rt.exact[short] = r
		}
	}
	return rt
}

// find returns the route for path and the part of the path after the route's prefix. An
// exact match takes precedence over the longest matching prefix. If neither exists, the
// route is nil.
//
//	/v1/agent/services         exact
//	/v1/agent/service/web      prefix /v1/agent/service/       rest "web"
//	/v1/kv/a//b                prefix /v1/kv/                  rest "a//b"
//	/v1/kv                     prefix /v1/kv/                  rest ""
func (rt *router) find(path string) (r *route, rest string) {
	if r := rt.exact[path]; r != nil {
		return r, ""
	}
	for end := min(len(path), rt.maxPrefixLen); end > 0; end-- {
		if path[end-1] != '/' {
			continue
		}
		if r := rt.prefixes[path[:end]]; r != nil {
			return r, path[end:]
		}
	}
	return nil, ""
}

// cleanPath returns r with duplicate slashes removed from its path, up to the start of
// the name that follows the route's prefix. Such slashes come from a base URL that ends
// in a slash or a name that starts with one. Consul redirects these requests, but many
// clients do not follow redirects. Keys (see kvGet) and the names of objects being
// deleted keep their slashes.
//
//	//v1/kv/a//b              /v1/kv/a//b
//	/v1/health/service//web   /v1/health/service/web
func (rt *router) cleanPath(r *http.Request) *http.Request {
	if !hasDoubleSlash(r) {
		return r
	}
	u := *r.URL
	u.RawPath = ""
	for pass := 0; ; pass++ {
		route, rest := rt.find(u.Path)
		i := strings.Index(u.Path, "//")
		keepsSlashes := route != nil && (route.path == kvPath || route.putDeletes || !strings.HasPrefix(rest, "/"))
		if route != nil && i < 0 || keepsSlashes {
			break
		}
		if i < 0 || pass == maxRouteSegments {
			return r // there is no such route
		}
		u.Path = u.Path[:i+1] + strings.TrimLeft(u.Path[i:], "/")
	}
	if u.Path == r.URL.Path {
		return r
	}
	r = r.WithContext(r.Context())
	r.URL = &u
	return r
}

// maxRouteSegments exceeds the number of slashes in the path of any route.
const maxRouteSegments = 10

// hasDoubleSlash reports whether the request's path has an empty segment. A client that
// intends a double slash can escape the second one as %2F, which does not count.
func hasDoubleSlash(r *http.Request) bool { return strings.Contains(r.URL.EscapedPath(), "//") }

// Route describes one path of the API. A test checks docs/reference against the routes.
type Route struct {
	Path    string // such as "/v1/status/leader", or a prefix that ends in "/"
	Local   bool   // served by the agent that receives the request, rather than by a server
	Methods []Method
}

// Method describes the parameters that one HTTP method accepts on a path.
type Method struct {
	Name       string      // "GET", "PUT", "POST" or "DELETE"; GET implies HEAD
	Parameters []Parameter // in addition to those returned by CommonParameters
}

// Parameter describes a query parameter. Form is the type of its value, such as "flag"
// or "duration".
type Parameter struct{ Name, Form string }

// Routes returns all routes, with related routes next to each other.
func (a *API) Routes() []Route {
	return mapSlice(a.router.all, func(r *route) Route {
		return Route{r.path, r.local, mapSlice(r.methods, func(m method) Method {
			return Method{m.name, describeParams(m.params)}
		})}
	})
}

// CommonParameters returns the common query parameters, which every method of every path
// accepts.
func CommonParameters() []Parameter { return describeParams(commonParams) }

// describeParams returns a Parameter for each of the space-separated names.
func describeParams(names string) []Parameter {
	return mapSlice(strings.Fields(names), func(name string) Parameter {
		return Parameter{name, paramTypes[knownParams[name]].name}
	})
}

// RequiredPermission returns a description of the ACL permission that a method of a route requires.
func (a *API) RequiredPermission(path, method string) string {
	if r := a.router.exact[path]; r != nil {
		if m, ok := r.method(method); ok {
			return m.permission.text
		}
	}
	return ""
}

// audience is the set of callers that may use a route. A route with an empty audience
// is unreachable.
type audience uint8

const (
	users       audience = 1 << iota // on the HTTP and HTTPS ports or a Unix socket
	agents                           // agents in this datacenter, on the server port
	datacenters                      // servers in other datacenters, on the server port

	anyone = users | agents | datacenters
)

// ServeHTTP serves a user's request.
func (a *API) ServeHTTP(w http.ResponseWriter, r *http.Request) { a.serveAudience(users, w, r) }

// ServeForwarded serves a request that another agent forwarded to this server. The
// routes that control the server's own agent are not available.
func (a *API) ServeForwarded(w http.ResponseWriter, r *http.Request) {
	if fromOtherDatacenter(r) {
		a.serveAudience(datacenters, w, r)
	} else {
		a.serveAudience(agents, w, r)
	}
}

// Resolve returns the request's path in the canonical form used by the route table:
// both "/v1/kv" and "//v1/kv/" become "/v1/kv/". A path that has no route is returned
// unchanged.
func (a *API) Resolve(r *http.Request) string {
	route, rest := a.router.find(a.router.cleanPath(r).URL.Path)
	if route == nil {
		return r.URL.Path
	}
	return route.path + rest
}
