package api_test

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"praetor/api"
	"praetor/api/apitest"
	"praetor/internal/state"
	"praetor/kv"
)

// On a client agent there is no store: what needs one goes to a server as it
// is, and the agent's own endpoints stay.
func TestClientAgentForwardsStoreRequests(t *testing.T) {
	var forwarded []string
	a := api.New(api.Config{Datacenter: "dc1", Agent: &apitest.Agent{}, Forward: http.HandlerFunc(
		func(w http.ResponseWriter, r *http.Request) {
			forwarded = append(forwarded, r.Method+" "+r.URL.String())
		})})
	for _, line := range []string{
		"GET /v1/kv/a?stale", "PATCH /v1/kv/a", "GET /v1/status/leader", "GET /v1/catalog/nodes?dc=dc2",
		"GET /v1/health/service/web", "GET /v1/agent/self", "GET /v1/agent/members", "PUT /v1/agent/leave", "GET /v1/nothing",
	} {
		method, target, _ := strings.Cut(line, " ")
		a.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(method, target, nil))
	}
	want := []string{"GET /v1/kv/a?stale", "PATCH /v1/kv/a", "GET /v1/status/leader", "GET /v1/catalog/nodes?dc=dc2",
		"GET /v1/health/service/web"}
	if !slices.Equal(forwarded, want) {
		t.Errorf("forwarded %q, want %q", forwarded, want)
	}
}

// serve runs the real server on a real socket and returns its address.
func serve(t *testing.T, ctx context.Context, h http.Handler) (*http.Server, string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	srv := api.NewServer(ctx, h)
	go func() { _ = srv.Serve(l) }()
	t.Cleanup(func() { _ = srv.Close() })
	return srv, l.Addr().String()
}

// A body that says that it is too large is refused before it is read: the
// client has sent nothing but the headers when the answer comes, and soon after
// it the connection ends.
func TestOversizedBodyIsRejectedUnread(t *testing.T) {
	_, addr := serve(t, t.Context(), api.New(api.Config{Datacenter: "dc1", Agent: &apitest.Agent{}, Store: apitest.NewStore()}))
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprintf(conn, "PUT /v1/kv/a HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n", kv.DefaultMaxValue+1)
	r := bufio.NewReader(conn)
	resp, err := http.ReadResponse(r, nil)
	if err != nil {
		t.Fatal(err)
	}
	body, _ := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusRequestEntityTooLarge || !strings.Contains(string(body), "524288 bytes") {
		t.Errorf("got %d %s, want 413", resp.StatusCode, body)
	}
	if _, err := r.ReadByte(); err == nil {
		t.Error("the connection goes on")
	}
}

// A client that sends before it listens still learns why it was refused.
func TestOversizedBodyIsRejectedWhileClientSends(t *testing.T) {
	_, addr := serve(t, t.Context(), api.New(api.Config{Datacenter: "dc1", Agent: &apitest.Agent{}, Store: apitest.NewStore()}))
	for _, head := range []string{"Content-Length: %d\r\n\r\n", "Transfer-Encoding: chunked\r\n\r\n%x\r\n"} {
		conn, err := net.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		const size = 8 << 20
		fmt.Fprintf(conn, "PUT /v1/kv/a HTTP/1.1\r\nHost: x\r\n"+head, size)
		if _, err := conn.Write(make([]byte, size)); err != nil {
			t.Fatalf("while sending: %v", err)
		}
		io.WriteString(conn, "\r\n0\r\n\r\n")
		resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			t.Fatal(err)
		}
		if resp.StatusCode != http.StatusRequestEntityTooLarge {
			t.Errorf("got %d, want 413", resp.StatusCode)
		}
	}
}

func TestOversizedHeadersAreRejected(t *testing.T) {
	_, addr := serve(t, t.Context(), api.New(api.Config{Datacenter: "dc1", Agent: &apitest.Agent{}, Store: apitest.NewStore()}))
	for wantStatus, size := range map[string]int{"200 OK": 32 << 10, "431 Request Header Fields Too Large": 80 << 10} {
		req, err := http.NewRequestWithContext(t.Context(), "GET", "http://"+addr+"/v1/status/leader", nil)
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("X-Padding", strings.Repeat("x", size))
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.Status != wantStatus {
			t.Errorf("%d bytes of headers: got %s, want %s", size, resp.Status, wantStatus)
		}
	}
}

// notifyingStore is a store that tells when a read has come to it.
type notifyingStore struct {
	*apitest.Store
	reads chan struct{}
}

func (s notifyingStore) Barrier(context.Context, state.ReadMode) error {
	s.reads <- struct{}{}
	return nil
}

// When the server's context ends, blocking queries are answered, so that
// Shutdown returns.
func TestShutdownDoesNotWaitForBlockingQueries(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	store := notifyingStore{apitest.NewStore(), make(chan struct{}, 1)}
	a := api.New(api.Config{Datacenter: "dc1", Agent: &apitest.Agent{}, Store: store})
	srv, addr := serve(t, ctx, a)
	statusCh := make(chan int, 1)
	go func() {
		resp, err := http.Get("http://" + addr + "/v1/kv/a?index=1")
		if err != nil {
			statusCh <- 0
			return
		}
		defer resp.Body.Close()
		statusCh <- resp.StatusCode
	}()
	<-store.reads
	stop()
	if err := srv.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	if status := <-statusCh; status != http.StatusInternalServerError {
		t.Errorf("got %d, want 500", status)
	}
}

func TestMetricsCountRequests(t *testing.T) {
	now := time.Date(2030, 1, 2, 13, 0, 0, 0, time.UTC)
	a := api.New(api.Config{Datacenter: "dc1", Agent: &apitest.Agent{}, Store: apitest.NewStore(),
		Now: func() time.Time { now = now.Add(time.Millisecond); return now }})
	get(a, "/v1/kv/a")
	get(a, "/v1/kv/b")
	var m api.Metrics
	if err := json.Unmarshal([]byte(get(a, "/v1/agent/metrics")), &m); err != nil {
		t.Fatal(err)
	}
	wantLabels := map[string]string{"method": "GET", "path": "v1.kv._", "status": "404"}
	if !slices.ContainsFunc(m.Counters, func(c api.Sample) bool { return maps.Equal(c.Labels, wantLabels) && c.Count == 2 }) {
		t.Errorf("no counter of 2 requests that found no key in %+v", m.Counters)
	}
	want := `# TYPE consul_http_blocking_queries gauge
consul_http_blocking_queries 0
# TYPE consul_raft_applied_index gauge
consul_raft_applied_index 10
# TYPE consul_http_requests counter
consul_http_requests{method="GET",path="v1.agent.metrics",status="200"} 1
consul_http_requests{method="GET",path="v1.kv._",status="404"} 2
# TYPE consul_api_http summary
consul_api_http{method="GET",path="v1.agent.metrics",quantile="0.5"} 2
consul_api_http{method="GET",path="v1.agent.metrics",quantile="0.9"} 2
consul_api_http{method="GET",path="v1.agent.metrics",quantile="0.99"} 2
consul_api_http_sum{method="GET",path="v1.agent.metrics"} 2
consul_api_http_count{method="GET",path="v1.agent.metrics"} 1
consul_api_http{method="GET",path="v1.kv._",quantile="0.5"} 1
consul_api_http{method="GET",path="v1.kv._",quantile="0.9"} 1
consul_api_http{method="GET",path="v1.kv._",quantile="0.99"} 1
consul_api_http_sum{method="GET",path="v1.kv._"} 2
consul_api_http_count{method="GET",path="v1.kv._"} 2
`
	if got := get(a, "/v1/agent/metrics?format=prometheus"); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	r := httptest.NewRequest("GET", "/v1/agent/metrics", nil)
	r.Header.Set("Accept", "application/openmetrics-text;version=1.0.0,application/openmetrics-text;version=0.0.1;q=0.75,text/plain;version=0.0.4;q=0.5,*/*;q=0.1")
	w := httptest.NewRecorder()
	a.ServeHTTP(w, r)
	if got := w.Header().Get("Content-Type"); got != "text/plain; version=0.0.4; charset=utf-8" {
		t.Errorf("a Prometheus server is answered with %s", got)
	}
}

// No request makes the agent panic or answer with a status that is not in the
// documentation, and every answer that is no success says why, but for a
// missing key.
func FuzzRequest(f *testing.F) {
	f.Add("GET", "/v1/kv/a?recurse&index=1", "")
	f.Add("PUT", "/v1/catalog/register", `{"Node":"n","Address":"::","Service":{"Service":"s"},"Checks":[{"Name":"c"}]}`)
	f.Add("PUT", "/v1/agent/service/register", `{"Name":"s","Check":{"TTL":"1s"}}`)
	f.Add("DELETE", "/v1/kv/?recurse", "")
	f.Add("GET", "/v1/health/service/s?passing&tag=a", "")
	f.Add("PUT", "/v1/txn?stale", `[{"KV":{"Verb":"get","Key":"a"}}]`)
	f.Add("PUT", "/v1/txn", `[{"Check":{"Verb":"set","Check":{"Node":"n","CheckID":"c"}}}]`)
	f.Add("PUT", "/v1/session/create", `{"Node":"n","TTL":"10s"}`)
	f.Add("POST", "/v1/query", `{"Name":"q","Service":{"Service":"s"}}`)
	known := []int{200, 400, 404, 405, 409, 413, 500, 503}
	ctx, cancel := context.WithCancel(context.Background())
	cancel() // so that what would wait is answered at once
	a := api.New(api.Config{Datacenter: "dc1", Store: apitest.NewStore(), Agent: &apitest.Agent{}})
	f.Fuzz(func(t *testing.T, method, target, body string) {
		r, err := http.NewRequestWithContext(ctx, method, "http://agent"+target, strings.NewReader(body))
		if err != nil {
			return // not a request
		}
		w := httptest.NewRecorder()
		a.ServeHTTP(w, r)
		if !slices.Contains(known, w.Code) {
			t.Errorf("%s %q: %d %s", method, target, w.Code, w.Body)
		}
		if w.Code >= 400 && w.Body.Len() == 0 && !strings.HasPrefix(r.URL.Path, "/v1/kv") {
			t.Errorf("%s %q: %d without a word", method, target, w.Code)
		}
	})
}
