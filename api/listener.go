package api

import "net/http"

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
