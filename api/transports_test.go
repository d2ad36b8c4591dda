package api_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"praetor/api"
	"praetor/api/apitest"
	"praetor/internal/agent/transport"
	"praetor/internal/agenttags"
	"praetor/internal/lib/network"
	"praetor/internal/lib/progress"
	"praetor/swim"
)

// A connector starts a server for h. It returns a handler that sends each request to that
// server and copies the response.
type connector func(t *testing.T, h http.Handler) http.Handler

// transports lists the ways in which a request can reach the API. None may change the
// response.
var transports = map[string]connector{
	"direct":           func(_ *testing.T, h http.Handler) http.Handler { return h },
	"HTTP1.1":          http1{version: "1.1"}.connect,
	"HTTP1.0":          http1{version: "1.0"}.connect,
	"half-closed":      http1{version: "1.1", halfClose: true}.connect,
	"half-closed-Unix": http1{version: "1.1", halfClose: true, unix: true}.connect,
	"HTTP2":            connectHTTP2,
	"forwarded": func(t *testing.T, h http.Handler) http.Handler {
		return http1{version: "1.0", halfClose: true}.connect(t, forwardTo(t, h))
	},
	"forwarded-HTTP2": func(t *testing.T, h http.Handler) http.Handler { return connectHTTP2(t, forwardTo(t, h)) },
}

// http1 describes a client that opens one connection for each request.
type http1 struct {
	version              string
	halfClose, tls, unix bool
}

func (o http1) connect(t *testing.T, h http.Handler) http.Handler {
	s := newTestServer(t, h)
	if o.unix {
		dir, err := os.MkdirTemp("", "") // t.TempDir may be too long for a socket
		must(t, err)
		t.Cleanup(func() { os.RemoveAll(dir) })
		s.Listener.Close()
		s.Listener, err = net.Listen("unix", filepath.Join(dir, "s"))
		must(t, err)
	}
	if o.tls {
		s.StartTLS()
	} else {
		s.Start()
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c, err := net.Dial(s.Listener.Addr().Network(), s.Listener.Addr().String())
		must(t, err)
		defer c.Close()
		if o.tls {
			config := s.Client().Transport.(*http.Transport).TLSClientConfig.Clone()
			config.ServerName = "example.com"
			c = tls.Client(c, config)
		}
		var b strings.Builder
		fmt.Fprintf(&b, "%s %s HTTP/%s\r\nHost: x\r\nContent-Length: %d\r\n", r.Method, r.RequestURI, o.version, r.ContentLength)
		r.Header.Write(&b)
		io.Copy(&b, io.MultiReader(strings.NewReader("\r\n"), r.Body))
		_, err = io.WriteString(c, b.String())
		must(t, err)
		if o.halfClose {
			must(t, c.(interface{ CloseWrite() error }).CloseWrite())
		}
		resp, err := http.ReadResponse(bufio.NewReader(c), r)
		must(t, err)
		copyResponse(t, w, resp)
	})
}

func connectHTTP2(t *testing.T, h http.Handler) http.Handler {
	s := newTestServer(t, h)
	s.EnableHTTP2 = true
	s.StartTLS()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.URL.Scheme, r.URL.Host = "https", s.Listener.Addr().String()
		resp, err := s.Client().Transport.RoundTrip(r)
		must(t, err)
		if resp.ProtoMajor != 2 {
			t.Errorf("got %s, want HTTP/2", resp.Proto)
		}
		copyResponse(t, w, resp)
	})
}

// forwardTo serves h on a server port, and returns a client agent's proxy for it.
func forwardTo(t *testing.T, h http.Handler) http.Handler {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	log := slog.New(slog.DiscardHandler)
	go transport.NewPort(l, 100, h, nil, log).Run(t.Context())
	plain := func(c net.Conn, _ netip.AddrPort, protocol byte) (net.Conn, error) {
		_, err := c.Write([]byte{protocol})
		return c, err
	}
	servers := transport.NewServers(t.Context(), transport.Dialer{Network: network.System, Handshake: plain}, "dc1", 0, log)
	addr := l.Addr().(*net.TCPAddr)
	servers.SetMembers([]swim.Member{{State: swim.Alive, Addr: addr.AddrPort(), Tags: agenttags.ServerTags("dc1", "1", addr.Port)}})
	go servers.Run(t.Context(), "client")
	servers.Await(t.Context())
	return servers.Proxy()
}

func newTestServer(t *testing.T, h http.Handler) *httptest.Server {
	s := httptest.NewUnstartedServer(nil)
	s.Config = api.NewServer(t.Context(), h)
	t.Cleanup(s.Close)
	return s
}

func copyResponse(t *testing.T, w http.ResponseWriter, resp *http.Response) {
	defer resp.Body.Close()
	maps.Copy(w.Header(), resp.Header)
	w.WriteHeader(resp.StatusCode)
	_, err := io.Copy(w, resp.Body)
	must(t, err)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// lateRegisteringAgent registers a service only after the client has stopped sending.
type lateRegisteringAgent struct {
	*apitest.Agent
	hangups chan context.Context
}

func (a lateRegisteringAgent) RegisterService(ctx context.Context, _ api.ServiceDefinition, _ bool) error {
	<-(<-a.hangups).Done()
	return ctx.Err()
}

func TestHalfClosedClientGetsResponse(t *testing.T) {
	for _, client := range []http1{{}, {tls: true}, {unix: true}} {
		client.version, client.halfClose = "1.1", true
		store, agent := apitest.NewStore(), lateRegisteringAgent{&apitest.Agent{}, make(chan context.Context, 2)}
		a := api.New(api.Config{Datacenter: "dc1", Store: store, Agent: agent})
		front := client.connect(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			agent.hangups <- progress.UntilHangup(w, r)
			a.ServeHTTP(w, r)
		}))
		w := httptest.NewRecorder()
		front.ServeHTTP(w, httptest.NewRequest("PUT", "/v1/agent/service/register", strings.NewReader(`{"Name":"web"}`)))
		if w.Code != http.StatusOK {
			t.Errorf("%+v: a write got %d %s", client, w.Code, w.Body)
		}
		if got := get(front, fmt.Sprint("/v1/kv/a?raw&index=", store.Put("a", "value"))); got != "value" {
			t.Errorf("%+v: a blocking query got %q, want the current value", client, got)
		}
	}
}

// A cached query for an index that the cache has not seen waits on a server.
func TestHalfClosedQueryBeyondCacheGetsResponse(t *testing.T) {
	a := api.New(api.Config{Datacenter: "dc1", Agent: &apitest.Agent{}, Context: t.Context(),
		Forward: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Query().Has("index") {
				<-r.Context().Done()
			}
			w.Header().Set("X-Consul-Index", "7")
			io.WriteString(w, "current")
		})})
	if got := get(transports["half-closed"](t, a), "/v1/catalog/services?cached&index=8"); got != "current" {
		t.Errorf("got %q, want the current result", got)
	}
}
