package swim

import (
	"errors"
	"net/netip"
	"testing"
	"time"
)

func (g *cluster) isLinkDown(from, to int) bool { return g.linkDown != nil && g.linkDown(from, to) }

func (g *cluster) delay() time.Duration {
	d := g.latency
	if g.jitter > 0 {
		d += time.Duration(g.rng.Int64N(int64(g.jitter)))
	}
	return d
}

func (g *cluster) sendPacket(n *node, pk Packet) {
	g.sent++
	if max := n.pool.cfg.PacketSize; len(pk.Data) > max {
		g.t.Fatalf("%s sent a datagram of %d bytes, want at most %d", n.name, len(pk.Data), max)
	}
	if g.onSent != nil {
		g.onSent(hostAddr(n.host), pk.To, pk.Data)
	}
	if g.loss > 0 && g.rng.Float64() < g.loss {
		return
	}
	from, to := n.host, hostOf(pk.To)
	g.schedule(g.delay(), func() {
		if m := g.nodeAt(to); m != nil && !g.isLinkDown(from, to) {
			g.deliver(m, func() { m.pool.Packet(g.now, hostAddr(from), pk.Data) })
		}
	})
}

// deliver runs do on node m, after a delay if m is slow or stalled.
func (g *cluster) deliver(m *node, do func()) {
	delay := m.slow
	if until := m.stall.resumeAt(g.now); until > g.now {
		delay += until - g.now + time.Microsecond // its timers fire before it reads
	}
	if delay > 0 {
		g.schedule(delay, func() {
			if m.up {
				do()
				g.applyEffects(m)
			}
		})
		return
	}
	do()
	g.applyEffects(m)
}

var (
	errRefused = errors.New("connection refused")
	errClosed  = errors.New("connection closed by the other side")
)

func (g *cluster) sendStream(n *node, s Stream) {
	from, to := n.host, hostOf(s.To)
	reply := func(b []byte, err error) {
		g.schedule(g.delay(), func() {
			if n.up && (g.datagramsOnly || !g.isLinkDown(to, from)) {
				g.deliver(n, func() { n.pool.StreamReply(g.now, s.ID, b, err) })
			}
		})
	}
	g.schedule(2*g.delay(), func() {
		m := g.nodeAt(to)
		switch {
		case !g.datagramsOnly && g.isLinkDown(from, to): // times out
		case m == nil:
			reply(nil, errRefused)
		default:
			g.deliver(m, func() {
				if b, err := m.pool.StreamRequest(g.now, hostAddr(from), s.Data); err != nil {
					reply(nil, errClosed)
				} else {
					reply(b, nil)
				}
			})
		}
	})
}

// sentCounter returns an onSent hook that counts, per host, the datagrams that carry an
// Alive claim for name.
func sentCounter(t testing.TB, name string, counts map[int]int) func(from, to netip.AddrPort, b []byte) {
	return func(from, _ netip.AddrPort, b []byte) {
		r, err := openMessage(b, "")
		if err != nil {
			t.Fatal(err)
		}
		sections, _, err := decodeSections(nil, r)
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range sections {
			if s.kind == kindAlive && string(s.claim.Name) == name {
				counts[hostOf(from)]++
			}
		}
	}
}
