package transport

import (
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"

	"praetor/internal/agent/transport/mux"
	"praetor/internal/agenttags"
	"praetor/swim"
)

// fakeServer is a server that counts forwarded requests and calls respond for each.
type fakeServer struct {
	net.Listener
	requests  atomic.Int32
	onRequest func(r *http.Request) // optional; the remaining body is discarded
	respond   func(w http.ResponseWriter)
}

func newFakeServer(t *testing.T, respond func(http.ResponseWriter)) *fakeServer {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &fakeServer{Listener: l, respond: respond}
	go NewPort(l, 100, s, nil, slog.New(slog.DiscardHandler)).Run(t.Context())
	return s
}

// ServeHTTP implements http.Handler.
func (s *fakeServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if s.onRequest != nil {
		s.onRequest(r)
	}
	_, _ = io.Copy(io.Discard, r.Body)
	s.requests.Add(1)
	s.respond(w)
}

// member returns the server as a member of the gossip pool.
func (s *fakeServer) member(name string) swim.Member {
	addr := netip.MustParseAddrPort(s.Addr().String())
	return swim.Member{Name: name, Addr: addr, State: swim.Alive, Tags: map[string]string{
		agenttags.TagRole: agenttags.RoleServer, agenttags.TagDatacenter: "dc1", agenttags.TagPort: fmt.Sprint(addr.Port())}}
}

// If a server does not respond, a client agent tries the next one. However, it must not
// resend a write that the first server may have applied.
func TestPossiblyAppliedWriteIsNotResent(t *testing.T) {
	succeed := func(w http.ResponseWriter) { _, _ = io.WriteString(w, "true") }
	abort := func(http.ResponseWriter) { panic(http.ErrAbortHandler) }
	for _, test := range []struct {
		method                string
		closed, wantResponse  bool  // closed: close the first server's port
		wantFirst, wantSecond int32 // requests expected on each server
	}{
		{method: http.MethodPut, closed: true, wantResponse: true, wantSecond: 1},
		{method: http.MethodPut, wantFirst: 1},
		{method: http.MethodDelete, wantFirst: 1},
		{method: http.MethodPost, wantFirst: 1},
		{method: http.MethodGet, wantResponse: true, wantFirst: 1, wantSecond: 1},
	} {
		t.Run(fmt.Sprintf("%s, closed %t", test.method, test.closed), func(t *testing.T) {
			first, second := newFakeServer(t, abort), newFakeServer(t, succeed)
			r := NewServers(t.Context(), plainDialer, "dc1", 0, slog.New(slog.DiscardHandler))
			r.update([]swim.Member{first.member("n1")}, "a client") // the agent sticks with the first server it knows
			r.update([]swim.Member{first.member("n1"), second.member("n2")}, "a client")
			if test.closed {
				first.Close()
			}
			req, err := http.NewRequestWithContext(t.Context(), test.method, "http://server/v1/kv/a", strings.NewReader("x"))
			if err != nil {
				t.Fatal(err)
			}
			resp, err := r.RoundTrip(req)
			if err == nil {
				resp.Body.Close()
			}
			if (err == nil) != test.wantResponse {
				t.Errorf("got a response: %t, want %t (%v)", err == nil, test.wantResponse, err)
			}
			if a, b := first.requests.Load(), second.requests.Load(); a != test.wantFirst || b != test.wantSecond {
				t.Errorf("the servers got %d and %d requests, want %d and %d", a, b, test.wantFirst, test.wantSecond)
			}
		})
	}
}

// Short and long requests use different protocols, which must be invisible to users:
// the server gets the whole request once, and the client gets the response.
func TestRequestsOfAnyLengthArrive(t *testing.T) {
	long := strings.Repeat("x", mux.MaxResponse+1)
	for _, test := range []struct {
		name, method, target, body string
		response                   string
		requests                   int32
		fails                      bool
	}{
		{name: "short", method: "PUT", target: "/v1/kv/a", body: "x", response: "true", requests: 1},
		{name: "long body", method: "PUT", target: "/v1/kv/a", body: long, response: "true", requests: 1},
		{name: "long response", method: "GET", target: "/v1/kv/a", response: long, requests: 2},
		// a write is not retried
		{name: "long response to a write", method: "PUT", target: "/v1/kv/a", response: long, requests: 1, fails: true},
		{name: "long response to a blocking query", method: "GET", target: "/v1/kv/a?index=1", response: long, requests: 1},
		{name: "long response to a transaction", method: "PUT", target: "/v1/txn", body: "x", response: long, requests: 1},
	} {
		t.Run(test.name, func(t *testing.T) {
			var got []byte
			s := newFakeServer(t, nil)
			s.respond = func(w http.ResponseWriter) { _, _ = io.WriteString(w, test.response) }
			s.onRequest = func(r *http.Request) { got, _ = io.ReadAll(r.Body) }
			r := NewServers(t.Context(), plainDialer, "dc1", 0, slog.New(slog.DiscardHandler))
			r.update([]swim.Member{s.member("n1")}, "a client")
			w := httptest.NewRecorder()
			r.Proxy().ServeHTTP(w, httptest.NewRequest(test.method, test.target, strings.NewReader(test.body)))
			if failed := w.Code == http.StatusInternalServerError; failed != test.fails || !failed && w.Body.String() != test.response {
				t.Errorf("got status %d with %d bytes, want %d bytes (want failure: %t)",
					w.Code, w.Body.Len(), len(test.response), test.fails)
			}
			if string(got) != test.body || s.requests.Load() != test.requests {
				t.Errorf("got %d requests, the last with a %d-byte body; want %d and %d",
					s.requests.Load(), len(got), test.requests, len(test.body))
			}
		})
	}
}

// If an attempt fails after the body was read, the next attempt must send the
// whole body again.
func TestRetrySendsWholeBody(t *testing.T) {
	first, second := newFakeServer(t, nil), newFakeServer(t, func(http.ResponseWriter) {})
	first.Close()
	var got []byte
	second.onRequest = func(r *http.Request) { got, _ = io.ReadAll(r.Body) }
	r := NewServers(t.Context(), plainDialer, "dc1", 0, slog.New(slog.DiscardHandler))
	r.update([]swim.Member{first.member("n1")}, "a client")
	r.update([]swim.Member{first.member("n1"), second.member("n2")}, "a client")
	w := httptest.NewRecorder()
	r.Proxy().ServeHTTP(w, httptest.NewRequest("PUT", "/v1/kv/a", strings.NewReader("whole")))
	if w.Code != http.StatusOK || string(got) != "whole" {
		t.Errorf("got status %d and the server read %q, want 200 and the whole body", w.Code, got)
	}
}
