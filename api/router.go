package api

import (
	"net/http"
	"slices"
	"strings"
)

// handler answers one request. The value that it returns becomes the body (see
// (*call).answer). An error becomes its text with the status of statusOf.
type handler func(*call) (any, error)

// method is what one HTTP method does on a path.
type method struct {
	name       string // "GET", "PUT" or "DELETE"
	params     string // the query parameters of this method, separated by spaces
	permission *permission
	handle     handler
}

// route describes a path.
type route struct {
	path       string   // "/v1/status/leader", or a prefix that ends in "/"
	audience   audience // who is served
	local      bool     // every agent answers it; other routes need the Store
	global     bool     // the answer is about all datacenters: ?dc= has no effect
	crossDC    bool     // with another ?dc=, an agent there answers, although it is local
	deletes    bool     // its PUT deletes what the request names, as every DELETE does
	leaderless bool     // it is answered without a leader, even without ?stale
	methods    []method
	stats      *routeStats // count the requests for this route
}

// method returns what the HTTP method does here. HEAD is GET without the body,
// which net/http leaves out by itself.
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

// router finds routes by path. It uses maps and not an http.ServeMux, because a
// key may be any text, even "a//b", and ServeMux would redirect to a cleaned
// path.
type router struct {
	all      []*route
	exact    map[string]*route // by path; prefixes also without their final "/"
	prefixes map[string]*route
	longest  int // length of the longest prefix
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
		rt.longest = max(rt.longest, len(r.path))
		if rt.exact[short] == nil {
			rt.exact[short] = r
		}
	}
	return rt
}

// find returns the route of a path, and the rest of the path after the route's
// prefix. An exact route comes first, then the longest prefix. Without either,
// the route is nil.
//
//	/v1/agent/services         exact
//	/v1/agent/service/web      prefix /v1/agent/service/       rest "web"
//	/v1/kv/a//b                prefix /v1/kv/                  rest "a//b"
//	/v1/kv                     prefix /v1/kv/                  rest ""
func (rt *router) find(path string) (r *route, rest string) {
	if r := rt.exact[path]; r != nil {
		return r, ""
	}
	for end := min(len(path), rt.longest); end > 0; end-- {
		if path[end-1] != '/' {
			continue
		}
		if r := rt.prefixes[path[:end]]; r != nil {
			return r, path[end:]
		}
	}
	return nil, ""
}

// cleanPath returns the request without the slashes that are too many before what
// its path names. They come from a base address that ends in a slash, or from a
// name that begins with one. Consul redirects such requests, and many clients
// do not follow. Keys keep their slashes (see kvGet), and so does what is
// deleted.
//
//	//v1/kv/a//b              /v1/kv/a//b
//	/v1/health/service//web   /v1/health/service/web
func (rt *router) cleanPath(r *http.Request) *http.Request {
	if !hasDoubleSlash(r) {
		return r
	}
	u := *r.URL
	for u.RawPath = ""; ; {
		route, rest := rt.find(u.Path)
		i := strings.Index(u.Path, "//")
		if route != nil && (i < 0 || route.path == kvPath || route.deletes || !strings.HasPrefix(rest, "/")) {
			break
		}
		if i < 0 {
			return r // there is no such route
		}
		u.Path = u.Path[:i] + u.Path[i+1:]
	}
	if u.Path == r.URL.Path {
		return r
	}
	r = r.WithContext(r.Context())
	r.URL = &u
	return r
}

// hasDoubleSlash reports whether a request's path has an empty segment. A
// client that means one writes the second slash as %2F, and is believed.
func hasDoubleSlash(r *http.Request) bool { return strings.Contains(r.URL.EscapedPath(), "//") }
