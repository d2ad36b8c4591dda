package limit

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"praetor/api"
	"praetor/api/apitest"
)

// fakeListener accepts the connections that the test sends on it.
type fakeListener chan net.Conn

func (l fakeListener) Accept() (net.Conn, error) {
	c, ok := <-l
	if !ok {
		return nil, net.ErrClosed
	}
	return c, nil
}

func (l fakeListener) Close() error   { close(l); return nil }
func (l fakeListener) Addr() net.Addr { return &net.TCPAddr{} }

// fakeConn is a connection from host that counts calls to Close and records what is
// written to it.
type fakeConn struct {
	net.Conn
	host    string
	closed  *int
	written *strings.Builder
}

func (f fakeConn) SetWriteDeadline(time.Time) error { return nil }
func (f fakeConn) Write(p []byte) (int, error)      { return f.written.Write(p) }

func (f fakeConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(f.host), Port: 1} }
func (f fakeConn) Close() error         { *f.closed++; return nil }

func (f fakeConn) Read([]byte) (int, error) { return 0, io.EOF }

func TestAbandonedConnectionMakesRoomForNewOne(t *testing.T) {
	inner, closed, written := make(fakeListener, 1), make([]int, 4), new(strings.Builder)
	l := PerClient(inner, func() int { return 2 }, make(chan struct{}, 100), func(string, ...any) {})
	for i := range 3 {
		inner <- fakeConn{host: "10.0.0.1", closed: &closed[i], written: written}
		if c, _ := l.Accept(); i == 1 {
			c.Read(nil)
		}
	}
	inner <- fakeConn{host: "10.0.0.1", closed: &closed[3], written: written}
	l.Close()
	if _, err := l.Accept(); err == nil || !slices.Equal(closed, []int{0, 1, 0, 1}) || strings.Count(written.String(), "429") != 1 {
		t.Errorf("closed = %v, error %v; want only the second one closed and the fourth rejected", closed, err)
	}
}

// A client over its limit is rejected without affecting other clients. The rejection is
// logged at most once a minute. Closing a connection frees a slot.
func TestClientOverLimitIsRejectedAndLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var warnings []string
		inner := make(fakeListener)
		l := PerClient(inner, func() int { return 2 }, make(chan struct{}, 100), func(_ string, args ...any) {
			warnings = append(warnings, fmt.Sprint(args...))
		})
		accepted := make(chan net.Conn, 100)
		go func() {
			for {
				c, err := l.Accept()
				if err != nil {
					return
				}
				accepted <- c
			}
		}()
		closed, written := 0, new(strings.Builder)
		dial := func(host string) {
			inner <- fakeConn{host: host, closed: &closed, written: written}
			synctest.Wait()
		}
		for range 5 {
			dial("10.0.0.1")
		}
		dial("10.0.0.2")
		if len(accepted) != 3 || closed != 3 || len(warnings) != 1 {
			t.Errorf("%d accepted, %d closed, warnings %q; want 3, 3 and one", len(accepted), closed, warnings)
		}
		if n := strings.Count(written.String(), "HTTP/1.1 429 Too Many Requests\r\n"); n != 3 {
			t.Errorf("got %d responses with status 429, want 3: %s", n, written)
		}
		(<-accepted).Close()
		dial("10.0.0.1") // uses the freed slot
		if len(accepted) != 3 || closed != 4 {
			t.Errorf("%d accepted and %d closed after freeing a slot, want 3 and 4", len(accepted), closed)
		}
		time.Sleep(time.Minute) // virtual time
		dial("10.0.0.1")
		l.Close()
		if len(warnings) != 2 || slices.ContainsFunc(warnings, func(w string) bool {
			return !strings.Contains(w, "10.0.0.1") || !strings.Contains(w, "2") || !strings.Contains(w, "limits.http_max_conns_per_client")
		}) {
			t.Errorf("warnings %q, want two, with the client, the limit and the configuration key", warnings)
		}
	})
}

// No matter how many clients there are, the agent must keep some file descriptors for
// itself.
func TestTotalConnectionLimit(t *testing.T) {
	var warnings []string
	inner, slots := make(fakeListener, 10), make(chan struct{}, 3)
	first := PerClient(inner, func() int { return 0 }, slots, func(_ string, args ...any) {
		warnings = append(warnings, fmt.Sprint(args...))
	})
	other := make(fakeListener, 10)
	second := PerClient(other, func() int { return 0 }, slots, nil)
	closed, written := 0, new(strings.Builder)
	accept := func(l net.Listener, to fakeListener, host string) net.Conn {
		to <- fakeConn{host: host, closed: &closed, written: written}
		c, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	accept(second, other, "10.0.0.1")
	accept(first, inner, "10.0.0.1")
	last := accept(first, inner, "10.0.0.2")
	inner <- fakeConn{host: "10.0.0.3", closed: &closed, written: written}
	close(inner)
	if c, err := first.Accept(); err == nil {
		t.Errorf("Accept() = %v for a fourth connection, want an error", c)
	}
	if !strings.HasPrefix(written.String(), "HTTP/1.1 500 ") || closed != 1 || len(warnings) != 1 {
		t.Errorf("%d closed, response %q, warnings %q; want 1 closed, a 500 and one warning", closed, written, warnings)
	}
	last.Close()
	accept(second, other, "10.0.0.3")
}

// Even with the lowest known open file limit, a server must keep enough file
// descriptors for its log.
func TestConnectionLimitsLeaveReservedFiles(t *testing.T) {
	for _, n := range []OpenFiles{256, 1024, 4096, 1 << 20} {
		// Assume a server with two DNS addresses and two gossip pools. 4352 is
		// transport.MaxAgentConns plus transport.ReservedConns.
		conns := n.HTTPConns(true) + n.ServerPortConns(4352) + 2*n.DNSConns(2, 512) + 2*n.GossipConns(128)
		if remaining := int(n) - conns; remaining < reservedFiles || n.HTTPConns(true) < 64 || n.HTTPConns(false) <= n.HTTPConns(true) {
			t.Errorf("limit of %d files leaves %d for the agent and %d for HTTP, which is too few", n, remaining, n.HTTPConns(true))
		}
	}
}

// A blocking query counts against its client's connection limit until it returns. Its
// response includes the headers from http_config.
func TestBlockingQueryHoldsItsConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		inner := make(fakeListener)
		l := PerClient(inner, func() int { return 1 }, make(chan struct{}, 100), func(string, ...any) {})
		store := apitest.NewStore()
		store.Put("a", "x")
		h := api.New(api.Config{Store: store, Agent: &apitest.Agent{}})
		srv := api.NewServer(t.Context(), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("X-Own", "set")
			h.ServeHTTP(w, r)
		}))
		go func() { _ = srv.Serve(l) }()
		defer srv.Close()
		open := func() map[string]int {
			synctest.Wait()
			p := l.(*perClientListener)
			p.mu.Lock()
			defer p.mu.Unlock()
			counts := map[string]int{}
			for host, conns := range p.open {
				counts[host] = len(conns)
			}
			return counts
		}
		client, server := net.Pipe()
		inner <- server
		go func() { _, _ = io.WriteString(client, "GET /v1/kv/a?index=11 HTTP/1.0\r\n\r\n") }()
		time.Sleep(5 * time.Second) // virtual time
		if got := open(); got[""] != 1 {
			t.Errorf("open connections %v, want one", got)
		}
		store.Put("a", "y")
		resp, _ := io.ReadAll(client)
		if !strings.Contains(string(resp), "200 OK") || !strings.Contains(string(resp), "X-Own: set\r\n") {
			t.Errorf("response = %s, want 200 with the X-Own header", resp)
		}
		if got := open(); len(got) != 0 {
			t.Errorf("open connections %v, want none", got)
		}
	})
}
