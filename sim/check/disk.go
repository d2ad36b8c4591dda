package check

import (
	"bytes"
	"slices"

	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/raft"
)

// RuleSynced is also checked by the engine, on copies of a disk.
var RuleSynced = NewRule("synced writes survive a crash", "raft figure 2, persistent state",
	"Term, vote and log are on stable storage before a server responds, so every confirmed write survives a crash, and every other write survives entirely or not at all.")

// disks tracks the writes that servers request and checks what a server recovers when
// it restarts. Most Raft invariants read the servers' logs from here.
type disks struct {
	World
	byHost []*diskLog // by host number; nil if the disk is empty
}

// diskLog is the expected contents of one disk.
type diskLog struct {
	durable Image        // writes confirmed as durable
	pending []raft.Write // writes requested since then
	written Image        // durable with pending applied
}

// host returns the expected contents of a host's disk, or nil.
func (d *disks) host(h Host) *diskLog {
	if h == nil || h.Num() >= len(d.byHost) {
		return nil
	}
	return d.byHost[h.Num()]
}

// agent returns the expected contents of an agent's disk. It is empty for a client
// agent, which has no Raft state.
func (d *disks) agent(a Agent) *diskLog {
	if l := d.host(a.Host()); l != nil {
		return l
	}
	return &diskLog{}
}

// cluster returns the cluster that a server belongs to, or 0.
func (d *disks) cluster(a Agent) raft.ClusterID {
	if l := d.host(a.Host()); l != nil {
		return l.written.Hard.Cluster
	}
	return 0
}

// Started checks the state that a server recovered from its disk: no confirmed write is
// missing, and no write is partially applied.
func (d *disks) Started(a Agent, stored raft.Stored, _ *state.View) {
	h, found := a.Host(), imageOf(stored)
	if old := d.host(h); old != nil && !old.allows(found) {
		d.Fail(RuleSynced, hostNames(h),
			"recovered term %d, vote %q and a log up to %d, but term %d, vote %q and a log up to %d were confirmed durable, with %d writes pending",
			found.Hard.Term, found.Hard.Vote, found.Last(), old.durable.Hard.Term, old.durable.Hard.Vote, old.durable.Last(), len(old.pending))
	}
	for len(d.byHost) <= h.Num() {
		d.byHost = append(d.byHost, nil)
	}
	d.byHost[h.Num()] = &diskLog{durable: found, written: imageOf(stored)}
}

// wiped records that a disk was erased or rolled back.
func (d *disks) wiped(h Host) {
	if d.host(h) != nil {
		d.byHost[h.Num()] = nil
	}
}

// Writes records a write that a server requests.
func (d *disks) Writes(a Agent, w raft.Write) {
	l := d.agent(a)
	l.pending = append(l.pending, w)
	l.written.apply(w)
}

// persisted records that a server's writes up to last were confirmed as durable.
func (d *disks) persisted(a Agent, last raft.WriteID) {
	l, n := d.agent(a), 0
	for n < len(l.pending) && l.pending[n].ID <= last {
		l.durable.apply(l.pending[n])
		n++
	}
	l.pending = slices.Delete(l.pending, 0, n)
}

// allows reports whether m is a valid state after a crash: all confirmed writes,
// followed by a prefix of the pending writes, each one complete.
func (l *diskLog) allows(m Image) bool {
	image := l.durable
	image.entries = slices.Clone(image.entries)
	for _, w := range l.pending {
		if image.equal(m) {
			return true
		}
		image.apply(w)
	}
	return image.equal(m)
}

// Image is the expected Raft state on a disk. Entries covered by a snapshot may be
// compacted at any time, so the index of the first entry is not significant.
type Image struct {
	Hard    raft.HardState
	base    raft.Index // the first entry is at base+1
	term    raft.Term  // the snapshot's term, used if there are no entries
	entries []raft.Entry
}

func imageOf(s raft.Stored) Image {
	m := Image{Hard: s.Hard, base: s.Snapshot.Index, term: s.Snapshot.Term, entries: slices.Clone(s.Entries)}
	if len(s.Entries) > 0 {
		m.base = s.Entries[0].Index - 1
	}
	return m
}

// apply applies a write.
func (m *Image) apply(w raft.Write) {
	if w.Hard != nil {
		m.Hard = *w.Hard
	}
	if w.Snapshot != nil {
		m.base, m.term, m.entries = w.Snapshot.Index, w.Snapshot.Term, nil
	}
	if len(w.Entries) > 0 {
		kept := m.entries[:w.Entries[0].Index-m.base-1]
		if len(kept)+len(w.Entries) > cap(kept) {
			kept = slices.Grow(kept, len(kept)+len(w.Entries)) // double the capacity, because logs grow long
		}
		m.entries = append(kept, w.Entries...)
	}
}

// entry returns the entry at the index, if there is one.
func (m *Image) entry(i raft.Index) (raft.Entry, bool) {
	if i <= m.base || i > m.base+raft.Index(len(m.entries)) {
		return raft.Entry{}, false
	}
	return m.entries[i-m.base-1], true
}

// Last returns the index of the last entry.
func (m *Image) Last() raft.Index { return m.base + raft.Index(len(m.entries)) }

// lastTerm returns the term of the last entry.
func (m *Image) lastTerm() raft.Term {
	if n := len(m.entries); n > 0 {
		return m.entries[n-1].Term
	}
	return m.term
}

// holds reports whether the entry is in the image, or covered by its snapshot.
func (m *Image) holds(e raft.Entry) bool {
	have, ok := m.entry(e.Index)
	return ok && have.Term == e.Term || e.Index <= m.base
}

// votedFor reports whether the image records a vote for id in the given term.
func (m *Image) votedFor(id raft.NodeID, term raft.Term) bool {
	return m.Hard.Term == term && m.Hard.Vote == id
}

// equal reports whether two images match, ignoring entries that either has compacted.
func (m *Image) equal(o Image) bool {
	base := max(m.base, o.base)
	return m.Hard == o.Hard && m.Last() == o.Last() && slices.EqualFunc(m.after(base), o.after(base), func(a, b raft.Entry) bool {
		return a.Index == b.Index && a.Term == b.Term && a.Kind == b.Kind && bytes.Equal(a.Data, b.Data)
	})
}

// after returns the entries that follow index i.
func (m *Image) after(i raft.Index) []raft.Entry {
	return m.entries[min(i-m.base, raft.Index(len(m.entries))):]
}

var rulePersistFirst = NewRule("state is persisted before it is acknowledged", "raft figure 2",
	"A server's term, vote and log are on stable storage before it sends a message that depends on them, so a crash cannot undo what it reported.")

// durability checks that servers store term, vote and log "on stable storage before
// responding to RPCs" (raft figure 2). Before a server reports a term, grants a vote,
// or acknowledges its log up to an index, that state must be confirmed durable;
// otherwise a crash could undo it. A leader may send entries before they are durable on
// its own disk, because sending them guarantees nothing (thesis 10.2.1).
type durability struct {
	World
	disks *disks
}

// Sends checks that the state a message depends on is durable.
func (c *durability) Sends(a Agent, m server.PeerMessage) {
	if m.Body.Raft == nil {
		return
	}
	msg, durable := m.Body.Raft, &c.disks.agent(a).durable
	if durable.Hard.Term > msg.Term {
		return // the disk has already moved past that term
	}
	switch b := msg.Body.(type) {
	case raft.VoteResponse:
		if b.Pre {
			return // a pre-vote is for a term that has not started
		}
		if b.Granted && !durable.votedFor(msg.To, msg.Term) {
			c.Fail(rulePersistFirst, hostNames(a.Host()), "votes for %s in term %d; its disk has a vote for %q in term %d", msg.To, msg.Term, durable.Hard.Vote, durable.Hard.Term)
		}
	case raft.VoteRequest:
		if b.Pre {
			return
		}
		if !durable.votedFor(a.Host().ID(), msg.Term) {
			c.Fail(rulePersistFirst, hostNames(a.Host()), "requests votes in term %d; its disk has a vote for %q in term %d", msg.Term, durable.Hard.Vote, durable.Hard.Term)
		}
	case raft.AppendAccept:
		if b.Match > durable.Last() {
			c.Fail(rulePersistFirst, hostNames(a.Host()), "acknowledges its log up to %d; its disk has it only up to %d", b.Match, durable.Last())
		}
	}
	if durable.Hard.Term < msg.Term {
		c.Fail(rulePersistFirst, hostNames(a.Host()), "sends a message in term %d; its disk has term %d", msg.Term, durable.Hard.Term)
	}
}
