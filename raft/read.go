package raft

import (
	"slices"
	"time"
)

// maxPendingReads limits the number of pending reads on one server.
const maxPendingReads = 1 << 16

// pendingRead is a read on the leader that is waiting for confirmation.
type pendingRead struct {
	from  NodeID // requesting follower, or "" for a local read
	id    ReadID // identifies a local read
	seq   uint64 // identifies a follower's request
	round uint64 // heartbeat round that will confirm it, or 0 if unassigned
	index Index
}

// Read starts a linearizable read, whose result arrives in Effects.Reads. Once the
// state machine has applied the result's index, it reflects every write that was
// acknowledged before Read was called. A follower forwards the read to the leader. If
// the leader is replaced or does not respond within an election timeout, the result is
// ErrLeadershipLost. Read itself returns ErrNotLeader if no leader is known, and
// ErrBusy if too many reads are pending.
//
// The leader responds with its commit index, but only after it has committed an entry
// in its own term and a heartbeat round started after the read has confirmed its
// leadership (thesis 6.4). With ReadLease, a valid lease replaces the heartbeat round.
func (r *Raft) Read(now time.Duration, id ReadID, mode ReadMode) error {
	r.advanceClock(now)
	switch {
	case r.role == Leader:
		return r.startLeaderRead(pendingRead{id: id}, mode)
	case r.leader == "":
		return ErrNotLeader
	}
	return r.forwarded.add(id, mode, r.now+r.cfg.ElectionTimeoutMax)
}

// startLeaderRead starts a read on the leader.
func (r *Raft) startLeaderRead(read pendingRead, mode ReadMode) error {
	l := r.lead
	if mode == ReadLease && r.now < r.LeaseUntil() {
		readsByLease.Hit()
		read.index = r.log.commit
		r.finishRead(read, nil)
		return nil
	}
	if len(l.reads) >= maxPendingReads {
		return ErrBusy
	}
	l.reads = append(l.reads, read)
	l.dirty = true
	return nil
}

// maybeStartReadRound starts a heartbeat round for pending reads unless one is already
// in progress. Reads that arrive during a round share the next one.
func (r *Raft) maybeStartReadRound() {
	reads := r.lead.reads
	if len(reads) > 0 && reads[0].round == 0 && r.lead.committedInTerm(&r.log) {
		r.broadcastHeartbeat()
	}
}

// assignReads assigns the latest heartbeat round and the commit index to every pending
// read that has no round.
func (r *Raft) assignReads() {
	l := r.lead
	if !l.committedInTerm(&r.log) {
		return
	}
	for i := range l.reads {
		if l.reads[i].round == 0 {
			l.reads[i].round, l.reads[i].index = l.round, r.log.commit
		}
	}
	r.finishConfirmedReads()
}

// finishConfirmedReads completes the reads whose round a majority has acknowledged.
func (r *Raft) finishConfirmedReads() {
	l := r.lead
	if len(l.reads) == 0 {
		return
	}
	confirmed := quorumValue(r.members.quorum, 0, func(id NodeID) uint64 {
		if p := l.peer(id); p != nil {
			return p.ackedRound
		}
		return l.round
	})
	n := 0
	for n < len(l.reads) && l.reads[n].round > 0 && l.reads[n].round <= confirmed {
		r.finishRead(l.reads[n], nil)
		n++
	}
	l.reads = append(l.reads[:0], l.reads[n:]...)
}

// finishRead delivers the result of a read to the local driver or the requesting
// follower.
func (r *Raft) finishRead(read pendingRead, err error) {
	if read.from != "" {
		r.send(read.from, ReadResponse{Seq: read.seq, Index: read.index, OK: err == nil})
		return
	}
	r.out.reads = append(r.out.reads, ReadResult{ID: read.id, Index: read.index, Err: err})
}

// failReads fails all pending reads when the leader steps down.
func (r *Raft) failReads() {
	for _, read := range r.lead.reads {
		failsReads.Hit()
		read.index = 0
		r.finishRead(read, ErrLeadershipLost)
	}
	r.lead.reads = nil
}

// handleReadRequest starts a read on behalf of a follower. The request does not count
// as contact with the follower, because a recovering server sends one before it accepts
// the leader.
func (r *Raft) handleReadRequest(from NodeID, b ReadRequest) {
	read := pendingRead{from: from, seq: b.Seq}
	if r.role != Leader || r.lead.peer(from) == nil {
		r.finishRead(read, ErrNotLeader)
		return
	}
	if err := r.startLeaderRead(read, b.Mode); err != nil {
		r.finishRead(read, err)
	}
}

// forwardedReads tracks the reads that a follower has forwarded to its leader. Reads
// that arrive between two calls to Effects are batched into one request.
type forwardedReads struct {
	nextSeq uint64 // starts at a random value so that responses from before a restart do not match
	batches []readBatch
	count   int
}

// readBatch is a group of forwarded reads that share one ReadRequest.
type readBatch struct {
	seq      uint64
	mode     ReadMode
	ids      []ReadID
	deadline time.Duration // when to stop waiting
	sent     bool
}

func (f *forwardedReads) add(id ReadID, mode ReadMode, deadline time.Duration) error {
	if f.count >= maxPendingReads {
		return ErrBusy
	}
	f.count++
	if n := len(f.batches); n > 0 && !f.batches[n-1].sent && f.batches[n-1].mode == mode {
		f.batches[n-1].ids = append(f.batches[n-1].ids, id)
		return nil
	}
	f.batches = append(f.batches, readBatch{seq: f.nextSeq, mode: mode, ids: []ReadID{id}, deadline: deadline})
	f.nextSeq++
	return nil
}

// requestConfirmation asks the leader to confirm its leadership even though no read is
// waiting.
func (f *forwardedReads) requestConfirmation(deadline time.Duration) {
	if !slices.ContainsFunc(f.batches, func(b readBatch) bool { return b.mode == ReadQuorum }) {
		f.batches = append(f.batches, readBatch{seq: f.nextSeq, mode: ReadQuorum, deadline: deadline})
		f.nextSeq++
	}
}

// hasUnsent reports whether any batch is waiting to be sent.
func (f *forwardedReads) hasUnsent() bool {
	n := len(f.batches)
	return n > 0 && !f.batches[n-1].sent
}

// send sends the unsent batches to the leader.
func (f *forwardedReads) send(r *Raft) {
	for i := range f.batches {
		if b := &f.batches[i]; !b.sent {
			b.sent = true
			r.send(r.leader, ReadRequest{Seq: b.seq, Mode: b.mode})
		}
	}
}

func (f *forwardedReads) deadline() time.Duration {
	if len(f.batches) == 0 {
		return Never
	}
	return f.batches[0].deadline
}

// expire fails the reads whose deadline has passed.
func (f *forwardedReads) expire(r *Raft) {
	for len(f.batches) > 0 && r.now >= f.batches[0].deadline {
		readExpires.Hit()
		f.finish(r, 0, ReadResult{Err: ErrLeadershipLost})
	}
}

// failAll fails all forwarded reads after the leader has changed.
func (f *forwardedReads) failAll(r *Raft) {
	for len(f.batches) > 0 {
		f.finish(r, 0, ReadResult{Err: ErrLeadershipLost})
	}
}

// finish completes every read in batch i with result and removes the batch.
func (f *forwardedReads) finish(r *Raft, i int, result ReadResult) {
	for _, id := range f.batches[i].ids {
		result.ID = id
		r.out.reads = append(r.out.reads, result)
	}
	f.count -= len(f.batches[i].ids)
	f.batches = append(f.batches[:i], f.batches[i+1:]...)
}

// handleReadResponse completes the batch of reads that b refers to.
func (r *Raft) handleReadResponse(from NodeID, b ReadResponse) {
	if from != r.leader {
		ignoresOldRead.Hit()
		return
	}
	for i, batch := range r.forwarded.batches {
		if batch.seq != b.Seq {
			continue
		}
		result := ReadResult{Index: b.Index}
		if !b.OK {
			result = ReadResult{Err: ErrLeadershipLost}
		}
		r.forwarded.finish(r, i, result)
		if b.OK && batch.mode == ReadQuorum {
			r.recordLeaderConfirmed(b.Index)
		}
		return
	}
}

// LeaseUntil returns the time before which this leader cannot be replaced, or 0 if it
// has no lease. While now < LeaseUntil(), reading a state machine that has applied
// every entry up to Committed is linearizable without contacting other servers.
//
//	leader    --heartbeat sent---------------------------- lease ends
//	                  \               LeaseTimeout           ^
//	follower  ---------heard----------------------------->|  |margin
//	                     no vote for another until here --+
//
// A follower that receives a heartbeat withholds its vote for its own
// ElectionTimeoutMin (thesis 4.2.3, 6.4.1), which is at least LeaseTimeout on every
// server. The leader does not know when a heartbeat arrived, only that it arrived after
// it was sent. The lease therefore starts at the send time of the latest heartbeat that
// a majority has acknowledged. It lasts for LeaseTimeout minus LeaseMargin, which
// allows for clock drift.
//
// Having followers report their own timeouts would not be safe: a follower that
// restarts with a shorter timeout would not honor the one it reported.
//
// There is no lease in these cases:
//   - No entry from the leader's term is committed yet.
//   - A transfer has started, because voters do not wait before voting for its target.
//     A TimeoutNow may arrive late, so once one is sent there is no lease for the rest
//     of the term.
//   - The leader is not a voter. Another server may then be the sole voter, and a sole
//     voter elects itself as soon as it restarts.
func (r *Raft) LeaseUntil() time.Duration {
	switch {
	case r.role != Leader, r.cfg.DisableCheckQuorum, !r.lead.committedInTerm(&r.log):
		return 0
	case r.lead.transfer != nil, r.lead.sentTimeoutNow, !contains(r.members.current().Voters, r.cfg.ID):
		return 0
	}
	since := quorumValue(r.members.quorum, longAgo, func(id NodeID) time.Duration {
		if p := r.lead.peer(id); p != nil {
			return p.ackedSentAt
		}
		return r.now
	})
	if since == longAgo || since <= r.lead.leaseDroppedAt {
		return 0
	}
	return since + r.cfg.LeaseTimeout - r.cfg.LeaseMargin
}

// DropLease invalidates the leader's lease until a later heartbeat is acknowledged. A
// driver calls it when its clock may have been paused, as on a suspended machine,
// because another leader may have been elected during the pause.
func (r *Raft) DropLease(now time.Duration) {
	r.advanceClock(now)
	if r.role == Leader {
		r.lead.leaseDroppedAt = r.now
	}
}
