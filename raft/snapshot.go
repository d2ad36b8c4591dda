package raft

import (
	"fmt"
	"time"
)

// outgoingSnapshot is a snapshot that a leader sends to one follower, part by part.
type outgoingSnapshot struct {
	meta    SnapshotMeta
	offset  uint64 // what the follower has
	reading bool   // the driver was asked for the part at offset
	sent    bool   // the part at offset was sent
}

// incomingSnapshot is a snapshot that a follower receives.
type incomingSnapshot struct {
	from     NodeID
	term     Term // of the leader
	meta     SnapshotMeta
	received uint64
}

// SnapshotMeta returns the label of a snapshot of the state machine as of index.
// The error is ErrSnapshotIndex if the entry at index was not handed out yet, is
// not durable here yet, or is covered by the newest snapshot.
func (r *Raft) SnapshotMeta(index Index) (SnapshotMeta, error) {
	term, ok := r.log.term(index)
	if !ok || index <= r.snapshot.Index || index > min(r.log.delivered, r.log.stable) {
		return SnapshotMeta{}, fmt.Errorf("snapshot at %d, applied up to %d, durable up to %d, newest at %d: %w",
			index, r.log.delivered, r.log.stable, r.snapshot.Index, ErrSnapshotIndex)
	}
	return SnapshotMeta{Index: index, Term: term, Config: r.members.at(index).Clone()}, nil
}

// Compact tells the server that a snapshot is durable. The server drops the log
// up to it, but keeps the last entries (Config.KeepEntries and KeepBytes) and
// those that its followers still need. The driver may then drop everything
// before FirstIndex from its disk. Compact ignores a snapshot that is older
// than the newest: a received one has overtaken it.
func (r *Raft) Compact(now time.Duration, meta SnapshotMeta) {
	r.advanceClock(now)
	if meta.Index <= r.snapshot.Index || !r.log.matches(meta.Index, meta.Term) {
		return
	}
	r.recordFork()
	r.snapshot = meta
	r.members.compact(meta.Index)
	keep := r.log.compactionBase(meta.Index, r.cfg.KeepEntries, r.cfg.KeepBytes)
	if needed := r.neededAfter(); needed < keep {
		keepsLogForFollower.Hit()
		keep = r.log.compactionBase(keep, int(keep-needed), r.cfg.CatchUpBytes)
	}
	r.log.compact(keep)
	r.trace(compacts, r.log.base)
}

// neededAfter returns an index. Some follower that answers still needs the
// entries after it.
//
//	n3 is sent the snapshot up to 900            loads it, needs 901 ...
//	leader     900 ....... 1900, snapshot ....... 2900, snapshot
//	keeps from 900         900                    900, until n3 has come further
//
// Otherwise a follower that loads snapshots more slowly than the leader makes
// them would get one snapshot after another for ever. A follower that does not
// answer keeps nothing in the log.
func (r *Raft) neededAfter() Index {
	needed := r.log.last()
	if r.role != Leader {
		return needed
	}
	for _, p := range r.lead.peers {
		index, timeout := p.match, r.cfg.ElectionTimeoutMax
		if p.state == sendingSnapshot {
			index, timeout = p.sending.meta.Index, snapshotTimeoutFactor*timeout
		}
		if r.now-p.lastHeard < timeout {
			needed = min(needed, index)
		}
	}
	return needed
}

// snapshotTimeoutFactor is how many election timeouts a follower may be silent while
// it receives a snapshot. After that the leader no longer keeps the log for it.
// The time is long because the follower would have to load a whole snapshot
// again.
const snapshotTimeoutFactor = 10

// sendSnapshot begins to send the newest snapshot to a peer that needs entries
// which are gone.
func (r *Raft) sendSnapshot(p *progress) {
	r.trace(sendsSnapshot, r.snapshot.Index, r.snapshot.Term, p.id)
	p.state, p.waiting, p.window = sendingSnapshot, false, window{}
	p.sending = &outgoingSnapshot{meta: r.snapshot}
	r.requestChunk(p)
}

// requestChunk asks the driver for the next part, unless one is on its way.
func (r *Raft) requestChunk(p *progress) {
	s := p.sending
	if s.reading || s.sent {
		return
	}
	s.reading = true
	r.out.snapshotReads = append(r.out.snapshotReads,
		SnapshotRead{To: p.id, Meta: s.meta, Offset: s.offset, Max: r.cfg.SnapshotPartBytes})
}

// SnapshotData answers a SnapshotRead with the bytes at its offset, and says
// whether they are the last. It takes an error instead if a newer snapshot has
// replaced this one, or if this one ends before the offset. The leader then
// starts again with the newest snapshot.
func (r *Raft) SnapshotData(now time.Duration, read SnapshotRead, data []byte, last bool, err error) {
	r.advanceClock(now)
	if r.role != Leader {
		return
	}
	p := r.lead.peer(read.To)
	if p == nil || p.state != sendingSnapshot || p.sending.meta.Index != read.Meta.Index || p.sending.offset != read.Offset || !p.sending.reading {
		return
	}
	if err != nil || len(data) > MaxSnapshotPart {
		r.trace(cannotReadSnapshot, read.Meta.Index, p.id, err)
		p.probe(p.match + 1)
		p.waiting = true // until it answers a heartbeat
		p.sentAt = r.now
		return
	}
	p.sending.reading, p.sending.sent = false, true
	p.sentAt = r.now
	if read.Offset == 0 {
		r.sendFork(p.id)
	}
	r.send(p.id, SnapshotPart{Meta: p.sending.meta, Offset: read.Offset, Data: data, Last: last})
}

// handleSnapshotAck goes on to the next part, or back to where the follower is.
func (r *Raft) handleSnapshotAck(from NodeID, b SnapshotAck) {
	p := r.recordContact(from)
	if p == nil || p.state != sendingSnapshot || p.sending.meta.Index != b.Index || p.sending.offset == b.Received {
		return
	}
	p.sending.offset, p.sending.reading, p.sending.sent = b.Received, false, false
}

// retrySnapshot sends the part again that has not been answered for an
// election timeout. The driver is asked for it once more, so that the core
// keeps no copy.
func (r *Raft) retrySnapshot(p *progress) {
	if p.sending.sent && r.now-p.sentAt >= r.cfg.ElectionTimeoutMax {
		resendsChunk.Hit()
		p.sending.sent = false
		r.lead.dirty = true
	}
}

// handleSnapshotPart stores the part if it is the next one. With the last part
// the snapshot takes the place of the log and the state machine, all at once;
// until that write is durable, the old state is on disk, whole.
func (r *Raft) handleSnapshotPart(from NodeID, b SnapshotPart) {
	if !r.follow(from) || r.mustConfirmLeader() || !r.agreesOnCommitted(from, Position{b.Meta.Index, b.Meta.Term}) {
		return
	}
	if b.Meta.Index <= r.log.commit {
		getsOldSnapshot.Hit()
		r.incoming = nil
		r.acceptCommitted(from, b.Meta.Index)
		return
	}
	if r.log.matches(b.Meta.Index, b.Meta.Term) {
		hasSnapshotInLog.Hit()
		// The log reaches as far already; what follows stays (raft figure 13).
		r.incoming = nil
		r.log.commit = b.Meta.Index
		r.sendDurable(from, AppendAccept{Match: b.Meta.Index})
		return
	}
	if !r.mayDiscard(from, 1) {
		return
	}
	in := r.incoming
	if in == nil || in.from != from || in.term != r.hard.Term || in.meta.Index != b.Meta.Index {
		getsSnapshot.Hit()
		in = &incomingSnapshot{from: from, term: r.hard.Term, meta: b.Meta}
		r.incoming = in
	}
	if b.Offset == in.received {
		in.received += uint64(len(b.Data))
		r.out.chunks = append(r.out.chunks, b)
		if b.Last {
			r.restore(b.Meta)
			r.sendDurable(from, AppendAccept{Match: b.Meta.Index})
			return
		}
	}
	r.send(from, SnapshotAck{Index: b.Meta.Index, Received: in.received})
}

// restore replaces the log, the members and the state machine by a snapshot.
func (r *Raft) restore(meta SnapshotMeta) {
	r.trace(restoresSnapshot, meta.Index, meta.Term)
	r.incoming = nil
	r.snapshot, r.rejoinedEpoch = meta, r.hard.Term.Epoch()
	r.log.reset(meta.Index, meta.Term)
	r.members = membership{}
	r.members.add(meta.Index, meta.Config)
	r.disk.restored(meta)
	r.out.restore = &meta
}
