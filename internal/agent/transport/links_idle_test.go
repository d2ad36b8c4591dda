package transport

import (
	"context"
	"io"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"praetor/internal/lib/network"
	"praetor/internal/server"
	"praetor/raft"
)

// discardNetwork connects every dial to a peer that discards what it receives.
type discardNetwork struct{ network.Network }

func (discardNetwork) DialContext(context.Context, string, string) (net.Conn, error) {
	near, far := net.Pipe()
	go io.Copy(io.Discard, far)
	return near, nil
}

// A closed link fails the forwarded writes that are in flight on it.
func TestLinkClosesOnlyWhenIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var closed atomic.Int32
		dialer := Dialer{
			Network: discardNetwork{}, Handshake: func(c net.Conn, _ netip.AddrPort, _ byte) (net.Conn, error) { return c, nil },
		}
		links := NewLinks(t.Context(), dialer, "a",
			func(m server.PeerMessage) { t.Errorf("message to %s was not delivered", m.To) },
			func(raft.NodeID) { closed.Add(1) })
		for range 4 {
			links.Send(server.PeerMessage{
				To: "b", Addr: netip.MustParseAddrPort("10.0.0.2:8300"), Body: server.PeerBody{Forward: &server.Forward{ID: 7}},
			})
			time.Sleep(linkIdleTimeout * 2 / 3)
		}
		if n := closed.Load(); n != 0 {
			t.Errorf("link in use was closed %d times, want 0", n)
		}
		time.Sleep(linkIdleTimeout)
		if n := closed.Load(); n != 1 {
			t.Errorf("idle link was closed %d times, want 1", n)
		}
	})
}
