package transport

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"praetor/internal/agent/config"
	"praetor/internal/agent/trust"
	"praetor/internal/lib/network"
	"praetor/internal/lib/wire"
	"praetor/internal/server"
	"praetor/raft"
	"praetor/swim"
	"praetor/swim/keyring"
)

// credentialsOfKey returns the credentials of an agent whose gossip key consists of fill.
func credentialsOfKey(fill byte) trust.Credentials {
	key, _ := keyring.NewKey(bytes.Repeat([]byte{fill}, 16))
	pool := trust.Pool{Keys: func() []keyring.Key { return []keyring.Key{key} }, Members: func() []swim.Member { return nil }}
	p, _ := trust.New(new(config.Config), pool, pool, slog.New(slog.DiscardHandler))
	return p.Credentials()
}

// A linkRecorder is a network that records what happens to the connections and messages of a link.
type linkRecorder struct {
	network.Network
	mu          sync.Mutex
	events      []string
	far         net.Conn
	retransmits atomic.Int64
}

func (r *linkRecorder) record(a ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.events = append(r.events, fmt.Sprint(a...))
}

// take returns the events since the last call, sorted.
func (r *linkRecorder) take() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	slices.Sort(r.events)
	events := strings.Join(r.events, " ")
	r.events = nil
	return events
}

type retransmittingConn struct {
	net.Conn
	count *atomic.Int64
}

func (c retransmittingConn) Retransmits() int { return int(c.count.Swap(0)) }

// Ports with a special behavior.
const (
	silentPort    = 8
	rejectingPort = 9
)

func (r *linkRecorder) DialContext(ctx context.Context, _, addr string) (net.Conn, error) {
	port := netip.MustParseAddrPort(addr).Port()
	if r.record("dial:", port); port == silentPort {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	near, far := net.Pipe()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.far = far
	go func() {
		defer r.record("closed:", port)
		for first := true; ; first = false {
			frame, err := wire.ReadFrame(far, nil, server.MaxPeerMessage)
			if err != nil {
				return
			} else if body, _ := server.DecodePeer(frame); !first {
				r.record("got:", body.Forward.ID)
			}
		}
	}()
	return retransmittingConn{near, &r.retransmits}, nil
}

func TestLinkReportsEveryMessageItMayHaveLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := new(linkRecorder)
		credentials, rotate := rotatingCredentials()
		handshake := func(c net.Conn, addr netip.AddrPort, _ byte) (net.Conn, error) {
			if addr.Port() == rejectingPort {
				return nil, errors.New("rejected")
			}
			return c, nil
		}
		links := NewLinks(t.Context(), Dialer{Network: r, Handshake: handshake, Credentials: credentials}, "a",
			func(m server.PeerMessage) { r.record("undelivered:", m.Body.Forward.ID) }, func(raft.NodeID) { r.record("lost") })
		var next server.Forward
		send := func(port uint16, n int) {
			for range n {
				next.ID++
				addr := netip.AddrPortFrom(netip.MustParseAddr("10.0.0.2"), port)
				links.Send(server.PeerMessage{To: "b", Addr: addr, Body: server.PeerBody{Forward: new(next)}})
			}
		}
		for i, step := range []struct {
			do   func()
			want string
		}{
			{func() { send(silentPort, 2) }, "dial:8 undelivered:1 undelivered:2"},
			{func() { send(rejectingPort, 1) }, "closed:9 dial:9 undelivered:3"},
			{func() { send(1, 2) }, "dial:1 got:4 got:5"},
			{func() { rotate(); send(1, 2) }, "closed:1 dial:1 got:6 got:7"},
			{func() { send(1, 1) }, "got:8"},
			{func() { send(2, 1) }, "closed:1 lost undelivered:9"},
			{func() { send(2, 1) }, "dial:2 got:10"},
			{func() { r.far.Close() }, "closed:2 lost"},
			{func() { r.retransmits.Store(maxRetransmits - 1); send(2, 1) }, "dial:2 got:11"},
			{func() { r.retransmits.Store(maxRetransmits) }, "closed:2 lost"},
			{func() { time.Sleep(2 * linkIdleTimeout); r.record("links:", len(links.byID)) }, "links:0"},
			{func() { send(1, 1) }, "dial:1 got:12"},
		} {
			step.do()
			time.Sleep(2 * time.Second)
			if got := r.take(); got != step.want {
				t.Errorf("step %d: events = %q, want %q", i, got, step.want)
			}
		}
		r.far.Close()
		synctest.Wait()
		send(silentPort, linkQueueLength+10)
		time.Sleep(2 * time.Second)
		if n := strings.Count(r.take(), "undelivered"); n != linkQueueLength+10 {
			t.Errorf("%d messages were reported after the queue overflowed, want all", n)
		}
	})
}
