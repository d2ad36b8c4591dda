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

// Every route handles HEAD, OPTIONS, trailing slashes and unsupported methods in the
// same way.
func TestRoutesHandleMethodsConsistently(t *testing.T) {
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
		if send("PATCH", path).Code == 401 { // with ACLs disabled, ACL routes return 401 for every method
			continue
		}
		for _, method := range []string{"PATCH", "TRACE", "BREW", "head"} {
			if w := send(method, path); w.Code != 405 || w.Header().Get("Allow") != allow.Header().Get("Allow") || w.Body.Len() == 0 {
				t.Errorf("%s %s: %d %q %s", method, path, w.Code, w.Header(), w.Body)
			}
		}
		head := send("HEAD", path)
		switch {
		case !slices.Contains(route.MethodNames(), "GET"):
			if head.Code != 405 {
				t.Errorf("HEAD %s: %d, want 405 as there is no GET", path, head.Code)
			}
		case path == "/v1/snapshot": // a download has no Content-Length
		case path == "/v1/agent/metrics/stream": // the stream never ends
		default:
			get := send("GET", path)
			h := maps.Clone(get.Header())
			if path == "/v1/agent/metrics" { // the metrics differ, because they count the HEAD request
				h["Content-Length"] = head.Header()["Content-Length"]
			}
			if head.Code != get.Code || !maps.EqualFunc(head.Header(), h, slices.Equal[[]string]) {
				t.Errorf("HEAD %s: %d %v, want the same as GET: %d %v", path, head.Code, head.Header(), get.Code, h)
			}
		}
		if !strings.HasSuffix(path, "/") {
			if w := send("GET", path+"/"); w.Code != http.StatusNotFound && w.Header().Get("Allow") == allow.Header().Get("Allow") {
				t.Errorf("GET %s/: %d, want 404 or a different route", path, w.Code)
			}
			continue
		}
		// A prefix without its trailing slash matches the same route with an empty
		// remainder, unless that path has its own route.
		if r, ok := a.RouteOf(strings.TrimSuffix(path, "/")); !ok {
			t.Errorf("%s has no route without its trailing slash", path)
		} else if r.Path == path {
			with, without := send("OPTIONS", path), send("OPTIONS", strings.TrimSuffix(path, "/"))
			if with.Header().Get("Allow") != without.Header().Get("Allow") {
				t.Errorf("%s: Allow = %q, but %q without the trailing slash",
					path, with.Header().Get("Allow"), without.Header().Get("Allow"))
			}
		}
	}
}
