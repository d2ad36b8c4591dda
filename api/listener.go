package api

import "net/http"

// audience is the set of callers to which a route is served. A route that names
// none is served to nobody.
type audience uint8

const (
	users       audience = 1 << iota // at the HTTP and HTTPS ports, and at a Unix socket
	agents                           // of this datacenter, at the server port
	datacenters                      // servers of other datacenters, at the server port

	anyone = users | agents | datacenters
)

// ServeHTTP serves a user's request.
func (a *API) ServeHTTP(w http.ResponseWriter, r *http.Request) { a.serveTo(users, w, r) }

// ServeForwarded serves a request that another agent has forwarded to this server.
// The routes that control the server's own agent do not exist here.
func (a *API) ServeForwarded(w http.ResponseWriter, r *http.Request) {
	if fromOtherDatacenter(r) {
		a.serveTo(datacenters, w, r)
	} else {
		a.serveTo(agents, w, r)
	}
}

// Resolve returns the path of a request as the route table spells it: both
// "/v1/kv" and "//v1/kv/" become "/v1/kv/". A path without a route is unchanged.
func (a *API) Resolve(r *http.Request) string {
	route, rest := a.router.find(a.router.cleanPath(r).URL.Path)
	if route == nil {
		return r.URL.Path
	}
	return route.path + rest
}
