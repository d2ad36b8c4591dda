package agent

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// A query with ?hash waits until the agent's own services change, whoever
// changes them.
func TestAHashWaitsForTheAgentsOwnService(t *testing.T) {
	a, err := startServer(t, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer a.Stop()
	h := a.api
	ask := func(method, path, body string) *httptest.ResponseRecorder {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest(method, path, strings.NewReader(body)))
		return w
	}
	ask("PUT", "/v1/agent/service/register", `{"Name":"web","Port":80}`)
	hash := ask("GET", "/v1/agent/service/web", "").Header().Get("X-Consul-ContentHash")
	answers := make(chan *httptest.ResponseRecorder, 2)
	for range cap(answers) {
		go func() { answers <- ask("GET", "/v1/agent/service/web?hash="+hash, "") }()
	}
	ask("PUT", "/v1/agent/service/register", `{"Name":"db"}`)
	ask("PUT", "/v1/agent/service/register", `{"Name":"web","Port":81}`)
	for range cap(answers) {
		w := <-answers
		if now := w.Header().Get("X-Consul-ContentHash"); w.Code != http.StatusOK || now == hash || !strings.Contains(w.Body.String(), `"Port":81`) {
			t.Errorf("hash %s after %s: %d %s", now, hash, w.Code, w.Body)
		}
	}
}
