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

// observers are the events of a run, each with the checkers that have a method for it.
type observers struct {
	// A server has read its disk and is about to start. view is the state in its
	// snapshot, or nil.
	started []interface {
		Started(a Agent, stored raft.Stored, view *state.View)
	}
	// A server is about to be given a message of another one.
	received []interface {
		Received(a Agent, from Host, body server.PeerBody)
	}
	// A server asks for something to be written to its disk.
	writes []interface{ Writes(a Agent, w raft.Write) }
	// A server begins to save a snapshot of its own state.
	saves []interface {
		Saves(a Agent, t *server.SnapshotTask)
	}
	// A server sends a message to another one.
	sends []interface {
		Sends(a Agent, m server.PeerMessage)
	}
	// A server that belongs to a cluster has handled an event.
	after []interface {
		After(a Agent, st *server.Status)
	}
	// A server has a new state.
	applied []interface{ Applied(a Agent, v *state.View) }
	// The first server has applied an entry of the log; v is its state after that.
	committed []interface {
		Committed(a Agent, e raft.Entry, v *state.View)
	}
	// An agent has handled an event of gossip, and sends these packets.
	gossiped []interface {
		Gossiped(a Agent, packets []swim.Packet)
	}
	// Gossip has told an agent something about a host.
	memberEvent []interface {
		News(a Agent, subject Host, e swim.Event)
	}
	// An agent has done what was due, and sampleEvery has passed since its last sample.
	// This is for comparisons that cost too much to make after each event.
	sampled []interface{ Sampled(a Agent) }
	// A client asks for something.
	begun []interface{ Begun(op *history.Op) }
	// A server has answered a client. Reads that failed are left out.
	answered []interface{ Answered(op *history.Op, a Agent) }
	// The faults are over, and enough time has passed: everything must agree.
	quiet []interface{ Quiet() }
}

// add lets a checker hear of the events for which it has a method.
func (o *observers) add(checker any) {
	subscribe(&o.started, checker)
	subscribe(&o.received, checker)
	subscribe(&o.writes, checker)
	subscribe(&o.saves, checker)
	subscribe(&o.sends, checker)
	subscribe(&o.after, checker)
	subscribe(&o.applied, checker)
	subscribe(&o.committed, checker)
	subscribe(&o.gossiped, checker)
	subscribe(&o.memberEvent, checker)
	subscribe(&o.sampled, checker)
	subscribe(&o.begun, checker)
	subscribe(&o.answered, checker)
	subscribe(&o.quiet, checker)
}

func subscribe[T any](list *[]T, checker any) {
	if t, ok := checker.(T); ok {
		*list = append(*list, t)
	}
}

// Checkers watch a run. The engine tells them of each event by a method. What concerns
// one checker alone, it tells that one.
type Checkers struct {
	observers
	World   World
	History history.History

	Registry     *registry // nil unless the run is strict; its methods allow that
	Stores       *stores
	Watches      *watches
	Transactions *transactions
	Answers      *responses
	Sessions     *sessions
	UserEvents   *userEvents
	Services     *services
	Discovery    *discovery
	Homes        *clientClusters
	Liveness     *liveness
	Datacenters  *datacenters

	disks           *disks
	log             *log
	writes          *writes
	contacts        *contacts
	stale           *stale
	gossip          *gossip
	probes          *probes
	deaths          *deaths
	claims          *claims // nil unless the run is strict, as the next two are
	periods         *periods
	barriers        *barriers
	updates         *updates
	samples         perAgent[time.Duration] // when the next one is due
	linearizability *linearizability
	views           perAgent[*state.View] // the last of each server
	lockKeys        []string
	lockReads       []*history.Op
}

// New returns the checkers of a world.
func New(w World) *Checkers {
	c := &Checkers{World: w}
	c.disks = &disks{World: w}
	c.log = &log{World: w, disks: c.disks, observers: &c.observers}
	c.Sessions = newSessions(w, c.disks)
	c.Stores = &stores{World: w, log: c.log, locks: &locks{w, c.Sessions}}
	c.Sessions.stores = c.Stores
	c.writes = &writes{World: w, history: &c.History, disks: c.disks, stores: c.Stores}
	c.contacts = &contacts{World: w}
	c.stale = &stale{World: w, writes: c.writes}
	c.gossip = &gossip{World: w}
	c.Liveness = &liveness{World: w, gossip: c.gossip}
	c.deaths = &deaths{World: w, gossip: c.gossip}
	c.probes = &probes{World: w, deaths: c.deaths}
	c.updates = &updates{World: w}
	c.linearizability = &linearizability{World: w, history: &c.History}
	c.Watches = &watches{World: w, log: c.log, writes: c.writes}
	c.Transactions = &transactions{w}
	c.Answers = &responses{World: w}
	c.UserEvents = &userEvents{World: w}
	c.Services = &services{World: w}
	c.Discovery = &discovery{w}
	c.Homes = &clientClusters{World: w, disks: c.disks}
	c.Datacenters = &datacenters{w}
	leaders := &leaders{World: w, disks: c.disks}

	// Each event goes to the checkers in this order, and the first that finds a rule
	// broken ends the run. So those come first that are nearest to the cause.
	for _, checker := range []any{
		&overwrites{w, c.disks},
		c.disks,
		&durability{w, c.disks},
		leaders,
		&commits{World: w, disks: c.disks, leaders: leaders, log: c.log},
		&members{World: w, disks: c.disks},
		&votes{World: w, disks: c.disks},
		&transfers{World: w, disks: c.disks},
		c.contacts,
		&voters{World: w, contacts: c.contacts},
		c.log,
		c.writes,
		c.gossip,
		c.Liveness,
		&nodes{World: w},
		c.Services,
		&states{World: w, disks: c.disks},
		c.Sessions,
		c.Watches,
		c.Stores,
		&order{World: w},
		&lists{w, c.writes},
		c.stale,
		c.probes,
		c.deaths,
		c.UserEvents,
		c.Discovery,
		c.Datacenters,
		c.updates,
		&summaries{w},
		&aliases{w},
		&delays{World: w},
	} {
		c.add(checker)
	}
	return c
}

// Strict adds the checkers that judge how the protocols work, message by message. They
// see a bug long before it does harm, which is what a search wants. A written scenario
// mostly wants to show the harm. Call it before the first agent starts.
func (c *Checkers) Strict() {
	w := c.World
	c.claims, c.periods, c.barriers = &claims{World: w, gossip: c.gossip}, &periods{World: w}, &barriers{w, c.log}
	c.Registry = &registry{World: w}
	for _, checker := range []any{
		c.claims,
		c.periods,
		c.Registry,
		&messages{World: w, disks: c.disks, log: c.log},
		&leases{World: w},
		&maintenance{World: w, disks: c.disks},
	} {
		c.add(checker)
	}
}

// IsStrict reports whether Strict was called.
func (c *Checkers) IsStrict() bool { return c.claims != nil }

// Started is told that a server has read its disk and is about to start.
func (c *Checkers) Started(a Agent, stored raft.Stored, view *state.View) {
	for _, o := range c.started {
		o.Started(a, stored, view)
	}
}

// Stops is told that an agent is about to end.
func (c *Checkers) Stops(a Agent) { c.gossip.incarnation(a.Host()) }

// MayStart reports whether a server may find that on its disk after a crash at this moment.
func (c *Checkers) MayStart(h Host, stored raft.Stored) bool {
	l := c.disks.host(h)
	return l == nil || l.allows(imageOf(stored))
}

// Withdrawn is told that a server is answered that it is out of the cluster, and may go.
func (c *Checkers) Withdrawn(a Agent) {
	if c.IsStrict() {
		c.log.checkRemoved(a)
	}
}

// Replies is told with what an agent answers an exchange of gossip.
func (c *Checkers) Replies(a Agent, reply []byte) {
	if c.IsStrict() {
		c.claims.checkReply(a, reply)
	}
}

// Reads is told that a server is asked for a read. It returns the function that judges
// the moment at which the server lets the read go ahead, or fails it.
func (c *Checkers) Reads(a Agent, mode state.ReadMode) func(error) {
	if c.IsStrict() {
		return c.barriers.startRead(a, mode)
	}
	return func(error) {}
}

// Resumed is told that an agent goes on that stood still.
func (c *Checkers) Resumed(a Agent) { c.contacts.resumed(a) }

// Wiped is told that the disk of a host is empty, or holds an older state.
func (c *Checkers) Wiped(h Host) { c.disks.wiped(h) }

// Disk returns what the disk of a server should hold once all its writes are done.
func (c *Checkers) Disk(a Agent) *Image { return &c.disks.agent(a).written }

// Received is told that a server is about to be given a message of another one.
func (c *Checkers) Received(a Agent, from Host, body server.PeerBody) {
	for _, o := range c.received {
		o.Received(a, from, body)
	}
}

// Wrote is told what a server wants to have written.
func (c *Checkers) Wrote(a Agent, e *server.Effects) {
	for _, w := range e.Writes {
		for _, o := range c.observers.writes {
			o.Writes(a, w)
		}
	}
	if e.Snapshot != nil && c.disks.cluster(a) != 0 {
		for _, o := range c.saves {
			o.Saves(a, e.Snapshot)
		}
	}
}

// Persisted is told that a server is told that its writes are durable, up to the last.
func (c *Checkers) Persisted(a Agent, last raft.WriteID) { c.disks.persisted(a, last) }

// Sends is told that a server sends a message to another one.
func (c *Checkers) Sends(a Agent, m server.PeerMessage) {
	for _, o := range c.sends {
		o.Sends(a, m)
	}
}

// After is told that a server has handled an event.
func (c *Checkers) After(a Agent) {
	s := a.Server()
	if c.disks.cluster(a) == 0 {
		c.stale.After(a, s.Status())
		return
	}
	st := s.Status()
	for _, o := range c.after {
		o.After(a, st)
	}
	if last, v := c.views.of(a), s.View(); v != *last {
		*last = v
		for _, o := range c.applied {
			o.Applied(a, v)
		}
	}
}

// Gossips is told on what an agent is about to act in gossip: a deadline, or a message.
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

// Gossiped is told which packets an agent sends then.
func (c *Checkers) Gossiped(a Agent, packets []swim.Packet) {
	for _, o := range c.gossiped {
		o.Gossiped(a, packets)
	}
}

// News is told what gossip tells an agent of others then.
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

// Ticked is told that an agent has done what was due at a time of its clock.
func (c *Checkers) Ticked(a Agent, now time.Duration) {
	c.Answers.Ticked(a, now)
	if a.Host().Agent() != a {
		return // it has ended
	}
	if due := c.samples.of(a); c.World.Now() >= *due {
		*due = c.World.Now() + sampleEvery
		for _, o := range c.sampled {
			o.Sampled(a)
		}
	}
}

// Traced is told of a step of gossip that an agent writes to its trace.
func (c *Checkers) Traced(h Host, e *swim.TraceEvent) {
	c.deaths.traced(h, e)
	if a := h.Agent(); a != nil && c.IsStrict() {
		c.periods.traced(a, e)
	}
}

// Locks is told that a step acquires or releases a key. That is no write of the
// history, so only the rules of locks judge the key, and those of reads do not.
func (c *Checkers) Locks(key string) { c.lockKeys = append(c.lockKeys, key) }

// Begun is told that a client asks for something.
func (c *Checkers) Begun(op *history.Op) {
	if !op.Kind.Writes() && op.Past == 0 && slices.ContainsFunc(c.lockKeys, func(key string) bool {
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

// Answered is told that an operation that an agent carried out has ended.
func (c *Checkers) Answered(op *history.Op, a Agent) {
	if !op.Kind.Writes() && op.Outcome != history.Acked || slices.Contains(c.lockReads, op) {
		return
	}
	for _, o := range c.answered {
		o.Answered(op, a)
	}
}

// Restores is told that a command will restore a backup, to the same effect as some writes.
func (c *Checkers) Restores(ops []*history.Op, command []byte) { c.writes.expectRestore(ops, command) }

// Quiet is told that the faults are over and that enough time has passed.
func (c *Checkers) Quiet() {
	for _, o := range c.quiet {
		o.Quiet()
	}
}

// End is told that the run is over.
func (c *Checkers) End() {
	if !c.World.Failed() {
		c.linearizability.check()
	}
}

// perAgent is what a checker remembers of each agent for as long as it runs.
type perAgent[T any] struct{ list []agentSlot[T] } // by number of the host

type agentSlot[T any] struct {
	life  int
	value *T
}

// of returns what is remembered of an agent; of a new one, that is nothing.
func (m *perAgent[T]) of(a Agent) *T {
	n := a.Host().Num()
	for len(m.list) <= n {
		m.list = append(m.list, agentSlot[T]{})
	}
	if l := &m.list[n]; l.value == nil || l.life != a.Life() {
		*l = agentSlot[T]{a.Life(), new(T)}
	}
	return m.list[n].value
}

// perCluster is what a checker remembers of each cluster.
type perCluster[T any] map[raft.ClusterID]*T

// of returns what is remembered of a cluster.
func (m *perCluster[T]) of(id raft.ClusterID) *T {
	value := (*m)[id]
	if value == nil {
		if *m == nil {
			*m = perCluster[T]{}
		}
		value = new(T)
		(*m)[id] = value
	}
	return value
}
