package check

import (
	"bytes"

	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/raft"
)

var (
	ruleSafety = NewRule("state machine safety", "raft 5.4.3",
		"If a server has applied an entry at an index, no other server ever applies a different one there.")
	ruleInLog = NewRule("only logged entries are applied", "raft figure 2",
		"A server applies the entries of its log up to its commit index, and nothing else.")
)

// logChecker reconstructs each cluster's committed log from the entries that its servers
// apply, and notifies the other checkers of each new entry.
type logChecker struct {
	World
	disks     *diskChecker
	observers *observers
	clusters  perCluster[[]committedEntry]
	agents    perAgent[applyProgress]
}

// committedEntry is an entry that some server has applied.
type committedEntry struct {
	raft.Entry
	appliedBy Host // the first server to apply it
}

// applyProgress tracks how far a server has applied its log.
type applyProgress struct {
	applied     uint64
	indexOffset uint64 // copied from its View
	replacedAt  uint64 // index at which a snapshot or backup replaced its state
}

// applied returns the index up to which a server has applied its log.
func (c *logChecker) applied(a Agent) uint64 { return c.agents.of(a).applied }

// Started initializes the applied index from the server's snapshot.
func (c *logChecker) Started(a Agent, _ raft.Stored, view *state.View) {
	if view != nil {
		c.agents.of(a).applied = view.Index
	}
}

// Applied checks the entries that a server has just applied: "if a server has applied a
// log entry at a given index to its state machine, no other server will ever apply a
// different log entry for the same index" (raft 5.4.3). This also detects the loss of
// an acknowledged entry as soon as another entry replaces it.
func (c *logChecker) Applied(a Agent, v *state.View) {
	p, disk := c.agents.of(a), &c.disks.forAgent(a).written
	if base := uint64(disk.base); base > p.applied {
		p.applied, p.replacedAt = base, v.ClientIndex() // the leader's snapshot replaced these entries
	}
	if v.IndexOffset > p.indexOffset {
		p.indexOffset, p.replacedAt = v.IndexOffset, v.ClientIndex() // a backup replaced all keys
	}
	for i := p.applied + 1; i <= v.Index; i++ {
		e, ok := disk.entry(raft.Index(i))
		if !ok {
			c.Fail(ruleInLog, hostNames(a.Host()), "applied index %d, which it never wrote to its log", raft.Index(i))
			return
		}
		c.recordApplied(a, e, v)
	}
	p.applied = v.Index
}

// recordApplied records that a server has applied an entry, and compares it with what
// other servers applied. Servers apply in order, so the entry is at most one past the
// known entries.
func (c *logChecker) recordApplied(a Agent, e raft.Entry, v *state.View) {
	known := c.clusters.of(c.disks.clusterOf(a))
	if int(e.Index) > len(*known) {
		*known = append(*known, committedEntry{e, a.Host()})
		if e.Kind == raft.EntryCommand {
			e.Data, _, _ = state.Unstamp(e.Data) // observers look for the commands that clients sent
		}
		for _, o := range c.observers.committed {
			o.Committed(a, e, v)
		}
		return
	}
	old := (*known)[e.Index-1]
	if old.Term != e.Term || old.Kind != e.Kind || !bytes.Equal(old.Data, e.Data) {
		c.Fail(ruleSafety, hostNames(old.appliedBy, a.Host()),
			"at index %d, %s applied an entry from term %d, but %s applied a different entry from term %d",
			e.Index, old.appliedBy.Name(), old.Term, a.Host().Name(), e.Term)
	}
}

var (
	ruleSameState = NewRule("same index, same state", "raft 2",
		"State machines are deterministic: servers that applied the same log up to the same index have the same state.")
	ruleCatchUp = NewRule("all servers catch up", "raft 5.3",
		"The leader retries until every follower has its log, so all servers reach the same index once the faults end.")
)

// stateHashChecker compares the servers' states by hash. The state machine is deterministic, so
// two servers that applied the same log up to the same index must have the same state.
type stateHashChecker struct {
	World
	disks    *diskChecker
	clusters perCluster[map[uint64]stateHash] // by index
}

// stateHash is the hash of a server's state at some index.
type stateHash struct {
	hash uint64
	host Host
}

// entriesPerHash is the number of entries between state comparisons. Hashing takes time
// proportional to the size of the state.
const entriesPerHash = 8

// Started checks the state that a server recovered from its disk.
func (c *stateHashChecker) Started(a Agent, _ raft.Stored, view *state.View) {
	if view != nil {
		c.compare(a, view)
	}
}

// Saves records and checks the state in a snapshot, so that servers that install it are
// compared with it too.
func (c *stateHashChecker) Saves(a Agent, t *server.SnapshotTask) { c.compare(a, t.View) }

// Applied checks the state every entriesPerHash entries and after a snapshot is
// installed.
func (c *stateHashChecker) Applied(a Agent, v *state.View) {
	if v.Index%entriesPerHash == 0 || v.Index == uint64(c.disks.forAgent(a).written.base) {
		c.compare(a, v)
	}
}

func (c *stateHashChecker) compare(a Agent, v *state.View) {
	known := c.clusters.of(c.disks.clusterOf(a))
	if *known == nil {
		*known = map[uint64]stateHash{}
	}
	current := stateHash{v.Hash(), a.Host()}
	old, ok := (*known)[v.Index]
	if !ok {
		(*known)[v.Index] = current
		return
	}
	if old.hash != current.hash {
		c.Fail(ruleSameState, hostNames(old.host, current.host),
			"at index %d, the state hash of %s is %x, but that of %s is %x",
			raft.Index(v.Index), old.host.Name(), old.hash, current.host.Name(), current.hash)
	}
}

// Quiet checks that all servers of a cluster have reached the same index and state.
func (c *stateHashChecker) Quiet() {
	last := map[raft.ClusterID]Agent{}
	for _, a := range runningServers(c) {
		id := c.disks.clusterOf(a)
		if id == 0 {
			continue
		}
		v := a.Server().View()
		c.compare(a, v)
		if b := last[id]; b != nil && b.Server().View().Index != v.Index && !c.Early(ruleCatchUp, BoundLeader) {
			otherIndex := b.Server().View().Index
			c.Fail(ruleCatchUp, hostNames(b.Host(), a.Host()), "%s is at index %d, but %s is at %d",
				b.Host().Name(), raft.Index(otherIndex), a.Host().Name(), raft.Index(v.Index))
		}
		last[id] = a
	}
}
