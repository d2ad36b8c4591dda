package transport

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"praetor/api"
	"praetor/internal/agent/transport/mux"
	"praetor/internal/agenttags"
	"praetor/internal/lib/network/memnet"
	"praetor/internal/server"
	"praetor/raft"
	"praetor/swim"
)

var (
	nearAddr = netip.MustParseAddr("10.0.0.1")
	farPort  = netip.MustParseAddrPort("10.0.0.2:8300")
)

// A linkedServer is a server port on an in-memory network, and an agent that forwards to it.
type linkedServer struct {
	net      *memnet.Net
	near     *memnet.Host
	far      *memnet.Host
	dialer   Dialer
	proxy    http.Handler
	received chan server.PeerBody
}

// newLinkedServer serves h on the far side. The near side is a client agent or, if
// remote is set, a server of another datacenter.
func newLinkedServer(t *testing.T, remote bool, h http.HandlerFunc) *linkedServer {
	s := &linkedServer{net: memnet.New(1), received: make(chan server.PeerBody, 16)}
	s.near, s.far = s.net.Boot(nearAddr), s.net.Boot(farPort.Addr())
	t.Cleanup(func() { s.near.Kill(); s.far.Kill(); time.Sleep(time.Hour) })
	s.dialer = Dialer{Network: s.near, Handshake: handshakePlain}
	l, err := s.far.Listen("tcp", farPort.String())
	if err != nil {
		t.Fatal(err)
	}
	log := slog.New(slog.DiscardHandler)
	receive := func(_ context.Context, _ raft.NodeID, b server.PeerBody) error { s.received <- b; return nil }
	go NewPort(l, 100, h, receive, log).Run(t.Context())
	if remote {
		d := newDatacentersWithDC2(t)
		d.transport = newConnections(t.Context(), s.dialer)
		d.Update([]swim.Member{dc2Server(farPort.String())}, func(string) time.Duration { return 0 })
		s.proxy = proxy(datacenterTransport{d, "dc2"})
		return s
	}
	servers := NewServers(t.Context(), s.dialer, "dc1", 0, log)
	servers.update([]swim.Member{{State: swim.Alive, Addr: farPort, Tags: agenttags.ServerTags("dc1", "1", 8300)}}, "client")
	s.proxy = servers.Proxy()
	return s
}

// slow limits each direction to 400 kbit/s.
func (s *linkedServer) slow() {
	s.net.AddRule(memnet.Rule{From: nearAddr, Bandwidth: 50_000})
	s.net.AddRule(memnet.Rule{To: nearAddr, Bandwidth: 50_000, Buffer: 256 << 10})
}

// transfer sends up bytes to serveSizes, and expects down bytes in return.
func (s *linkedServer) transfer(t *testing.T, method, path string, up, down int) {
	w := httptest.NewRecorder()
	s.proxy.ServeHTTP(w, httptest.NewRequest(method, fmt.Sprintf("%s?size=%d", path, down), bytes.NewReader(make([]byte, up))))
	if w.Code != http.StatusOK || w.Body.Len() != down || w.Header().Get("Received") != strconv.Itoa(up) {
		t.Errorf("%s %s with %d bytes: status %d and %d bytes, want %d: %.200q", method, path, up, w.Code, w.Body.Len(), down, w.Body)
	}
}

// serveSizes reports the length of the request's body and responds with ?size bytes.
func serveSizes(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/v1/late" {
		time.Sleep(15 * time.Second)
	}
	n, _ := io.Copy(io.Discard, r.Body)
	size, _ := strconv.Atoi(r.URL.Query().Get("size"))
	w.Header().Set("Received", fmt.Sprint(n))
	w.Header().Set("Content-Length", fmt.Sprint(size))
	w.Write(make([]byte, size))
}

func forBothHops(t *testing.T, f func(t *testing.T, remote bool)) {
	for name, remote := range map[string]bool{"client agent": false, "other datacenter": true} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { f(t, remote) }) })
	}
}

func TestLargeTransfersCrossSlowLink(t *testing.T) {
	forBothHops(t, func(t *testing.T, remote bool) {
		s := newLinkedServer(t, remote, serveSizes)
		s.slow()
		s.transfer(t, "GET", "/v1/kv/a", 0, 700_000)
		s.transfer(t, "GET", "/v1/kv/with-body", 10, 700_000)
		s.transfer(t, "PUT", "/v1/kv/a", 1<<20, 4)
		s.transfer(t, "PUT", "/v1/other", 4<<20, 4)     // longer than the timeout across datacenters
		s.transfer(t, "PUT", "/v1/late", 1<<20, 4)      // the server is silent while a PING is queued
		s.transfer(t, "GET", "/v1/snapshot", 0, 20<<20) // seven minutes
	})
}

// Older servers send frames of up to 1 MiB for reads too. While those arrive, the server
// must not consider the client idle.
func TestLargeFramesCrossSlowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newLinkedServer(t, false, serveSizes)
		s.slow()
		var wg sync.WaitGroup
		for range 4 {
			wg.Go(func() { s.transfer(t, "PUT", "/v1/kv/a", 1, mux.MaxResponse-1000) })
		}
		wg.Wait()
	})
}

func TestLargeTransfersDoNotDelaySmallOnes(t *testing.T) {
	forBothHops(t, func(t *testing.T, remote bool) {
		s := newLinkedServer(t, remote, serveSizes)
		s.slow()
		var wg sync.WaitGroup
		defer wg.Wait()
		for range 4 {
			wg.Go(func() { s.transfer(t, "GET", "/v1/kv/large", 0, 700_000) })
			wg.Go(func() { s.transfer(t, "PUT", "/v1/kv/large", 500_000, 4) })
		}
		for range 20 {
			time.Sleep(time.Second)
			start := time.Now()
			s.transfer(t, "PUT", "/v1/kv/small", 1, 4)
			if took := time.Since(start); took > 500*time.Millisecond {
				t.Fatalf("a small write took %v", took)
			}
		}
	})
}

// A router's queue, once a large transfer has filled it, delays the other connection too.
func TestQueueingDelayAfterLargeTransferBreaksNoConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newLinkedServer(t, false, serveSizes)
		s.slow()
		s.transfer(t, "GET", "/v1/kv/large", 0, 700_000)
		time.AfterFunc(20*time.Second, s.net.AddRule(memnet.Rule{To: nearAddr, Delay: 15 * time.Second})) // until it drains
		var wg sync.WaitGroup
		defer wg.Wait()
		wg.Go(func() { s.transfer(t, "PUT", "/v1/kv/large", mux.MaxBody+1, 4) }) // needs a new connection
		s.transfer(t, "PUT", "/v1/kv/small", 1, 4)
	})
}

func TestLargeTransfersOnFastLinkDoNotDelayDetectionOfSilentServer(t *testing.T) {
	for _, size := range []int{1, 400_000} {
		synctest.Test(t, func(t *testing.T) {
			s := newLinkedServer(t, false, serveSizes)
			s.transfer(t, "PUT", "/v1/kv/small", 1, 4)
			s.transfer(t, "GET", "/v1/kv/large", 0, 700_000)
			s.transfer(t, "PUT", "/v1/kv/large", 400_000, 4)
			s.far.PowerOff()
			w, start := httptest.NewRecorder(), time.Now()
			s.proxy.ServeHTTP(w, httptest.NewRequest("PUT", "/v1/kv/a", bytes.NewReader(make([]byte, size))))
			if took := time.Since(start); w.Code != http.StatusInternalServerError || took > 11*time.Second {
				t.Errorf("%d bytes: status %d after %v, want 500 within 11 s", size, w.Code, took)
			}
		})
	}
}

// The client may already have sent a newer write.
func TestAbandonedWriteIsNotSentLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newLinkedServer(t, false, func(_ http.ResponseWriter, r *http.Request) {
			if r.Method == "PUT" {
				t.Error("the write arrived")
			}
		})
		servers := NewServers(t.Context(), s.dialer, "dc1", 7*time.Second, slog.New(slog.DiscardHandler))
		serveAt := func(port int) {
			servers.update([]swim.Member{{State: swim.Alive, Addr: farPort, Tags: agenttags.ServerTags("dc1", "1", port)}}, "client")
		}
		serveAt(1) // refuses connections
		time.AfterFunc(2*time.Second, func() { serveAt(8300) })
		s.proxy = servers.Proxy()
		if got := s.exchange(t, writeRequest); !strings.Contains(got, "No cluster leader") {
			t.Errorf("got %q, want the error for no leader", got)
		}
	})
}

func TestLargeReadIsComputedTwiceOnlyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var protocols []int
		size := 0
		s := newLinkedServer(t, false, func(w http.ResponseWriter, r *http.Request) {
			protocols = append(protocols, r.ProtoMajor) // 1 for a frame
			w.Write(make([]byte, size))
		})
		for _, size = range []int{mux.MaxRead - 100, mux.MaxRead, mux.MaxRead, 10, 10} {
			s.proxy.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", "/v1/kv/a", nil))
		}
		if got, want := fmt.Sprint(protocols), "[1 1 2 2 2 1]"; got != want {
			t.Errorf("protocols = %s, want %s", got, want)
		}
	})
}

func TestBlockingQueryDetectsSilentServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newLinkedServer(t, false, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
		const alive = 3*time.Minute + time.Second
		time.AfterFunc(alive, s.far.PowerOff)
		w, start := httptest.NewRecorder(), time.Now()
		s.proxy.ServeHTTP(w, httptest.NewRequest("GET", "/v1/kv/a?index=7", nil))
		if took := time.Since(start) - alive; w.Code != http.StatusInternalServerError || took < 0 || took > 11*time.Second {
			t.Errorf("status %d, %v after the server stopped; want 500 within 11 s", w.Code, took)
		}
	})
}

func TestRaftMessagesCrossSlowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newLinkedServer(t, false, nil)
		s.net.AddRule(memnet.Rule{From: nearAddr, Bandwidth: 50_000, Buffer: 64 << 10})
		links := NewLinks(t.Context(), s.dialer, "near", func(server.PeerMessage) {}, func(raft.NodeID) {})
		m := raft.Message{From: "near", To: "far", Cluster: 1, Term: 1, Body: raft.AppendRequest{
			Entries: []raft.Entry{{Index: 1, Term: 1, Data: make([]byte, 1<<20)}},
		}}
		for range 3 {
			links.Send(server.PeerMessage{To: "far", Addr: farPort, Body: server.PeerBody{Raft: &m}})
		}
		time.Sleep(70 * time.Second)
		if n := len(s.received); n != 3 {
			t.Errorf("%d messages arrived, want 3", n)
		}
	})
}

func TestPanicOnServerPortEndsOnlyItsRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newLinkedServer(t, false, func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodDelete {
				panic("injected panic")
			}
			serveSizes(w, r)
		})
		var wg sync.WaitGroup
		defer wg.Wait()
		wg.Go(func() { s.transfer(t, "PUT", "/v1/late", 1, 4) })
		wg.Go(func() { s.transfer(t, "PUT", "/v1/late", mux.MaxBody+1, 4) })
		time.Sleep(time.Second)
		for _, path := range []string{"/v1/kv/a", "/v1/txn"} { // one for each protocol
			w := httptest.NewRecorder()
			if s.proxy.ServeHTTP(w, httptest.NewRequest("DELETE", path, nil)); w.Code != http.StatusInternalServerError {
				t.Errorf("%s: status %d, want 500", path, w.Code)
			}
		}
	})
}

// exchange sends raw requests to the proxy, closes the sending side after a second, and
// returns all that it receives.
func (s *linkedServer) exchange(t *testing.T, request string) string {
	l, err := s.near.Listen("tcp", nearAddr.String()+":8500")
	if err != nil {
		t.Fatal(err)
	}
	front := api.NewServer(t.Context(), s.proxy)
	defer front.Close()
	go front.Serve(l)
	c, err := s.near.DialContext(t.Context(), "tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	io.WriteString(c, request)
	time.Sleep(time.Second)
	c.(interface{ CloseWrite() error }).CloseWrite()
	b, _ := io.ReadAll(c)
	return string(b)
}

func TestHalfClosedRequestsAreForwarded(t *testing.T) {
	forBothHops(t, func(t *testing.T, remote bool) {
		var running atomic.Int32
		s := newLinkedServer(t, remote, func(w http.ResponseWriter, r *http.Request) {
			running.Add(1)
			defer running.Add(-1)
			select {
			case <-time.After(max(blockingWait(r), 2*time.Second)):
				io.WriteString(w, "result")
			case <-r.Context().Done():
			}
		})
		for _, request := range []string{readRequest, blockingRequest, blockingRequestWithBody, writeRequest, txnRequest} {
			start := time.Now()
			got := s.exchange(t, request)
			if took := time.Since(start); !strings.HasPrefix(got, "HTTP/1.1 200") ||
				!strings.HasSuffix(got, "result") || took > 4*time.Second {
				t.Errorf("%.40q: got %q after %v", request, got, took)
			}
			if n := running.Load(); n != 0 {
				t.Errorf("%.40q: the server still serves %d requests", request, n)
			}
		}
	})
}

func TestUploadGetsOneContinue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		got := newLinkedServer(t, false, serveSizes).exchange(t,
			"PUT /v1/kv/a HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\nContent-Length: 100000\r\n\r\n"+strings.Repeat("x", 100_000))
		if strings.Count(got, "100 Continue") != 1 || !strings.Contains(got, "Received: 100000") {
			t.Errorf("got %q, want one interim response and a final one", got)
		}
	})
}
