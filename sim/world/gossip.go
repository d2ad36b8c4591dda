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

var ruleCorruptRejected = check.NewRule("what was damaged on its way is refused", "praetor, formats",
	"Every message has a checksum, so one with a wrong bit is dropped whole, whatever the network beneath let through.")

// datagram is a gossip packet that has been sent. The network guarantees
// nothing: the packet may be lost, doubled, late, overtaken or damaged.
type datagram struct {
	link      *link
	port      uint16 // of the pool that it is for
	data      []byte
	seq       uint64 // its number among the datagrams of the link
	sendEvent int    // the number of its sending in the record
	reordered bool   // it was held back, so that others overtake it
	corrupt   bool   // a bit is wrong
}

// maxQueueDelay is the longest time that a datagram waits for a slow link. One
// that would wait longer is dropped, as by a router with a full buffer.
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
	d.sendEvent = w.recordSend(from, to, func() (string, story.About) { return w.packetAbout(p.Data) })
	l.wire.sent++
	d.seq = l.wire.sent
	if l.dropsDatagram(d) {
		d.lose()
		return
	}
	s := l.takePlanned(packetGossip)
	duplicated := l.roll(fault.Duplicate)
	s.duplicated, s.lost = s.duplicated || duplicated, l.rollLoss() || s.lost
	if l.roll(fault.Flip) {
		d.corrupt, d.data = true, l.flipBit(fault.Flip, d.data)
	}
	s.delay += l.tailDelay()
	if d.reordered = l.roll(fault.Reorder); d.reordered {
		s.delay += l.reorderDelay(datagramReorderRange)
	}
	l.logPacket(packetGossip, packetFault{s.lost || d.corrupt, s.duplicated && !d.corrupt, s.delay})
	delay := l.baseLatency(l.datagramRand, len(d.data)) + s.delay
	if s.lost || l.wire.freeAt-w.now > maxQueueDelay {
		d.lose()
	} else {
		w.after(delay, func() { d.deliver() })
	}
	if s.duplicated {
		w.after(delay+l.baseLatency(l.datagramRand, len(d.data)), func() {
			if d.deliver() && duplicated && !s.lost {
				w.ledger.Effect(fault.Duplicate)
			}
		})
	}
}

// flipBit returns the bytes with one bit flipped.
func (l *link) flipBit(f fault.Kind, b []byte) []byte {
	b = slices.Clone(b)
	bit := l.streams.stream(l.world, f).IntN(8 * len(b))
	b[bit/8] ^= 1 << (bit % 8)
	return b
}

func (d *datagram) lose() { d.link.world.countLoss(d.link, d.sendEvent) }

// countLoss counts a packet that does not arrive, and records why.
func (w *world) countLoss(l *link, sendEvent int) {
	w.counts.Lost++
	switch {
	case l.cut != nil:
		w.recordDrop(sendEvent, "the link is cut")
	case l.to.proc == nil:
		w.recordDrop(sendEvent, "the receiver is down")
	case l.from.key.number != l.to.key.number:
		w.recordDrop(sendEvent, "the receiver has another key")
	default:
		w.recordDrop(sendEvent, "lost on the way")
	}
}

// deliver brings the datagram to its receiver, or waits for a clogged link. It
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

// arrive gives the datagram to the agent.
func (d *datagram) arrive(p *process) {
	l, w := d.link, d.link.world
	if d.reordered && d.seq < l.wire.maxArrived {
		w.ledger.Effect(fault.Reorder)
	}
	l.wire.maxArrived = max(l.wire.maxArrived, d.seq)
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
			l.from.program.cause.effect()
		}
	default:
		p.reportGossipInput(check.Packet, from, d.port, d.data)
		pool.Packet(p.now(), from, d.data)
	}
	p.applyEffects()
}

// checkRejected gives the agent a datagram that was damaged on its way. Its
// checksum must show it.
func (d *datagram) checkRejected(to pool, now time.Duration, from netip.AddrPort) {
	before := to.Stats().Dropped
	to.Packet(now, from, d.data)
	after := to.Stats().Dropped
	if after.Malformed+after.Version == before.Malformed+before.Version {
		d.link.world.Fail(ruleCorruptRejected, hostNames([]*host{d.link.from, d.link.to}), "datagram %x was taken in", d.data)
	}
	d.link.world.ledger.Effect(fault.Flip)
}

// exchangeTimeout is how long the asking side of a gossip exchange waits.
const exchangeTimeout = 10 * time.Second

var (
	errRefused = errors.New("connection refused")
	errTimeout = errors.New("connection timed out")
	errReset   = errors.New("connection reset by peer")
)

// exchange is a request and its reply over a TCP connection of their own.
// Gossip uses them to exchange whole lists of members (push-pull).
type exchange struct {
	world     *world
	from      *process
	to        *host
	request   swim.Stream
	peer      *process // the process that accepted the connection; nil: TCP repeats the handshake
	start     time.Duration
	sendEvent int  // the number of its last message in the record
	corrupt   bool // the request was damaged on its way
	finished  bool // the asking side has its result
}

// startExchange connects, which takes a round trip, and sends the request.
func (w *world) startExchange(from *process, s swim.Stream) {
	x := &exchange{world: w, from: from, to: w.hostAt(s.To.Addr()), request: s, start: w.now}
	x.request.Data = from.host.program.rewrite(s.Data)
	if x.to == nil {
		x.timeOut("nobody has the address")
		return
	}
	outbound, inbound := from.host.link(x.to), x.to.link(from.host)
	x.recordSend(from.host, x.to, "asks")
	x.corrupt = outbound.roll(fault.Garble)
	if x.corrupt {
		x.request.Data = outbound.flipBit(fault.Garble, x.request.Data)
	}
	syn, ack, request := outbound.reliableLatency(packetConnect, handshakeSize), inbound.reliableLatency(packetConnect, handshakeSize), outbound.reliableLatency(packetRequest, len(x.request.Data))
	w.after(syn, func() {
		x.peer = x.to.proc
		w.after(ack, func() {
			if from.alive() && !x.checkTimeout() {
				w.after(request, x.arrive)
			}
		})
	})
}

// checkTimeout reports whether the asking side has waited too long. If so, it gets a
// timeout.
func (x *exchange) checkTimeout() bool {
	if x.world.now < x.start+exchangeTimeout {
		return false
	}
	x.timeOut("the sender has given up")
	return true
}

// arrive brings the request to the other side.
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
		w.recordDrop(x.sendEvent, "the receiver has another key")
		x.respond(inbound.latency(handshakeSize), nil, errReset)
	case p == nil:
		w.recordDrop(x.sendEvent, "the receiver is down")
		x.respond(inbound.latency(handshakeSize), nil, errRefused)
	case x.peer != nil && p != x.peer:
		w.recordDrop(x.sendEvent, "the receiver has begun anew")
		x.respond(inbound.latency(handshakeSize), nil, errReset)
	case outbound.roll(fault.Reset):
		w.ledger.Effect(fault.Reset)
		w.recordDrop(x.sendEvent, "the connection is reset")
		x.respond(inbound.latency(handshakeSize), nil, errReset)
	case p.busy():
		x.timeOut("the receiver stands still") // unless it comes to it in time
		p.enqueue(func() { x.serve(p) })
	default:
		x.serve(p)
	}
}

// serve lets the receiver answer the request.
func (x *exchange) serve(p *process) {
	w, inbound := x.world, x.to.link(x.from.host)
	w.counts.Messages++
	w.recordReceive(x.sendEvent, x.from.host, x.to)
	w.trace.message(w.now, x.from.host, x.to, x.request.Data, x.text("asks"))
	port := x.request.To.Port()
	from := netip.AddrPortFrom(x.from.host.gossip.Addr(), port)
	state := x.request.Data
	if x.corrupt || !swim.IsState(state) {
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
			w.Fail(ruleCorruptRejected, hostNames([]*host{x.from.host, x.to}), "exchange %x was taken in", x.request.Data)
		}
		w.ledger.Effect(fault.Garble)
	}
	if err != nil {
		x.respond(inbound.latency(handshakeSize), nil, errReset)
		return
	}
	x.recordSend(x.to, x.from.host, "answers")
	x.respond(inbound.reliableLatency(packetResponse, len(reply)), reply, nil)
}

// respond sends the reply or the error back.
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

// timeOut lets the asking side time out, unless a reply arrives before that.
func (x *exchange) timeOut(reason string) {
	x.world.recordDrop(x.sendEvent, reason)
	x.world.at(x.start+exchangeTimeout, func() {
		x.from.runOrEnqueue(func() { x.finish(nil, errTimeout) })
	})
}

// finish gives the asking side the result. Further results are ignored.
func (x *exchange) finish(data []byte, err error) {
	if x.finished || !x.from.alive() {
		return
	}
	x.finished = true
	if err == nil {
		x.world.recordReceive(x.sendEvent, x.to, x.from.host)
	}
	if x.to != nil {
		x.world.trace.message(x.world.now, x.to, x.from.host, data, x.text("answers"))
	}
	port := x.request.To.Port()
	x.from.reportGossipInput(check.Exchange, x.request.To, port, data)
	x.from.pool(port).StreamReply(x.from.now(), x.request.ID, data, err)
	x.from.applyEffects()
}

// recordSend records that a message of the exchange is sent.
func (x *exchange) recordSend(from, to *host, kind string) {
	x.sendEvent = x.world.recordSend(from, to, func() (string, story.About) { return x.text(kind)(), story.About{Topic: "exchange"} })
}

func (x *exchange) text(kind string) func() string {
	return func() string { return fmt.Sprintf("gossip exchange %d %s", x.request.ID, kind) }
}

func packetText(data []byte) string { return fmt.Sprintf("gossip packet of %d bytes", len(data)) }

// gossipKey is the key that encrypts a host's gossip. Hosts with different keys
// cannot read each other's gossip, but Raft and requests still work. In
// production that happens to a server that was down while the keys were
// changed, or behind a firewall that blocks only the gossip port.
type gossipKey struct {
	number int        // 0: the key that all hosts have at first
	cause  *injection // the step that changed it, or nil
}

// keysMatch reports whether both hosts of the link have the same key. Call it
// only when something is sent: a different key then counts as effective.
func (l *link) keysMatch() bool {
	a, b := l.from.key, l.to.key
	if a.number == b.number {
		return true
	}
	a.cause.effect()
	b.cause.effect()
	return false
}

func (p *runner) setGossipKey(st scenario.Step) error {
	hs, err := p.hostsOf(st.Args[0])
	if err != nil {
		return err
	}
	n, err := strconv.Atoi(st.Args[1])
	if err != nil || n < 0 {
		return fmt.Errorf("it is: %s", st.Usage())
	}
	p.recordImpairments()
	for _, h := range hs {
		h.key = gossipKey{n, p.injectIf(n > 0, fault.Key)}
	}
	return nil
}
