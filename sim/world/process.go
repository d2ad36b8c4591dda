package world

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"praetor/internal/agenttags"
	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/raft"
	"praetor/sim/check"
	"praetor/sim/kernel"
	"praetor/sim/scenario"
	"praetor/swim"
	"praetor/swim/coordinate"
)

var ruleNoFatalError = check.NewRule("no fatal errors", "praetor, errors",
	"No message or sequence of events makes a server stop with a fatal error.")

// A process is one execution of an agent. It holds all the state that a crash destroys,
// and it drives the agent's core as the real driver in package agent does.
type process struct {
	host          *host
	generation    int
	clock         clock
	gossipSpeedup int  // 0 means the default speed
	cpu           *cpu // if nil, events take no time
	gossip        swim.Config
	core          core
	server        *server.Server  // the same value as core; nil on a client agent
	store         *storage        // nil on a client agent
	registry      *registryDriver // manages its services and checks
	wan           *wanMember      // non-nil only on a server in a world with several datacenters
	conns         map[int]*conn   // by host number; never iterated, because map order is random

	nextTick     time.Duration // world time of the next scheduled tick
	pending      map[server.RequestID]func(server.Response)
	nextID       server.RequestID
	watches      []*watch
	joiner       joiner
	burst        burst
	tickedAt     time.Duration  // world time of the last tick
	ticking      bool           // the core is handling a deadline
	ticks        int            // number of ticks at tickedAt
	lastReported *server.Status // the status that reportChanges last saw
}

// errCrashed is the error for requests that were pending when a server crashed.
var errCrashed = errors.New("the server crashed")

// newProcess starts a host's agent from the state on its disk.
func newProcess(h *host) (*process, error) {
	p := &process{
		host: h, generation: h.generation,
		clock:    clock{start: h.world.now, offset: h.skew.offset, drift: h.skew.drift},
		conns:    map[int]*conn{},
		nextTick: never,
		pending:  map[server.RequestID]func(server.Response){},
	}
	if h.load.cost > 0 {
		p.cpu = &cpu{cost: h.load.cost, slowCause: h.load.cause}
	}
	startAgent := p.startServer
	if h.spec.client {
		startAgent = p.startClient
	}
	err := startAgent()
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

// startClient starts a client agent. It only takes part in gossip, which is also how it
// discovers the servers.
func (p *process) startClient() (err error) {
	h := p.host
	h.world.logf(h.name, "start: client agent")
	h.emit(hostEvent{kind: scenario.Starts, text: "client agent"})
	c := p.gossipConfig()
	c.Name, c.ID, c.Tags = h.name, string(h.id), agenttags.ClientTags(h.datacenter(), "sim")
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
	return fmt.Sprintf("the disk has term %d and entries up to index %d", s.Hard.Term, last)
}

func (p *process) config() server.Config {
	h := p.host
	c := server.Config{
		ID: h.id, Name: h.name, Datacenter: h.datacenter(), Addr: h.address(), Build: "sim",
		Bootstrap: h.spec.bootstrap, Expect: h.spec.bootstrapExpect, HoldBootstrap: true,
		WallClock: p.wallClock,
		Gossip:    p.gossipConfig(),
		Rand:      kernel.Stream(h.world.seed, fmt.Sprintf("server %s %d", h.name, p.generation)),
		Trace: func(e server.TraceEvent) {
			if e.Gossip != nil {
				h.world.check.Traced(h, e.Gossip)
			}
			h.world.logf(h.name, "%s", e.What)
		},
	}
	c.History.Limits = h.world.historyLimits
	c.Raft.MaxAppendBytes = h.spec.maxAppendBytes
	h.timing.applyRaft(&c.Raft)
	if n := h.spec.snapshotEntries; n > 0 {
		c.SnapshotEntries, c.SnapshotInterval = uint64(n), -1
		// Keep few entries and send small chunks, so that followers often need a
		// snapshot and each transfer takes several messages.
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
	c.ReapAfter = cmp.Or(p.host.timing.reapAfter, c.ReapAfter)
	p.gossip = c
	return c
}

// now returns the time on the agent's clock.
func (p *process) now() time.Duration {
	if p.cpu != nil && p.cpu.suspended != nil {
		return p.clock.toLocal(p.cpu.suspended.since)
	}
	return p.clock.toLocal(p.host.world.now)
}

// recordDriftEffect records in the ledger whether clock drift had an effect. It is
// called when a process stops, and ignores processes that ran for a second or less.
func (p *process) recordDriftEffect() {
	if elapsed := p.host.world.now - p.clock.start; p.clock.drift != 0 && elapsed > time.Second {
		inj := p.host.skew.driftCause
		inj.fire()
		if p.now() != p.clock.offset+elapsed {
			inj.recordEffect()
		}
	}
}

// recordOffsetEffect records in the ledger whether a clock offset had an effect. It is
// called when a process starts.
func (p *process) recordOffsetEffect() {
	if inj := p.host.skew.offsetCause; inj != nil {
		inj.fire()
		if p.now() != 0 {
			inj.recordEffect()
		}
	}
}

// jumpClock moves the clock forward, as happens during the live migration of a virtual
// machine. A monotonic clock never goes back.
func (p *process) jumpClock(d time.Duration) {
	p.clock.offset += d
	// If nextTick is 0, a tick is already waiting for the CPU; see tick.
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

// applyEffects applies the core's pending effects: writes, messages, and responses. It
// must be called after every event that the core handles, either directly or through
// afterEvent. Each effect is also reported to the checkers.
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
		if e.Hash != nil {
			p.hashState(e.Hash)
		}
	}
	for _, m := range e.Peers {
		if isComparison(m.Body) {
			p.sendComparison(m)
			continue
		}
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
		p.host.kill("left the cluster")
		p.host.knownHosts = nil // on its return, it joins only the configured hosts
	case e.ReadyToStop:
		p.host.kill("graceful shutdown")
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
			p.host.world.Fail(check.RuleOneAnswer, []string{p.host.name}, "request %d got a second response: %+v",
				resp.ID, resp)
			return
		}
		delete(p.pending, resp.ID)
		done(resp)
	}
}

// deadline returns when the next tick is due, on the process's clock.
func (p *process) deadline() time.Duration {
	return min(p.core.Deadline(), p.registry.deadline, p.wan.deadline())
}

// scheduleTick schedules the next tick, unless an earlier one is already scheduled.
func (p *process) scheduleTick() {
	if due := p.clock.toWorld(p.deadline()); due < p.nextTick {
		p.nextTick = max(due, p.host.world.now)
		tickAt := p.nextTick
		p.host.world.at(tickAt, func() {
			if p.alive() && p.nextTick == tickAt {
				p.tick()
			}
		})
	}
}

// tick handles the agent's expired deadlines. If the deadline has moved since the tick
// was scheduled, tick only schedules the next one.
func (p *process) tick() {
	if p.busy() {
		p.nextTick = 0 // keep scheduleTick from adding another tick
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

// checkNotSpinning fails the run if an agent ticks repeatedly without time passing.
func (p *process) checkNotSpinning() {
	if p.tickedAt != p.host.world.now {
		p.tickedAt, p.ticks = p.host.world.now, 0
	}
	if p.ticks++; p.ticks > 1000 {
		p.host.world.Fail(ruleDeadlines, []string{p.host.name}, "1000 ticks did not advance the deadline past %v",
			p.deadline())
	}
}

func (p *process) undelivered(m server.PeerMessage) {
	p.server.Undelivered(p.now(), m)
	p.afterEvent()
}

// submit sends a write to the server and calls done once with the response.
func (p *process) submit(cmd []byte, done func(server.Response)) {
	p.sendRequest(done, func(id server.RequestID) {
		p.host.world.check.Answers.Submitted(p, id)
		p.server.Submit(p.now(), id, cmd)
	})
}

// sendRequest calls send with a new request ID, and later calls done once with the
// server's response.
func (p *process) sendRequest(done func(server.Response), send func(server.RequestID)) {
	p.nextID++
	id := p.nextID
	p.pending[id] = done
	p.runOrEnqueue(func() {
		send(id)
		p.afterEvent()
	})
}

// read waits until the server's View is fresh enough for the read mode, as the real
// agent does, and then calls done once. A leader with a valid lease does not need to
// contact the other servers.
func (p *process) read(mode state.ReadMode, done func(server.Response)) {
	p.nextID++
	id := p.nextID
	checkRead := p.host.world.check.Reads(p, mode)
	p.pending[id] = func(resp server.Response) {
		checkRead(resp.Err)
		done(resp)
	}
	p.runOrEnqueue(func() {
		if mode == state.Stale && p.server.LastContact(p.now()) != server.UnknownAge ||
			mode == state.Default && p.server.Current(p.now()) {
			p.deliverResponses([]server.Response{{ID: id}})
			return
		}
		p.server.Barrier(p.now(), id, mode)
		p.afterEvent()
	})
}

// failPending fails all pending requests with errCrashed.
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
		c.deliverDueFunc = c.deliverDue
		p.conns[to.num] = c
	}
	return c
}

// memberState returns h's state according to this agent's gossip.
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

// core is the deterministic state machine that a process drives: a server or a client
// agent. Both are members of a gossip pool, and most of the methods are those of
// [swim.Pool].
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

// pool is the interface through which the network delivers gossip traffic to an agent.
type pool interface {
	Packet(now time.Duration, from netip.AddrPort, b []byte)
	StreamRequest(now time.Duration, from netip.AddrPort, b []byte) ([]byte, error)
	StreamReply(now time.Duration, id swim.StreamID, b []byte, err error)
	Stats() swim.Stats
}

// pool returns the agent's gossip pool for the given port.
func (p *process) pool(port uint16) pool {
	if port == portWAN {
		return p.wan.core
	}
	return p.core
}

// reportGossipInput tells the checkers which LAN gossip input the agent is about to
// handle. Package check has no invariants for individual WAN messages.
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
