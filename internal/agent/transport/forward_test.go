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
	"praetor/internal/roster"
	"praetor/swim"
)

// answering is a server that answers each forwarded request with answer and
// counts them.
type answering struct {
	net.Listener
	asked  atomic.Int32
	read   func(r *http.Request) // nil: its body is dropped
	answer func(w http.ResponseWriter)
}

func newAnswering(t *testing.T, answer func(http.ResponseWriter)) *answering {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := &answering{Listener: l, answer: answer}
	go NewPort(l, 100, p, nil, slog.New(slog.DiscardHandler)).Run(t.Context())
	return p
}

// ServeHTTP implements http.Handler.
func (p *answering) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if p.read != nil {
		p.read(r)
	}
	_, _ = io.Copy(io.Discard, r.Body)
	p.asked.Add(1)
	p.answer(w)
}

// member returns the server as a member of the gossip pool.
func (p *answering) member(name string) swim.Member {
	at := netip.MustParseAddrPort(p.Addr().String())
	return swim.Member{Name: name, Addr: at, State: swim.Alive, Tags: map[string]string{
		roster.TagRole: roster.RoleServer, roster.TagDatacenter: "dc1", roster.TagPort: fmt.Sprint(at.Port())}}
}

// If a server does not answer, a client agent asks the next one. But it must
// not send a write again that the first server may have carried out.
func TestAWriteThatMayHaveArrivedIsNotSentAgain(t *testing.T) {
	well := func(w http.ResponseWriter) { _, _ = io.WriteString(w, "true") }
	dies := func(http.ResponseWriter) { panic(http.ErrAbortHandler) }
	for _, test := range []struct {
		method           string
		closed, answered bool  // the first server's port; the request
		first, second    int32 // how often each was asked
	}{
		{method: http.MethodPut, closed: true, answered: true, second: 1},
		{method: http.MethodPut, first: 1},
		{method: http.MethodDelete, first: 1},
		{method: http.MethodPost, first: 1},
		{method: http.MethodGet, answered: true, first: 1, second: 1},
	} {
		t.Run(fmt.Sprintf("%s, closed %t", test.method, test.closed), func(t *testing.T) {
			first, second := newAnswering(t, dies), newAnswering(t, well)
			r := NewServers(t.Context(), plain, "dc1", 0, slog.New(slog.DiscardHandler))
			r.update([]swim.Member{first.member("n1")}, "a client") // whom it uses it goes on using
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
			if (err == nil) != test.answered {
				t.Errorf("answered: %t, want %t (%v)", err == nil, test.answered, err)
			}
			if a, b := first.asked.Load(), second.asked.Load(); a != test.first || b != test.second {
				t.Errorf("the servers were asked %d and %d times, want %d and %d", a, b, test.first, test.second)
			}
		})
	}
}

// Short and long requests use different protocols. Users must not notice any
// difference: the server gets the whole request once, and the client gets the
// answer.
func TestRequestsOfAnyLengthArrive(t *testing.T) {
	long := strings.Repeat("x", mux.MaxAnswer+1)
	for _, test := range []struct {
		name, method, target, body string
		answer                     string
		asked                      int32
		fails                      bool
	}{
		{name: "short", method: "PUT", target: "/v1/kv/a", body: "x", answer: "true", asked: 1},
		{name: "a long body", method: "PUT", target: "/v1/kv/a", body: long, answer: "true", asked: 1},
		{name: "a long answer", method: "GET", target: "/v1/kv/a", answer: long, asked: 2},
		{name: "a long answer to a write", method: "PUT", target: "/v1/kv/a", answer: long, asked: 1, fails: true}, // once is enough
		{name: "a long answer to a blocking query", method: "GET", target: "/v1/kv/a?index=1", answer: long, asked: 1},
		{name: "a long answer to a transaction", method: "PUT", target: "/v1/txn", body: "x", answer: long, asked: 1},
	} {
		t.Run(test.name, func(t *testing.T) {
			var got []byte
			s := newAnswering(t, nil)
			s.answer = func(w http.ResponseWriter) { _, _ = io.WriteString(w, test.answer) }
			s.read = func(r *http.Request) { got, _ = io.ReadAll(r.Body) }
			r := NewServers(t.Context(), plain, "dc1", 0, slog.New(slog.DiscardHandler))
			r.update([]swim.Member{s.member("n1")}, "a client")
			w := httptest.NewRecorder()
			r.Proxy().ServeHTTP(w, httptest.NewRequest(test.method, test.target, strings.NewReader(test.body)))
			if failed := w.Code == http.StatusInternalServerError; failed != test.fails || !failed && w.Body.String() != test.answer {
				t.Errorf("answered %d with %d bytes, want %d; fails: %t", w.Code, w.Body.Len(), len(test.answer), test.fails)
			}
			if string(got) != test.body || s.asked.Load() != test.asked {
				t.Errorf("asked %d times, at last with a body of %d bytes; want %d, %d", s.asked.Load(), len(got), test.asked, len(test.body))
			}
		})
	}
}

// If an attempt fails after the body was read, the next attempt must send the
// whole body again.
func TestAWriteIsSentWholeToTheNextServer(t *testing.T) {
	first, second := newAnswering(t, nil), newAnswering(t, func(http.ResponseWriter) {})
	first.Close()
	var got []byte
	second.read = func(r *http.Request) { got, _ = io.ReadAll(r.Body) }
	r := NewServers(t.Context(), plain, "dc1", 0, slog.New(slog.DiscardHandler))
	r.update([]swim.Member{first.member("n1")}, "a client")
	r.update([]swim.Member{first.member("n1"), second.member("n2")}, "a client")
	w := httptest.NewRecorder()
	r.Proxy().ServeHTTP(w, httptest.NewRequest("PUT", "/v1/kv/a", strings.NewReader("whole")))
	if w.Code != http.StatusOK || string(got) != "whole" {
		t.Errorf("answered %d, the server got %q", w.Code, got)
	}
}
