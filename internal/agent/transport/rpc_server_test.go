package transport

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

// A key can be any string, so the path of a forwarded request must arrive unchanged.
func TestForwardedPathsAreNotCleaned(t *testing.T) {
	var got string
	apiHandler := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { got = r.URL.Path })
	h := Handler(apiHandler, nil, nil)
	for _, path := range []string{"/v1/kv/a", "/v1/kv/a//b", "/v1/kv/a/", "/v1/kv//", "/v1/kv/../x"} {
		got = ""
		w := httptest.NewRecorder()
		r := httptest.NewRequest("PUT", "http://server/", nil)
		r.URL.Path = path
		h.ServeHTTP(w, r)
		if got != path || w.Code != http.StatusOK {
			t.Errorf("%s arrived as %q with status %d, want it unchanged with 200", path, got, w.Code)
		}
	}
}
