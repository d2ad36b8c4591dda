package check

import (
	"praetor/internal/server"
	"praetor/raft"
)

var (
	ruleOneChange = NewRule("members change one at a time", "thesis 4.1; Ongaro, raft-dev, 10 July 2015",
		"A leader changes the members only when the change before is committed, and with it an entry of its own term.")
	ruleMembers = NewRule("the members are those in the log", "thesis 4.1",
		"A server uses the latest configuration in its log, and falls back to the one before if that is removed from the log.")
	ruleSnapshotMembers = NewRule("a snapshot holds the members as of its end", "raft 7",
		"A snapshot includes the latest configuration in the log as of its last index.")
)

// members checks the configurations of the servers.
type members struct {
	World
	disks  *disks
	agents perAgent[configState]
}

// configState is what a server's configuration was at its last event.
type configState struct {
	index    raft.Index        // where it stands in the log,
	term     raft.Term         // and the term of that entry
	snapshot raft.SnapshotMeta // the last that the server took
}

// After checks that the configuration in force is one of the log, so that one that
// was cut off is not in force any more. And a leader changes the members only while
// no other change is under way (raft 6, thesis 4.1), and only after it has committed
// an entry of its own term: without that, two leaders' changes could decide with
// majorities that do not overlap (Ongaro, raft-dev, 10 July 2015).
func (c *members) After(a Agent, st *server.Status) {
	h, prev, log := a.Host(), c.agents.of(a), &c.disks.agent(a).written
	prevIndex := prev.index
	e, ok := log.entry(st.ConfigIndex)
	if st.ConfigIndex != prevIndex || ok && e.Kind == raft.EntryConfig && e.Term != prev.term {
		prev.index, prev.term = st.ConfigIndex, e.Term
		c.checkReported(a, st, e)
	}
	// A snapshot's configuration counts as of the snapshot's last entry, of whatever kind.
	if ok && e.Term != prev.term && e.Kind != raft.EntryConfig || st.ConfigIndex > st.Last {
		c.Fail(ruleMembers, hostNames(h), "the configuration of %s is of index %d, where its log holds no such entry any more", h.Name(), st.ConfigIndex)
	}
	if !st.Leading || st.ConfigIndex <= prevIndex || prevIndex == 0 {
		return
	}
	if !ok || e.Term != st.Term {
		return // it was there when this server became leader
	}
	if prevIndex > st.Commit {
		c.Fail(ruleOneChange, hostNames(h),
			"%s changes the members at %d, but the change at %d is not committed", h.Name(), st.ConfigIndex, prevIndex)
	}
	if e, ok := log.entry(st.Commit); ok && e.Term != st.Term {
		c.Fail(ruleOneChange, hostNames(h),
			"%s changes the members at %d, but has committed nothing of term %d, only up to %d of term %d", h.Name(), st.ConfigIndex, st.Term, st.Commit, e.Term)
	}
}

// checkReported checks that what a server tells of the members is what its log says.
func (c *members) checkReported(a Agent, st *server.Status, e raft.Entry) {
	if e.Kind != raft.EntryConfig {
		return // a snapshot has it
	}
	if config, err := raft.DecodeConfiguration(e.Data); err != nil || !sameConfig(config, st.Config) {
		c.Fail(ruleMembers, hostNames(a.Host()), "%s says that at index %d begin the %s; its log has the %s there", a.Host().Name(), st.ConfigIndex, st.Config, config)
	}
}

// Saves checks that a snapshot holds "the latest configuration in the log as of
// last included index" (raft 7), and not a later one, which may be taken back.
func (c *members) Saves(a Agent, t *server.SnapshotTask) {
	meta, last := t.Meta, c.agents.of(a).snapshot
	c.agents.of(a).snapshot = meta
	want, at := last.Config, last.Index
	for i := meta.Index; i > last.Index; i-- {
		e, ok := c.disks.agent(a).written.entry(i)
		if !ok {
			return // the configuration is in a snapshot from before the last start
		}
		if e.Kind == raft.EntryConfig {
			want, _ = raft.DecodeConfiguration(e.Data)
			at = i
			break
		}
	}
	if !sameConfig(meta.Config, want) {
		c.Fail(ruleSnapshotMembers, hostNames(a.Host()),
			"%s takes a snapshot at %d with the %s; as of index %d they are the %s", a.Host().Name(), meta.Index, meta.Config, at, want)
	}
}

// sameConfig reports whether two configurations have the same members in the same roles.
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
	"A client agent is answered by the servers of one cluster, as long as anything of that is left, whomever gossip shows it beside them.")

// clientClusters checks that a client agent asks the servers of one cluster, as long as anything
// of that cluster is left: a disk with its log, be the server up or down.
type clientClusters struct {
	World
	disks    *disks
	byClient map[Host]raft.ClusterID // by client agent: the cluster that answered it last
}

// Served judges that a server is about to answer a client agent.
func (c *clientClusters) Served(client Host, srv Agent) {
	previous, cluster := c.byClient[client], srv.Server().Status().Cluster
	switch {
	case cluster == 0:
		c.Fail(ruleSameCluster, hostNames(client, srv.Host()), "%s answers %s and is part of no cluster", srv.Host().Name(), client.Name())
	case previous != 0 && previous != cluster && c.clusterExists(previous):
		c.Fail(ruleSameCluster, hostNames(client, srv.Host()),
			"%s of cluster %x answers %s, which was answered by cluster %x before", srv.Host().Name(), uint64(cluster), client.Name(), uint64(previous))
	}
	if c.byClient == nil {
		c.byClient = map[Host]raft.ClusterID{}
	}
	c.byClient[client] = cluster
}

// Forgot notes that a client agent does not know its cluster any more.
func (c *clientClusters) Forgot(client Host) { delete(c.byClient, client) }

// clusterExists reports whether a server that has not left for good has a log of the cluster.
func (c *clientClusters) clusterExists(id raft.ClusterID) bool {
	for _, h := range c.Hosts() {
		if l := c.disks.host(h); l != nil && !h.Left() && l.durable.Hard.Cluster == id && l.durable.Last() > 0 {
			return true
		}
	}
	return false
}
