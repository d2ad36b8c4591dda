package check

import (
	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/raft"
)

var (
	ruleCommitMonotonic = NewRule("commitment only grows", "raft figure 2",
		"As long as a server runs, its commit index and its applied index never go backwards, and nothing is applied before it is committed.")
	ruleCommitOwnTerm = NewRule("an old entry is not committed by counting", "raft 5.4.2, figure 8",
		"A leader commits an entry of its own term once a majority has it, and older ones only together with it.")
	ruleCommitMajority = NewRule("committed is what a majority has on disk", "raft 5.3",
		"An entry is committed once it is durable on a majority of the voters.")
)

// commits checks what servers take for committed.
type commits struct {
	World
	disks   *disks
	leaders *leaders
	log     *log
	agents  perAgent[commitState]
}

// commitState is how far a server had come at its last event.
type commitState struct {
	index   raft.Index
	members raft.Configuration
}

// Started takes what the server's snapshot holds for committed: a sole voter leads
// before it has said so.
func (c *commits) Started(a Agent, stored raft.Stored, _ *state.View) {
	c.agents.of(a).index = stored.Snapshot.Index
}

// After checks that neither the commit index nor the state of a server that runs
// goes backwards, and that it applies nothing that is not committed, nor commits
// what is not in its log (raft figure 2).
func (c *commits) After(a Agent, st *server.Status) {
	prev, applied := c.agents.of(a), c.log.applied(a)
	switch {
	case st.Commit < prev.index:
		c.Fail(ruleCommitMonotonic, hostNames(a.Host()), "the commit index went from %d back to %d", prev.index, st.Commit)
	case st.Applied < applied:
		c.Fail(ruleCommitMonotonic, hostNames(a.Host()), "the state went from index %d back to %d", applied, st.Applied)
	case st.Applied > uint64(st.Commit):
		c.Fail(ruleCommitMonotonic, hostNames(a.Host()), "applied %d, but only %d is committed", st.Applied, st.Commit)
	case st.Commit > st.Last:
		c.Fail(ruleCommitMonotonic, hostNames(a.Host()), "committed %d, but the log ends at %d", st.Commit, st.Last)
	}
	if *c.leaders.led.of(a) == st.Term && st.Commit > prev.index { // it leads, or gave that up in the event that committed
		c.checkLeaderCommit(a, st, prev.members)
	}
	prev.index, prev.members = st.Commit, st.Config
}

// checkLeaderCommit checks what a leader commits. It is of the leader's own term, or follows
// from such an entry: "Raft never commits log entries from previous terms by
// counting replicas" (raft 5.4.2, figure 8). And a majority has it on disk (raft 5.3).
func (c *commits) checkLeaderCommit(a Agent, st *server.Status, prevConfig raft.Configuration) {
	h := a.Host()
	e, ok := c.disks.agent(a).written.entry(st.Commit)
	if !ok {
		return // a snapshot took its place
	}
	if e.Term != st.Term {
		c.Fail(ruleCommitOwnTerm, hostNames(h), "%s leads in term %d and commits up to %d, an entry of term %d", h.Name(), st.Term, e.Index, e.Term)
	}
	// The event that committed may have changed the members, too.
	if !c.durable(e, st.Config) && !c.durable(e, prevConfig) {
		c.Fail(ruleCommitMajority, hostNames(h), "%s commits up to %d, but that is not on the disks of a majority of the %s", h.Name(), e.Index, st.Config)
	}
}

// durable reports whether majorities of the voters were told that their disks hold
// the entry, or one that covers it. A voter whose machine was replaced may have held
// it: its last answers can arrive when its disk is gone.
func (c *commits) durable(e raft.Entry, config raft.Configuration) bool {
	majority := func(peers []raft.Peer) bool {
		n := 0
		for _, peer := range peers {
			if l := c.disks.host(hostByID(c, peer.ID)); l == nil || l.durable.holds(e) {
				n++
			}
		}
		return n > len(peers)/2
	}
	return majority(config.Voters) && (len(config.Outgoing) == 0 || majority(config.Outgoing))
}
