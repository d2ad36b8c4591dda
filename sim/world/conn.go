package world

import (
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"praetor/internal/server"
	"praetor/sim/check"
	"praetor/sim/fault"
	"praetor/sim/kernel"
	"praetor/sim/story"
)

var ruleDecode = check.NewRule("messages decode", "praetor, wire formats",
	"What one server encodes another one decodes.")

// conn is a TCP connection that carries messages from one server to another, in
// this direction only. It behaves like the real driver's links with the
// operating system below them:
//
//	         send                    round trip
//	idle ------------> dialing -----------------> open: messages arrive in order
//	 ^                    | refused: at once       |
//	 |    50 ms           | cut: after 2 s         | peer crashed: reset
//	 +--------- pausing <-+                        | cut for 10 s: times out
//	 ^    Undelivered                              |
//	 +------------------------------- PeerLost <---+
//
// While a link is cut, messages wait, as they do with TCP. If the link heals in
// time, they all arrive, late and in order.
type conn struct {
	from    *process
	to      *host
	state   connState
	life    int                  // of the process at the other end, when open
	queue   []server.PeerMessage // messages that wait for the connection, when dialing
	flight  fifo[frame]          // messages that were sent and have not arrived
	pumping bool                 // an event that calls pump is on the queue
	arrives func()               // pump, made once
	stalled time.Duration        // when the link was found to be cut, or 0
	retry   time.Duration        // the wait before the next attempt, when stalled
}

type connState uint8

const (
	connIdle connState = iota
	connDialing
	connOpen
	connPausing
)

// frame is a message that has been sent.
type frame struct {
	at   time.Duration // when it arrives
	data []byte
	text string // its text in the trace, if that shows messages
	sent int    // the number of the event in the record that sent it
	hurt bool   // it was damaged by the network
}

// The times of the real driver and of TCP.
const (
	dialTimeout  = 2 * time.Second
	sendTimeout  = 10 * time.Second
	redialAfter  = 50 * time.Millisecond
	longestRetry = 2 * time.Second
)

// handshake is the size of a packet that opens a connection, in bytes.
const handshake = 60

// nobody is a conn's life after a reset: no process has this number.
const nobody = -1

// sendPeer sends a message to another server.
func (p *process) sendPeer(m server.PeerMessage) {
	to := p.host.world.hostAt(m.Addr.Addr())
	if to == nil {
		p.later(0, func() { p.undelivered(m) })
		return
	}
	c := p.connTo(to)
	switch c.state {
	case connIdle:
		c.queue = append(c.queue, m)
		c.dial()
	case connDialing:
		c.queue = append(c.queue, m)
	case connOpen:
		c.transmit(m)
	case connPausing:
		c.unsent(m)
		p.later(0, func() { p.undelivered(m) })
	}
}

func (c *conn) world() *world { return c.from.host.world }
func (c *conn) there() *link  { return c.from.host.link(c.to) }
func (c *conn) back() *link   { return c.to.link(c.from.host) }

// dial begins to connect.
func (c *conn) dial() {
	c.state = connDialing
	start := c.world().now
	c.from.later(c.there().reliableLatency(packetConnect, handshake)+c.back().reliableLatency(packetConnect, handshake), func() {
		switch {
		case c.there().stops() || c.back().stops():
			c.from.later(start+dialTimeout-c.world().now, c.refused)
		case c.to.proc == nil || c.to.proc.server == nil:
			c.refused()
		default:
			c.open()
		}
	})
}

// refused returns the waiting messages to the server, and pauses before the next
// attempt.
func (c *conn) refused() {
	queue := c.queue
	c.queue, c.state = nil, connPausing
	c.from.later(redialAfter, func() { c.state = connIdle })
	for _, m := range queue {
		c.unsent(m)
		c.from.server.Undelivered(c.from.now(), m)
	}
	c.from.handled()
}

// unsent records that a message cannot be sent.
func (c *conn) unsent(m server.PeerMessage) {
	w := c.world()
	w.drops(w.sends(c.from.host, c.to, func() (string, story.About) { return peerText(m.Body), peerAbout(m.Body) }), "there is no connection")
}

// open sends the waiting messages over the new connection.
func (c *conn) open() {
	queue := c.queue
	*c = conn{from: c.from, to: c.to, arrives: c.arrives, state: connOpen, life: c.to.life}
	for _, m := range queue {
		c.transmit(m)
	}
}

// transmit sends a message. It arrives after those that were sent before it.
func (c *conn) transmit(m server.PeerMessage) {
	f := frame{data: c.world().encode(m.Body)}
	f.at = c.world().now + c.there().reliableLatency(packetOf(m.Body), len(f.data))
	if c.there().strikes(fault.Garble) {
		f.data, f.hurt = c.there().damage(fault.Garble, f.data), true
	}
	if c.world().trace.shows() {
		f.text = peerText(m.Body)
	}
	f.sent = c.world().sends(c.from.host, c.to, func() (string, story.About) { return peerText(m.Body), peerAbout(m.Body) })
	if n := c.flight.len(); n > 0 {
		f.at = max(f.at, c.flight.all()[n-1].at)
	}
	c.flight.push(f)
	c.pumpAt(f.at)
	if c.there().strikes(fault.Reset) {
		c.world().ledger.Effect(fault.Reset)
		c.leaveBehind()
		c.reset()
	}
}

// pumpAt makes sure that pump is called at the given time or before. It does so
// even if the sender crashes, because messages that were sent still arrive.
func (c *conn) pumpAt(t time.Duration) {
	if !c.pumping {
		c.pumping = true
		c.world().at(t, c.arrives)
	}
}

// pump delivers the messages that have arrived by now.
func (c *conn) pump() {
	c.pumping = false
	w := c.world()
	for c.flight.len() > 0 && c.flight.all()[0].at <= w.now {
		if c.there().stops() {
			c.stall()
			return
		}
		if until, ok := c.there().clogged(); ok {
			c.pumpAt(until)
			return
		}
		p := c.to.proc
		if p == nil || c.to.life != c.life {
			c.reset()
			return
		}
		if p.full() {
			c.stall()
			return
		}
		c.hand(p, c.flight.pop())
	}
	c.stalled = 0
	if c.flight.len() > 0 {
		c.pumpAt(c.flight.all()[0].at)
	}
}

// hand delivers a message now, or after the waiting events if the server is busy.
func (c *conn) hand(p *process, f frame) {
	if !p.busy() {
		c.deliver(p, f)
		return
	}
	waiting := f // so that f need not be on the heap
	p.wait(func() { c.deliver(p, waiting) })
}

// stall waits for a cut link and tries again, as TCP's retransmission does.
func (c *conn) stall() {
	w := c.world()
	if c.stalled == 0 {
		c.stalled, c.retry = w.now, retransmitAfter
		w.stalls(c.flight.all()[0].sent)
	}
	if w.now-c.stalled >= sendTimeout || !c.from.alive() {
		c.lost()
		return
	}
	c.pumpAt(w.now + c.retry)
	c.retry = min(2*c.retry, longestRetry)
}

// reset drops all messages under way. It tells the sender that the connection is
// gone, if the link back is not cut.
func (c *conn) reset() {
	c.drop("the connection is reset")
	c.life = nobody
	if c.state == connOpen && !c.back().stops() {
		c.from.later(c.back().latency(handshake), func() {
			if c.state == connOpen && c.life == nobody {
				c.lost()
			}
		})
	}
}

// leftUnread is how late the last messages of a closed connection may be.
const leftUnread = 20 * time.Millisecond

// leaveBehind delivers the messages under way although the connection ends. The
// receiver reads the rest of a closed connection while the next one is open
// already, so later messages may overtake earlier ones.
func (c *conn) leaveBehind() {
	w, p := c.world(), c.to.proc
	if p == nil || c.to.life != c.life {
		return
	}
	late := kernel.Uniform(c.there().rand, 0, leftUnread)
	for _, f := range c.flight.all() {
		w.at(f.at+late, func() {
			if !p.alive() || p.full() || f.hurt || c.there().stops() {
				w.drops(f.sent, "the connection is reset")
			} else {
				c.hand(p, f)
			}
		})
	}
	c.flight = fifo[frame]{}
}

// drop loses all messages under way.
func (c *conn) drop(why string) {
	w := c.world()
	w.counts.Lost += c.flight.len()
	for _, f := range c.flight.all() {
		w.drops(f.sent, why)
	}
	c.flight = fifo[frame]{}
}

// lost ends the connection and tells the sender.
func (c *conn) lost() {
	c.drop("the connection is lost")
	*c = conn{from: c.from, to: c.to, arrives: c.arrives}
	if c.from.alive() {
		c.from.server.PeerLost(c.from.now(), c.to.id)
		c.from.handled()
	}
}

// deliver gives a message to the receiving server. A damaged message must be
// refused. It also ends the connection, as on the real driver's port.
func (c *conn) deliver(p *process, f frame) {
	w, from, to := c.world(), c.from, c.to
	w.counts.Messages++
	w.receives(f.sent, from.host, to)
	w.trace.message(w.now, from.host, to, f.data, func() string { return f.text })
	body, err := server.DecodePeer(f.data)
	switch {
	case f.hurt && err == nil:
		w.Fail(ruleDamaged, []string{from.host.name, to.name}, "message %x was taken in", f.data)
		return
	case f.hurt:
		w.ledger.Effect(fault.Garble)
		c.reset()
		return
	case err != nil:
		w.Fail(ruleDecode, []string{from.host.name, to.name}, "%v in %x", err, f.data)
		return
	}
	if w.tamper != nil {
		changed := body // so that body need not be on the heap
		w.tamper(to.name, w.now, &changed)
		body = changed
	}
	w.check.Received(p, from.host, body)
	p.server.ReceivePeer(p.now(), from.host.id, body)
	p.handled()
}

// encode returns the bytes of a message between servers.
func (w *world) encode(b server.PeerBody) []byte {
	w.scratch = server.AppendPeer(w.scratch[:0], b)
	return slices.Clone(w.scratch)
}

// peerText describes a message on one line. The bytes of commands show where
// they can be read.
func peerText(b server.PeerBody) string {
	switch {
	case b.Raft != nil:
		return strings.Map(printable, b.Raft.String())
	case b.Forward != nil:
		return fmt.Sprintf("forward %d: %d bytes", b.Forward.ID, len(b.Forward.Cmd))
	case b.Reply != nil:
		return fmt.Sprintf("reply %d: code %d, %+v", b.Reply.ID, b.Reply.Code, b.Reply.Result)
	}
	return "another message"
}

func printable(r rune) rune {
	if unicode.IsPrint(r) && r != unicode.ReplacementChar {
		return r
	}
	return '.'
}
