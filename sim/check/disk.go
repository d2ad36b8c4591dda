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

// diskChecker tracks the writes that servers request and checks what a server recovers when
// it restarts. Most Raft invariants read the servers' logs from here.
type diskChecker struct {
	World
	byHost []*expectedDisk // by host number; nil if the disk is empty
}

// expectedDisk is the expected contents of one disk.
type expectedDisk struct {
	durable Image        // writes confirmed as durable
	pending []raft.Write // writes requested since then
	written Image        // durable with pending applied
}

// forHost returns the expected contents of a host's disk, or nil.
func (c *diskChecker) forHost(h Host) *expectedDisk {
	if h == nil || h.Num() >= len(c.byHost) {
		return nil
	}
	return c.byHost[h.Num()]
}

// forAgent returns the expected contents of an agent's disk. It is empty for a client
// agent, which has no Raft state.
func (c *diskChecker) forAgent(a Agent) *expectedDisk {
	if disk := c.forHost(a.Host()); disk != nil {
		return disk
	}
	return &expectedDisk{}
}

// clusterOf returns the cluster that a server belongs to, or 0.
func (c *diskChecker) clusterOf(a Agent) raft.ClusterID {
	if disk := c.forHost(a.Host()); disk != nil {
		return disk.written.Hard.Cluster
	}
	return 0
}

// Started checks the state that a server recovered from its disk: no confirmed write is
// missing, and no write is partially applied.
func (c *diskChecker) Started(a Agent, stored raft.Stored, _ *state.View) {
	h, recovered := a.Host(), imageOf(stored)
	if old := c.forHost(h); old != nil && !old.allows(recovered) {
		c.Fail(RuleSynced, hostNames(h),
			"recovered term %d, vote %q and a log up to %d, but term %d, vote %q and a log up to %d were confirmed durable, with %d writes pending",
			recovered.Hard.Term, recovered.Hard.Vote, recovered.Last(), old.durable.Hard.Term,
			old.durable.Hard.Vote, old.durable.Last(), len(old.pending))
	}
	for len(c.byHost) <= h.Num() {
		c.byHost = append(c.byHost, nil)
	}
	c.byHost[h.Num()] = &expectedDisk{durable: recovered, written: imageOf(stored)}
}

// wiped records that a disk was erased or rolled back.
func (c *diskChecker) wiped(h Host) {
	if c.forHost(h) != nil {
		c.byHost[h.Num()] = nil
	}
}

// Writes records a write that a server requests.
func (c *diskChecker) Writes(a Agent, w raft.Write) {
	disk := c.forAgent(a)
	disk.pending = append(disk.pending, w)
	disk.written.apply(w)
}

// persisted records that a server's writes up to last were confirmed as durable.
func (c *diskChecker) persisted(a Agent, last raft.WriteID) {
	disk, n := c.forAgent(a), 0
	for n < len(disk.pending) && disk.pending[n].ID <= last {
		disk.durable.apply(disk.pending[n])
		n++
	}
	disk.pending = slices.Delete(disk.pending, 0, n)
}

// allows reports whether recovered is a valid state after a crash: all confirmed
// writes, followed by a prefix of the pending writes, each one complete.
func (d *expectedDisk) allows(recovered Image) bool {
	image := d.durable
	image.entries = slices.Clone(image.entries)
	for _, w := range d.pending {
		if image.equal(recovered) {
			return true
		}
		image.apply(w)
	}
	return image.equal(recovered)
}

// isDurable reports whether the entry that the log now has at index i, or the snapshot
// that ends there, is confirmed durable.
func (d *expectedDisk) isDurable(i raft.Index) bool {
	e, ok := d.written.entry(i)
	if i == d.written.base {
		e, ok = raft.Entry{Index: i, Term: d.written.snapshotTerm}, true
	}
	return i <= d.durable.Last() && (!ok || d.durable.contains(e))
}

// Image is the expected Raft state on a disk. Entries covered by a snapshot may be
// compacted at any time, so the index of the first entry is not significant.
type Image struct {
	Hard         raft.HardState
	base         raft.Index // the first entry is at base+1
	snapshotTerm raft.Term  // the snapshot's term, used if there are no entries
	entries      []raft.Entry
}

func imageOf(s raft.Stored) Image {
	img := Image{Hard: s.Hard, base: s.Snapshot.Index, snapshotTerm: s.Snapshot.Term, entries: slices.Clone(s.Entries)}
	if len(s.Entries) > 0 {
		img.base = s.Entries[0].Index - 1
	}
	return img
}

// apply applies a write.
func (img *Image) apply(w raft.Write) {
	if w.Hard != nil {
		img.Hard = *w.Hard
	}
	if w.Snapshot != nil {
		img.base, img.snapshotTerm, img.entries = w.Snapshot.Index, w.Snapshot.Term, nil
	}
	if len(w.Entries) > 0 {
		kept := img.entries[:w.Entries[0].Index-img.base-1]
		if len(kept)+len(w.Entries) > cap(kept) {
			kept = slices.Grow(kept, len(kept)+len(w.Entries)) // double the capacity, because logs grow long
		}
		img.entries = append(kept, w.Entries...)
	}
}

// entry returns the entry at the index, if there is one.
func (img *Image) entry(i raft.Index) (raft.Entry, bool) {
	if i <= img.base || i > img.base+raft.Index(len(img.entries)) {
		return raft.Entry{}, false
	}
	return img.entries[i-img.base-1], true
}

// Last returns the index of the last entry.
func (img *Image) Last() raft.Index { return img.base + raft.Index(len(img.entries)) }

// lastTerm returns the term of the last entry.
func (img *Image) lastTerm() raft.Term {
	if n := len(img.entries); n > 0 {
		return img.entries[n-1].Term
	}
	return img.snapshotTerm
}

// contains reports whether the entry is in the image, or covered by its snapshot.
func (img *Image) contains(e raft.Entry) bool {
	have, ok := img.entry(e.Index)
	return ok && have.Term == e.Term || e.Index <= img.base
}

// votedFor reports whether the image records a vote for id in the given term.
func (img *Image) votedFor(id raft.NodeID, term raft.Term) bool {
	return img.Hard.Term == term && img.Hard.Vote == id
}

// equal reports whether two images match, ignoring entries that either has compacted.
func (img *Image) equal(other Image) bool {
	base := max(img.base, other.base)
	return img.Hard == other.Hard && img.Last() == other.Last() &&
		slices.EqualFunc(img.entriesAfter(base), other.entriesAfter(base), func(a, b raft.Entry) bool {
			return a.Index == b.Index && a.Term == b.Term && a.Kind == b.Kind && bytes.Equal(a.Data, b.Data)
		})
}

// entriesAfter returns the entries that follow index i.
func (img *Image) entriesAfter(i raft.Index) []raft.Entry {
	return img.entries[min(i-img.base, raft.Index(len(img.entries))):]
}

var rulePersistFirst = NewRule("state is persisted before it is acknowledged", "raft figure 2",
	"A server's term, vote and log are on stable storage before it sends a message that depends on them, so a crash cannot undo what it reported.")

// durabilityChecker checks that servers store term, vote and log "on stable storage before
// responding to RPCs" (raft figure 2). Before a server reports a term, grants a vote,
// or acknowledges its log up to an index, that state must be confirmed durable;
// otherwise a crash could undo it. A leader may send entries before they are durable on
// its own disk, because sending them guarantees nothing (thesis 10.2.1).
type durabilityChecker struct {
	World
	disks *diskChecker
}

// Sends checks that the state a message depends on is durable.
func (c *durabilityChecker) Sends(a Agent, m server.PeerMessage) {
	if m.Body.Raft == nil {
		return
	}
	msg, durable := m.Body.Raft, &c.disks.forAgent(a).durable
	if durable.Hard.Term > msg.Term {
		return // the disk has already moved past that term
	}
	switch b := msg.Body.(type) {
	case raft.VoteResponse:
		if b.Pre {
			return // a pre-vote is for a term that has not started
		}
		if b.Granted && !durable.votedFor(msg.To, msg.Term) {
			c.Fail(rulePersistFirst, hostNames(a.Host()),
				"votes for %s in term %d; its disk has a vote for %q in term %d",
				msg.To, msg.Term, durable.Hard.Vote, durable.Hard.Term)
		}
	case raft.VoteRequest:
		if b.Pre {
			return
		}
		if !durable.votedFor(a.Host().ID(), msg.Term) {
			c.Fail(rulePersistFirst, hostNames(a.Host()),
				"requests votes in term %d; its disk has a vote for %q in term %d",
				msg.Term, durable.Hard.Vote, durable.Hard.Term)
		}
	case raft.AppendAccept:
		if b.Match > durable.Last() {
			c.Fail(rulePersistFirst, hostNames(a.Host()),
				"acknowledges its log up to %d; its disk has it only up to %d", b.Match, durable.Last())
		}
	}
	if durable.Hard.Term < msg.Term {
		c.Fail(rulePersistFirst, hostNames(a.Host()), "sends a message in term %d; its disk has term %d",
			msg.Term, durable.Hard.Term)
	}
}
