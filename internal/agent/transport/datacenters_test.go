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

	"praetor/internal/agenttags"
	"praetor/internal/header"
	"praetor/internal/wan"
	"praetor/swim"
)

// newDatacentersWithDC2 returns a Datacenters that knows the given servers in dc2, and
// tries them in that order.
func newDatacentersWithDC2(t *testing.T, servers ...*fakeServer) *Datacenters {
	t.Helper()
	d := NewDatacenters(t.Context(), plainDialer, "dc1", "a server", 0, slog.New(slog.DiscardHandler))
	var members []swim.Member
	for _, s := range servers { // add one at a time: the newest is tried last
		m := s.member(s.Addr().String())
		m.Tags[agenttags.TagDatacenter] = "dc2"
		members = append(members, m)
		d.Update(members, func(string) time.Duration { return 0 })
	}
	return d
}

// If a server in the other datacenter does not respond, the next one is tried. However,
// a write is never sent twice, and the client is told that it may have been applied.
func TestRemoteWriteIsNotSentTwice(t *testing.T) {
	succeed := func(w http.ResponseWriter) { _, _ = io.WriteString(w, "true") }
	abort := func(http.ResponseWriter) { panic(http.ErrAbortHandler) }
	for _, test := range []struct {
		name, method          string
		closed                bool // close the first server's port
		wantFirst, wantSecond int32
		status                int
		text                  string
	}{
		{name: "unsent write is retried", method: "PUT", closed: true, wantSecond: 1, status: 200, text: "true"},
		{name: "sent write is not retried", method: "PUT", wantFirst: 1, status: 500, text: "the write may have been applied there"},
		{name: "read is retried", method: "GET", wantFirst: 1, wantSecond: 1, status: 200, text: "true"},
	} {
		t.Run(test.name, func(t *testing.T) {
			first, second := newFakeServer(t, abort), newFakeServer(t, succeed)
			d := newDatacentersWithDC2(t, first, second)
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
				t.Errorf("unexpected response %d %q", w.Code, w.Body)
			}
			if a, b := first.requests.Load(), second.requests.Load(); a != test.wantFirst || b != test.wantSecond {
				t.Errorf("the servers got %d and %d requests, want %d and %d", a, b, test.wantFirst, test.wantSecond)
			}
		})
	}
}

// The error must list each server with its port and the reason it was unreachable.
func TestUnreachableDatacenterErrorListsServers(t *testing.T) {
	first, second := newFakeServer(t, nil), newFakeServer(t, nil)
	d := newDatacentersWithDC2(t, first, second)
	first.Close()
	second.Close()
	req, _ := http.NewRequest("PUT", "/v1/kv/a", nil)
	_, err := d.Do("dc2", req)
	if err == nil || !strings.HasPrefix(err.Error(), "Remote DC has no server currently reachable") {
		t.Fatal(err)
	}
	for _, s := range []*fakeServer{first, second} {
		if !strings.Contains(err.Error(), s.Addr().String()+": connect: connection refused") {
			t.Errorf("error gives no cause for %v: %v", s.Addr(), err)
		}
	}
}

// A forwarded request must name the datacenter that it comes from. It must not carry
// the local cluster's ID in header.Cluster, because the remote server would reject it as
// meant for another cluster.
func TestForwardedRequestIdentifiesOrigin(t *testing.T) {
	var got http.Header
	s := newFakeServer(t, func(http.ResponseWriter) {})
	s.onRequest = func(r *http.Request) { got = r.Header }
	d := newDatacentersWithDC2(t, s)
	req, _ := http.NewRequest("GET", "/v1/kv/a", nil)
	req.Header.Set(header.Cluster, "c83de47a02c8fed7") // as set by a client agent in this datacenter
	if _, err := d.Do("dc2", req); err != nil || got.Get(header.Cluster) != "" || got.Get(header.FromDatacenter) != "dc1" {
		t.Errorf("Do() = %v with headers %v, want origin dc1 and no cluster header", err, got)
	}
	req.Header.Set(header.FromDatacenter, "dc3")
	if _, err := d.Do("dc2", req); !errors.As(err, new(*wan.LoopError)) || s.requests.Load() != 1 {
		t.Errorf("Do() on an already forwarded request = %v, want a LoopError", err)
	}
}
