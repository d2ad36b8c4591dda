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
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"praetor/api"
	"praetor/api/apitest"
	"praetor/internal/dev/testdepth"
	"praetor/internal/state"
	"praetor/kv"
)

// A client agent has no store. It forwards requests that need one to a server
// unchanged, and serves its own endpoints locally.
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

// serve starts a real HTTP server on a loopback socket and returns the server and its
// address.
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

// A request with an oversized Content-Length is rejected before its body is read. The
// response arrives when the client has sent only the headers, and the connection closes
// soon afterward.
func TestOversizedBodyIsRejectedUnread(t *testing.T) {
	testdepth.SkipIfShort(t, "waits for a timeout on real sockets")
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
		t.Error("connection is still open, want it closed")
	}
}

// A client that sends its whole body before reading still receives the error response.
func TestOversizedBodyIsRejectedWhileClientSends(t *testing.T) {
	_, addr := serve(t, t.Context(), api.New(api.Config{Datacenter: "dc1", Agent: &apitest.Agent{}, Store: apitest.NewStore()}))
	for _, framing := range []string{"Content-Length: %d\r\n\r\n", "Transfer-Encoding: chunked\r\n\r\n%x\r\n"} {
		conn, err := net.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		const size = 8 << 20
		fmt.Fprintf(conn, "PUT /v1/kv/a HTTP/1.1\r\nHost: x\r\n"+framing, size)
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

// notifyingStore is a store that signals each time a read reaches it.
type notifyingStore struct {
	*apitest.Store
	reads chan struct{}
}

func (s notifyingStore) Barrier(context.Context, state.ReadMode) error {
	s.reads <- struct{}{}
	return nil
}

// Canceling the server's context ends blocking queries, so Shutdown can return.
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
		// Each call to Now advances the clock by 1 ms, which yields the latencies
		// below.
		Now: func() time.Time { now = now.Add(time.Millisecond); return now }})
	get(a, "/v1/kv/a")
	get(a, "/v1/kv/b")
	var m api.Metrics
	if err := json.Unmarshal([]byte(get(a, "/v1/agent/metrics")), &m); err != nil {
		t.Fatal(err)
	}
	wantLabels := map[string]string{"method": "GET", "path": "v1.kv._", "status": "404"}
	if !slices.ContainsFunc(m.Counters, func(c api.Sample) bool { return maps.Equal(c.Labels, wantLabels) && c.Count == 2 }) {
		t.Errorf("counters = %+v, want a count of 2 for KV requests with status 404", m.Counters)
	}
	want := `# TYPE consul_http_blocking_queries gauge
consul_http_blocking_queries 0
# TYPE consul_raft_applied_index gauge
consul_raft_applied_index 10
# TYPE consul_rpc_queries_blocking gauge
consul_rpc_queries_blocking 0
# TYPE consul_http_requests counter
consul_http_requests{method="GET",path="v1.agent.metrics",status="200"} 1
consul_http_requests{method="GET",path="v1.kv._",status="404"} 2
# TYPE consul_rpc_query counter
consul_rpc_query 2
# TYPE consul_rpc_request counter
consul_rpc_request 2
# TYPE consul_rpc_request_error counter
consul_rpc_request_error 0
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
	help := regexp.MustCompile(`# HELP .*\n`)
	if got := help.ReplaceAllString(get(a, "/v1/agent/metrics?format=prometheus"), ""); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	for accept, want := range map[string]string{
		"application/openmetrics-text;version=1.0.0,text/plain;version=0.0.4;q=0.5,*/*;q=0.1": "text/plain",
		"text/plain; version=0.0.4":                 "text/plain",
		"text/plain; charset=utf-8 ; Version=0.0.4": "text/plain",
		"application/json, text/plain, */*":         "application/json",
	} {
		r := httptest.NewRequest("GET", "/v1/agent/metrics", nil)
		r.Header.Set("Accept", accept)
		w := httptest.NewRecorder()
		a.ServeHTTP(w, r)
		if got := w.Header().Get("Content-Type"); !strings.HasPrefix(got, want) {
			t.Errorf("Accept: %s: got %s, want %s", accept, got, want)
		}
	}
}

// No request may cause a panic or an undocumented status code. Every error response
// must have a message, except the 404 for a missing key.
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
	documentedStatuses := []int{200, 301, 400, 401, 404, 405, 409, 413, 429, 500, 503}
	ctx, cancel := context.WithCancel(context.Background())
	cancel() // make blocking queries return immediately
	a := api.New(api.Config{Datacenter: "dc1", Store: apitest.NewStore(), Agent: &apitest.Agent{}})
	f.Fuzz(func(t *testing.T, method, target, body string) {
		r, err := http.NewRequestWithContext(ctx, method, "http://agent"+target, strings.NewReader(body))
		if err != nil {
			return // not a valid request
		}
		w := httptest.NewRecorder()
		a.ServeHTTP(w, r)
		if !slices.Contains(documentedStatuses, w.Code) {
			t.Errorf("%s %q: %d %s", method, target, w.Code, w.Body)
		}
		if w.Code >= 400 && w.Body.Len() == 0 && !strings.HasPrefix(r.URL.Path, "/v1/kv") {
			t.Errorf("%s %q: status %d with an empty body, want an error message", method, target, w.Code)
		}
	})
}
