package world

import (
	"encoding/json"
	"errors"
	"net/netip"
	"time"

	"praetor/internal/driver/forward"
	"praetor/internal/roster"
	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/sim/story"
)

// request is what an agent asks a server for.
type request struct {
	name     string // for the trace
	readOnly bool   // it changes nothing, so that asking another server does no harm
	data     []byte
	serve    func(at *process, reply func(resp any, err error))

	needsLeader bool          // a server without a leader cannot serve it
	wait        time.Duration // of a blocking query
	timeout     time.Duration // how long it may take in another datacenter; 0: answerWithin
}

// forwarder is the cluster as a client agent sees it.
type forwarder struct {
	proc      *process
	list      roster.ServerList
	pool      forward.Pool
	openConns map[int]int // by number of a host: the life of the server that a connection is open to
}

var (
	errNoServers   = errors.New("No known Consul servers")
	errUnreachable = errors.New("no server can be reached")
)

// send makes a request. done is called once, unless the process ends before.
func (f *forwarder) send(r request, done func(resp []byte, err error)) {
	if len(f.list.Servers()) == 0 && !f.list.Forming() {
		done(nil, errNoServers)
		return
	}
	d := &forwarding{request: r, from: f.proc, openConns: f.openConns, pool: &f.pool, cluster: &f.list.OwnCluster.Identity, done: done}
	d.start(forward.Options{Redial: true})
}

// forwarding drives a forward.Request, as package transport does in the agent.
type forwarding struct {
	request
	from      *process
	openConns map[int]int
	pool      *forward.Pool
	cluster   *roster.Identity
	done      func(resp []byte, err error)

	policy  forward.Request
	current *call // the attempt under way, or nil
	steps   int   // a timer is valid only until the next step
	lastErr error
}

func (f *forwarding) start(o forward.Options) {
	o.Read, o.Wait, o.Hold = f.readOnly, f.wait, server.DefaultHoldTimeout
	f.policy = f.pool.NewRequest(f.from.now(), o)
	f.step(forward.Tick)
}

func (f *forwarding) step(event forward.Event) {
	now := f.from.now()
	e := f.policy.Step(now, event)
	f.steps++
	if step := f.steps; e.Wake > 0 {
		f.from.after(e.Wake-now, func() {
			if f.steps == step {
				f.step(forward.Tick)
			}
		})
	}
	for _, addr := range e.Probe {
		f.probe(addr)
	}
	switch {
	case e.Send.IsValid():
		f.send(e)
	case e.Abandon && f.current.sent:
		f.current.onLost(errTimeout)
	case e.Abandon:
		f.current.onNotSent()
	case e.Fail == forward.Unknown:
		f.done(nil, f.lastErr)
	case e.Fail == forward.NoLeader:
		f.done(nil, state.ErrNoLeader)
	case e.Fail == forward.Unreachable:
		f.done(nil, errUnreachable)
	}
}

// send starts an attempt. Only its first outcome counts.
func (f *forwarding) send(e forward.Effects) {
	c := &call{request: f.request, from: f.from, openConns: f.openConns, cluster: *f.cluster}
	finish := func(event forward.Event, err error) bool {
		if c.finished {
			return false
		}
		c.finished, f.lastErr = true, err
		f.step(event)
		return true
	}
	event := forward.Responded
	c.serve = func(at *process, reply func(any, error)) {
		if e.MayReject && at.server.Status().Address == "" {
			if event = forward.RespondedLeaderless; f.needsLeader {
				event = forward.Rejected
				reply(nil, state.ErrNoLeader)
				return
			}
		}
		f.serve(at, reply)
	}
	c.onResponse = func(resp []byte, err error) {
		if finish(event, err) && event != forward.Rejected {
			f.done(resp, err)
		}
	}
	c.onNotSent, c.onLost = func() { finish(forward.NotSent, nil) }, func(err error) { finish(forward.Lost, err) }
	f.current = c
	c.connect(f.from.host.world.hostAt(e.Send.Addr()))
}

// probe asks a server for its leader.
func (f *forwarding) probe(addr netip.AddrPort) {
	var result forward.Probe
	failed := func() { f.pool.Probed(f.from.now(), addr, forward.Probe{}) }
	c := &call{from: f.from, openConns: f.openConns, cluster: *f.cluster, onNotSent: failed, onLost: func(error) { failed() }}
	c.onResponse = func([]byte, error) { f.pool.Probed(f.from.now(), addr, result) }
	c.request = request{name: "who leads", serve: func(at *process, reply func(any, error)) {
		st := at.server.Status()
		leader, _ := netip.ParseAddrPort(st.Address) // invalid if there is none
		result = forward.Probe{OK: true, Leader: leader, LeaderAge: at.now() - st.LeaderSince}
		reply(nil, nil)
	}}
	c.connect(f.from.host.world.hostAt(addr.Addr()))
}

// call is a request on its way to one server. One of its functions is called in
// the end, unless the process that asks ends before.
type call struct {
	request
	from       *process
	openConns  map[int]int     // by number of a host: the life of the server that a connection is open to
	cluster    roster.Identity // that the server must have
	onResponse func(resp []byte, err error)
	onNotSent  func()          // the server has certainly not heard of the request
	onLost     func(err error) // it may have
	finished   bool            // the caller no longer waits, so the request must not be sent
	sent       bool            // the request is on its way, or was
}

// connect opens the connection to a server if it is not open.
func (c *call) connect(to *host) {
	from, start := c.from.host, c.from.host.world.now
	if to == nil { // nobody has the address any more
		c.from.after(dialTimeout, c.onNotSent)
		return
	}
	if generation, ok := c.openConns[to.num]; ok && generation == to.generation && to.proc != nil {
		c.send(to)
		return
	}
	outbound, inbound := from.link(to), to.link(from)
	c.from.after(outbound.reliableLatency(packetConnect, handshakeSize)+inbound.reliableLatency(packetConnect, handshakeSize), func() {
		switch {
		case c.finished:
		case outbound.blocks() || inbound.blocks() || outbound.dropsRequest(portServer):
			c.from.after(start+dialTimeout-from.world.now, c.onNotSent)
		case to.proc == nil || to.proc.server == nil:
			c.onNotSent()
		default:
			c.openConns[to.num] = to.generation
			c.send(to)
		}
	})
}

// send puts the request on its way, and the answer on the way back.
func (c *call) send(to *host) {
	c.sent = true
	w, from, generation := c.from.host.world, c.from.host, to.generation
	onCaller := func(do func()) func() {
		return func() {
			if c.from.alive() {
				c.from.runOrEnqueue(do)
			}
		}
	}
	lost := func(err error) func() {
		return onCaller(func() {
			delete(c.openConns, to.num)
			c.onLost(err)
		})
	}
	reset := func() {
		w.transmit(tcpMessage{from: to, to: from, kind: packetResponse, name: "reset"}, lost(errReset), lost(errTimeout))
	}
	w.transmit(tcpMessage{from, to, packetRequest, "asks: " + c.name, c.data}, func() {
		if to.proc == nil || to.generation != generation {
			reset()
			return
		}
		p := to.proc
		p.runOrEnqueue(func() {
			if !c.cluster.Accepts(p.server.Status().Identity) {
				w.transmit(tcpMessage{to, from, packetResponse, "refuses an agent of another cluster", nil}, onCaller(c.onNotSent), lost(errTimeout))
				return
			}
			if from.spec.client {
				w.check.Homes.Served(from, p)
			}
			c.serve(p, func(resp any, err error) {
				if errors.Is(err, errCrashed) {
					reset()
					return
				}
				b, err := encodeResponse(resp, err)
				w.transmit(tcpMessage{to, from, packetResponse, "answers: " + c.name, b}, onCaller(func() { c.onResponse(b, err) }), lost(errTimeout))
			})
		})
	}, lost(errTimeout))
}

// encodeResponse gives an answer the form in which it travels; of an error that
// is its text.
func encodeResponse(resp any, err error) ([]byte, error) {
	if err != nil {
		return nil, errors.New(err.Error())
	}
	return json.Marshal(resp)
}

// tcpMessage is a message on an open TCP connection.
type tcpMessage struct {
	from, to *host
	kind     string
	name     string // for the trace
	data     []byte
}

// transmit brings a parcel to its receiver. Over a link that is cut it is sent
// again for as long as TCP tries here, whether or not somebody waits for it
// still; then lost is called.
func (w *world) transmit(c tcpMessage, arrive, lost func()) {
	l, retry := c.from.link(c.to), retransmitAfter
	deadline := w.now + sendTimeout
	sendEvent := w.recordSend(c.from, c.to, func() (string, story.About) { return c.name, story.About{Topic: "forward"} })
	var try func()
	try = func() {
		switch {
		case !l.blocks() && (c.kind != packetRequest || !l.dropsRequest(portServer)):
			if until, ok := l.clogged(); ok {
				w.at(until, try)
				return
			}
			w.counts.Messages++
			w.trace.message(w.now, c.from, c.to, c.data, func() string { return c.name })
			w.recordReceive(sendEvent, c.from, c.to)
			arrive()
		case w.now >= deadline:
			w.countLoss(l, sendEvent)
			lost()
		default:
			w.after(retry, try)
			retry = min(2*retry, maxRetryDelay)
		}
	}
	w.after(l.reliableLatency(c.kind, len(c.data)), try)
}
