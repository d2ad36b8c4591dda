package world

import (
	"encoding/json"
	"errors"
	"net/netip"
	"time"

	"praetor/internal/agenttags"
	"praetor/internal/iopolicy/forward"
	"praetor/internal/server"
	"praetor/internal/serverlist"
	"praetor/internal/state"
	"praetor/sim/story"
)

// A request is an RPC from an agent to a server.
type request struct {
	name     string // for the trace
	readOnly bool   // safe to retry on another server
	data     []byte
	serve    func(at *process, reply func(resp any, err error))

	needsLeader bool          // a server without a leader cannot serve it
	wait        time.Duration // wait time of a blocking query
	timeout     time.Duration // for requests to another datacenter; 0 means wanRequestTimeout
}

// A forwarder sends a client agent's requests to the servers.
type forwarder struct {
	proc      *process
	list      serverlist.List
	pool      forward.Pool
	openConns map[int]int // host number to the generation of the connected server
}

var (
	errNoServers   = errors.New("No known Consul servers")
	errUnreachable = errors.New("no server is reachable")
)

// send sends a request. It calls done once, unless the process stops first.
func (f *forwarder) send(r request, done func(resp []byte, err error)) {
	if len(f.list.Servers()) == 0 && !f.list.ClusterForming() {
		done(nil, errNoServers)
		return
	}
	fwd := &forwardedRequest{
		request: r, from: f.proc, openConns: f.openConns, pool: &f.pool,
		cluster: &f.list.OwnCluster.Identity, done: done,
	}
	fwd.start(forward.Options{Redial: true})
}

// A forwardedRequest is a request in progress, including its retries. It drives a
// forward.Request, as package transport does in the agent.
type forwardedRequest struct {
	request
	from      *process
	openConns map[int]int
	pool      *forward.Pool
	cluster   *agenttags.Identity
	done      func(resp []byte, err error)

	policy  forward.Request
	current *call // the attempt in progress, or nil
	steps   int   // number of steps so far; each step cancels the previous timer
	lastErr error
}

func (f *forwardedRequest) start(o forward.Options) {
	o.Read, o.Wait, o.LeaderWait = f.readOnly, f.wait, server.DefaultHoldTimeout
	f.policy = f.pool.NewRequest(f.from.now(), o)
	f.step(forward.Tick)
}

func (f *forwardedRequest) step(event forward.Event) {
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
func (f *forwardedRequest) send(e forward.Effects) {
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
		// A server that knows no leader says so in its response, and rejects a request
		// that needs a leader.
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

// probe asks a server which server is the leader.
func (f *forwardedRequest) probe(addr netip.AddrPort) {
	var result forward.ProbeResult
	failed := func() { f.pool.RecordProbe(f.from.now(), addr, forward.ProbeResult{}) }
	c := &call{
		from: f.from, openConns: f.openConns, cluster: *f.cluster, onNotSent: failed, onLost: func(error) { failed() },
	}
	c.onResponse = func([]byte, error) { f.pool.RecordProbe(f.from.now(), addr, result) }
	c.request = request{name: "leader probe", serve: func(at *process, reply func(any, error)) {
		st := at.server.Status()
		leader, _ := netip.ParseAddrPort(st.Address) // invalid if there is no leader
		result = forward.ProbeResult{OK: true, Leader: leader, LeaderAge: at.now() - st.LeaderSince}
		reply(nil, nil)
	}}
	c.connect(f.from.host.world.hostAt(addr.Addr()))
}

// A call is one attempt to send a request to one server. One of its callbacks is
// eventually called, unless the calling process stops first.
type call struct {
	request
	from       *process
	openConns  map[int]int        // host number to the generation of the connected server
	cluster    agenttags.Identity // the identity that the server must have
	onResponse func(resp []byte, err error)
	onNotSent  func()          // the server definitely did not receive the request
	onLost     func(err error) // the server may have received the request
	finished   bool            // the caller stopped waiting, so the request must not be sent
	sent       bool            // the request has been sent
}

// connect opens a connection to the server if necessary, and then sends the request.
func (c *call) connect(to *host) {
	from, start := c.from.host, c.from.host.world.now
	if to == nil { // no host has the address anymore
		c.from.after(dialTimeout, c.onNotSent)
		return
	}
	if generation, ok := c.openConns[to.num]; ok && generation == to.generation && to.proc != nil {
		c.send(to)
		return
	}
	outbound, inbound := from.link(to), to.link(from)
	c.from.after(outbound.reliableLatency(packetConnect, handshakeSize)+
		inbound.reliableLatency(packetConnect, handshakeSize), func() {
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

// send transmits the request and carries the response back.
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
		w.transmit(tcpMessage{from: to, to: from, kind: packetResponse, name: "reset"},
			lost(errReset), lost(errTimeout))
	}
	w.transmit(tcpMessage{from, to, packetRequest, "request: " + c.name, c.data}, func() {
		if to.proc == nil || to.generation != generation {
			reset()
			return
		}
		p := to.proc
		p.runOrEnqueue(func() {
			if !c.cluster.Accepts(p.server.Status().Identity) {
				w.transmit(tcpMessage{to, from, packetResponse, "rejected: the agent belongs to another cluster", nil},
					onCaller(c.onNotSent), lost(errTimeout))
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
				w.transmit(tcpMessage{to, from, packetResponse, "response: " + c.name, b},
					onCaller(func() { c.onResponse(b, err) }), lost(errTimeout))
			})
		})
	}, lost(errTimeout))
}

// encodeResponse returns the wire form of a response. Of an error, only the text is
// preserved.
func encodeResponse(resp any, err error) ([]byte, error) {
	if err != nil {
		return nil, errors.New(err.Error())
	}
	return json.Marshal(resp)
}

// A tcpMessage is a message on an open TCP connection.
type tcpMessage struct {
	from, to *host
	kind     string
	name     string // for the trace
	data     []byte
}

// transmit delivers a message and then calls arrive. If the link is cut, it retransmits
// until sendTimeout, whether or not the caller is still waiting, and then calls lost.
func (w *world) transmit(msg tcpMessage, arrive, lost func()) {
	l, retry := msg.from.link(msg.to), retransmitAfter
	deadline := w.now + sendTimeout
	sendEvent := w.recordSend(msg.from, msg.to, func() (string, story.About) {
		return msg.name, story.About{Topic: "forward"}
	})
	var try func()
	try = func() {
		switch {
		case !l.blocks() && (msg.kind != packetRequest || !l.dropsRequest(portServer)):
			if until, ok := l.clogged(); ok {
				w.at(until, try)
				return
			}
			w.counts.Messages++
			w.trace.message(w.now, msg.from, msg.to, msg.data, func() string { return msg.name })
			w.recordReceive(sendEvent, msg.from, msg.to)
			arrive()
		case w.now >= deadline:
			w.countLoss(l, sendEvent)
			lost()
		default:
			w.after(retry, try)
			retry = min(2*retry, maxRetryDelay)
		}
	}
	w.after(l.reliableLatency(msg.kind, len(msg.data)), try)
}
