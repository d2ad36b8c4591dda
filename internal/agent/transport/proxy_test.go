package transport

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"praetor/api"
	"praetor/internal/agent/transport/mux"
	"praetor/internal/agenttags"
	"praetor/internal/header"
	"praetor/swim"
)

// startProxy starts an HTTP server that forwards to a backend with handler h, as a
// client agent does. Its requests are canceled when ctx is done.
func startProxy(t *testing.T, ctx context.Context, h http.HandlerFunc) *httptest.Server {
	t.Helper()
	backend := httptest.NewServer(h)
	t.Cleanup(backend.Close)
	r := NewServers(t.Context(), plainDialer, "dc1", 0, slog.New(slog.DiscardHandler))
	tr := &http.Transport{}
	t.Cleanup(tr.CloseIdleConnections)
	r.transport = tr
	addr := netip.MustParseAddrPort(backend.Listener.Addr().String())
	r.update([]swim.Member{
		{State: swim.Alive, Addr: netip.AddrPortFrom(addr.Addr(), 1), Tags: agenttags.ServerTags("dc1", "1", int(addr.Port()))},
	}, "client")
	front := httptest.NewUnstartedServer(r.Proxy())
	front.Config = api.NewServer(ctx, r.Proxy())
	front.Start()
	t.Cleanup(front.Close)
	return front
}

// An interrupted request must not look like a success. A client would mistake an empty
// response with status 200 for a successful write or an empty value.
func TestInterruptedRequestIsNotSuccess(t *testing.T) {
	for _, method := range []string{"GET", "PUT"} {
		t.Run("the agent stops during a "+method, func(t *testing.T) {
			ctx, stop := context.WithCancel(t.Context())
			received := make(chan struct{})
			s := startProxy(t, ctx, func(_ http.ResponseWriter, r *http.Request) {
				close(received)
				<-r.Context().Done()
			})
			go func() { <-received; stop() }()
			req, _ := http.NewRequest(method, s.URL+"/v1/kv/a?index=7", nil)
			resp, err := http.DefaultClient.Do(req)
			if err != nil {
				t.Fatal(err)
			}
			defer resp.Body.Close()
			if resp.StatusCode != http.StatusInternalServerError {
				t.Errorf("got %s, want 500", resp.Status)
			}
		})
	}
	t.Run("the body is truncated", func(t *testing.T) {
		s := startProxy(t, t.Context(), func(w http.ResponseWriter, r *http.Request) { _, _ = io.ReadAll(r.Body) })
		for _, path := range []string{"/v1/kv/a", "/v1/txn"} { // one request for each protocol
			c, err := net.Dial("tcp", s.Listener.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			fmt.Fprintf(c, "PUT %s HTTP/1.1\r\nHost: a\r\nContent-Length: 100\r\nConnection: close\r\n\r\nhalf", path)
			c.(*net.TCPConn).CloseWrite()
			resp, _ := io.ReadAll(c)
			c.Close()
			if !strings.HasPrefix(string(resp), "HTTP/1.1 400") {
				t.Errorf("%s: got %q, want status 400", path, resp)
			}
		}
	})
}

// The net/http reverse proxy drops query parameters that it cannot parse, which could
// turn a conditional write into an unconditional one.
func TestMalformedQueryReachesServer(t *testing.T) {
	got := make(chan string, 1)
	s := startProxy(t, t.Context(), func(_ http.ResponseWriter, r *http.Request) { got <- r.URL.RawQuery })
	for _, query := range []string{"cas=0;", "cas=0%", "filter=Service.Port==1;"} {
		req, _ := http.NewRequest("PUT", s.URL+"/v1/kv/a", nil)
		req.URL.RawQuery = query
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if q := <-got; q != query {
			t.Errorf("query %q arrived as %q", query, q)
		}
	}
}

func TestProxyOmitsHopByHopHeaders(t *testing.T) {
	got := make(chan *http.Request, 1)
	s := startProxy(t, t.Context(), func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		got <- r
		w.Header().Set("Connection", "keep-alive")
		w.Header()["Warning"] = []string{"a", "b"}
	})
	for _, size := range []int{0, 1, mux.MaxBody + 1} {
		req, _ := http.NewRequest("PUT", s.URL+"/v1/kv/a", strings.NewReader(strings.Repeat("x", size)))
		req.Header = http.Header{
			"Connection": {"close, x-private"}, "X-Private": {"1"}, "Keep-Alive": {"1"},
			"X-Forwarded-For": {"192.0.2.1"}, header.NoHold: {"1"}, "X-Consul-Token": {"secret"},
		}
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		r := <-got
		for name := range req.Header {
			if arrived := r.Header[name] != nil; arrived != (name == "X-Consul-Token") {
				t.Errorf("%d bytes: header %s arrived: %v", size, name, arrived)
			}
		}
		if r.Close || r.ContentLength != int64(size) {
			t.Errorf("%d bytes: the server got Close %v and length %d", size, r.Close, r.ContentLength)
		}
		if len(resp.Header["Warning"]) != 2 || resp.Header.Get("Connection") == "keep-alive" {
			t.Errorf("%d bytes: response headers %v", size, resp.Header)
		}
	}
}

// A response that breaks off must not look complete to the client.
func TestProxyAbortsTruncatedResponse(t *testing.T) {
	s := startProxy(t, t.Context(), func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "half")
		_ = http.NewResponseController(w).Flush()
		panic(http.ErrAbortHandler)
	})
	resp, err := http.Get(s.URL + "/v1/snapshot")
	if err == nil {
		defer resp.Body.Close()
		_, err = io.ReadAll(resp.Body)
	}
	if err == nil {
		t.Error("the response looks complete")
	}
}
