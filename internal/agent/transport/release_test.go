package transport

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"praetor/internal/agent/trust"
	"praetor/internal/agenttags"
	"praetor/internal/lib/wire"
	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/internal/wan"
	"praetor/raft"
	"praetor/swim"
)

// checkPortIdle checks that a port without connections holds nothing.
func checkPortIdle(t *testing.T, p *Port) {
	t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.conns) > 0 || len(p.pending) > 0 || len(p.agentSlots) > 0 || p.busy.Load() != 0 {
		t.Errorf("an idle port has %d connections, %d handshakes, %d slots and %d busy requests",
			len(p.conns), len(p.pending), len(p.agentSlots), p.busy.Load())
	}
}

// checkSenderIdle checks that a sender without requests holds nothing.
func checkSenderIdle(t *testing.T, s *sender) {
	t.Helper()
	if n := s.prefetches.Load(); n != 0 {
		t.Errorf("an idle sender counts %d prefetches", n)
	}
	if p := s.transport.(*connections).current; p != nil {
		p.shortRequests.Wait()
		if n := len(p.http2.greetings) + len(p.uploads.greetings); n > 0 {
			t.Errorf("an idle sender lists %d preflights", n)
		}
	}
}

func TestPortReleasesConnectionsHoweverTheyEnd(t *testing.T) {
	hello := wire.AppendFrame([]byte{portPeer}, []byte("a"))
	for name, sent := range map[string][]byte{
		"nothing": nil, "unknown protocol": {'?'}, "mux": {portMux}, "mux, malformed": {portMux, 0, 0, 0, 1, 0},
		"HTTP/2": {portHTTP}, "HTTP/2, malformed": []byte("H" + strings.Repeat("x\r\n", 20)),
		"peer": hello, "peer, no hello": {portPeer}, "peer, malformed": wire.AppendFrame(hello, nil),
		"peer, panic": wire.AppendFrame(hello, server.AppendPeer(nil, server.PeerBody{Forward: &server.Forward{ID: 1}})),
		"bindings":    wire.AppendFrame([]byte{portBindings}, []byte("{}")), "bindings, malformed": {portBindings, 0, 0, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newHandoffListener(nil)
				receive := func(context.Context, raft.NodeID, server.PeerBody) error { panic("bug") }
				p := NewPort(l, 8, http.NotFoundHandler(), receive, slog.New(slog.DiscardHandler))
				p.SetGate(namedGate{})
				p.ServeBindings(func(m wan.Message) wan.Message { return m })
				go p.Run(t.Context())
				var conns []net.Conn
				for _, from := range strings.Fields(strings.Repeat("agent ", 10) + "server server") { // more than either limit
					near, far := net.Pipe()
					conns = append(conns, near)
					l.handOff(namedConn{far, from})
					go io.Copy(io.Discard, near)
					if sent != nil {
						go near.Write(sent)
					}
					synctest.Wait()
				}
				if sent != nil && sent[0] == portMux && len(sent) == 1 && len(p.agentSlots) != cap(p.agentSlots) {
					t.Errorf("%d slots are in use, want all: a rejected connection has none to release", len(p.agentSlots))
				}
				for _, c := range conns {
					c.Close()
				}
				time.Sleep(time.Minute)
				checkPortIdle(t, p)
			})
		})
	}
}

func TestInterruptedRequestsLeaveNothingBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 2, func(_ int, w http.ResponseWriter, r *http.Request) {
			switch r.URL.Path {
			case "/truncated":
				w.Write(make([]byte, 100_000))
				http.NewResponseController(w).Flush()
				panic(http.ErrAbortHandler)
			case "/hang":
				select {
				case <-r.Context().Done():
				case <-time.After(5 * time.Second):
				}
			}
		})
		for _, target := range []string{"/truncated", "/truncated?index=1", "/hang", "/hang?index=1", "/v1/txn"} {
			for _, method := range []string{"GET", "PUT"} {
				for _, timeout := range []time.Duration{time.Millisecond, time.Second} {
					ctx, cancel := context.WithTimeout(t.Context(), timeout)
					req, _ := http.NewRequestWithContext(ctx, method, "http://server"+target, nil)
					if resp, err := f.agent.RoundTrip(req); err == nil {
						resp.Body.Close()
					}
					cancel()
				}
			}
		}
		time.Sleep(time.Minute)
		f.expect("GET", "/", "", "200")
		f.expect("GET", "/?index=1", "", "200")
	})
}

// rotatingCredentials returns a function for Dialer.Credentials, and one that changes its result.
func rotatingCredentials() (current func() trust.Credentials, rotate func()) {
	var n atomic.Uint32
	return func() trust.Credentials { return credentialsOfKey(byte(n.Load())) }, func() { n.Add(1) }
}

func TestNewCredentialsReplaceConnectionsWithoutFailingRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 1, func(int, http.ResponseWriter, *http.Request) { time.Sleep(2 * drainCheckInterval) })
		current, rotate := rotatingCredentials()
		f.agent.transport.(*connections).dialer.Credentials = current
		var requests sync.WaitGroup
		for range 3 {
			rotate()
			requests.Go(func() { f.expect("PUT", "/v1/kv/a", "x", "200") })
			requests.Go(func() { f.expect("PUT", "/v1/txn", "x", "200") })
			requests.Go(func() { f.expect("PUT", "/v1/kv/a", strings.Repeat("x", 70_000), "200") })
			time.Sleep(time.Second)
		}
		requests.Wait()
		time.Sleep(2 * drainCheckInterval)
		if opened, open := f.handshakes.Load(), len(f.ports[0].agentSlots); opened != 9 || open != 3 {
			t.Errorf("%d connections were opened and %d are still open, want 9 and 3", opened, open)
		}
	})
}

func TestFinishedRemoteRequestsAreNotInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, _ := newUnresponsiveDC2(t)
		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		for _, ctx := range []context.Context{t.Context(), canceled} {
			for _, target := range []string{"/v1/kv/a", "/v1/kv/a?index=1&wait=1s"} {
				broken := httptest.NewRequestWithContext(ctx, "PUT", target, iotest.ErrReader(io.ErrUnexpectedEOF))
				broken.ContentLength = 10
				for _, req := range []*http.Request{httptest.NewRequestWithContext(ctx, "GET", target, nil), broken} {
					if _, err := d.Do("DC2", req); err == nil || d.traffic.get("dc2").inFlight.Load() != 0 {
						t.Errorf("%s %s: %v, with %d left in flight", req.Method, target, err, d.traffic.get("dc2").inFlight.Load())
					}
				}
			}
		}
		stats := d.traffic.get("dc2")
		stats.inFlight.Store(maxInFlight - 1)
		for _, want := range []error{nil, state.ErrBusy, state.ErrBusy} {
			if _, err := d.traffic.begin("dc2", false); !errors.Is(err, want) || stats.inFlight.Load() != maxInFlight {
				t.Errorf("begin() = %v with %d in flight, want %v with %d", err, stats.inFlight.Load(), want, maxInFlight)
			}
		}
		time.Sleep(time.Hour)
	})
}

func TestLostAtIsStartOfCurrentOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewServers(t.Context(), Dialer{}, "dc1", time.Second, slog.New(slog.DiscardHandler))
		set := func(st swim.State) {
			addr := netip.MustParseAddrPort("10.0.0.1:8301")
			s.SetMembers([]swim.Member{{Name: "a", State: st, Addr: addr, Tags: agenttags.ServerTags("dc1", "a", 8300)}})
		}
		set(swim.Dead) // replaced by the next update
		for i := range 2 {
			if set(swim.Alive); i == 0 {
				go s.Run(t.Context(), "client")
			}
			if time.Sleep(time.Second); !s.LostAt().IsZero() {
				t.Errorf("LostAt() = %v with a live server", s.LostAt())
			}
			s.Await(t.Context())
			start := time.Now()
			for range 2 {
				set(swim.Dead)
				if time.Sleep(time.Second); !s.LostAt().Equal(start) {
					t.Errorf("LostAt() = %v, want %v", s.LostAt(), start)
				}
			}
		}
	})
}
