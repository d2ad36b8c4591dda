package check

import (
	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/raft"
)

var (
	ruleCommitMonotonic = NewRule("commit and applied indexes are monotonic", "raft figure 2",
		"While a server is running, its commit index and applied index never decrease, and no entry is applied before it is committed.")
	ruleCommitOwnTerm = NewRule("entries from earlier terms commit only indirectly", "raft 5.4.2, figure 8",
		"A leader commits an entry of its own term once a majority has stored it, and commits entries from earlier terms only together with such an entry.")
	ruleCommitMajority = NewRule("committed entries are durable on a majority", "raft 5.3",
		"An entry is committed only once it is durable on a majority of the voters.")
)

// commitChecker checks how servers advance their commit index.
type commitChecker struct {
	World
	disks   *diskChecker
	leaders *leaderChecker
	log     *logChecker
	agents  perAgent[commitState]
}

// commitState is a server's commit index and configuration after its previous event.
type commitState struct {
	index  raft.Index
	config raft.Configuration
}

// Started treats the server's snapshot as committed, because a sole voter becomes
// leader before it reports a commit index.
func (c *commitChecker) Started(a Agent, stored raft.Stored, _ *state.View) {
	c.agents.of(a).index = stored.Snapshot.Index
}

// After checks that a running server's commit index and applied index never decrease,
// that it applies only committed entries, and that it commits only entries in its log
// (raft figure 2).
func (c *commitChecker) After(a Agent, st *server.Status) {
	prev, applied := c.agents.of(a), c.log.applied(a)
	switch {
	case st.Commit < prev.index:
		c.Fail(ruleCommitMonotonic, hostNames(a.Host()), "commit index decreased from %d to %d", prev.index, st.Commit)
	case st.Applied < applied:
		c.Fail(ruleCommitMonotonic, hostNames(a.Host()), "applied index decreased from %d to %d", applied, st.Applied)
	case st.Applied > uint64(st.Commit):
		c.Fail(ruleCommitMonotonic, hostNames(a.Host()), "applied index is %d, but only entries up to %d are committed",
			st.Applied, st.Commit)
	case st.Commit > st.Last:
		c.Fail(ruleCommitMonotonic, hostNames(a.Host()), "commit index is %d, but the log ends at %d",
			st.Commit, st.Last)
	}
	if *c.leaders.lastLeaderTerm.of(a) == st.Term && st.Commit > prev.index {
		// it is leader, or stepped down during this event
		c.checkLeaderCommit(a, st, prev.config)
	}
	prev.index, prev.config = st.Commit, st.Config
}

// checkLeaderCommit checks the entry at a leader's new commit index. It must be from
// the leader's own term, because "Raft never commits log entries from previous terms by
// counting replicas" (raft 5.4.2, figure 8), and it must be durable on a majority (raft
// 5.3).
func (c *commitChecker) checkLeaderCommit(a Agent, st *server.Status, prevConfig raft.Configuration) {
	h := a.Host()
	e, ok := c.disks.forAgent(a).written.entry(st.Commit)
	if !ok {
		return // compacted into a snapshot
	}
	if e.Term != st.Term {
		c.Fail(ruleCommitOwnTerm, hostNames(h), "%s is leader in term %d and commits up to %d, an entry from term %d",
			h.Name(), st.Term, e.Index, e.Term)
	}
	// The event that advanced the commit index may also have changed the configuration.
	if !c.durable(e, st.Config) && !c.durable(e, prevConfig) {
		c.Fail(ruleCommitMajority, hostNames(h),
			"%s commits up to %d, but that entry is not durable on a majority of the %s", h.Name(), e.Index, st.Config)
	}
}

// durable reports whether the entry, or a snapshot that covers it, is confirmed durable
// on a majority of each voter set. A voter whose machine was replaced counts as having
// it, because its last acknowledgments can arrive after its disk is gone.
func (c *commitChecker) durable(e raft.Entry, config raft.Configuration) bool {
	majority := func(peers []raft.Peer) bool {
		n := 0
		for _, peer := range peers {
			if l := c.disks.forHost(hostByID(c, peer.ID)); l == nil || l.durable.contains(e) {
				n++
			}
		}
		return n > len(peers)/2
	}
	return majority(config.Voters) && (len(config.Outgoing) == 0 || majority(config.Outgoing))
}
