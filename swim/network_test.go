package swim

import (
	"errors"
	"net/netip"
	"testing"
	"time"
)

func (cl *cluster) isLinkDown(from, to int) bool { return cl.linkDown != nil && cl.linkDown(from, to) }

func (cl *cluster) delay() time.Duration {
	d := cl.latency
	if cl.jitter > 0 {
		d += time.Duration(cl.rng.Int64N(int64(cl.jitter)))
	}
	return d
}

func (cl *cluster) sendPacket(n *node, pk Packet) {
	cl.datagramsSent++
	if limit := n.pool.cfg.PacketSize; len(pk.Data) > limit {
		cl.t.Fatalf("%s sent a datagram of %d bytes, want at most %d", n.name, len(pk.Data), limit)
	}
	if cl.onSent != nil {
		cl.onSent(hostAddr(n.host), pk.To, pk.Data)
	}
	if cl.loss > 0 && cl.rng.Float64() < cl.loss {
		return
	}
	from, to := n.host, hostOf(pk.To)
	cl.schedule(cl.delay(), func() {
		if m := cl.nodeAt(to); m != nil && !cl.isLinkDown(from, to) {
			cl.deliver(m, func() { m.pool.Packet(cl.now, hostAddr(from), pk.Data) })
		}
	})
}

// deliver runs do on node m, after a delay if m is slow or stalled.
func (cl *cluster) deliver(m *node, do func()) {
	delay := m.receiveDelay
	if until := m.stall.resumeAt(cl.now); until > cl.now {
		delay += until - cl.now + time.Microsecond // after a pause, timers fire before messages are read
	}
	if delay > 0 {
		cl.schedule(delay, func() {
			if m.up {
				do()
				cl.applyEffects(m)
			}
		})
		return
	}
	do()
	cl.applyEffects(m)
}

var (
	errRefused = errors.New("connection refused")
	errClosed  = errors.New("connection closed by the other side")
)

func (cl *cluster) sendStream(n *node, s Stream) {
	from, to := n.host, hostOf(s.To)
	reply := func(b []byte, err error) {
		cl.schedule(cl.delay(), func() {
			if n.up && (cl.datagramsOnly || !cl.isLinkDown(to, from)) {
				cl.deliver(n, func() { n.pool.StreamReply(cl.now, s.ID, b, err) })
			}
		})
	}
	cl.schedule(2*cl.delay(), func() {
		m := cl.nodeAt(to)
		switch {
		case !cl.datagramsOnly && cl.isLinkDown(from, to): // times out
		case m == nil:
			reply(nil, errRefused)
		default:
			cl.deliver(m, func() {
				if b, err := m.pool.StreamRequest(cl.now, hostAddr(from), s.Data); err != nil {
					reply(nil, errClosed)
				} else {
					reply(b, nil)
				}
			})
		}
	})
}

// countAliveClaims returns an onSent hook that counts, per host, the datagrams that
// carry an Alive claim for name.
func countAliveClaims(t testing.TB, name string, counts map[int]int) func(from, to netip.AddrPort, b []byte) {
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
