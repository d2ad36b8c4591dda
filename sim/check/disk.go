package check

import (
	"bytes"
	"slices"

	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/raft"
)

// RuleSynced is also checked by the engine, on copies of a disk.
var RuleSynced = NewRule("what was synced stays", "raft figure 2, persistent state",
	"Term, vote and log are on stable storage before a server answers, so a crash finds again all that was confirmed, and each write whole or not at all.")

// disks follows what servers ask their disks to hold, and checks what a server
// finds there when it starts again. Most rules about Raft read the logs here.
type disks struct {
	World
	byHost []*diskLog // by number of the host; nil: its disk is empty
}

// diskLog is what one disk should hold.
type diskLog struct {
	durable Image        // what the server was told is durable
	pending []raft.Write // what it asked for after that
	written Image        // both
}

// host returns what a host's disk should hold, or nil.
func (d *disks) host(h Host) *diskLog {
	if h == nil || h.Num() >= len(d.byHost) {
		return nil
	}
	return d.byHost[h.Num()]
}

// agent returns what the disk of a server should hold. That of a client agent has
// nothing of Raft.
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

// Started compares what a server found on its disk with what it was told is there:
// no promise was broken, and no write is there by half.
func (d *disks) Started(a Agent, stored raft.Stored, _ *state.View) {
	h, found := a.Host(), imageOf(stored)
	if old := d.host(h); old != nil && !old.allows(found) {
		d.Fail(RuleSynced, hostNames(h),
			"found term %d, vote %q and a log up to %d; confirmed were term %d, vote %q and a log up to %d, and %d writes were under way",
			found.Hard.Term, found.Hard.Vote, found.Last(), old.durable.Hard.Term, old.durable.Hard.Vote, old.durable.Last(), len(old.pending))
	}
	for len(d.byHost) <= h.Num() {
		d.byHost = append(d.byHost, nil)
	}
	d.byHost[h.Num()] = &diskLog{durable: found, written: imageOf(stored)}
}

// wiped notes that a disk is empty, or holds an older state.
func (d *disks) wiped(h Host) {
	if d.host(h) != nil {
		d.byHost[h.Num()] = nil
	}
}

// Writes takes in what a server asks to be written.
func (d *disks) Writes(a Agent, w raft.Write) {
	l := d.agent(a)
	l.pending = append(l.pending, w)
	l.written.apply(w)
}

// persisted takes in that a server was told that its writes are durable.
func (d *disks) persisted(a Agent, last raft.WriteID) {
	l, n := d.agent(a), 0
	for n < len(l.pending) && l.pending[n].ID <= last {
		l.durable.apply(l.pending[n])
		n++
	}
	l.pending = slices.Delete(l.pending, 0, n)
}

// allows reports whether the disk may hold m after a crash: all that was confirmed
// and, in order, some of the writes after that, each of them whole.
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

// Image is what a disk should hold. Entries that a snapshot covers may be gone
// from it at any time, so it does not matter where they begin.
type Image struct {
	Hard    raft.HardState
	base    raft.Index // the first entry is at base+1
	term    raft.Term  // of the snapshot, if there are no entries
	entries []raft.Entry
}

func imageOf(s raft.Stored) Image {
	m := Image{Hard: s.Hard, base: s.Snapshot.Index, term: s.Snapshot.Term, entries: slices.Clone(s.Entries)}
	if len(s.Entries) > 0 {
		m.base = s.Entries[0].Index - 1
	}
	return m
}

// apply carries out a write.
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
			kept = slices.Grow(kept, len(kept)+len(w.Entries)) // twice as much: logs grow for long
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

// votedFor reports whether the image has a vote.
func (m *Image) votedFor(id raft.NodeID, term raft.Term) bool {
	return m.Hard.Term == term && m.Hard.Vote == id
}

// equal reports whether two images hold the same, as far as both go back.
func (m *Image) equal(o Image) bool {
	base := max(m.base, o.base)
	return m.Hard == o.Hard && m.Last() == o.Last() && slices.EqualFunc(m.after(base), o.after(base), func(a, b raft.Entry) bool {
		return a.Index == b.Index && a.Term == b.Term && a.Kind == b.Kind && bytes.Equal(a.Data, b.Data)
	})
}

// after returns the entries behind the index.
func (m *Image) after(i raft.Index) []raft.Entry {
	return m.entries[min(i-m.base, raft.Index(len(m.entries))):]
}

var rulePersistFirst = NewRule("what is promised is durable", "raft figure 2",
	"Term, vote and log are on stable storage before a server says that it has them, or a crash would break its word.")

// durability checks that servers keep term, vote and log "on stable storage before
// responding to RPCs" (raft figure 2). A server that says that it is in a term,
// that it grants its vote, or that its log matches up to an index must have been
// told that its disk holds it, or a crash would make it forget the promise. A
// leader sends entries before they are durable on its own disk; it promises
// nothing by that (thesis 10.2.1).
type durability struct {
	World
	disks *disks
}

// Sends judges a message.
func (c *durability) Sends(a Agent, m server.PeerMessage) {
	if m.Body.Raft == nil {
		return
	}
	msg, durable := m.Body.Raft, &c.disks.agent(a).durable
	if durable.Hard.Term > msg.Term {
		return // the term is over: the disk had it, and holds something newer
	}
	switch b := msg.Body.(type) {
	case raft.VoteResponse:
		if b.Pre {
			return // it is about a term in which nobody is yet
		}
		if b.Granted && !durable.votedFor(msg.To, msg.Term) {
			c.Fail(rulePersistFirst, hostNames(a.Host()), "votes for %s in term %d; its disk has a vote for %q in term %d", msg.To, msg.Term, durable.Hard.Vote, durable.Hard.Term)
		}
	case raft.VoteRequest:
		if b.Pre {
			return
		}
		if !durable.votedFor(a.Host().ID(), msg.Term) {
			c.Fail(rulePersistFirst, hostNames(a.Host()), "asks for votes in term %d; its disk has a vote for %q in term %d", msg.Term, durable.Hard.Vote, durable.Hard.Term)
		}
	case raft.AppendAccept:
		if b.Match > durable.Last() {
			c.Fail(rulePersistFirst, hostNames(a.Host()), "says that its log matches up to %d; its disk has it up to %d", b.Match, durable.Last())
		}
	}
	if durable.Hard.Term < msg.Term {
		c.Fail(rulePersistFirst, hostNames(a.Host()), "speaks in term %d; its disk has term %d", msg.Term, durable.Hard.Term)
	}
}
