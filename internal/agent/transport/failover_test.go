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
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"praetor/internal/agenttags"
	"praetor/internal/lib/network/memnet"
	"praetor/internal/state"
	"praetor/swim"
)

// A fleet is a client agent and its servers' ports, 10 ms away on an in-memory network.
type fleet struct {
	*testing.T
	net        *memnet.Net
	agent      *Servers
	proxy      http.Handler
	handle     func(server int, w http.ResponseWriter, r *http.Request)
	hosts      []*memnet.Host
	ports      []*Port
	handshakes atomic.Int64
}

func newFleet(t *testing.T, servers int, handle func(server int, w http.ResponseWriter, r *http.Request)) *fleet {
	f := &fleet{T: t, net: memnet.New(1), handle: handle, hosts: make([]*memnet.Host, servers), ports: make([]*Port, servers)}
	f.net.AddRule(memnet.Rule{Delay: 10 * time.Millisecond})
	near := f.net.Boot(nearAddr)
	t.Cleanup(func() {
		for _, h := range append(f.hosts, near) {
			h.Kill()
		}
		time.Sleep(time.Hour)
		for _, p := range f.ports {
			checkPortIdle(t, p)
		}
		checkSenderIdle(t, f.agent.sender)
	})
	handshake := func(c net.Conn, addr netip.AddrPort, protocol byte) (net.Conn, error) {
		f.handshakes.Add(1)
		time.Sleep(20 * time.Millisecond) // the round trip of TLS
		return handshakePlain(c, addr, protocol)
	}
	agent := NewServers(t.Context(), Dialer{Network: near, Handshake: handshake}, "dc1", 7*time.Second, slog.New(slog.DiscardHandler))
	var members []swim.Member
	for i := range servers { // one at a time, so that they are tried in this order
		members = append(members, swim.Member{
			Name: fmt.Sprint(i), State: swim.Alive, Addr: f.start(i), Tags: agenttags.ServerTags("dc1", fmt.Sprint(i), 8300),
		})
		agent.update(members, "client")
	}
	f.agent, f.proxy = agent, agent.Proxy()
	return f
}

func (f *fleet) start(i int) netip.AddrPort {
	addr := netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 1, byte(i + 1)}), 8300)
	f.hosts[i] = f.net.Boot(addr.Addr())
	l, err := f.hosts[i].Listen("tcp", addr.String())
	if err != nil {
		f.Fatal(err)
	}
	h := ReportLeader(func() (string, time.Duration) { return addr.String(), time.Hour },
		http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { f.handle(i, w, r) }))
	f.ports[i] = NewPort(l, 100, h, nil, slog.New(slog.DiscardHandler))
	go f.ports[i].Run(f.Context())
	return addr
}

// expect sends a request through the agent, and checks the status and the start of the body.
func (f *fleet) expect(method, target, body, want string) {
	w := httptest.NewRecorder()
	f.proxy.ServeHTTP(w, httptest.NewRequestWithContext(f.Context(), method, target, strings.NewReader(body)))
	if got := fmt.Sprint(w.Code, " ", w.Body); !strings.HasPrefix(got, want) {
		f.Errorf("%s %s: got %.200q, want %q", method, target, got, want)
	}
}

// waitFor returns a handler that holds each request until changed is closed.
func waitFor(changed <-chan struct{}) func(int, http.ResponseWriter, *http.Request) {
	return func(_ int, w http.ResponseWriter, r *http.Request) {
		select {
		case <-changed:
			io.WriteString(w, "changed")
		case <-r.Context().Done():
		}
	}
}

func TestBlockingQueriesShareConnectionsThroughRestarts(t *testing.T) {
	for _, servers := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			changed := make(chan struct{})
			f := newFleet(t, servers, waitFor(changed))
			var queries sync.WaitGroup
			for range 300 {
				queries.Go(func() { f.expect("GET", "/v1/kv/a?index=1&wait=10m", "", "200 changed") })
			}
			for i := range 9 {
				time.Sleep(20 * time.Second)
				if n := f.handshakes.Swap(0); n == 0 || n > 2 {
					t.Errorf("%d servers, after %d restarts: %d new connections, want 1 or 2", servers, i, n)
				}
				f.hosts[i%servers].Kill()
				time.Sleep(3 * time.Second)
				f.start(i % servers)
			}
			close(changed)
			queries.Wait()
		})
	}
}

func TestFullConnectionAddsOneMore(t *testing.T) {
	if testing.Short() {
		t.Skip("holds many queries")
	}
	synctest.Test(t, func(t *testing.T) {
		changed := make(chan struct{})
		var arrived atomic.Int64
		f := newFleet(t, 1, func(i int, w http.ResponseWriter, r *http.Request) { arrived.Add(1); waitFor(changed)(i, w, r) })
		const n = maxForwardStreams + 200
		var queries sync.WaitGroup
		for range n {
			queries.Go(func() { f.expect("GET", "/v1/kv/a?index=1", "", "200 changed") })
		}
		time.Sleep(time.Second)
		if arrived.Load() != n || f.handshakes.Load() != 2 {
			t.Errorf("%d of %d queries arrived on %d connections, want all on 2", arrived.Load(), n, f.handshakes.Load())
		}
		close(changed)
		queries.Wait()
	})
}

// Writes of both protocols are on their way at every moment of the drain.
func TestDrainFailsNoRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		changed := make(chan struct{})
		var applied [2]atomic.Int64
		f := newFleet(t, 2, func(i int, w http.ResponseWriter, r *http.Request) {
			if isRead(r) {
				waitFor(changed)(i, w, r)
				return
			}
			io.Copy(io.Discard, r.Body)
			time.Sleep(30 * time.Millisecond)
			applied[i].Add(1)
		})
		var requests sync.WaitGroup
		requests.Go(func() { f.expect("GET", "/v1/kv/a?index=1", "", "200 changed") })
		requests.Go(func() {
			time.Sleep(300 * time.Millisecond)
			start := time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if f.ports[0].Drain(ctx); time.Since(start) > 200*time.Millisecond {
				t.Errorf("the drain took %v, although the agent needs only a few round trips", time.Since(start))
			}
			f.hosts[0].Kill()
		})
		const rounds = 200
		for range rounds {
			requests.Go(func() { f.expect("PUT", "/v1/kv/a", "x", "200") })
			requests.Go(func() { f.expect("PUT", "/v1/txn", "x", "200") })
			time.Sleep(3 * time.Millisecond)
		}
		close(changed)
		requests.Wait()
		if a, b := applied[0].Load(), applied[1].Load(); a == 0 || b == 0 || a+b != 2*rounds {
			t.Errorf("the servers applied %d and %d writes, want some each and %d in all", a, b, 2*rounds)
		}
	})
}

// The drain begins at every stage of an agent's first connection.
func TestDrainRejectsLateConnections(t *testing.T) {
	for delay := time.Duration(0); delay < 80*time.Millisecond; delay += 5 * time.Millisecond {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(t, 2, func(_ int, _ http.ResponseWriter, r *http.Request) {
				if r.URL.Path != "/v1/txn" {
					time.Sleep(100 * time.Millisecond)
				}
			})
			f.expect("PUT", "/v1/txn", "x", "200") // its connection makes the drain linger
			time.AfterFunc(delay, func() { f.ports[0].Drain(t.Context()) })
			f.expect("PUT", "/v1/kv/a", "x", "200")
		})
	}
}

func TestFirstServerFailsRequest(t *testing.T) {
	fail := func(status int, text string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { http.Error(w, text, status) }
	}
	stopping, busy := fail(500, "The agent is stopping, try another agent"), fail(429, state.ErrBusy.Error())
	cutOff := func(w http.ResponseWriter, _ *http.Request) {
		w.Write(make([]byte, 100_000))
		http.NewResponseController(w).Flush()
		time.Sleep(time.Second)
		panic(http.ErrAbortHandler)
	}
	for _, test := range []struct {
		name, method, target string
		first                http.HandlerFunc
		want                 string
	}{
		{"read at a stopping server", "GET", "/v1/kv/a", stopping, "200 second"},
		{"query at a stopping server", "GET", "/v1/kv/a?index=1", fail(500, "the agent is stopping"), "200 second"},
		{"write at a stopping server", "PUT", "/v1/kv/a", stopping,
			"500 request to server 10.0.1.1:8300: the server is stopping; the write may or may not take effect"},
		{"shed write", "PUT", "/v1/kv/a", busy, "200 second"},
		{"too many queries", "GET", "/v1/kv/a?index=1", fail(429, "Too many blocking queries are waiting"), "200 second"},
		{"rate limit", "GET", "/v1/kv/a", fail(429, "rate limit exceeded"), "429 rate limit"},
		{"unknown outcome", "PUT", "/v1/kv/a", fail(500, state.ErrTimeout.Error()), "500 timed out"},
		{"response to a query is cut off", "GET", "/v1/kv/a?index=1", cutOff, "200 second"},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				newFleet(t, 2, func(i int, w http.ResponseWriter, r *http.Request) {
					if i == 0 {
						test.first(w, r)
					} else {
						io.WriteString(w, "second")
					}
				}).expect(test.method, test.target, "", test.want)
			})
		})
	}
}

func TestMovedQueryOutlastsRateLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		newFleet(t, 3, func(i int, w http.ResponseWriter, _ *http.Request) {
			switch i {
			case 0:
				panic(http.ErrAbortHandler)
			case 1:
				http.Error(w, "rate limit exceeded, try again later", http.StatusTooManyRequests)
			}
		}).expect("GET", "/v1/kv/a?index=1", "", "200")
	})
}

func TestPrefetchesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s sender
		var read atomic.Int64
		for range 100 {
			body, server := io.Pipe()
			defer server.Close()
			go s.prefetch(&http.Response{Body: body})
			go func() {
				for range 500 {
					n, _ := server.Write(make([]byte, 1000))
					read.Add(int64(n))
				}
			}()
			synctest.Wait()
		}
		if limit := int64(maxLargePrefetches*500_000 + 100*maxFrameSize); read.Load() > limit {
			t.Errorf("read %d bytes ahead, want at most %d", read.Load(), limit)
		}
	})
}

func TestLastingOverloadReachesCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var attempts atomic.Int64
		f := newFleet(t, 2, func(_ int, w http.ResponseWriter, _ *http.Request) {
			attempts.Add(1)
			http.Error(w, state.ErrBusy.Error(), http.StatusTooManyRequests)
		})
		start := time.Now()
		f.expect("PUT", "/v1/kv/a", "x", "429 "+state.ErrBusy.Error())
		if took := time.Since(start); took < 7*time.Second || took > 9*time.Second || attempts.Load() > 15 {
			t.Errorf("gave up after %v and %d attempts, want about 7 s and at most 15", took, attempts.Load())
		}
	})
}
