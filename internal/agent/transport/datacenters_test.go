package transport

import (
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"praetor/internal/roster"
	"praetor/internal/wan"
	"praetor/swim"
)

// newDC2 returns a server's view of dc2, where these servers are. They are asked in
// this order.
func newDC2(t *testing.T, servers ...*fakeServer) *Datacenters {
	t.Helper()
	d := NewDatacenters(t.Context(), plainDialer, "dc1", "a server", 0, slog.New(slog.DiscardHandler))
	var members []swim.Member
	for _, s := range servers { // one by one: the newest is asked last
		m := s.member(s.Addr().String())
		m.Tags[roster.TagDatacenter] = "dc2"
		members = append(members, m)
		d.Update(members, func(string) time.Duration { return 0 })
	}
	return d
}

// If a server of the other datacenter does not answer, the next one is asked. But a
// change is not made twice, and the client hears of both.
func TestRemoteWriteIsNotSentTwice(t *testing.T) {
	succeed := func(w http.ResponseWriter) { _, _ = io.WriteString(w, "true") }
	abort := func(http.ResponseWriter) { panic(http.ErrAbortHandler) }
	for _, test := range []struct {
		name, method  string
		closed        bool // the first server's port
		first, second int32
		status        int
		text          string
	}{
		{name: "a write that was not sent", method: "PUT", closed: true, second: 1, status: 200, text: "true"},
		{name: "a write that was sent", method: "PUT", first: 1, status: 500, text: "the change may have been made there"},
		{name: "a read", method: "GET", first: 1, second: 1, status: 200, text: "true"},
	} {
		t.Run(test.name, func(t *testing.T) {
			first, second := newFakeServer(t, abort), newFakeServer(t, succeed)
			d := newDC2(t, first, second)
			if test.closed {
				first.Close()
			}
			h, err := d.Forward("DC2")
			if err != nil {
				t.Fatal(err)
			}
			w := httptest.NewRecorder()
			h.ServeHTTP(w, httptest.NewRequest(test.method, "/v1/kv/a?dc=dc2", strings.NewReader("x")))
			if w.Code != test.status || !strings.Contains(w.Body.String(), test.text) {
				t.Errorf("answered %d %q", w.Code, w.Body)
			}
			if a, b := first.requests.Load(), second.requests.Load(); a != test.first || b != test.second {
				t.Errorf("the servers were asked %d and %d times, want %d and %d", a, b, test.first, test.second)
			}
		})
	}
}

// The error must name each server with its port, and why it was not reached.
func TestUnreachableDatacenterErrorListsServers(t *testing.T) {
	first, second := newFakeServer(t, nil), newFakeServer(t, nil)
	d := newDC2(t, first, second)
	first.Close()
	second.Close()
	req, _ := http.NewRequest("PUT", "/v1/kv/a", nil)
	_, err := d.Do("dc2", req)
	if err == nil || !strings.HasPrefix(err.Error(), "Remote DC has no server currently reachable") {
		t.Fatal(err)
	}
	for _, s := range []*fakeServer{first, second} {
		if !strings.Contains(err.Error(), s.Addr().String()+": connect: connection refused") {
			t.Errorf("%v is not explained: %v", s.Addr(), err)
		}
	}
}

// A server over there refuses agents of other clusters, and agents that were sent to it
// by mistake. The request must not carry what would make it do so.
func TestForwardedRequestIdentifiesOrigin(t *testing.T) {
	var got http.Header
	s := newFakeServer(t, func(http.ResponseWriter) {})
	s.read = func(r *http.Request) { got = r.Header }
	d := newDC2(t, s)
	req, _ := http.NewRequest("GET", "/v1/kv/a", nil)
	req.Header.Set(headerCluster, "c83de47a02c8fed7") // a client agent of this datacenter
	if _, err := d.Do("dc2", req); err != nil || got.Get(headerCluster) != "" || got.Get(headerFrom) != "dc1" {
		t.Errorf("%v, arrived with %v", err, got)
	}
	req.Header.Set(headerFrom, "dc3")
	if _, err := d.Do("dc2", req); !errors.As(err, new(*wan.LoopError)) || s.requests.Load() != 1 {
		t.Errorf("forwarded for the second time: %v", err)
	}
}
