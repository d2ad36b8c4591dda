package check

import (
	"slices"

	"praetor/internal/server"
	"praetor/raft"
)

var (
	ruleElection = NewRule("election safety", "raft 5.2",
		"At most one leader can be elected in a term, because a majority must vote for it and each server votes once per term.")
	ruleLease = NewRule("no other leader is elected during a lease", "thesis 6.4.1",
		"After a heartbeat, a follower votes for no other server for an election timeout, so no new leader can be elected before the lease expires.")
)

// leaderChecker tracks and checks the leader of each term.
type leaderChecker struct {
	World
	disks          *diskChecker
	clusters       perCluster[termLeaders]
	lastLeaderTerm perAgent[raft.Term] // the last term in which each server was leader
}

// termLeaders records the leaders of one cluster.
type termLeaders struct {
	leaders     map[raft.Term]leaderProcess
	logs        map[raft.Term]*Image // each leader's log when it was elected
	highestTerm raft.Term            // highest term in leaders
}

// leaderProcess identifies the server that was leader in a term.
type leaderProcess struct {
	host       Host
	startCount int // a restarted server must win a new term
}

// After checks that "at most one leader can be elected in a given term" (raft 5.2).
func (c *leaderChecker) After(a Agent, st *server.Status) {
	if !st.Leading {
		return
	}
	id := c.disks.clusterOf(a)
	t, lastLeaderTerm := c.clusters.of(id), c.lastLeaderTerm.of(a)
	if st.Term < t.highestTerm {
		c.checkLease(t, a, st)
	}
	if st.Term == *lastLeaderTerm || len(st.Config.Voters) == 1 && c.disks.forAgent(a).durable.Hard.Term < st.Term {
		// A sole voter becomes leader before its vote is durable, and may win the same
		// term again after a crash. That is safe, because its messages are withheld
		// until the vote is durable.
		return
	}
	*lastLeaderTerm = st.Term
	c.recordLeader(t, st.Term, leaderProcess{a.Host(), a.Life()})
	log := c.disks.forAgent(a).written
	log.entries = slices.Clone(log.entries)
	t.logs[st.Term] = &log
	for _, other := range runningServers(c) {
		if old := other.Server().Status(); other.Host() != a.Host() && old.Leading && c.disks.clusterOf(other) == id {
			c.checkLease(t, other, old)
		}
	}
}

// checkLease checks that no new leader is elected while an old leader's lease is valid.
// Otherwise lease-based reads could be stale (thesis 6.4.1).
func (c *leaderChecker) checkLease(t *termLeaders, a Agent, st *server.Status) {
	if a.Asleep() {
		return // a suspended server serves no reads
	}
	if st.Term < t.highestTerm && a.Server().Current(a.Now()) {
		newLeader := t.leaders[t.highestTerm].host
		c.Fail(ruleLease, hostNames(a.Host(), newLeader), "%s holds a lease from term %d, but %s is leader in term %d",
			a.Host().Name(), st.Term, newLeader.Name(), t.highestTerm)
	}
}

// recordLeader records the leader of a term and checks that the term has no other leader.
func (c *leaderChecker) recordLeader(t *termLeaders, term raft.Term, l leaderProcess) {
	old, known := t.leaders[term]
	if !known {
		if t.leaders == nil {
			t.leaders, t.logs = map[raft.Term]leaderProcess{}, map[raft.Term]*Image{}
		}
		t.leaders[term], t.highestTerm = l, max(t.highestTerm, term)
		return
	}
	if old != l {
		c.Fail(ruleElection, hostNames(old.host, l.host), "both are leader in term %d", term)
	}
}

// entryOf returns the index and term of the entry at index i in the log of a term's
// leader, if they are known. A leader only appends, so the entries past the log that it
// was elected with are from its own term.
func (c *leaderChecker) entryOf(id raft.ClusterID, term raft.Term, i raft.Index) (raft.Entry, bool) {
	log := c.clusters.of(id).logs[term]
	switch {
	case log == nil:
		return raft.Entry{}, false
	case i > log.Last():
		return raft.Entry{Index: i, Term: term}, true
	}
	return log.entry(i)
}
