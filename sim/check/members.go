package check

import (
	"praetor/internal/server"
	"praetor/raft"
)

var (
	ruleOneChange = NewRule("one configuration change at a time", "thesis 4.1; Ongaro, raft-dev, 10 July 2015",
		"A leader changes the configuration only after it has committed both the previous change and an entry of its own term.")
	ruleMembers = NewRule("a server uses the latest configuration in its log", "thesis 4.1",
		"A server uses the latest configuration in its log, and falls back to the previous one if that entry is truncated.")
	ruleSnapshotMembers = NewRule("a snapshot has the configuration of its last index", "raft 7",
		"A snapshot includes the latest configuration in the log as of its last index.")
)

// configChecker checks the servers' Raft configurations.
type configChecker struct {
	World
	disks  *diskChecker
	agents perAgent[configState]
}

// configState is a server's configuration after its previous event.
type configState struct {
	index    raft.Index        // index of the configuration entry
	term     raft.Term         // term of the configuration entry
	snapshot raft.SnapshotMeta // the server's latest snapshot
}

// After checks that the active configuration is still in the log and has not been
// truncated. It also checks that a leader changes the configuration only when no other
// change is in progress (raft 6, thesis 4.1) and after it has committed an entry of its
// own term. Otherwise, changes by two leaders could commit with majorities that do not
// overlap (Ongaro, raft-dev, 10 July 2015).
func (c *configChecker) After(a Agent, st *server.Status) {
	h, prev, log := a.Host(), c.agents.of(a), &c.disks.forAgent(a).written
	prevIndex := prev.index
	e, ok := log.entry(st.ConfigIndex)
	if st.ConfigIndex != prevIndex || ok && e.Kind == raft.EntryConfig && e.Term != prev.term {
		prev.index, prev.term = st.ConfigIndex, e.Term
		c.checkReported(a, st, e)
	}
	// A configuration from a snapshot has the index of the snapshot's last entry, which
	// can be of any kind.
	if ok && e.Term != prev.term && e.Kind != raft.EntryConfig || st.ConfigIndex > st.Last {
		c.Fail(ruleMembers, hostNames(h), "%s uses the configuration from index %d, which is no longer in its log",
			h.Name(), st.ConfigIndex)
	}
	if !st.Leading || st.ConfigIndex <= prevIndex || prevIndex == 0 {
		return
	}
	if !ok || e.Term != st.Term {
		return // the entry predates this leader
	}
	if prevIndex > st.Commit {
		c.Fail(ruleOneChange, hostNames(h),
			"%s changes the configuration at index %d, but the change at index %d is not committed",
			h.Name(), st.ConfigIndex, prevIndex)
	}
	if e, ok := log.entry(st.Commit); ok && e.Term != st.Term {
		c.Fail(ruleOneChange, hostNames(h),
			"%s changes the configuration at index %d before committing an entry in term %d; its commit index is %d, from term %d",
			h.Name(), st.ConfigIndex, st.Term, st.Commit, e.Term)
	}
}

// checkReported checks that the configuration in a server's status matches its log.
func (c *configChecker) checkReported(a Agent, st *server.Status, e raft.Entry) {
	if e.Kind != raft.EntryConfig {
		return // the configuration comes from a snapshot
	}
	if config, err := raft.DecodeConfiguration(e.Data); err != nil || !sameConfig(config, st.Config) {
		c.Fail(ruleMembers, hostNames(a.Host()),
			"%s reports that the configuration at index %d has the %s, but its log has the %s",
			a.Host().Name(), st.ConfigIndex, st.Config, config)
	}
}

// Saves checks that a snapshot contains "the latest configuration in the log as of last
// included index" (raft 7), and not a later one, which could still be truncated.
func (c *configChecker) Saves(a Agent, t *server.SnapshotTask) {
	meta, last := t.Meta, c.agents.of(a).snapshot
	c.agents.of(a).snapshot = meta
	want, at := last.Config, last.Index
	for i := meta.Index; i > last.Index; i-- {
		e, ok := c.disks.forAgent(a).written.entry(i)
		if !ok {
			return // the configuration is in a snapshot from before the last restart
		}
		if e.Kind == raft.EntryConfig {
			want, _ = raft.DecodeConfiguration(e.Data)
			at = i
			break
		}
	}
	if !sameConfig(meta.Config, want) {
		c.Fail(ruleSnapshotMembers, hostNames(a.Host()),
			"%s takes a snapshot at index %d with the %s, but the configuration at index %d has the %s",
			a.Host().Name(), meta.Index, meta.Config, at, want)
	}
}

// sameConfig reports whether two configurations have the same members in the same
// roles.
func sameConfig(a, b raft.Configuration) bool { return includes(a, b) && includes(b, a) }

// includes reports whether each member of b is in a, in the same role.
func includes(a, b raft.Configuration) bool {
	for _, p := range b.Voters {
		if !a.IsVoter(p.ID) {
			return false
		}
	}
	for _, p := range b.Learners {
		if !a.IsLearner(p.ID) {
			return false
		}
	}
	return true
}

var ruleSameCluster = NewRule("a client agent stays with its cluster", "praetor, client agents",
	"A client agent is served by the servers of a single cluster as long as that cluster exists, even if gossip shows it other servers.")

// clientClusterChecker checks that a client agent uses the servers of a single cluster as
// long as that cluster exists. A cluster exists while some disk holds its log, whether
// the server is up or down.
type clientClusterChecker struct {
	World
	disks    *diskChecker
	byClient map[Host]raft.ClusterID // the cluster that last served each client agent
}

// Served is called when a server is about to respond to a client agent.
func (c *clientClusterChecker) Served(client Host, srv Agent) {
	previous, cluster := c.byClient[client], srv.Server().Status().Cluster
	switch {
	case cluster == 0:
		c.Fail(ruleSameCluster, hostNames(client, srv.Host()), "%s responds to %s, but belongs to no cluster",
			srv.Host().Name(), client.Name())
	case previous != 0 && previous != cluster && c.clusterExists(previous):
		c.Fail(ruleSameCluster, hostNames(client, srv.Host()),
			"%s of cluster %x responds to %s, which was previously served by cluster %x",
			srv.Host().Name(), uint64(cluster), client.Name(), uint64(previous))
	}
	if c.byClient == nil {
		c.byClient = map[Host]raft.ClusterID{}
	}
	c.byClient[client] = cluster
}

// Forgot records that a client agent has lost its cluster identity.
func (c *clientClusterChecker) Forgot(client Host) { delete(c.byClient, client) }

// clusterExists reports whether some server that has not left still has the cluster's
// log.
func (c *clientClusterChecker) clusterExists(id raft.ClusterID) bool {
	for _, h := range c.Hosts() {
		if l := c.disks.forHost(h); l != nil && !h.Left() && l.durable.Hard.Cluster == id && l.durable.Last() > 0 {
			return true
		}
	}
	return false
}
