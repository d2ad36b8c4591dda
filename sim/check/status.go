package check

import (
	"slices"

	"praetor/swim"
)

var (
	ruleCount = NewRule("the live member count matches the member list", "swim 4.1, lifeguard IV-B",
		"The member count that gossip uses to scale its timeouts equals the number of alive and suspect members in its list.")
	ruleReport = NewRule("a server's status matches its cores", "praetor, status",
		"The status that a server publishes has the applied index of its state and the live members of its gossip pool.")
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
		c.Fail(ruleReport, hostNames(a.Host()), "its status has applied index %d, but its state is at %d", st.Applied, v.Index)
	}
	if reported := liveNames(st.Members); !slices.Equal(reported, live) && !a.Host().Leaving() {
		c.Fail(ruleReport, hostNames(a.Host()), "its status lists the live members %v, but gossip lists %v", reported, live)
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
