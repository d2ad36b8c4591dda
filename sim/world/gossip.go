package world

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"praetor/sim/check"
	"praetor/sim/fault"
	"praetor/sim/scenario"
	"praetor/sim/story"
	"praetor/swim"
)

var ruleCorruptRejected = check.NewRule("corrupt messages are rejected", "praetor, formats",
	"Every message has a checksum, so a message with a flipped bit is dropped even if the network delivers it.")

// A datagram is a gossip packet in flight. The network makes no guarantees: the packet
// may be lost, duplicated, delayed, reordered, or corrupted.
type datagram struct {
	link      *link
	port      uint16 // identifies the destination pool
	data      []byte
	seq       uint64 // sequence number on the link
	sendEvent int    // ID of the send event in the record
	reordered bool   // held back so that later datagrams overtake it
	corrupt   bool   // a bit was flipped
}

// maxQueueDelay is the longest that a datagram waits for a slow link. A datagram that
// would wait longer is dropped, as by a router with a full buffer.
const maxQueueDelay = 500 * time.Millisecond

// sendPacket sends a gossip datagram.
func (w *world) sendPacket(from *host, p swim.Packet) {
	to := w.hostAt(p.To.Addr())
	if to == nil {
		w.counts.Lost++
		return
	}
	l := from.link(to)
	d := &datagram{link: l, port: p.To.Port(), data: from.program.rewrite(p.Data)}
	d.sendEvent = w.recordSend(from, to, func() (string, story.About) { return w.describePacket(p.Data) })
	l.state.sent++
	d.seq = l.state.sent
	if l.dropsDatagram(d) {
		d.lose()
		return
	}
	faults := l.takePlanned(packetGossip)
	duplicated := l.roll(fault.Duplicate)
	faults.duplicated, faults.lost = faults.duplicated || duplicated, l.rollLoss() || faults.lost
	if l.roll(fault.Flip) {
		d.corrupt, d.data = true, l.flipBit(fault.Flip, d.data)
	}
	faults.delay += l.tailDelay()
	if d.reordered = l.roll(fault.Reorder); d.reordered {
		faults.delay += l.reorderDelay(datagramReorderRange)
	}
	l.logPacket(packetGossip, packetFault{faults.lost || d.corrupt, faults.duplicated && !d.corrupt, faults.delay})
	delay := l.baseLatency(l.datagramRand, len(d.data)) + faults.delay
	if faults.lost || l.state.freeAt-w.now > maxQueueDelay {
		d.lose()
	} else {
		w.after(delay, func() { d.deliver() })
	}
	if faults.duplicated {
		w.after(delay+l.baseLatency(l.datagramRand, len(d.data)), func() {
			if d.deliver() && duplicated && !faults.lost {
				w.ledger.Effect(fault.Duplicate)
			}
		})
	}
}

// flipBit returns a copy of b with one random bit flipped.
func (l *link) flipBit(f fault.Kind, b []byte) []byte {
	b = slices.Clone(b)
	bit := l.streams.stream(l.world, f).IntN(8 * len(b))
	b[bit/8] ^= 1 << (bit % 8)
	return b
}

func (d *datagram) lose() { d.link.world.countLoss(d.link, d.sendEvent) }

// countLoss counts a lost packet and records the reason.
func (w *world) countLoss(l *link, sendEvent int) {
	w.counts.Lost++
	switch {
	case l.cut != nil:
		w.recordDrop(sendEvent, "the link is cut")
	case l.to.proc == nil:
		w.recordDrop(sendEvent, "the receiver is down")
	case l.from.key.number != l.to.key.number:
		w.recordDrop(sendEvent, "the receiver has a different gossip key")
	default:
		w.recordDrop(sendEvent, "lost in transit")
	}
}

// deliver passes the datagram to its receiver, after waiting if the link is clogged. It
// returns false if the datagram is lost.
func (d *datagram) deliver() bool {
	l := d.link
	w, p := l.world, l.to.proc
	if p == nil || l.blocks() {
		d.lose()
		return false
	}
	if until, ok := l.clogged(); ok {
		w.at(until, func() { d.deliver() })
		return true
	}
	if p.busy() {
		return p.enqueuePacket(d)
	}
	d.arrive(p)
	return true
}

// arrive passes the datagram to the agent's core.
func (d *datagram) arrive(p *process) {
	l, w := d.link, d.link.world
	if d.reordered && d.seq < l.state.maxArrived {
		w.ledger.Effect(fault.Reorder)
	}
	l.state.maxArrived = max(l.state.maxArrived, d.seq)
	w.counts.Packets++
	w.recordReceive(d.sendEvent, l.from, l.to)
	w.trace.message(w.now, l.from, l.to, d.data, func() string { return packetText(d.data) })
	pool, from := p.pool(d.port), netip.AddrPortFrom(l.from.gossip.Addr(), d.port)
	switch {
	case d.corrupt:
		d.checkRejected(pool, p.now(), from)
	case l.from.program.version != versionCurrent:
		p.reportGossipInput(check.Packet, from, d.port, d.data)
		before := pool.Stats().Dropped
		pool.Packet(p.now(), from, d.data)
		if after := pool.Stats().Dropped; after.Version+after.Unknown > before.Version+before.Unknown {
			l.from.program.cause.recordEffect()
		}
	default:
		p.reportGossipInput(check.Packet, from, d.port, d.data)
		pool.Packet(p.now(), from, d.data)
	}
	p.applyEffects()
}

// checkRejected passes a corrupt datagram to the agent and checks that the agent drops
// it.
func (d *datagram) checkRejected(receiver pool, now time.Duration, from netip.AddrPort) {
	before := receiver.Stats().Dropped
	receiver.Packet(now, from, d.data)
	after := receiver.Stats().Dropped
	if after.Malformed+after.Version == before.Malformed+before.Version {
		d.link.world.Fail(ruleCorruptRejected, hostNames([]*host{d.link.from, d.link.to}),
			"corrupt datagram %x was accepted", d.data)
	}
	d.link.world.ledger.Effect(fault.Flip)
}

// exchangeTimeout is how long the initiator of a gossip exchange waits for the reply.
const exchangeTimeout = 10 * time.Second

var (
	errRefused = errors.New("connection refused")
	errTimeout = errors.New("connection timed out")
	errReset   = errors.New("connection reset by peer")
)

// An exchange is a request and its reply over a dedicated TCP connection. Gossip uses
// exchanges to sync full member lists (push-pull).
type exchange struct {
	world     *world
	from      *process
	to        *host
	request   swim.Stream
	peer      *process // the process that accepted the connection; nil if the host was down, in which case TCP retries
	start     time.Duration
	sendEvent int  // ID of the latest send event in the record
	corrupt   bool // the request was corrupted in transit
	finished  bool // the initiator has its result
}

// startExchange connects, which takes a round trip, and sends the request.
func (w *world) startExchange(from *process, s swim.Stream) {
	x := &exchange{world: w, from: from, to: w.hostAt(s.To.Addr()), request: s, start: w.now}
	x.request.Data = from.host.program.rewrite(s.Data)
	if x.to == nil {
		x.timeOut("no host has the address")
		return
	}
	outbound, inbound := from.host.link(x.to), x.to.link(from.host)
	x.recordSend(from.host, x.to, "request")
	x.corrupt = outbound.roll(fault.Garble)
	if x.corrupt {
		x.request.Data = outbound.flipBit(fault.Garble, x.request.Data)
	}
	syn := outbound.reliableLatency(packetConnect, handshakeSize)
	ack := inbound.reliableLatency(packetConnect, handshakeSize)
	request := outbound.reliableLatency(packetRequest, len(x.request.Data))
	w.after(syn, func() {
		x.peer = x.to.proc
		w.after(ack, func() {
			if from.alive() && !x.checkTimeout() {
				w.after(request, x.arrive)
			}
		})
	})
}

// checkTimeout reports whether the exchange has passed its deadline. If so, it delivers
// a timeout to the initiator.
func (x *exchange) checkTimeout() bool {
	if x.world.now < x.start+exchangeTimeout {
		return false
	}
	x.timeOut("the sender timed out")
	return true
}

// arrive delivers the request to the receiving host.
func (x *exchange) arrive() {
	w, outbound, inbound := x.world, x.from.host.link(x.to), x.to.link(x.from.host)
	if x.checkTimeout() {
		return
	}
	if outbound.blocks() || inbound.blocks() || outbound.dropsRequest(x.request.To.Port()) {
		x.timeOut("the link is cut")
		return
	}
	if until, ok := outbound.clogged(); ok {
		w.at(until, x.arrive)
		return
	}
	p := x.to.proc
	switch {
	case !outbound.keysMatch():
		w.recordDrop(x.sendEvent, "the receiver has a different gossip key")
		x.respond(inbound.latency(handshakeSize), nil, errReset)
	case p == nil:
		w.recordDrop(x.sendEvent, "the receiver is down")
		x.respond(inbound.latency(handshakeSize), nil, errRefused)
	case x.peer != nil && p != x.peer:
		w.recordDrop(x.sendEvent, "the receiver has restarted")
		x.respond(inbound.latency(handshakeSize), nil, errReset)
	case outbound.roll(fault.Reset):
		w.ledger.Effect(fault.Reset)
		w.recordDrop(x.sendEvent, "connection reset")
		x.respond(inbound.latency(handshakeSize), nil, errReset)
	case p.busy():
		x.timeOut("the receiver is paused or busy") // unless it handles the request in time
		p.enqueue(func() { x.serve(p) })
	default:
		x.serve(p)
	}
}

// serve passes the request to the receiving agent and sends its reply.
func (x *exchange) serve(p *process) {
	w, inbound := x.world, x.to.link(x.from.host)
	w.counts.Messages++
	w.recordReceive(x.sendEvent, x.from.host, x.to)
	w.trace.message(w.now, x.from.host, x.to, x.request.Data, x.text("request"))
	port := x.request.To.Port()
	from := netip.AddrPortFrom(x.from.host.gossip.Addr(), port)
	state := x.request.Data
	if x.corrupt || !swim.IsPushPull(state) {
		state = nil
	}
	p.reportGossipInput(check.Exchange, from, port, state)
	reply, err := p.pool(port).StreamRequest(p.now(), from, x.request.Data)
	if port == portGossip {
		w.check.Replies(p, reply)
	}
	p.applyEffects()
	if x.corrupt {
		if err == nil {
			w.Fail(ruleCorruptRejected, hostNames([]*host{x.from.host, x.to}), "corrupt exchange %x was accepted",
				x.request.Data)
		}
		w.ledger.Effect(fault.Garble)
	}
	if err != nil {
		x.respond(inbound.latency(handshakeSize), nil, errReset)
		return
	}
	x.recordSend(x.to, x.from.host, "response")
	x.respond(inbound.reliableLatency(packetResponse, len(reply)), reply, nil)
}

// respond sends the reply or the error back to the initiator after a delay.
func (x *exchange) respond(delay time.Duration, reply []byte, err error) {
	x.world.after(delay, func() {
		switch {
		case err == nil && x.to.link(x.from.host).blocks():
			x.timeOut("the link is cut")
		default:
			x.from.runOrEnqueue(func() { x.finish(reply, err) })
		}
	})
}

// timeOut schedules a timeout for the initiator. It has no effect if a reply arrives
// first.
func (x *exchange) timeOut(reason string) {
	x.world.recordDrop(x.sendEvent, reason)
	x.world.at(x.start+exchangeTimeout, func() {
		x.from.runOrEnqueue(func() { x.finish(nil, errTimeout) })
	})
}

// finish delivers the result to the initiator. Only the first result counts.
func (x *exchange) finish(data []byte, err error) {
	if x.finished || !x.from.alive() {
		return
	}
	x.finished = true
	if err == nil {
		x.world.recordReceive(x.sendEvent, x.to, x.from.host)
	}
	if x.to != nil {
		x.world.trace.message(x.world.now, x.to, x.from.host, data, x.text("response"))
	}
	port := x.request.To.Port()
	x.from.reportGossipInput(check.Exchange, x.request.To, port, data)
	x.from.pool(port).StreamReply(x.from.now(), x.request.ID, data, err)
	x.from.applyEffects()
}

// recordSend records that one of the exchange's messages is sent.
func (x *exchange) recordSend(from, to *host, kind string) {
	x.sendEvent = x.world.recordSend(from, to, func() (string, story.About) {
		return x.text(kind)(), story.About{Topic: "exchange"}
	})
}

func (x *exchange) text(kind string) func() string {
	return func() string { return fmt.Sprintf("gossip exchange %d %s", x.request.ID, kind) }
}

func packetText(data []byte) string { return fmt.Sprintf("gossip packet of %d bytes", len(data)) }

// A gossipKey is the key that encrypts a host's gossip. Hosts with different keys
// cannot read each other's gossip, but Raft and requests still work. In production this
// happens when a server is down during a key rotation, or when a firewall blocks only
// the gossip port.
type gossipKey struct {
	number int        // 0 is the initial key of all hosts
	cause  *injection // the step that changed it, or nil
}

// keysMatch reports whether both ends of the link have the same gossip key. Call it
// only when sending, because it counts a key mismatch as an effective fault.
func (l *link) keysMatch() bool {
	a, b := l.from.key, l.to.key
	if a.number == b.number {
		return true
	}
	a.cause.recordEffect()
	b.cause.recordEffect()
	return false
}

func (r *runner) setGossipKey(st scenario.Step) error {
	hs, err := r.selectHosts(st.Args[0])
	if err != nil {
		return err
	}
	n, err := strconv.Atoi(st.Args[1])
	if err != nil || n < 0 {
		return fmt.Errorf("usage: %s", st.Usage())
	}
	r.recordImpairments()
	for _, h := range hs {
		h.key = gossipKey{n, r.injectIf(n > 0, fault.Key)}
	}
	return nil
}
