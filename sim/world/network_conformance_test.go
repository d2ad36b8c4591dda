package world

import (
	"fmt"
	"io"
	"net/netip"
	"testing"
	"time"

	"praetor/internal/server"
	"praetor/swim"
	"praetor/swim/nettest"
)

// handlerCore replaces an agent's gossip core with a nettest.Handler.
type handlerCore struct {
	core
	nettest.Handler
	out server.Effects
}

func (c *handlerCore) Tick(time.Duration)                 {}
func (c *handlerCore) Deadline() time.Duration            { return never }
func (c *handlerCore) Join(time.Duration, netip.AddrPort) {}

func (c *handlerCore) Effects(time.Duration) server.Effects {
	e := c.out
	c.out = server.Effects{}
	return e
}

func (c *handlerCore) Packet(_ time.Duration, from netip.AddrPort, b []byte) {
	c.Handler.Packet(from, b)
}

func (c *handlerCore) StreamRequest(_ time.Duration, from netip.AddrPort, b []byte) ([]byte, error) {
	return c.Stream(from, b)
}

func (c *handlerCore) StreamReply(_ time.Duration, id swim.StreamID, b []byte, err error) {
	c.Reply(id, b, err)
}

// The simulated network passes the same conformance tests as the real one.
func TestNetworkConformance(t *testing.T) {
	nettest.Test(t, func(*testing.T) nettest.Network {
		w := newWorld(1, "", io.Discard, false)
		return nettest.Network{
			Open: func(t *testing.T, handler nettest.Handler) nettest.Edge {
				h := w.addHost(fmt.Sprint("n", len(w.hosts)+1), spec{client: true})
				h.boot()
				if h.proc == nil {
					t.Fatal("the host failed to start")
				}
				c := &handlerCore{core: h.proc.core, Handler: handler}
				h.proc.core = c
				return nettest.Edge{
					Addr: h.gossip,
					Do: func(ps []swim.Packet, ss []swim.Stream) {
						c.out.Packets, c.out.Streams = append(c.out.Packets, ps...), append(c.out.Streams, ss...)
						h.proc.applyEffects()
					},
					Close: func() { h.kill("closed by the test") },
				}
			},
			Until: func(t *testing.T, what string, ok func() bool) {
				t.Helper()
				if !w.runUntil(w.now+time.Minute, ok) {
					t.Fatalf("%s: timed out after a minute; failure: %+v", what, w.failed)
				}
			},
		}
	})
}
