package world

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"praetor/internal/roster"
	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/raft"
	"praetor/sim/check"
	"praetor/sim/kernel"
	"praetor/sim/scenario"
	"praetor/swim"
	"praetor/swim/coordinate"
)

var ruleNoFatalError = check.NewRule("no server gives up", "praetor, errors",
	"No message and no sequence of events brings a server to stop for good.")

// process is one run of an agent, from its start to its end: everything that a
// crash destroys. It drives the agent's core as the real driver in package agent
// does.
type process struct {
	host          *host
	generation    int
	clock         clock
	gossipSpeedup int  // how many times faster than usual its gossip is; 0: as usual
	cpu           *cpu // nil: handling an event takes no time
	gossip        swim.Config
	core          core
	server        *server.Server  // the same core if the agent is a server; else nil
	store         *storage        // of a server; nil on a client agent
	registry      *registryDriver // manages its services and checks
	wan           *wanMember      // of a server in a world of several datacenters; else nil
	conns         map[int]*conn   // by number of the host; never ranged over, because map order is random

	nextTick time.Duration // the world's time of the next tick that is on the queue
	pending  map[server.RequestID]func(server.Response)
	nextID   server.RequestID
	watches  []*watch
	joiner   joiner
	burst    burst
	tickedAt time.Duration  // the world's time of the last tick
	ticking  bool           // the core handles a deadline
	ticks    int            // number of ticks at that time
	reported *server.Status // the status that was last compared by reportChanges
}

// errCrashed ends the requests that a server had not answered when it crashed.
var errCrashed = errors.New("the server crashed")

// newProcess starts the agent of a host from what its disk holds.
func newProcess(h *host) (*process, error) {
	p := &process{
		host: h, generation: h.generation,
		clock:    clock{start: h.world.now, offset: h.skew.offset, drift: h.skew.drift},
		conns:    map[int]*conn{},
		nextTick: never,
		pending:  map[server.RequestID]func(server.Response){},
	}
	if h.load.cost > 0 {
		p.cpu = &cpu{cost: h.load.cost, slow: h.load.cause}
	}
	start := p.startServer
	if h.spec.client {
		start = p.startClient
	}
	err := start()
	if err == nil {
		p.registry, err = newRegistryDriver(p)
	}
	return p, err
}

// startServer recovers the state on the disk and starts a server with it.
func (p *process) startServer() error {
	store, stored, view, err := openStorage(p)
	if err != nil {
		return err
	}
	p.store = store
	w := p.host.world
	w.logf(p.host.name, "start: %s", describeStored(stored))
	p.host.emit(hostEvent{kind: scenario.Starts, text: describeStored(stored)})
	w.check.Started(p, stored, view)
	p.server, err = server.New(p.now(), p.config(), stored, view)
	p.core = p.server
	if err == nil && w.datacenters > 0 {
		p.wan, err = newWANMember(p)
	}
	return err
}

// startClient starts a client agent. It takes part in gossip only, which also
// tells it where the servers are.
func (p *process) startClient() (err error) {
	h := p.host
	h.world.logf(h.name, "start: a client agent")
	h.emit(hostEvent{kind: scenario.Starts, text: "a client agent"})
	c := p.gossipConfig()
	c.Name, c.ID, c.Tags = h.name, string(h.id), roster.ClientTags(h.datacenter(), "sim")
	c.Rand = kernel.Stream(h.world.seed, fmt.Sprintf("client agent %s %d", h.name, p.generation))
	c.Trace = func(e swim.TraceEvent) {
		h.world.check.Traced(h, &e)
		h.world.logf(h.name, "swim: %s", e.What)
	}
	pool, err := swim.New(p.now(), c)
	p.core = clientAgent{pool}
	return err
}

func describeStored(s raft.Stored) string {
	if s.Hard == (raft.HardState{}) && len(s.Entries) == 0 {
		return "the disk is empty"
	}
	last := s.Snapshot.Index
	if n := len(s.Entries); n > 0 {
		last = s.Entries[n-1].Index
	}
	return fmt.Sprintf("the disk has term %d and the log up to %d", s.Hard.Term, last)
}

func (p *process) config() server.Config {
	h := p.host
	c := server.Config{
		ID: h.id, Name: h.name, Datacenter: h.datacenter(), Addr: h.address(), Build: "sim",
		Bootstrap: h.spec.bootstrap, Expect: h.spec.expect, HoldBootstrap: true,
		Gossip: p.gossipConfig(),
		Rand:   kernel.Stream(h.world.seed, fmt.Sprintf("server %s %d", h.name, p.generation)),
		Trace: func(e server.TraceEvent) {
			if e.Gossip != nil {
				h.world.check.Traced(h, e.Gossip)
			}
			h.world.logf(h.name, "%s", e.What)
		},
	}
	c.Raft.MaxAppendBytes = h.spec.append
	h.timing.applyRaft(&c.Raft)
	if n := h.spec.snapshot; n > 0 {
		c.SnapshotEntries, c.SnapshotInterval = uint64(n), -1
		c.Raft.KeepEntries = max(1, n/4)
		c.Raft.SnapshotPartBytes = 512
	}
	return c
}

func (p *process) gossipConfig() swim.Config {
	c := swim.DefaultLAN()
	c.Addr = p.host.gossip
	if p.host.world.datacenters > 0 {
		c.Label = p.host.datacenter()
	}
	p.gossipSpeedup = p.host.timing.applyGossip(&c)
	c.ReapAfter = cmp.Or(p.host.timing.reap, c.ReapAfter)
	p.gossip = c
	return c
}

// now returns what the agent's clock shows.
func (p *process) now() time.Duration {
	if p.cpu != nil && p.cpu.suspended != nil {
		return p.clock.local(p.cpu.suspended.since)
	}
	return p.clock.local(p.host.world.now)
}

// checkDrift checks, at the end of a process that ran for more than a second,
// that a drift of its clock had an effect.
func (p *process) checkDrift() {
	if elapsed := p.host.world.now - p.clock.start; p.clock.drift != 0 && elapsed > time.Second {
		d := p.host.skew.driftCause
		d.fire()
		if p.now() != p.clock.offset+elapsed {
			d.effect()
		}
	}
}

// checkOffset checks, at the start of a process, that an offset of its clock
// had an effect.
func (p *process) checkOffset() {
	if d := p.host.skew.offsetCause; d != nil {
		d.fire()
		if p.now() != 0 {
			d.effect()
		}
	}
}

// jump moves the clock forward, as happens to a virtual machine that is migrated
// while it runs. A monotonic clock never goes back.
func (p *process) jump(d time.Duration) {
	p.clock.offset += d
	if p.nextTick > 0 {
		p.nextTick = never
		p.scheduleTick()
	}
}

// alive reports whether the process is still running.
func (p *process) alive() bool { return p.host.proc == p }

// after calls do after d, if the process is still running then.
func (p *process) after(d time.Duration, do func()) {
	p.host.world.after(d, func() {
		if p.alive() {
			p.runOrEnqueue(do)
		}
	})
}

// applyEffects takes the effects that the core asks for and carries them out:
// writes, messages, answers. It must be called after every event that the core
// handled, or through handled after a burst of them. The checkers see each effect
// on its way.
func (p *process) applyEffects() {
	w := p.host.world
	e := p.core.Effects(p.now())
	p.burst.events = 0
	if p.server != nil {
		p.reportChanges(e.Writes)
		w.check.Wrote(p, &e)
		p.store.queue.Submit(&e)
		p.store.runJobs()
		for _, wake := range e.Wake {
			wake()
		}
	}
	for _, m := range e.Peers {
		w.check.Sends(p, m)
		p.sendPeer(m)
	}
	for _, m := range e.Packets {
		w.sendPacket(p.host, m)
	}
	for _, s := range e.Streams {
		w.startExchange(p, s)
	}
	p.wan.applyEffects(e.Events)
	w.check.Gossiped(p, e.Packets)
	p.ticking = false
	if len(e.Events) > 0 {
		ms := p.core.Members()
		p.saveKnownHosts(ms)
		p.registry.updateMembers(ms, e.Events)
		w.countFalseDeaths(e.Events)
	}
	w.check.News(p, e.Events)
	w.check.UserEvents.Took(p, e.UserEvents)
	if p.server != nil {
		w.check.After(p)
	}
	p.deliverResponses(e.Responses)
	p.cpu.charge(w.now)
	p.joiner.handleResults(p, e.Joins)
	switch {
	case e.Fatal != nil:
		w.Fail(ruleNoFatalError, []string{p.host.name}, "%v", e.Fatal)
	case e.Left:
		p.host.left = true
		p.host.kill("it has left")
		p.host.known = nil // when it returns, it joins only the hosts in its configuration
	case e.ReadyToStop:
		p.host.kill("it has resigned")
		if p.host.autoRestart || p.host.restartPending {
			p.host.boot()
		}
	default:
		p.scheduleTick()
	}
}

func (p *process) deliverResponses(responses []server.Response) {
	for _, resp := range responses {
		done, ok := p.pending[resp.ID]
		if !ok {
			p.host.world.Fail(check.RuleOneAnswer, []string{p.host.name}, "request %d has another one: %+v", resp.ID, resp)
			return
		}
		delete(p.pending, resp.ID)
		done(resp)
	}
}

// deadline returns when the next tick is due, by the clock of the process.
func (p *process) deadline() time.Duration {
	return min(p.core.Deadline(), p.registry.deadline, p.wan.deadline())
}

// scheduleTick puts the next tick on the queue, unless an earlier tick is there.
func (p *process) scheduleTick() {
	if due := p.clock.world(p.deadline()); due < p.nextTick {
		p.nextTick = max(due, p.host.world.now)
		tickAt := p.nextTick
		p.host.world.at(tickAt, func() {
			if p.alive() && p.nextTick == tickAt {
				p.tick()
			}
		})
	}
}

// tick lets the agent do what is due. If the deadline has moved since the tick
// was put on the queue, tick only puts the next one there.
func (p *process) tick() {
	if p.busy() {
		p.nextTick = 0 // so that arm adds no other tick
		p.enqueue(p.tick)
		return
	}
	p.nextTick = never
	now := p.now()
	if p.deadline() <= now {
		p.host.world.recordTick(p.host)
		p.checkNotSpinning()
	}
	if p.core.Deadline() <= now {
		p.host.world.check.Gossips(p, check.Time, netip.AddrPort{}, nil)
		p.core.Tick(now)
		p.ticking = true
		p.applyEffects()
		p.host.world.check.Ticked(p, now)
	}
	if p.alive() && p.registry.deadline <= now {
		p.registry.tick()
	}
	if p.alive() && p.wan.deadline() <= now {
		p.wan.core.Tick(now)
		p.wan.applyEffects(nil)
	}
	if p.alive() {
		p.scheduleTick()
	}
}

// checkNotSpinning fails the run if an agent ticks again and again without time passing.
func (p *process) checkNotSpinning() {
	if p.tickedAt != p.host.world.now {
		p.tickedAt, p.ticks = p.host.world.now, 0
	}
	if p.ticks++; p.ticks > 1000 {
		p.host.world.Fail(ruleDeadlines, []string{p.host.name}, "1000 ticks did not move the deadline past %v", p.deadline())
	}
}

func (p *process) undelivered(m server.PeerMessage) {
	p.server.Undelivered(p.now(), m)
	p.afterEvent()
}

// submit sends a write to the server. done is called once, with the answer.
func (p *process) submit(cmd []byte, done func(server.Response)) {
	p.sendRequest(done, func(id server.RequestID) {
		p.host.world.check.Answers.Submitted(p, id)
		p.server.Submit(p.now(), id, cmd)
	})
}

// sendRequest sends a request to the server. done is called once, with the answer.
func (p *process) sendRequest(done func(server.Response), send func(server.RequestID)) {
	p.nextID++
	id := p.nextID
	p.pending[id] = done
	p.runOrEnqueue(func() {
		send(id)
		p.afterEvent()
	})
}

// read waits until the server's View is new enough for a read of this mode, as
// the real agent does. A leader with a valid lease need not ask the other
// servers. done is called once.
func (p *process) read(mode state.ReadMode, done func(server.Response)) {
	p.nextID++
	id := p.nextID
	checkRead := p.host.world.check.Reads(p, mode)
	p.pending[id] = func(resp server.Response) {
		checkRead(resp.Err)
		done(resp)
	}
	p.runOrEnqueue(func() {
		if mode == state.Stale && p.server.LastContact(p.now()) != server.UnknownAge || mode == state.Default && p.server.Current(p.now()) {
			p.deliverResponses([]server.Response{{ID: id}})
			return
		}
		p.server.Barrier(p.now(), id, mode)
		p.afterEvent()
	})
}

// failPending ends all waiting requests with errCrashed.
func (p *process) failPending() {
	for _, id := range slices.Sorted(maps.Keys(p.pending)) {
		p.pending[id](server.Response{ID: id, Err: errCrashed})
	}
	p.pending = nil
	p.failWatches()
}

// connTo returns the connection to a host, whether or not it is open.
func (p *process) connTo(to *host) *conn {
	c := p.conns[to.num]
	if c == nil {
		c = &conn{from: p, to: to}
		c.pumpFunc = c.pump
		p.conns[to.num] = c
	}
	return c
}

// memberState returns the state of a host as this agent's gossip sees it.
func (p *process) memberState(h *host) string {
	m, known := p.core.Member(h.name)
	switch {
	case h == p.host:
		return p.core.Self().State.String()
	case !known:
		return "unknown"
	}
	return m.State.String()
}

// countFalseDeaths counts the events that report a running agent as failed.
func (w *world) countFalseDeaths(events []swim.Event) {
	for _, e := range events {
		if h := w.hostNamed(e.Member.Name); e.Kind == swim.Failed && h != nil && h.proc != nil {
			w.counts.FalseDeaths++
		}
	}
}

// core is the logic that a process drives: a server or a client agent. Both are
// members of a gossip pool, and most of the methods are those of [swim.Pool].
type core interface {
	Tick(now time.Duration)
	Deadline() time.Duration
	Effects(now time.Duration) server.Effects
	pool

	Join(now time.Duration, addr netip.AddrPort)
	Leave(now time.Duration)
	ForceLeave(now time.Duration, name string, prune bool) error
	Fire(now time.Duration, e swim.UserEvent) (swim.UserEvent, error)

	Self() swim.Member
	Member(name string) (swim.Member, bool)
	Members() []swim.Member
	Alive() int
	Coordinate() (coordinate.Coordinate, bool)
}

// pool is what the network gives to an agent's membership in a gossip pool.
type pool interface {
	Packet(now time.Duration, from netip.AddrPort, b []byte)
	StreamRequest(now time.Duration, from netip.AddrPort, b []byte) ([]byte, error)
	StreamReply(now time.Duration, id swim.StreamID, b []byte, err error)
	Stats() swim.Stats
}

// pool returns the agent's membership in the pool that has this port.
func (p *process) pool(port uint16) pool {
	if port == portWAN {
		return p.wan.core
	}
	return p.core
}

// reportGossipInput tells the checkers on what the agent is about to act in the gossip of its
// datacenter. Package check has no rules for single messages between datacenters.
func (p *process) reportGossipInput(cause check.Cause, from netip.AddrPort, port uint16, message []byte) {
	if port == portGossip {
		p.host.world.check.Gossips(p, cause, from, message)
	}
}

var (
	_ core = (*server.Server)(nil)
	_ core = clientAgent{}
)

// clientAgent is the core of an agent that is not a server. It only takes part in
// gossip.
type clientAgent struct{ *swim.Pool }

// Effects returns what the driver must do now. Each effect is returned once.
func (c clientAgent) Effects(time.Duration) server.Effects {
	return server.Effects{Effects: c.Pool.Effects()}
}
