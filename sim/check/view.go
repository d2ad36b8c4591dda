package check

import (
	"time"

	"praetor/catalog"
	"praetor/internal/localcatalog"
	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/raft"
	"praetor/sim/history"
	"praetor/swim"
)

// World is the checkers' view of a run.
type World interface {
	Now() time.Duration
	Hosts() []Host // ordered by host number

	// Disturbed returns the time of the last fault: when one last fired or had an
	// effect.
	Disturbed() time.Duration
	// Calm reports whether the cluster has settled, so that all guarantees must hold:
	// it has a leader and has had no faults and little packet loss for BoundStable.
	Calm() bool
	// Clear reports whether the network is fault-free: no link has a fault rate, a
	// bandwidth limit or a high latency.
	Clear() bool
	// Fair reports whether the network's faults are within the limits of random runs,
	// which gossip is designed to tolerate.
	Fair() bool
	// Expelled reports whether a node was manually deregistered from the catalog.
	Expelled(node string) bool

	// At schedules do to run at time t on the world's clock, the true time of the
	// simulation.
	At(t time.Duration, do func())
	// Fail ends the run with a violation, unless one was already reported. An
	// explanation of the failure focuses on any term, index or operation in args.
	Fail(rule *Rule, hosts []string, format string, args ...any)
	Failed() bool
	// Early reports whether it is too early to check a liveness invariant, because less
	// than the required time has passed since the last fault. If so, it notes that in
	// the trace.
	Early(rule *Rule, required time.Duration) bool
}

// Host is the checkers' view of a machine.
type Host interface {
	Name() string
	Num() int // starts at 0
	ID() raft.NodeID
	Group() int         // servers in the same group should form one cluster
	Pool() int          // agents in the same pool should see each other in gossip
	Datacenter() string // "" if the run has a single datacenter
	Agent() Agent       // nil while the agent is down

	SnapshotEvery() int            // in entries; 0 means rarely
	Starts() int                   // how many times its agent has started
	Changed() time.Duration        // when its agent last started or stopped
	Leaving() bool                 // its agent was told to leave
	Left() bool                    // its agent has left
	Returned() time.Duration       // when its agent last came back after leaving
	Demoted() bool                 // an operator removed its server from the cluster
	TroubledAt() time.Duration     // when a fault last kept its agent from taking part in gossip
	Well(since time.Duration) bool // machine and agent have been healthy since the given time

	Instances() []Instance
}

// Agent is the checkers' view of a running agent. It exposes what the agent's driver
// sees, never the internals of a core.
type Agent interface {
	Host() Host
	Life() int          // tells restarts apart: the value of Host.Starts for this agent
	Server() Server     // nil if it is a client agent
	Now() time.Duration // the time on the agent's clock
	Asleep() bool       // its machine is suspended and does not respond

	Self() swim.Member
	Member(name string) (swim.Member, bool)
	Abroad(name string) (swim.Member, bool) // looks up a server in the WAN pool
	Members() []swim.Member
	LiveMembers() int // as counted by its gossip core
	GossipStats() swim.Stats
	Gossip() *swim.Config // the agent's gossip settings
	Ticks() bool          // the current event is a timer

	Services() []localcatalog.ServiceState
	Checks() []localcatalog.CheckState

	// Waits reports whether a request to the agent's server is still pending.
	Waits(server.RequestID) bool
	// Watches calls do for each blocking query that has not been woken, with the index
	// of the View that the query last saw.
	Watches(do func(op *history.Op, seen uint64))
	// Later schedules do to run after d, if the agent is still running then.
	Later(d time.Duration, do func())
}

// Server is the part of a server that its driver can read.
type Server interface {
	Status() *server.Status
	View() *state.View
	Current(now time.Duration) bool // it is leader and its lease is valid at now
	Check() error                   // verifies Raft's internal invariants
}

// inspectedServer is a Server that also reports its Raft state and its staleness.
type inspectedServer interface {
	Raft() server.RaftReader
	LastContact(now time.Duration) time.Duration
}

var _ inspectedServer = (*server.Server)(nil)

// Instance is the actual state of a service instance, which may differ from what its
// agent and the catalog report.
type Instance struct {
	Host       Host
	Definition localcatalog.Service
	Status     string        // the result that a health check would get
	Silent     bool          // it has stopped updating its TTL check
	Since      time.Duration // when its state last changed
	Registered time.Duration // when it was registered with its agent, or 0
	Maintained bool          // it or its host is in maintenance mode
}

// healthCheck returns the definition of the instance's health check, or nil.
func (i *Instance) healthCheck() *localcatalog.Check {
	if len(i.Definition.Checks) == 0 {
		return nil
	}
	return &i.Definition.Checks[0]
}

// wantStatus returns the status that the instance's health check must converge to.
func (i *Instance) wantStatus() string {
	c := i.healthCheck()
	switch {
	case c == nil:
		return catalog.Passing
	case c.Probe.Kind == localcatalog.KindTTL && i.Silent:
		return catalog.Critical
	}
	return i.Status
}

// runningAgents returns all running agents, both servers and clients.
func runningAgents(w World) []Agent {
	hosts := w.Hosts()
	list := make([]Agent, 0, len(hosts))
	for _, h := range hosts {
		if a := h.Agent(); a != nil {
			list = append(list, a)
		}
	}
	return list
}

// runningServers returns the running server agents.
func runningServers(w World) []Agent {
	list := runningAgents(w)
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

// hostByID returns the host that currently has the ID. It returns nil if there is none,
// as when the machine has been replaced.
func hostByID(w World, id raft.NodeID) Host {
	for _, h := range w.Hosts() {
		if h.ID() == id {
			return h
		}
	}
	return nil
}

// hostNames returns the names of the hosts, for use in a call to Fail.
func hostNames(hosts ...Host) []string {
	names := make([]string, len(hosts))
	for i, h := range hosts {
		names[i] = h.Name()
	}
	return names
}
