package check

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/raft"
	"praetor/sim/history"
	"praetor/swim"
)

// observers lists, for each kind of event, the checkers that handle it.
type observers struct {
	// A server has read its disk and is about to start. view is the state from its
	// snapshot, or nil.
	started []interface {
		Started(a Agent, stored raft.Stored, view *state.View)
	}
	// A server is about to receive a message from a peer.
	received []interface {
		Received(a Agent, from Host, body server.PeerBody)
	}
	// A server requests a disk write.
	writes []interface{ Writes(a Agent, w raft.Write) }
	// A server starts saving a snapshot of its own state.
	saves []interface {
		Saves(a Agent, t *server.SnapshotTask)
	}
	// A server sends a message to a peer.
	sends []interface {
		Sends(a Agent, m server.PeerMessage)
	}
	// A server that belongs to a cluster has finished handling an event.
	afterEvent []interface {
		After(a Agent, st *server.Status)
	}
	// A server's state machine has advanced.
	applied []interface{ Applied(a Agent, v *state.View) }
	// A log entry has been applied for the first time by any server; v is that server's
	// resulting state.
	committed []interface {
		Committed(a Agent, e raft.Entry, v *state.View)
	}
	// An agent has handled a gossip event and sends these packets.
	gossiped []interface {
		Gossiped(a Agent, packets []swim.Packet)
	}
	// Gossip has notified an agent of a membership event.
	memberEvent []interface {
		News(a Agent, subject Host, e swim.Event)
	}
	// An agent has processed its timers, and sampleInterval has passed since its last
	// sample. Use this for checks that are too expensive to run after every event.
	sampled []interface{ Sampled(a Agent) }
	// A client starts an operation.
	begun []interface{ Begun(op *history.Op) }
	// A server has responded to a client. Failed reads are not reported.
	answered []interface{ Answered(op *history.Op, a Agent) }
	// The faults have ended and enough time has passed for everything to converge.
	converged []interface{ Quiet() }
}

// add subscribes a checker to the events for which it has methods.
func (o *observers) add(checker any) {
	subscribe(&o.started, checker)
	subscribe(&o.received, checker)
	subscribe(&o.writes, checker)
	subscribe(&o.saves, checker)
	subscribe(&o.sends, checker)
	subscribe(&o.afterEvent, checker)
	subscribe(&o.applied, checker)
	subscribe(&o.committed, checker)
	subscribe(&o.gossiped, checker)
	subscribe(&o.memberEvent, checker)
	subscribe(&o.sampled, checker)
	subscribe(&o.begun, checker)
	subscribe(&o.answered, checker)
	subscribe(&o.converged, checker)
}

func subscribe[T any](list *[]T, checker any) {
	if t, ok := checker.(T); ok {
		*list = append(*list, t)
	}
}

// Checkers checks the invariants during a run. The engine reports each event by calling
// a method of Checkers or, if the event concerns only one checker, a method of that
// checker.
type Checkers struct {
	observers
	World   World
	History history.History

	Registry     *registryChecker // nil unless strict; its methods accept a nil receiver
	Stores       *storeChecker
	Watches      *watchChecker
	Transactions *transactionChecker
	Answers      *responseChecker
	Sessions     *sessionChecker
	UserEvents   *userEventChecker
	Services     *serviceChecker
	Discovery    *discoveryChecker
	Homes        *clientClusterChecker
	Liveness     *livenessChecker
	Datacenters  *datacenterChecker

	disks           *diskChecker
	log             *logChecker
	leaders         *leaderChecker
	votes           *voteChecker
	writes          *writeChecker
	contacts        *contactChecker
	stale           *staleReadChecker
	gossip          *gossipChecker
	probes          *probeChecker
	deaths          *deathChecker
	claims          *claimChecker // this and the next two are nil unless strict
	periods         *probeTimingChecker
	barriers        *barrierChecker
	updates         *updateChecker
	nextSampleAt    perAgent[time.Duration] // when each agent's next sample is due
	linearizability *linearizabilityChecker
	views           perAgent[*state.View] // each server's latest view
	// Keys that scenario steps use as locks, and the reads of those keys. These reads
	// are excluded from the history; see Locks.
	lockedKeys []string
	lockReads  []*history.Op
}

// New returns the checkers for w.
func New(w World) *Checkers {
	c := &Checkers{World: w}
	c.disks = &diskChecker{World: w}
	c.log = &logChecker{World: w, disks: c.disks, observers: &c.observers}
	c.Sessions = newSessions(w, c.disks)
	c.Stores = &storeChecker{World: w, log: c.log, locks: &lockChecker{w, c.Sessions}}
	c.Sessions.stores = c.Stores
	c.writes = &writeChecker{World: w, history: &c.History, disks: c.disks, stores: c.Stores}
	c.contacts = &contactChecker{World: w}
	c.stale = &staleReadChecker{World: w, writes: c.writes}
	c.gossip = &gossipChecker{World: w}
	c.Liveness = &livenessChecker{World: w, gossip: c.gossip}
	c.deaths = &deathChecker{World: w, gossip: c.gossip}
	c.probes = &probeChecker{World: w, deaths: c.deaths}
	c.updates = &updateChecker{World: w}
	c.linearizability = &linearizabilityChecker{World: w, history: &c.History}
	c.Watches = &watchChecker{World: w, log: c.log, writes: c.writes}
	c.Transactions = &transactionChecker{w}
	c.Answers = &responseChecker{World: w}
	c.UserEvents = &userEventChecker{World: w}
	c.Services = &serviceChecker{World: w}
	c.Discovery = &discoveryChecker{w}
	c.Homes = &clientClusterChecker{World: w, disks: c.disks}
	c.Datacenters = &datacenterChecker{w}
	c.leaders = &leaderChecker{World: w, disks: c.disks}
	c.votes = &voteChecker{World: w, disks: c.disks}

	// Checkers receive each event in this order, and the first violation ends the run.
	// The checkers closest to a root cause therefore come first.
	for _, checker := range []any{
		&truncationChecker{w, c.disks},
		c.disks,
		&durabilityChecker{w, c.disks},
		c.leaders,
		&commitChecker{World: w, disks: c.disks, leaders: c.leaders, log: c.log},
		&configChecker{World: w, disks: c.disks},
		c.votes,
		&transferChecker{World: w, disks: c.disks},
		c.contacts,
		&voterChecker{World: w, contacts: c.contacts},
		c.log,
		c.writes,
		c.gossip,
		c.Liveness,
		&nodeChecker{World: w},
		c.Services,
		&stateHashChecker{World: w, disks: c.disks},
		c.Sessions,
		c.Watches,
		c.Stores,
		&orderChecker{World: w},
		&listChecker{w, c.writes},
		c.stale,
		c.probes,
		c.deaths,
		c.UserEvents,
		c.Discovery,
		c.Datacenters,
		c.updates,
		&statusChecker{w},
		&aliasChecker{w},
		&latencyChecker{World: w},
	} {
		c.add(checker)
	}
	return c
}

// Strict adds the checkers that verify the protocols message by message. They detect a
// bug long before it has visible consequences, which suits a random search; a
// handwritten scenario usually aims to show the consequences. Strict must be called
// before the first agent starts.
func (c *Checkers) Strict() {
	w := c.World
	leases := &leaseChecker{World: w}
	c.claims, c.periods = &claimChecker{World: w, gossip: c.gossip}, &probeTimingChecker{World: w}
	c.barriers = &barrierChecker{w, c.log, leases}
	c.Registry = &registryChecker{World: w}
	for _, checker := range []any{
		c.claims,
		c.periods,
		c.Registry,
		&messageChecker{World: w, disks: c.disks, log: c.log},
		&ackChecker{World: w, disks: c.disks, leaders: c.leaders},
		&electionChecker{World: w, votes: c.votes},
		leases,
		&raftStatusChecker{World: w},
		&ageChecker{World: w},
		&maintenanceChecker{World: w, disks: c.disks},
	} {
		c.add(checker)
	}
}

// IsStrict reports whether Strict was called.
func (c *Checkers) IsStrict() bool { return c.claims != nil }

// Started is called when a server has read its disk and is about to start.
func (c *Checkers) Started(a Agent, stored raft.Stored, view *state.View) {
	for _, o := range c.started {
		o.Started(a, stored, view)
	}
}

// Stops is called when an agent is about to stop. It records the agent's final
// incarnation.
func (c *Checkers) Stops(a Agent) { c.gossip.highestIncarnation(a.Host()) }

// MayStart reports whether stored is a valid disk state for h after a crash at this
// moment.
func (c *Checkers) MayStart(h Host, stored raft.Stored) bool {
	l := c.disks.forHost(h)
	return l == nil || l.allows(imageOf(stored))
}

// Withdrawn is called when a server is notified that it has been removed from the
// cluster and may shut down.
func (c *Checkers) Withdrawn(a Agent) {
	if c.IsStrict() {
		c.log.checkRemoved(a)
	}
}

// Replies is called with an agent's reply to a push/pull exchange.
func (c *Checkers) Replies(a Agent, reply []byte) {
	if c.IsStrict() {
		c.claims.checkReply(a, reply)
	}
}

// Reads is called when a server receives a read. The caller must call the returned
// function when the server allows the read to proceed or fails it.
func (c *Checkers) Reads(a Agent, mode state.ReadMode) func(error) {
	if c.IsStrict() {
		return c.barriers.startRead(a, mode)
	}
	return func(error) {}
}

// Resumed is called when a paused agent resumes.
func (c *Checkers) Resumed(a Agent) { c.contacts.resumed(a) }

// Wiped is called when a host's disk has been erased or rolled back.
func (c *Checkers) Wiped(h Host) { c.disks.wiped(h) }

// Disk returns the expected contents of a server's disk after all pending writes
// complete.
func (c *Checkers) Disk(a Agent) *Image { return &c.disks.forAgent(a).written }

// Received is called when a server is about to receive a message from a peer.
func (c *Checkers) Received(a Agent, from Host, body server.PeerBody) {
	for _, o := range c.received {
		o.Received(a, from, body)
	}
}

// Wrote is called with the disk writes and snapshot that a server requests.
func (c *Checkers) Wrote(a Agent, e *server.Effects) {
	for _, w := range e.Writes {
		for _, o := range c.observers.writes {
			o.Writes(a, w)
		}
	}
	if e.Snapshot != nil && c.disks.clusterOf(a) != 0 {
		for _, o := range c.saves {
			o.Saves(a, e.Snapshot)
		}
	}
}

// Persisted is called when a server is notified that its writes up to last are durable.
func (c *Checkers) Persisted(a Agent, last raft.WriteID) { c.disks.persisted(a, last) }

// Sends is called when a server sends a message to a peer.
func (c *Checkers) Sends(a Agent, m server.PeerMessage) {
	for _, o := range c.sends {
		o.Sends(a, m)
	}
}

// After is called after a server has handled an event.
func (c *Checkers) After(a Agent) {
	s := a.Server()
	if c.disks.clusterOf(a) == 0 {
		c.stale.After(a, s.Status())
		return
	}
	st := s.Status()
	for _, o := range c.afterEvent {
		o.After(a, st)
	}
	if last, v := c.views.of(a), s.View(); v != *last {
		*last = v
		for _, o := range c.applied {
			o.Applied(a, v)
		}
	}
}

// Gossips is called when an agent is about to handle a gossip event: a timer, for which
// message is nil, or a message.
func (c *Checkers) Gossips(a Agent, cause Cause, from netip.AddrPort, message []byte) {
	*c.deaths.causes.of(a) = cause
	if message != nil {
		c.probes.onMessage(a, from, message)
		c.updates.onMessage(a, message)
	}
	if message != nil && c.IsStrict() {
		c.claims.onMessage(a, cause, message)
		c.periods.onMessage(a, cause, from, message)
	}
}

// Gossiped is called with the packets that an agent sends after a gossip event.
func (c *Checkers) Gossiped(a Agent, packets []swim.Packet) {
	for _, o := range c.gossiped {
		o.Gossiped(a, packets)
	}
}

// News is called with the membership events that result from a gossip event.
func (c *Checkers) News(a Agent, events []swim.Event) {
	for _, e := range events {
		if h := hostNamed(c.World, e.Member.Name); h != nil && e.Kind != swim.Conflict {
			for _, o := range c.memberEvent {
				o.News(a, h, e)
			}
			c.gossip.record(a, e)
		}
	}
	*c.deaths.causes.of(a) = Other
}

// Ticked is called when an agent has processed the timers due at now on its clock.
func (c *Checkers) Ticked(a Agent, now time.Duration) {
	c.Answers.Ticked(a, now)
	if a.Host().Agent() != a {
		return // the agent has stopped
	}
	if next := c.nextSampleAt.of(a); c.World.Now() >= *next {
		*next = c.World.Now() + sampleInterval
		for _, o := range c.sampled {
			o.Sampled(a)
		}
	}
}

// Traced is called for each gossip step that an agent writes to its trace.
func (c *Checkers) Traced(h Host, e *swim.TraceEvent) {
	c.deaths.checkAccusers(h, e)
	if a := h.Agent(); a != nil && c.IsStrict() {
		c.periods.traced(a, e)
	}
}

// Locks is called when a scenario step acquires or releases a key. The history does not
// record that as a write, so the key is checked by the lock invariants but not by the
// read invariants.
func (c *Checkers) Locks(key string) { c.lockedKeys = append(c.lockedKeys, key) }

// Begun is called when a client starts an operation.
func (c *Checkers) Begun(op *history.Op) {
	if !op.Kind.Writes() && op.Past == 0 && slices.ContainsFunc(c.lockedKeys, func(key string) bool {
		return key == op.Key || op.Kind == history.List && strings.HasPrefix(key, op.Key)
	}) {
		c.lockReads = append(c.lockReads, op)
		return
	}
	c.History.Begin(op)
	for _, o := range c.begun {
		o.Begun(op)
	}
}

// Answered is called when an operation executed by an agent has completed.
func (c *Checkers) Answered(op *history.Op, a Agent) {
	if !op.Kind.Writes() && op.Outcome != history.Acked || slices.Contains(c.lockReads, op) {
		return
	}
	for _, o := range c.answered {
		o.Answered(op, a)
	}
}

// Restores is called before an operator submits a command that restores a backup. The
// command has the same effect as the writes in ops.
func (c *Checkers) Restores(ops []*history.Op, command []byte) { c.writes.expectRestore(ops, command) }

// Quiet runs the liveness checks. It is called when the faults have ended and the
// cluster has had time to converge.
func (c *Checkers) Quiet() {
	for _, o := range c.converged {
		o.Quiet()
	}
}

// End checks the client history for linearizability. It is called when the run is over.
func (c *Checkers) End() {
	if !c.World.Failed() {
		c.linearizability.check()
	}
}

// perAgent holds a checker's state for each agent. The state is reset when the agent
// restarts.
type perAgent[T any] struct{ list []agentSlot[T] } // by host number

type agentSlot[T any] struct {
	startCount int
	value      *T
}

// of returns the state for an agent, which is initially the zero value.
func (p *perAgent[T]) of(a Agent) *T {
	n := a.Host().Num()
	for len(p.list) <= n {
		p.list = append(p.list, agentSlot[T]{})
	}
	if slot := &p.list[n]; slot.value == nil || slot.startCount != a.Life() {
		*slot = agentSlot[T]{a.Life(), new(T)}
	}
	return p.list[n].value
}

// perCluster holds a checker's state for each cluster.
type perCluster[T any] map[raft.ClusterID]*T

// of returns the state for a cluster, which is initially the zero value.
func (p *perCluster[T]) of(id raft.ClusterID) *T {
	value := (*p)[id]
	if value == nil {
		if *p == nil {
			*p = perCluster[T]{}
		}
		value = new(T)
		(*p)[id] = value
	}
	return value
}
