package check

import (
	"time"

	"praetor/catalog"
	"praetor/internal/local"
	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/raft"
	"praetor/sim/history"
	"praetor/swim"
)

// World is what the checkers see of a run.
type World interface {
	Now() time.Duration
	Hosts() []Host // in the order of their numbers

	// Disturbed returns when a fault struck last, or had an effect.
	Disturbed() time.Duration
	// Calm reports whether nothing has gone wrong for so long that all that is
	// promised must be true: no fault, a network that loses little, and a leader.
	Calm() bool
	// Clear reports whether the network is as good as a local one.
	Clear() bool
	// Fair reports whether the network is no worse than in random runs.
	Fair() bool
	// Expelled reports whether somebody took a node out of the catalog by hand.
	Expelled(node string) bool

	// At lets something happen at a time of the world.
	At(t time.Duration, do func())
	// Fail ends the run, unless a rule was broken before. A term, an index or an
	// operation among the arguments is what an explanation will look for.
	Fail(rule *Rule, hosts []string, format string, args ...any)
	Failed() bool
	// Early reports whether a rule about what comes true in the end cannot be judged
	// yet, because it has been quiet for less than it needs. The trace then says so.
	Early(rule *Rule, required time.Duration) bool
}

// Host is what the checkers see of a machine.
type Host interface {
	Name() string
	Num() int // from 0
	ID() raft.NodeID
	Group() int         // the servers of one group are to form a cluster
	Pool() int          // the agents of one pool are to see each other in gossip
	Datacenter() string // "" if the run has no several
	Agent() Agent       // nil while it is down

	SnapshotEvery() int            // entries; 0: seldom
	Starts() int                   // how often its agent was started
	Changed() time.Duration        // when its agent began or ended last
	Leaving() bool                 // its agent was told to leave
	Left() bool                    // its agent has left
	Returned() time.Duration       // when its agent came back last after it had left
	Demoted() bool                 // an operator took its server out of the cluster
	TroubledAt() time.Duration     // when its agent was last unable to take its part in gossip
	Well(since time.Duration) bool // nothing was wrong with the machine or its agent since then

	Instances() []Instance
}

// Agent is what the checkers see of a running agent: what its driver sees, never
// the inside of a core.
type Agent interface {
	Host() Host
	Life() int          // which of the host's starts it is from
	Server() Server     // nil if it is a client agent
	Now() time.Duration // what its clock shows
	Asleep() bool       // its machine is suspended, so it answers nobody

	Self() swim.Member
	Member(name string) (swim.Member, bool)
	Abroad(name string) (swim.Member, bool) // a server, as the pool of all datacenters has it
	Members() []swim.Member
	LiveMembers() int // as its gossip counts them
	GossipStats() swim.Stats
	Gossip() *swim.Config
	Ticks() bool // the event under way is a deadline

	Services() []local.ServiceState
	Checks() []local.CheckState

	// Waits reports whether a request to its server has no answer yet.
	Waits(server.RequestID) bool
	// Watches calls do for each read that waits for a change and was not woken,
	// with the index of the View that the read has seen.
	Watches(do func(op *history.Op, seen uint64))
	// Later lets something happen after some time, if the agent still runs then.
	Later(d time.Duration, do func())
}

// Server is what the driver of a server can read of it.
type Server interface {
	Status() *server.Status
	View() *state.View
	Current(now time.Duration) bool
	Check() error
}

// Instance is an instance of a service as it truly is, whatever its agent and the
// catalog believe.
type Instance struct {
	Host       Host
	Definition local.Service
	Status     string        // what a health check of it finds
	Silent     bool          // it does not report to its TTL check
	Since      time.Duration // it is so
	Registered time.Duration // with its agent; 0: it is not
	Maintained bool          // somebody works on it, or on its host
}

// check returns the definition of the instance's health check, or nil.
func (i *Instance) check() *local.Check {
	if len(i.Definition.Checks) == 0 {
		return nil
	}
	return &i.Definition.Checks[0]
}

// wantStatus returns the status that the health check of the instance must come to.
func (i *Instance) wantStatus() string {
	c := i.check()
	switch {
	case c == nil:
		return catalog.Passing
	case c.Probe.Kind == local.KindTTL && i.Silent:
		return catalog.Critical
	}
	return i.Status
}

// agents returns the agents that run, be they servers or clients.
func agents(w World) []Agent {
	hosts := w.Hosts()
	list := make([]Agent, 0, len(hosts))
	for _, h := range hosts {
		if a := h.Agent(); a != nil {
			list = append(list, a)
		}
	}
	return list
}

// servers returns the agents that run and are servers.
func servers(w World) []Agent {
	list := agents(w)
	n := 0
	for _, a := range list {
		if a.Server() != nil {
			list[n] = a
			n++
		}
	}
	return list[:n]
}

// hostNamed returns the host with the name, or nil.
func hostNamed(w World, name string) Host {
	for _, h := range w.Hosts() {
		if h.Name() == name {
			return h
		}
	}
	return nil
}

// hostByID returns the host that has the ID now, or nil: another machine may have
// taken its place.
func hostByID(w World, id raft.NodeID) Host {
	for _, h := range w.Hosts() {
		if h.ID() == id {
			return h
		}
	}
	return nil
}

// hostNames returns the names of hosts that a failure is about.
func hostNames(hosts ...Host) []string {
	names := make([]string, len(hosts))
	for i, h := range hosts {
		names[i] = h.Name()
	}
	return names
}
