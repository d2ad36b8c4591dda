package check

import (
	"slices"

	"praetor/swim"
)

var (
	ruleCount = NewRule("the count of the living equals the list", "swim 4.1, lifeguard IV-B",
		"The number of members, by which gossip scales its times, is that of the alive and suspect ones in its list.")
	ruleReport = NewRule("a server's status says what its cores say", "praetor, status",
		"The status that a server publishes has the index of its state, and the live members of its gossip.")
)

// summaries compares what an agent keeps as a summary with what it summarizes.
type summaries struct{ World }

// Sampled compares the count of members, and the status of a server.
func (c *summaries) Sampled(a Agent) {
	live := liveNames(a.Members())
	if a.LiveMembers() != len(live) && !a.Host().Leaving() {
		c.Fail(ruleCount, hostNames(a.Host()), "it counts %d live members, and lists %v", a.LiveMembers(), live)
	}
	if a.Server() == nil {
		return
	}
	st, v := a.Server().Status(), a.Server().View()
	if st.Applied != v.Index {
		c.Fail(ruleReport, hostNames(a.Host()), "its status has applied %d, and its state %d", st.Applied, v.Index)
	}
	if reported := liveNames(st.Members); !slices.Equal(reported, live) && !a.Host().Leaving() {
		c.Fail(ruleReport, hostNames(a.Host()), "its status has the live members %v, and its gossip %v", reported, live)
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
