package api_test

import (
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"praetor/api"
	"praetor/api/apitest"
)

// HEAD, OPTIONS, a slash too many and a method that nobody has are the same
// everywhere, whatever the route does.
func TestEveryRouteBehavesAlike(t *testing.T) {
	a := api.New(api.Config{Datacenter: "dc1", Agent: &apitest.Agent{}, Store: apitest.NewStore()})
	send := func(method, path string) *httptest.ResponseRecorder {
		w := httptest.NewRecorder()
		a.ServeHTTP(w, httptest.NewRequest(method, path, nil))
		return w
	}
	for _, route := range a.Routes() {
		path := route.Path
		allow := send("OPTIONS", path)
		if allow.Code != 200 || allow.Body.Len() > 0 || !strings.HasPrefix(allow.Header().Get("Allow"), "OPTIONS") {
			t.Errorf("OPTIONS %s: %d %q %s", path, allow.Code, allow.Header(), allow.Body)
		}
		if send("PATCH", path).Code == 401 { // access control is off, and its routes say so to every method
			continue
		}
		for _, method := range []string{"PATCH", "TRACE", "BREW", "head"} {
			if w := send(method, path); w.Code != 405 || w.Header().Get("Allow") != allow.Header().Get("Allow") || w.Body.Len() == 0 {
				t.Errorf("%s %s: %d %q %s", method, path, w.Code, w.Header(), w.Body)
			}
		}
		head := send("HEAD", path)
		switch {
		case !slices.Contains(route.Names(), "GET"):
			if head.Code != 405 {
				t.Errorf("HEAD %s: %d, want 405 as there is no GET", path, head.Code)
			}
		case path == "/v1/snapshot": // a download does not say its length
		case path == "/v1/agent/metrics/stream": // it does not end
		default:
			get := send("GET", path)
			h := maps.Clone(get.Header())
			if path == "/v1/agent/metrics" { // which has counted the other request
				h["Content-Length"] = head.Header()["Content-Length"]
			}
			if head.Code != get.Code || !maps.EqualFunc(head.Header(), h, slices.Equal[[]string]) {
				t.Errorf("HEAD %s: %d %v, and GET: %d %v", path, head.Code, head.Header(), get.Code, h)
			}
		}
		if !strings.HasSuffix(path, "/") {
			if w := send("GET", path+"/"); w.Code != http.StatusNotFound && w.Header().Get("Allow") == allow.Header().Get("Allow") {
				t.Errorf("GET %s/: %d, want what another path gets", path, w.Code)
			}
			continue
		}
		// Without its slash a prefix is the same route with an empty rest, unless
		// that is a route of its own.
		if r, ok := a.RouteOf(strings.TrimSuffix(path, "/")); !ok {
			t.Errorf("%s without its slash is nothing", path)
		} else if r.Path == path {
			with, without := send("OPTIONS", path), send("OPTIONS", strings.TrimSuffix(path, "/"))
			if with.Header().Get("Allow") != without.Header().Get("Allow") {
				t.Errorf("%s: allows %q, and without its slash %q", path, with.Header().Get("Allow"), without.Header().Get("Allow"))
			}
		}
	}
}
