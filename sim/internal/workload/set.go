package workload

import (
	"praetor/internal/state"
	"praetor/sim/check"
	"praetor/sim/fault"
)

// Set holds the workloads of one run.
type Set struct {
	// History makes users that start later also track, revert and purge keys.
	History bool

	world  World
	seed   uint64
	check  *check.Checkers
	ledger *fault.Ledger // counts client faults, such as retries

	clients   []*client
	lockers   []*locker
	users     []*user
	operators []*operator
	resolvers []*resolver
	tokens    *tokenWorkload // may be nil
}

// NewSet returns an empty Set whose workloads derive their random streams from seed.
func NewSet(w World, seed uint64, c *check.Checkers, l *fault.Ledger) *Set {
	return &Set{world: w, seed: seed, check: c, ledger: l}
}

// StopClients stops the key-value clients. Requests in flight still complete.
func (s *Set) StopClients() {
	for _, c := range s.clients {
		c.stopped = true
	}
}

// Stop stops all workloads. Requests in flight still complete.
func (s *Set) Stop() {
	s.StopClients()
	for _, l := range s.lockers {
		l.stopped = true
	}
	for _, u := range s.users {
		u.stopped = true
	}
	for _, o := range s.operators {
		o.stopped = true
	}
	for _, r := range s.resolvers {
		r.stopped = true
	}
	if s.tokens != nil {
		s.tokens.stopped = true
	}
}

// hostsIn returns the hosts of a group that satisfy keep.
func (s *Set) hostsIn(group int, keep func(check.Host) bool) []check.Host {
	all := s.world.Hosts()
	hs := make([]check.Host, 0, len(all))
	for _, h := range all {
		if h.Group() == group && keep(h) {
			hs = append(hs, h)
		}
	}
	return hs
}

// groupHosts returns all hosts of a group.
func (s *Set) groupHosts(group int) []check.Host {
	return s.hostsIn(group, func(check.Host) bool { return true })
}

// runningAgentsIn returns the hosts of a group that have a running agent.
func (s *Set) runningAgentsIn(group int) []check.Host {
	return s.hostsIn(group, func(h check.Host) bool { return h.Agent() != nil })
}

// runningServersIn returns the hosts of a group that have a running server.
func (s *Set) runningServersIn(group int) []check.Host { return s.hostsIn(group, runsServer) }

func runsServer(h check.Host) bool {
	a := h.Agent()
	return a != nil && a.Server() != nil
}

// view returns the current state of the running server on h.
func view(h check.Host) *state.View { return h.Agent().Server().View() }
