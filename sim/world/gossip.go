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

var ruleDamaged = check.NewRule("what was damaged on its way is refused", "praetor, formats",
	"Every message has a checksum, so one with a wrong bit is dropped whole, whatever the network beneath let through.")

// datagram is a gossip packet that has been sent. The network guarantees
// nothing: the packet may be lost, doubled, late, overtaken or damaged.
type datagram struct {
	link *link
	port uint16 // of the pool that it is for
	data []byte
	num  uint64 // its number among the datagrams of the link
	sent int    // the number of its sending in the record
	held bool   // it was held back, so that others overtake it
	hurt bool   // a bit is wrong
}

// longestQueue is the longest time that a datagram waits for a slow link. One
// that would wait longer is dropped, as by a router with a full buffer.
const longestQueue = 500 * time.Millisecond

// sendPacket sends a gossip datagram.
func (w *world) sendPacket(from *host, p swim.Packet) {
	to := w.hostAt(p.To.Addr())
	if to == nil {
		w.counts.Lost++
		return
	}
	l := from.link(to)
	d := &datagram{link: l, port: p.To.Port(), data: from.program.speak(p.Data)}
	d.sent = w.sends(from, to, func() (string, story.About) { return w.packetAbout(p.Data) })
	l.wire.sent++
	d.num = l.wire.sent
	if l.dropsDatagram(d) {
		d.lose()
		return
	}
	s := l.takePlanned(packetGossip)
	doubled := l.strikes(fault.Duplicate)
	s.doubled, s.lost = s.doubled || doubled, l.loses() || s.lost
	if l.strikes(fault.Flip) {
		d.hurt, d.data = true, l.damage(fault.Flip, d.data)
	}
	s.late += l.tail()
	if d.held = l.strikes(fault.Reorder); d.held {
		s.late += l.held(holdWidth)
	}
	l.note(packetGossip, packetFault{s.lost || d.hurt, s.doubled && !d.hurt, s.late})
	after := l.regular(l.loose, len(d.data)) + s.late
	if s.lost || l.wire.free-w.now > longestQueue {
		d.lose()
	} else {
		w.after(after, func() { d.deliver() })
	}
	if s.doubled {
		w.after(after+l.regular(l.loose, len(d.data)), func() {
			if d.deliver() && doubled && !s.lost {
				w.ledger.Effect(fault.Duplicate)
			}
		})
	}
}

// damage returns the bytes with one bit flipped.
func (l *link) damage(f fault.Kind, b []byte) []byte {
	b = slices.Clone(b)
	bit := l.streams.of(l.world, f).IntN(8 * len(b))
	b[bit/8] ^= 1 << (bit % 8)
	return b
}

func (d *datagram) lose() { d.link.world.loses(d.link, d.sent) }

// loses counts a packet that does not arrive, and records why.
func (w *world) loses(l *link, sent int) {
	w.counts.Lost++
	switch {
	case l.cut != nil:
		w.drops(sent, "the link is cut")
	case l.to.proc == nil:
		w.drops(sent, "the receiver is down")
	case l.from.key.number != l.to.key.number:
		w.drops(sent, "the receiver has another key")
	default:
		w.drops(sent, "lost on the way")
	}
}

// deliver brings the datagram to its receiver, or waits for a clogged link. It
// returns false if the datagram is lost.
func (d *datagram) deliver() bool {
	l := d.link
	w, p := l.world, l.to.proc
	if p == nil || l.stops() {
		d.lose()
		return false
	}
	if until, ok := l.clogged(); ok {
		w.at(until, func() { d.deliver() })
		return true
	}
	if p.busy() {
		return p.waitPacket(d)
	}
	d.arrive(p)
	return true
}

// arrive gives the datagram to the agent.
func (d *datagram) arrive(p *process) {
	l, w := d.link, d.link.world
	if d.held && d.num < l.wire.newest {
		w.ledger.Effect(fault.Reorder)
	}
	l.wire.newest = max(l.wire.newest, d.num)
	w.counts.Packets++
	w.receives(d.sent, l.from, l.to)
	w.trace.message(w.now, l.from, l.to, d.data, func() string { return packetText(d.data) })
	pool, from := p.pool(d.port), netip.AddrPortFrom(l.from.gossip.Addr(), d.port)
	switch {
	case d.hurt:
		d.mustBeRefused(pool, p.now(), from)
	case l.from.program.speech != present:
		p.hears(check.Packet, from, d.port, d.data)
		before := pool.Stats().Dropped
		pool.Packet(p.now(), from, d.data)
		if after := pool.Stats().Dropped; after.Version+after.Unknown > before.Version+before.Unknown {
			l.from.program.cause.effect()
		}
	default:
		p.hears(check.Packet, from, d.port, d.data)
		pool.Packet(p.now(), from, d.data)
	}
	p.carryOut()
}

// mustBeRefused gives the agent a datagram that was damaged on its way. Its
// checksum must show it.
func (d *datagram) mustBeRefused(to pool, now time.Duration, from netip.AddrPort) {
	before := to.Stats().Dropped
	to.Packet(now, from, d.data)
	after := to.Stats().Dropped
	if after.Malformed+after.Version == before.Malformed+before.Version {
		d.link.world.Fail(ruleDamaged, hostNames([]*host{d.link.from, d.link.to}), "datagram %x was taken in", d.data)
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
	world *world
	from  *process
	to    *host
	ask   swim.Stream
	peer  *process // the process that accepted the connection; nil: TCP repeats the handshake
	start time.Duration
	sent  int  // the number of its last message in the record
	hurt  bool // the request was damaged on its way
	over  bool // the asking side has its result
}

// startExchange connects, which takes a round trip, and sends the request.
func (w *world) startExchange(from *process, s swim.Stream) {
	x := &exchange{world: w, from: from, to: w.hostAt(s.To.Addr()), ask: s, start: w.now}
	x.ask.Data = from.host.program.speak(s.Data)
	if x.to == nil {
		x.timeOut("nobody has the address")
		return
	}
	there, back := from.host.link(x.to), x.to.link(from.host)
	x.sends(from.host, x.to, "asks")
	x.hurt = there.strikes(fault.Garble)
	if x.hurt {
		x.ask.Data = there.damage(fault.Garble, x.ask.Data)
	}
	syn, ack, request := there.reliableLatency(packetConnect, handshake), back.reliableLatency(packetConnect, handshake), there.reliableLatency(packetAsks, len(x.ask.Data))
	w.after(syn, func() {
		x.peer = x.to.proc
		w.after(ack, func() {
			if from.alive() && !x.givenUp() {
				w.after(request, x.arrive)
			}
		})
	})
}

// givenUp reports whether the asking side has waited too long. If so, it gets a
// timeout.
func (x *exchange) givenUp() bool {
	if x.world.now < x.start+exchangeTimeout {
		return false
	}
	x.timeOut("the sender has given up")
	return true
}

// arrive brings the request to the other side.
func (x *exchange) arrive() {
	w, there, back := x.world, x.from.host.link(x.to), x.to.link(x.from.host)
	if x.givenUp() {
		return
	}
	if there.stops() || back.stops() || there.dropsRequest(x.ask.To.Port()) {
		x.timeOut("the link is cut")
		return
	}
	if until, ok := there.clogged(); ok {
		w.at(until, x.arrive)
		return
	}
	p := x.to.proc
	switch {
	case !there.understood():
		w.drops(x.sent, "the receiver has another key")
		x.end(back.latency(handshake), nil, errReset)
	case p == nil:
		w.drops(x.sent, "the receiver is down")
		x.end(back.latency(handshake), nil, errRefused)
	case x.peer != nil && p != x.peer:
		w.drops(x.sent, "the receiver has begun anew")
		x.end(back.latency(handshake), nil, errReset)
	case there.strikes(fault.Reset):
		w.ledger.Effect(fault.Reset)
		w.drops(x.sent, "the connection is reset")
		x.end(back.latency(handshake), nil, errReset)
	case p.busy():
		x.timeOut("the receiver stands still") // unless it comes to it in time
		p.wait(func() { x.serve(p) })
	default:
		x.serve(p)
	}
}

// serve lets the receiver answer the request.
func (x *exchange) serve(p *process) {
	w, back := x.world, x.to.link(x.from.host)
	w.counts.Messages++
	w.receives(x.sent, x.from.host, x.to)
	w.trace.message(w.now, x.from.host, x.to, x.ask.Data, x.text("asks"))
	port := x.ask.To.Port()
	from := netip.AddrPortFrom(x.from.host.gossip.Addr(), port)
	heard := x.ask.Data
	if x.hurt || !swim.IsState(heard) {
		heard = nil
	}
	p.hears(check.Exchange, from, port, heard)
	reply, err := p.pool(port).StreamRequest(p.now(), from, x.ask.Data)
	if port == portGossip {
		w.check.Replies(p, reply)
	}
	p.carryOut()
	if x.hurt {
		if err == nil {
			w.Fail(ruleDamaged, hostNames([]*host{x.from.host, x.to}), "exchange %x was taken in", x.ask.Data)
		}
		w.ledger.Effect(fault.Garble)
	}
	if err != nil {
		x.end(back.latency(handshake), nil, errReset)
		return
	}
	x.sends(x.to, x.from.host, "answers")
	x.end(back.reliableLatency(packetAnswers, len(reply)), reply, nil)
}

// end sends the reply or the error back.
func (x *exchange) end(after time.Duration, reply []byte, err error) {
	x.world.after(after, func() {
		switch {
		case err == nil && x.to.link(x.from.host).stops():
			x.timeOut("the link is cut")
		default:
			x.from.turn(func() { x.reply(reply, err) })
		}
	})
}

// timeOut lets the asking side time out, unless a reply arrives before that.
func (x *exchange) timeOut(why string) {
	x.world.drops(x.sent, why)
	x.world.at(x.start+exchangeTimeout, func() {
		x.from.turn(func() { x.reply(nil, errTimeout) })
	})
}

// reply gives the asking side the result. Further results are ignored.
func (x *exchange) reply(reply []byte, err error) {
	if x.over || !x.from.alive() {
		return
	}
	x.over = true
	if err == nil {
		x.world.receives(x.sent, x.to, x.from.host)
	}
	if x.to != nil {
		x.world.trace.message(x.world.now, x.to, x.from.host, reply, x.text("answers"))
	}
	port := x.ask.To.Port()
	x.from.hears(check.Exchange, x.ask.To, port, reply)
	x.from.pool(port).StreamReply(x.from.now(), x.ask.ID, reply, err)
	x.from.carryOut()
}

// sends records that a message of the exchange is sent.
func (x *exchange) sends(from, to *host, verb string) {
	x.sent = x.world.sends(from, to, func() (string, story.About) { return x.text(verb)(), story.About{Topic: "exchange"} })
}

func (x *exchange) text(verb string) func() string {
	return func() string { return fmt.Sprintf("gossip exchange %d %s", x.ask.ID, verb) }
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

// understood reports whether both hosts of the link have the same key. Call it
// only when something is sent: a different key then counts as effective.
func (l *link) understood() bool {
	a, b := l.from.key, l.to.key
	if a.number == b.number {
		return true
	}
	a.cause.effect()
	b.cause.effect()
	return false
}

func (p *player) setGossipKey(st scenario.Step) error {
	hs, err := p.hostsOf(st.Args[0])
	if err != nil {
		return err
	}
	n, err := strconv.Atoi(st.Args[1])
	if err != nil || n < 0 {
		return fmt.Errorf("it is: %s", st.Usage())
	}
	p.noteTroubles()
	for _, h := range hs {
		h.key = gossipKey{n, p.injectIf(n > 0, fault.Key)}
	}
	return nil
}
