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
	name  string // for the trace
	reads bool   // it changes nothing, so that asking another server does no harm
	data  []byte
	serve func(at *process, reply func(answer any, err error))

	leader bool          // a server without a leader cannot serve it
	wait   time.Duration // of a blocking query
	within time.Duration // how long it may take in another datacenter; 0: answerWithin
}

// forwarder is the cluster as a client agent sees it.
type forwarder struct {
	proc     *process
	list     roster.ServerList
	pool     forward.Pool
	sessions map[int]int // by number of a host: the life of the server that a connection is open to
}

var (
	errNoServers   = errors.New("No known Consul servers")
	errUnreachable = errors.New("no server can be reached")
)

// ask makes a request. done is called once, unless the process ends before.
func (f *forwarder) ask(r request, done func(answer []byte, err error)) {
	if len(f.list.Servers()) == 0 && !f.list.Forming() {
		done(nil, errNoServers)
		return
	}
	d := &forwarding{request: r, from: f.proc, sessions: f.sessions, pool: &f.pool, home: &f.list.Home.Identity, done: done}
	d.start(forward.Options{Redial: true})
}

// forwarding drives a forward.Request, as package transport does in the agent.
type forwarding struct {
	request
	from     *process
	sessions map[int]int
	pool     *forward.Pool
	home     *roster.Identity
	done     func(answer []byte, err error)

	policy  forward.Request
	current *call // the attempt under way, or nil
	steps   int   // a timer is valid only until the next step
	lastErr error
}

func (f *forwarding) start(o forward.Options) {
	o.Read, o.Wait, o.Hold = f.reads, f.wait, server.DefaultHoldTimeout
	f.policy = f.pool.NewRequest(f.from.now(), o)
	f.step(forward.Tick)
}

func (f *forwarding) step(event forward.Event) {
	now := f.from.now()
	e := f.policy.Step(now, event)
	f.steps++
	if step := f.steps; e.Wake > 0 {
		f.from.later(e.Wake-now, func() {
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
		f.current.lost(errTimeout)
	case e.Abandon:
		f.current.unreached()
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
	c := &call{request: f.request, from: f.from, sessions: f.sessions, home: *f.home}
	end := func(event forward.Event, err error) bool {
		if c.ended {
			return false
		}
		c.ended, f.lastErr = true, err
		f.step(event)
		return true
	}
	event := forward.Responded
	c.serve = func(at *process, reply func(any, error)) {
		if e.MayReject && at.server.Status().Address == "" {
			if event = forward.RespondedLeaderless; f.leader {
				event = forward.Rejected
				reply(nil, state.ErrNoLeader)
				return
			}
		}
		f.serve(at, reply)
	}
	c.answered = func(answer []byte, err error) {
		if end(event, err) && event != forward.Rejected {
			f.done(answer, err)
		}
	}
	c.unreached, c.lost = func() { end(forward.NotSent, nil) }, func(err error) { end(forward.Lost, err) }
	f.current = c
	c.connect(f.from.host.world.hostAt(e.Send.Addr()))
}

// probe asks a server for its leader.
func (f *forwarding) probe(addr netip.AddrPort) {
	var result forward.Probe
	failed := func() { f.pool.Probed(f.from.now(), addr, forward.Probe{}) }
	c := &call{from: f.from, sessions: f.sessions, home: *f.home, unreached: failed, lost: func(error) { failed() }}
	c.answered = func([]byte, error) { f.pool.Probed(f.from.now(), addr, result) }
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
	from      *process
	sessions  map[int]int     // by number of a host: the life of the server that a connection is open to
	home      roster.Identity // that the server must have
	answered  func(answer []byte, err error)
	unreached func()          // the server has certainly not heard of the request
	lost      func(err error) // it may have
	ended     bool            // the caller no longer waits, so the request must not be sent
	sent      bool            // the request is on its way, or was
}

// connect opens the connection to a server if it is not open.
func (c *call) connect(to *host) {
	from, start := c.from.host, c.from.host.world.now
	if to == nil { // nobody has the address any more
		c.from.later(dialTimeout, c.unreached)
		return
	}
	if life, ok := c.sessions[to.num]; ok && life == to.life && to.proc != nil {
		c.send(to)
		return
	}
	there, back := from.link(to), to.link(from)
	c.from.later(there.reliableLatency(packetConnect, handshake)+back.reliableLatency(packetConnect, handshake), func() {
		switch {
		case c.ended:
		case there.stops() || back.stops() || there.dropsRequest(portServer):
			c.from.later(start+dialTimeout-from.world.now, c.unreached)
		case to.proc == nil || to.proc.server == nil:
			c.unreached()
		default:
			c.sessions[to.num] = to.life
			c.send(to)
		}
	})
}

// send puts the request on its way, and the answer on the way back.
func (c *call) send(to *host) {
	c.sent = true
	w, from, life := c.from.host.world, c.from.host, to.life
	home := func(do func()) func() {
		return func() {
			if c.from.alive() {
				c.from.turn(do)
			}
		}
	}
	lost := func(err error) func() {
		return home(func() {
			delete(c.sessions, to.num)
			c.lost(err)
		})
	}
	reset := func() {
		w.carry(parcel{from: to, to: from, kind: packetAnswers, name: "reset"}, lost(errReset), lost(errTimeout))
	}
	w.carry(parcel{from, to, packetAsks, "asks: " + c.name, c.data}, func() {
		if to.proc == nil || to.life != life {
			reset()
			return
		}
		p := to.proc
		p.turn(func() {
			if !c.home.Accepts(p.server.Status().Identity) {
				w.carry(parcel{to, from, packetAnswers, "refuses an agent of another cluster", nil}, home(c.unreached), lost(errTimeout))
				return
			}
			if from.spec.client {
				w.check.Homes.Served(from, p)
			}
			c.serve(p, func(answer any, err error) {
				if errors.Is(err, errCrashed) {
					reset()
					return
				}
				b, err := encodeAnswer(answer, err)
				w.carry(parcel{to, from, packetAnswers, "answers: " + c.name, b}, home(func() { c.answered(b, err) }), lost(errTimeout))
			})
		})
	}, lost(errTimeout))
}

// encodeAnswer gives an answer the form in which it travels; of an error that
// is its text.
func encodeAnswer(answer any, err error) ([]byte, error) {
	if err != nil {
		return nil, errors.New(err.Error())
	}
	return json.Marshal(answer)
}

// parcel is a message on an open TCP connection.
type parcel struct {
	from, to *host
	kind     string
	name     string // for the trace
	data     []byte
}

// carry brings a parcel to its receiver. Over a link that is cut it is sent
// again for as long as TCP tries here, whether or not somebody waits for it
// still; then lost is called.
func (w *world) carry(c parcel, arrive, lost func()) {
	l, retry := c.from.link(c.to), retransmitAfter
	give := w.now + sendTimeout
	sent := w.sends(c.from, c.to, func() (string, story.About) { return c.name, story.About{Topic: "forward"} })
	var try func()
	try = func() {
		switch {
		case !l.stops() && (c.kind != packetAsks || !l.dropsRequest(portServer)):
			if until, ok := l.clogged(); ok {
				w.at(until, try)
				return
			}
			w.counts.Messages++
			w.trace.message(w.now, c.from, c.to, c.data, func() string { return c.name })
			w.receives(sent, c.from, c.to)
			arrive()
		case w.now >= give:
			w.loses(l, sent)
			lost()
		default:
			w.after(retry, try)
			retry = min(2*retry, longestRetry)
		}
	}
	w.after(l.reliableLatency(c.kind, len(c.data)), try)
}
