package check

import (
	"slices"
	"time"

	"praetor/internal/server"
	"praetor/swim"
)

var (
	ruleCount = NewRule("the live member count matches the member list", "swim 4.1, lifeguard IV-B",
		"The member count that gossip uses to scale its timeouts equals the number of alive and suspect members in its list.")
	ruleReport = NewRule("a server's status matches its cores", "praetor, status",
		"The status that a server publishes has Raft's current term, role and leader, the applied index of its state, and the live members of its gossip pool.")
)

// statusChecker compares the counts and the status that an agent caches with the
// underlying data.
type statusChecker struct{ World }

// Sampled checks the live member count and the server's status.
func (c *statusChecker) Sampled(a Agent) {
	live := liveNames(a.Members())
	if a.LiveMembers() != len(live) && !a.Host().Leaving() {
		c.Fail(ruleCount, hostNames(a.Host()), "counts %d live members, but lists %v", a.LiveMembers(), live)
	}
	if a.Server() == nil {
		return
	}
	st, v := a.Server().Status(), a.Server().View()
	if st.Applied != v.Index {
		c.Fail(ruleReport, hostNames(a.Host()), "its status has applied index %d, but its state is at %d",
			st.Applied, v.Index)
	}
	if reported := liveNames(st.Members); !slices.Equal(reported, live) && !a.Host().Leaving() {
		c.Fail(ruleReport, hostNames(a.Host()), "its status lists the live members %v, but gossip lists %v",
			reported, live)
	}
}

// raftStatusChecker checks after every event that nothing from an earlier term or
// leader remains in a server's status.
type raftStatusChecker struct {
	World
	agents perAgent[publishedStatus]
}

// publishedStatus is a server's status after its previous event.
type publishedStatus struct {
	*server.Status
	at time.Duration // on the server's clock
}

// After compares the status with Raft's state and with the previous status.
func (c *raftStatusChecker) After(a Agent, st *server.Status) {
	s, ok := a.Server().(inspectedServer)
	if !ok {
		return
	}
	r, prev := s.Raft(), *c.agents.of(a)
	*c.agents.of(a) = publishedStatus{st, a.Now()}
	if st.Term != r.Term() || st.Role != r.Role() || st.Leader != r.Leader() || st.Commit != r.Committed() {
		c.Fail(ruleReport, hostNames(a.Host()),
			"its status has role %v, term %d, leader %q and commit index %d, but Raft has %v, %d, %q and %d",
			st.Role, st.Term, st.Leader, st.Commit, r.Role(), r.Term(), r.Leader(), r.Committed())
	}
	if prev.Status == nil || st.Leader == prev.Leader && st.Term == prev.Term {
		return
	}
	if st.LeaderSince < prev.at {
		c.Fail(ruleReport, hostNames(a.Host()),
			"its status dates leader %q of term %d from an earlier event", st.Leader, st.Term)
	}
	// A replacement has the address of the server that it replaces, but another ID.
	if st.Leader != prev.Leader && st.Address != "" && st.Address == prev.Address && hostByID(c, prev.Leader) != nil {
		c.Fail(ruleReport, hostNames(a.Host()),
			"its status has leader %q, but still the address of %s", st.Leader, prev.Leader)
	}
}

func liveNames(members []swim.Member) (names []string) {
	for _, m := range members {
		if m.State.Live() {
			names = append(names, m.Name)
		}
	}
	return names
}
