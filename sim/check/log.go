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
	ruleInLog = NewRule("only what is in the log is applied", "raft figure 2",
		"A server applies the entries of its log up to its commit index, and nothing else.")
)

// log puts together the committed log of each cluster from what its servers apply,
// and tells others of each entry that is new.
type log struct {
	World
	disks     *disks
	observers *observers
	clusters  perCluster[[]committedEntry]
	agents    perAgent[progress]
}

// committedEntry is an entry that some server has applied.
type committedEntry struct {
	raft.Entry
	by Host // that applied it first
}

// progress is how far a server has come.
type progress struct {
	applied     uint64
	indexOffset uint64 // of its View
	replacedAt  uint64 // the index at which a snapshot or a backup took the place of its state
}

// applied returns the index up to which a server has applied its log.
func (c *log) applied(a Agent) uint64 { return c.agents.of(a).applied }

// Started takes over what the server's snapshot holds.
func (c *log) Started(a Agent, _ raft.Stored, view *state.View) {
	if view != nil {
		c.agents.of(a).applied = view.Index
	}
}

// Applied takes in the new state of a server: "if a server has applied a log entry at
// a given index to its state machine, no other server will ever apply a different log
// entry for the same index" (raft 5.4.3). An entry that was acknowledged and lost
// shows here, too, as soon as anything else takes its place.
func (c *log) Applied(a Agent, v *state.View) {
	p, disk := c.agents.of(a), &c.disks.agent(a).written
	if base := uint64(disk.base); base > p.applied {
		p.applied, p.replacedAt = base, v.ClientIndex() // a snapshot of the leader took the place of these entries
	}
	if v.IndexOffset > p.indexOffset {
		p.indexOffset, p.replacedAt = v.IndexOffset, v.ClientIndex() // a backup took the place of all keys
	}
	for i := p.applied + 1; i <= v.Index; i++ {
		e, ok := disk.entry(raft.Index(i))
		if !ok {
			c.Fail(ruleInLog, hostNames(a.Host()), "applied %d, which it was never asked to write", raft.Index(i))
			return
		}
		c.recordApplied(a, e, v)
	}
	p.applied = v.Index
}

// recordApplied notes that a server has applied an entry. Servers apply in order, so the
// entry is at most one past those that are known.
func (c *log) recordApplied(a Agent, e raft.Entry, v *state.View) {
	known := c.clusters.of(c.disks.cluster(a))
	if int(e.Index) > len(*known) {
		*known = append(*known, committedEntry{e, a.Host()})
		for _, o := range c.observers.committed {
			o.Committed(a, e, v)
		}
		return
	}
	old := (*known)[e.Index-1]
	if old.Term != e.Term || old.Kind != e.Kind || !bytes.Equal(old.Data, e.Data) {
		c.Fail(ruleSafety, hostNames(old.by, a.Host()),
			"at index %d %s applied an entry of term %d, and %s another one of term %d", e.Index, old.by.Name(), old.Term, a.Host().Name(), e.Term)
	}
}

var (
	ruleSameState = NewRule("same index, same state", "raft 2",
		"State machines are deterministic: those that applied the same log up to the same index are in the same state.")
	ruleCatchUp = NewRule("all servers catch up", "raft 5.3",
		"The leader repeats its messages until every follower holds its log, so once nothing fails all servers are at the same index.")
)

// states compares the states of servers by their hashes: the state machine is
// deterministic, so two servers that applied the same log up to the same index have
// the same state.
type states struct {
	World
	disks    *disks
	clusters perCluster[map[uint64]stateHash] // by index
}

// stateHash is the state that a server had at an index.
type stateHash struct {
	hash uint64
	host Host
}

// hashEvery is how often states are compared: at the indexes that it divides,
// because a hash takes time in proportion to the state.
const hashEvery = 8

// Started compares the state that a server finds on its disk.
func (c *states) Started(a Agent, _ raft.Stored, view *state.View) {
	if view != nil {
		c.compare(a, view)
	}
}

// Saves compares the state in a snapshot, also with that of servers that install it.
func (c *states) Saves(a Agent, t *server.SnapshotTask) { c.compare(a, t.View) }

// Applied compares a new state, if it is its turn or has just been installed.
func (c *states) Applied(a Agent, v *state.View) {
	if v.Index%hashEvery == 0 || v.Index == uint64(c.disks.agent(a).written.base) {
		c.compare(a, v)
	}
}

func (c *states) compare(a Agent, v *state.View) {
	known := c.clusters.of(c.disks.cluster(a))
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
		c.Fail(ruleSameState, hostNames(old.host, current.host), "at index %d the hash of %s is %x, that of %s is %x", raft.Index(v.Index), old.host.Name(), old.hash, current.host.Name(), current.hash)
	}
}

// Quiet checks that all servers of a cluster have come to the same index, with the
// same state.
func (c *states) Quiet() {
	last := map[raft.ClusterID]Agent{}
	for _, a := range servers(c) {
		id := c.disks.cluster(a)
		if id == 0 {
			continue
		}
		v := a.Server().View()
		c.compare(a, v)
		if b := last[id]; b != nil && b.Server().View().Index != v.Index && !c.Early(ruleCatchUp, BoundLeader) {
			otherIndex := b.Server().View().Index
			c.Fail(ruleCatchUp, hostNames(b.Host(), a.Host()), "%s is at index %d, %s at %d", b.Host().Name(), raft.Index(otherIndex), a.Host().Name(), raft.Index(v.Index))
		}
		last[id] = a
	}
}
