package raft

import (
	"fmt"
	"time"
)

// outgoingSnapshot is a snapshot that the leader is sending to one follower in chunks.
type outgoingSnapshot struct {
	meta    SnapshotMeta
	offset  uint64 // bytes the follower has received
	reading bool   // the chunk at offset was requested from the driver
	sent    bool   // the chunk at offset was sent
}

// incomingSnapshot is a snapshot that a follower is receiving.
type incomingSnapshot struct {
	from     NodeID
	term     Term // the sender's term
	meta     SnapshotMeta
	received uint64
}

// SnapshotMeta returns the metadata for a snapshot of the state machine at index. It
// returns ErrSnapshotIndex if Effects has not yet returned the entry at index, if the
// entry is not yet durable on this server, or if the latest snapshot already covers it.
func (r *Raft) SnapshotMeta(index Index) (SnapshotMeta, error) {
	term, ok := r.log.term(index)
	if !ok || index <= r.snapshot.Index || index > min(r.log.delivered, r.log.stable) {
		return SnapshotMeta{},
			fmt.Errorf("snapshot at %d, applied up to %d, durable up to %d, latest snapshot at %d: %w",
				index, r.log.delivered, r.log.stable, r.snapshot.Index, ErrSnapshotIndex)
	}
	return SnapshotMeta{Index: index, Term: term, Config: r.members.at(index).Clone()}, nil
}

// Compact tells the server that a snapshot is durable. The server discards the entries
// that the snapshot covers, except for the most recent ones (see Config.KeepEntries and
// KeepBytes) and those that its followers still need. The driver may then delete
// everything before FirstIndex from disk. Compact ignores a snapshot that has been
// superseded by one received from the leader.
func (r *Raft) Compact(now time.Duration, meta SnapshotMeta) {
	r.advanceClock(now)
	if meta.Index <= r.snapshot.Index || !r.log.matches(meta.Index, meta.Term) {
		return
	}
	r.recordFork()
	r.snapshot = meta
	r.members.compact(meta.Index)
	newBase := r.log.compactionBase(meta.Index, r.cfg.KeepEntries, r.cfg.KeepBytes)
	if needed := r.oldestFollowerIndex(); needed < newBase {
		keepsLogForFollower.Hit()
		newBase = r.log.compactionBase(newBase, int(newBase-needed), r.cfg.CatchUpBytes)
	}
	r.log.compact(newBase)
	r.trace(compacts, r.log.base)
}

// oldestFollowerIndex returns the index that the slowest responsive follower has
// reached, or will reach once it loads its snapshot. That follower still needs all
// later entries.
//
//	n3 is sent the snapshot up to 900            loads it, needs 901 ...
//	leader     900 ....... 1900, snapshot ....... 2900, snapshot
//	keeps from 900         900                    900, until n3 advances
//
// Without this retention, a follower that loads snapshots more slowly than the leader
// creates them would receive snapshots forever. No entries are retained for an
// unresponsive follower.
func (r *Raft) oldestFollowerIndex() Index {
	needed := r.log.last()
	if r.role != Leader {
		return needed
	}
	for _, p := range r.lead.peers {
		index, timeout := p.match, r.cfg.ElectionTimeoutMax
		if p.state == sendingSnapshot {
			index, timeout = p.snapshot.meta.Index, snapshotTimeoutFactor*timeout
		}
		if r.now-p.lastHeard < timeout {
			needed = min(needed, index)
		}
	}
	return needed
}

// snapshotTimeoutFactor is the number of election timeouts for which a follower may be
// silent while receiving a snapshot before the leader stops retaining the log for it.
// It is generous because the follower would then have to load another full snapshot.
const snapshotTimeoutFactor = 10

// sendSnapshot starts sending the latest snapshot to a peer that needs compacted
// entries.
func (r *Raft) sendSnapshot(p *progress) {
	r.trace(sendsSnapshot, r.snapshot.Index, r.snapshot.Term, p.id)
	p.state, p.probePending, p.window = sendingSnapshot, false, window{}
	p.snapshot = &outgoingSnapshot{meta: r.snapshot}
	r.requestChunk(p)
}

// requestChunk asks the driver for the next snapshot chunk, unless a chunk is already
// being read or sent.
func (r *Raft) requestChunk(p *progress) {
	s := p.snapshot
	if s.reading || s.sent {
		return
	}
	s.reading = true
	r.out.snapshotReads = append(r.out.snapshotReads,
		SnapshotRead{To: p.id, Meta: s.meta, Offset: s.offset, Max: r.cfg.SnapshotPartBytes})
}

// SnapshotData completes a SnapshotRead. data holds the bytes at the requested offset,
// and last reports whether they end the snapshot. The driver passes a non-nil err if
// the snapshot has been replaced by a newer one or ends before the offset; the leader
// then starts over with the latest snapshot.
func (r *Raft) SnapshotData(now time.Duration, read SnapshotRead, data []byte, last bool, err error) {
	r.advanceClock(now)
	if r.role != Leader {
		return
	}
	p := r.lead.peer(read.To)
	if p == nil || p.state != sendingSnapshot || p.snapshot.meta.Index != read.Meta.Index ||
		p.snapshot.offset != read.Offset || !p.snapshot.reading {
		return
	}
	if err != nil || len(data) > MaxSnapshotPart {
		r.trace(cannotReadSnapshot, read.Meta.Index, p.id, err)
		p.startProbing(p.match + 1)
		p.probePending = true // until the peer acknowledges a heartbeat
		p.sentAt = r.now
		return
	}
	p.snapshot.reading, p.snapshot.sent = false, true
	p.sentAt = r.now
	if read.Offset == 0 {
		r.sendFork(p.id)
	}
	r.send(p.id, SnapshotPart{Meta: p.snapshot.meta, Offset: read.Offset, Data: data, Last: last})
}

// handleSnapshotAck continues sending the snapshot from the offset that the follower
// reports, which may be earlier than the current offset.
func (r *Raft) handleSnapshotAck(from NodeID, b SnapshotAck) {
	p := r.recordContact(from)
	if p == nil || p.state != sendingSnapshot || p.snapshot.meta.Index != b.Index || p.snapshot.offset == b.Received {
		return
	}
	p.snapshot.offset, p.snapshot.reading, p.snapshot.sent = b.Received, false, false
}

// retrySnapshot resends a chunk that has gone unacknowledged for an election timeout.
// The chunk is requested from the driver again so that the leader need not keep a copy
// in memory.
func (r *Raft) retrySnapshot(p *progress) {
	if p.snapshot.sent && r.now-p.sentAt >= r.cfg.ElectionTimeoutMax {
		resendsChunk.Hit()
		p.snapshot.sent = false
		r.lead.dirty = true
	}
}

// handleSnapshotPart stores the chunk if it is the next one expected. After the final
// chunk, the snapshot atomically replaces the log and the state machine. Until that
// write is durable, the old state remains intact on disk.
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
		// The log already contains the snapshot's last entry, so keep the entries after
		// it (raft figure 13).
		r.incoming = nil
		r.log.commit = b.Meta.Index
		r.sendDurable(from, AppendAccept{Match: b.Meta.Index})
		return
	}
	// The snapshot will replace the entire log, starting at index 1.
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

// restore replaces the log, the membership and the state machine with a snapshot.
func (r *Raft) restore(meta SnapshotMeta) {
	r.trace(restoresSnapshot, meta.Index, meta.Term)
	r.incoming = nil
	r.snapshot, r.rejoinedEpoch = meta, r.hard.Term.Epoch()
	r.log.reset(meta.Index, meta.Term)
	r.members = membership{}
	r.members.add(meta.Index, meta.Config)
	r.disk.markRestored(meta)
	r.out.restore = &meta
}
