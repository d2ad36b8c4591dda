package check

import (
	"slices"
	"time"

	"praetor/internal/server"
	"praetor/raft"
	"praetor/swim"
)

var (
	ruleLiveVoter = NewRule("no live voter is removed", "praetor, voters",
		"A leader removes a server from the configuration only if it has left or gossip has declared it dead.")
	ruleKeepsQuorum = NewRule("a configuration change preserves a quorum", "thesis 4.1",
		"A leader changes the voters only if a majority of the new voters is responding, because the new configuration takes effect immediately.")
	ruleSurplusVoterRemoved = NewRule("a dead surplus voter is removed", "praetor, voters",
		"With an even number of voters, four or more, a dead one only enlarges the quorum. The leader removes it, so that the others tolerate one more failure.")
)

// voterChecker compares the Raft configuration with the gossip state of the same machines.
type voterChecker struct {
	World
	contacts *contactChecker
	agents   perAgent[voterConfig]
}

// voterConfig is a server's configuration as of its last change.
type voterConfig struct {
	config raft.Configuration
	index  raft.Index
	term   raft.Term // the term if the server was leader then, otherwise 0
}

// After checks that a leader removes a server from the configuration only if the server
// has left, or is both dead in gossip and unresponsive in Raft.
func (c *voterChecker) After(a Agent, st *server.Status) {
	last := c.agents.of(a)
	if st.ConfigIndex == last.index {
		return
	}
	old, current := *last, voterConfig{config: st.Config, index: st.ConfigIndex}
	if st.Leading {
		current.term = st.Term
	}
	*last = current
	if current.term == 0 || current.term != old.term {
		return // the old configuration may predate other leaders' changes
	}
	c.checkQuorum(a, old.config, st)
	for _, v := range old.config.Voters {
		if h := hostByID(c, v.ID); hasPeer(st.Config, v.ID) || h != nil && h.Demoted() {
			continue
		}
		m, known := a.Member(string(v.ID))
		hosts := []string{a.Host().Name(), string(v.ID)}
		if known && m.ID == string(v.ID) && (m.State == swim.Alive || m.State == swim.Suspect) {
			// a machine with another ID may have taken the name
			c.Fail(ruleLiveVoter, hosts, "%s removes %s at index %d, although gossip lists it as %v",
				hosts[0], v.ID, st.ConfigIndex, m.State)
		}
		if known && m.State == swim.Dead && c.contacts.respondedRecently(a, v.ID) {
			c.Fail(ruleLiveVoter, hosts, "%s removes %s at index %d, which is dead in gossip but still responds",
				hosts[0], v.ID, st.ConfigIndex)
		}
	}
}

// checkQuorum checks that a leader can still make progress after changing the voters,
// because a majority of the new voters is responding. The new configuration takes
// effect immediately, so without a quorum it could never be reverted.
func (c *voterChecker) checkQuorum(a Agent, old raft.Configuration, st *server.Status) {
	newVoters := st.Config.Voters
	unchanged := len(newVoters) == len(old.Voters) && !slices.ContainsFunc(newVoters, func(v raft.Peer) bool {
		return !old.IsVoter(v.ID)
	})
	if unchanged || c.contacts.majorityResponded(a, newVoters, boundResponse) {
		return
	}
	c.Fail(ruleKeepsQuorum, hostNames(a.Host()),
		"%s changes the configuration to the %s at index %d, but no majority of them responded in the last %v",
		a.Host().Name(), st.Config, st.ConfigIndex, boundResponse)
}

// Quiet checks that no leader keeps a dead voter that only enlarges its quorum.
func (c *voterChecker) Quiet() {
	for _, a := range runningServers(c) {
		st, settings := a.Server().Status(), a.Server().View().AutopilotConfig()
		var dead []string
		for _, v := range st.Config.Voters {
			if h := hostByID(c, v.ID); h != nil && h.Agent() == nil {
				dead = append(dead, h.Name())
			}
		}
		n := len(st.Config.Voters)
		removable := settings.CleanupDeadServers && uint64(n-len(dead)) >= max(3, settings.MinQuorum)
		if st.Leading && n%2 == 0 && len(dead) > 0 && removable && !c.Early(ruleSurplusVoterRemoved, boundRejoin) {
			c.Fail(ruleSurplusVoterRemoved, append(hostNames(a.Host()), dead...),
				"%s keeps %d voters, of which %v are down", a.Host().Name(), n, dead)
		}
	}
}

// boundResponse is how recently a voter must have responded to count toward a quorum: a
// few heartbeats.
const boundResponse = 300 * time.Millisecond

func hasPeer(c raft.Configuration, id raft.NodeID) bool {
	matches := func(p raft.Peer) bool { return p.ID == id }
	return slices.ContainsFunc(c.Voters, matches) || slices.ContainsFunc(c.Learners, matches)
}
