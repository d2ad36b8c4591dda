package agent

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// A query with ?hash blocks until the agent's local service changes, no matter which
// client changes it.
func TestHashQueryBlocksUntilServiceChanges(t *testing.T) {
	a, err := startServer(t, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer a.Stop()
	h := a.routes
	send := func(method, path, body string) *httptest.ResponseRecorder {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest(method, path, strings.NewReader(body)))
		return w
	}
	send("PUT", "/v1/agent/service/register", `{"Name":"web","Port":80}`)
	hash := send("GET", "/v1/agent/service/web", "").Header().Get("X-Consul-ContentHash")
	responses := make(chan *httptest.ResponseRecorder, 2)
	for range cap(responses) {
		go func() { responses <- send("GET", "/v1/agent/service/web?hash="+hash, "") }()
	}
	send("PUT", "/v1/agent/service/register", `{"Name":"db"}`)
	send("PUT", "/v1/agent/service/register", `{"Name":"web","Port":81}`)
	for range cap(responses) {
		w := <-responses
		if newHash := w.Header().Get("X-Consul-ContentHash"); w.Code != http.StatusOK || newHash == hash ||
			!strings.Contains(w.Body.String(), `"Port":81`) {
			t.Errorf("got hash %s (previously %s) and response %d %s, want a new hash and port 81", newHash, hash, w.Code, w.Body)
		}
	}
}
