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
	"Every message that one server encodes can be decoded by another.")

// A conn is a one-way TCP connection that carries messages from one server to another.
// It models the real driver's links together with the operating system beneath them:
//
//	         send                    round trip
//	idle ------------> dialing -----------------> open: messages arrive in order
//	 ^                    | refused: immediately   |
//	 |    50 ms           | link cut: after 2 s    | peer crashed: reset
//	 +--------- backoff <-+                        | link cut for 10 s: timeout
//	 ^    Undelivered                              |
//	 +------------------------------- PeerLost <---+
//
// As with TCP, messages wait while the link is cut. If it heals in time, they all
// arrive, late but in order.
type conn struct {
	from              *process
	to                *host
	state             connState
	peerGeneration    int                  // generation of the remote process, while open
	queue             []server.PeerMessage // messages waiting for the dial to finish
	inFlight          fifo[frame]          // messages sent but not yet delivered
	deliveryScheduled bool                 // a call to deliverDue is in the world's queue
	deliverDueFunc    func()               // the method value c.deliverDue, allocated once
	stalledAt         time.Duration        // when the link was found to be cut, or 0
	retryDelay        time.Duration        // retransmission delay, while stalled
}

type connState uint8

const (
	connIdle connState = iota
	connDialing
	connOpen
	connBackoff
)

// A frame is a message in flight.
type frame struct {
	at        time.Duration // arrival time
	data      []byte
	text      string // trace text, if the trace is verbose
	sendEvent int    // ID of the send event in the record
	corrupt   bool   // the network corrupted it
}

// Timeouts of the real driver and of TCP.
const (
	dialTimeout   = 2 * time.Second
	sendTimeout   = 10 * time.Second
	redialAfter   = 50 * time.Millisecond
	maxRetryDelay = 2 * time.Second
)

// handshakeSize is the size in bytes of a packet that opens a connection.
const handshakeSize = 60

// noGeneration is a conn's peerGeneration after a reset. It matches no process.
const noGeneration = -1

// sendPeer sends a message to another server.
func (p *process) sendPeer(m server.PeerMessage) {
	to := p.host.world.hostAt(m.Addr.Addr())
	if to == nil {
		p.after(0, func() { p.undelivered(m) })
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
	case connBackoff:
		c.recordUnsent(m)
		p.after(0, func() { p.undelivered(m) })
	}
}

func (c *conn) world() *world   { return c.from.host.world }
func (c *conn) outbound() *link { return c.from.host.link(c.to) }
func (c *conn) inbound() *link  { return c.to.link(c.from.host) }

// dial starts to connect.
func (c *conn) dial() {
	c.state = connDialing
	start := c.world().now
	c.from.after(c.outbound().reliableLatency(packetConnect, handshakeSize)+
		c.inbound().reliableLatency(packetConnect, handshakeSize), func() {
		switch {
		case c.outbound().blocks() || c.inbound().blocks():
			c.from.after(start+dialTimeout-c.world().now, c.failDial)
		case c.to.proc == nil || c.to.proc.server == nil:
			c.failDial()
		default:
			c.open()
		}
	})
}

// failDial returns the queued messages to the server as undelivered, and backs off
// before the next attempt.
func (c *conn) failDial() {
	queue := c.queue
	c.queue, c.state = nil, connBackoff
	c.from.after(redialAfter, func() { c.state = connIdle })
	for _, m := range queue {
		c.recordUnsent(m)
		c.from.server.Undelivered(c.from.now(), m)
	}
	c.from.afterEvent()
}

// recordUnsent records that a message could not be sent.
func (c *conn) recordUnsent(m server.PeerMessage) {
	w := c.world()
	w.recordDrop(w.recordSend(c.from.host, c.to, func() (string, story.About) {
		return peerText(m.Body), peerMetadata(m.Body)
	}), "no connection")
}

// open sends the queued messages over the new connection.
func (c *conn) open() {
	queue := c.queue
	*c = conn{
		from: c.from, to: c.to, deliverDueFunc: c.deliverDueFunc, state: connOpen, peerGeneration: c.to.generation,
	}
	for _, m := range queue {
		c.transmit(m)
	}
}

// transmit sends a message. Messages arrive in the order in which they were sent.
func (c *conn) transmit(m server.PeerMessage) {
	f := frame{data: c.world().encode(m.Body)}
	f.at = c.world().now + c.outbound().reliableLatency(packetKindOf(m.Body), len(f.data))
	if c.outbound().roll(fault.Garble) {
		f.data, f.corrupt = c.outbound().flipBit(fault.Garble, f.data), true
	}
	if c.world().trace.isVerbose() {
		f.text = peerText(m.Body)
	}
	f.sendEvent = c.world().recordSend(c.from.host, c.to, func() (string, story.About) {
		return peerText(m.Body), peerMetadata(m.Body)
	})
	if n := c.inFlight.len(); n > 0 {
		f.at = max(f.at, c.inFlight.all()[n-1].at)
	}
	c.inFlight.push(f)
	c.scheduleDelivery(f.at)
	c.replayEarlier(m.Body, f)
	if c.outbound().roll(fault.Reset) {
		c.world().ledger.Effect(fault.Reset)
		c.deliverStragglers()
		c.reset()
	}
}

// scheduleDelivery schedules a call to deliverDue at time t, unless one is already
// scheduled. The call happens even if the sender crashes, because messages in flight
// still arrive.
func (c *conn) scheduleDelivery(t time.Duration) {
	if !c.deliveryScheduled {
		c.deliveryScheduled = true
		c.world().at(t, c.deliverDueFunc)
	}
}

// deliverDue delivers the messages whose arrival time has passed.
func (c *conn) deliverDue() {
	c.deliveryScheduled = false
	w := c.world()
	for c.inFlight.len() > 0 && c.inFlight.all()[0].at <= w.now {
		if c.outbound().blocks() {
			c.stall()
			return
		}
		if until, ok := c.outbound().clogged(); ok {
			c.scheduleDelivery(until)
			return
		}
		p := c.to.proc
		if p == nil || c.to.generation != c.peerGeneration {
			c.reset()
			return
		}
		if p.buffersFull() {
			c.stall()
			return
		}
		c.deliverOrEnqueue(p, c.inFlight.pop())
	}
	c.stalledAt = 0
	if c.inFlight.len() > 0 {
		c.scheduleDelivery(c.inFlight.all()[0].at)
	}
}

// deliverOrEnqueue delivers a message immediately, or enqueues it if the server is
// busy.
func (c *conn) deliverOrEnqueue(p *process, f frame) {
	if !p.busy() {
		c.deliver(p, f)
		return
	}
	queued := f // copy, so that f does not escape to the heap
	p.enqueue(func() { c.deliver(p, queued) })
}

// stall retries delivery over a blocked link after a delay, like TCP retransmission. It
// aborts the connection after sendTimeout.
func (c *conn) stall() {
	w := c.world()
	if c.stalledAt == 0 {
		c.stalledAt, c.retryDelay = w.now, retransmitAfter
		w.recordStall(c.inFlight.all()[0].sendEvent)
	}
	if w.now-c.stalledAt >= sendTimeout || !c.from.alive() {
		c.abort()
		return
	}
	c.scheduleDelivery(w.now + c.retryDelay)
	c.retryDelay = min(2*c.retryDelay, maxRetryDelay)
}

// reset drops all messages in flight. It notifies the sender that the connection is
// gone, unless the reverse link is cut.
func (c *conn) reset() {
	c.drop("connection reset")
	c.peerGeneration = noGeneration
	if c.state == connOpen && !c.inbound().blocks() {
		c.from.after(c.inbound().latency(handshakeSize), func() {
			if c.state == connOpen && c.peerGeneration == noGeneration {
				c.abort()
			}
		})
	}
}

// maxStragglerDelay is the maximum extra delay for the last messages of a closed
// connection.
const maxStragglerDelay = 20 * time.Millisecond

// deliverStragglers delivers the messages in flight even though the connection is
// closing. The receiver may still be draining the closed connection when the next one
// opens, so later messages can overtake earlier ones.
func (c *conn) deliverStragglers() {
	w, p := c.world(), c.to.proc
	if p == nil || c.to.generation != c.peerGeneration {
		return
	}
	delay := kernel.Uniform(c.outbound().rand, 0, maxStragglerDelay)
	for _, f := range c.inFlight.all() {
		w.at(f.at+delay, func() {
			if !p.alive() || p.buffersFull() || f.corrupt || c.outbound().blocks() {
				w.recordDrop(f.sendEvent, "connection reset")
			} else {
				c.deliverOrEnqueue(p, f)
			}
		})
	}
	c.inFlight = fifo[frame]{}
}

// drop discards all messages in flight.
func (c *conn) drop(reason string) {
	w := c.world()
	w.counts.Lost += c.inFlight.len()
	for _, f := range c.inFlight.all() {
		w.recordDrop(f.sendEvent, reason)
	}
	c.inFlight = fifo[frame]{}
}

// abort closes the connection and reports the loss to the sender.
func (c *conn) abort() {
	c.drop("connection lost")
	*c = conn{from: c.from, to: c.to, deliverDueFunc: c.deliverDueFunc}
	if c.from.alive() {
		c.from.server.PeerLost(c.from.now(), c.to.id)
		c.from.afterEvent()
	}
}

// deliver passes a message to the receiving server. If the message is corrupt, decoding
// must fail, and the connection is then reset, as in the real driver.
func (c *conn) deliver(p *process, f frame) {
	w, from, to := c.world(), c.from, c.to
	w.counts.Messages++
	w.recordReceive(f.sendEvent, from.host, to)
	w.trace.message(w.now, from.host, to, f.data, func() string { return f.text })
	body, err := server.DecodePeer(f.data)
	switch {
	case f.corrupt && err == nil:
		w.Fail(ruleCorruptRejected, []string{from.host.name, to.name}, "corrupt message %x was accepted", f.data)
		return
	case f.corrupt:
		w.ledger.Effect(fault.Garble)
		c.reset()
		return
	case err != nil:
		w.Fail(ruleDecode, []string{from.host.name, to.name}, "%v in %x", err, f.data)
		return
	}
	if w.tamper != nil {
		changed := body // copy, so that body does not escape to the heap
		w.tamper(to.name, w.now, &changed)
		body = changed
	}
	w.check.Received(p, from.host, body)
	p.server.ReceivePeer(p.now(), from.host.id, body)
	p.afterEvent()
	w.deliverComparisons()
}

// encode returns the wire encoding of a message between servers.
func (w *world) encode(b server.PeerBody) []byte {
	w.scratch = server.AppendPeer(w.scratch[:0], b)
	return slices.Clone(w.scratch)
}

// peerText describes a message in one line, including the printable bytes of any
// commands.
func peerText(b server.PeerBody) string {
	switch {
	case b.Raft != nil:
		return strings.Map(printable, b.Raft.String())
	case b.Forward != nil:
		return fmt.Sprintf("forward %d: %d bytes", b.Forward.ID, len(b.Forward.Cmd))
	case b.Reply != nil:
		return fmt.Sprintf("reply %d: code %d, %+v", b.Reply.ID, b.Reply.Code, b.Reply.Result)
	}
	return "unknown message"
}

func printable(r rune) rune {
	if unicode.IsPrint(r) && r != unicode.ReplacementChar {
		return r
	}
	return '.'
}
