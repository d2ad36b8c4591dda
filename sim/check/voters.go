package check

import (
	"slices"
	"time"

	"praetor/internal/server"
	"praetor/raft"
	"praetor/swim"
)

var (
	ruleLiveVoter = NewRule("no live voter is taken out", "praetor, voters",
		"A leader takes only such a server out of the configuration as gossip has given up or as has left.")
	ruleKeepsQuorum = NewRule("who is left can act", "thesis 4.1",
		"A leader changes the voters only if a majority of those that are left answers, since it uses the new configuration at once.")
	ruleSurplus = NewRule("a surplus voter that is dead is removed", "praetor, voters",
		"With an even number of voters, four or more, a dead one only enlarges the quorum. The leader removes it, so that the others tolerate one more failure.")
)

// voters compares the configuration of Raft with what gossip says of the same
// machines.
type voters struct {
	World
	contacts *contacts
	agents   perAgent[voterConfig]
}

// voterConfig is the configuration that a server had when it changed last.
type voterConfig struct {
	config raft.Configuration
	index  raft.Index
	term   raft.Term // in which the server led then, 0 if it did not
}

// After checks that a leader takes out of the configuration only a server that has
// left, or that gossip has given up and that does not answer either.
func (c *voters) After(a Agent, st *server.Status) {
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
		return // what it had before may be older than the changes of others
	}
	c.checkQuorum(a, old.config, st)
	for _, v := range old.config.Voters {
		if h := hostByID(c, v.ID); hasPeer(st.Config, v.ID) || h != nil && h.Demoted() {
			continue
		}
		m, known := a.Member(string(v.ID))
		hosts := []string{a.Host().Name(), string(v.ID)}
		if known && m.ID == string(v.ID) && (m.State == swim.Alive || m.State == swim.Suspect) { // its name may have passed to a machine with another ID
			c.Fail(ruleLiveVoter, hosts, "%s takes %s out at index %d, which gossip takes for %v", hosts[0], v.ID, st.ConfigIndex, m.State)
		}
		if known && m.State == swim.Dead && c.contacts.respondedRecently(a, v.ID) {
			c.Fail(ruleLiveVoter, hosts, "%s takes %s out at index %d, which gossip has given up, but which still answers", hosts[0], v.ID, st.ConfigIndex)
		}
	}
}

// checkQuorum checks that a leader that changes the voters can go on, because a majority
// of those that are left answers. The new configuration counts at once, so nobody
// could take it back.
func (c *voters) checkQuorum(a Agent, old raft.Configuration, st *server.Status) {
	newVoters := st.Config.Voters
	unchanged := len(newVoters) == len(old.Voters) && !slices.ContainsFunc(newVoters, func(v raft.Peer) bool { return !old.IsVoter(v.ID) })
	if unchanged || c.contacts.majorityResponded(a, newVoters, boundResponse) {
		return
	}
	c.Fail(ruleKeepsQuorum, hostNames(a.Host()),
		"%s makes the voters %s at index %d, and too few of them have answered for %v", a.Host().Name(), st.Config, st.ConfigIndex, boundResponse)
}

// Quiet checks that no leader keeps a dead voter that only enlarges its quorum.
func (c *voters) Quiet() {
	for _, a := range servers(c) {
		st, settings := a.Server().Status(), a.Server().View().AutopilotConfig()
		var dead []string
		for _, v := range st.Config.Voters {
			if h := hostByID(c, v.ID); h != nil && h.Agent() == nil {
				dead = append(dead, h.Name())
			}
		}
		n := len(st.Config.Voters)
		removable := settings.CleanupDeadServers && uint64(n-len(dead)) >= max(3, settings.MinQuorum)
		if st.Leading && n%2 == 0 && len(dead) > 0 && removable && !c.Early(ruleSurplus, boundRejoin) {
			c.Fail(ruleSurplus, append(hostNames(a.Host()), dead...), "%s keeps %d voters, of which %v are down", a.Host().Name(), n, dead)
		}
	}
}

// boundResponse is how long ago a voter that is counted on may have answered: some
// heartbeats.
const boundResponse = 300 * time.Millisecond

func hasPeer(c raft.Configuration, id raft.NodeID) bool {
	matches := func(p raft.Peer) bool { return p.ID == id }
	return slices.ContainsFunc(c.Voters, matches) || slices.ContainsFunc(c.Learners, matches)
}
