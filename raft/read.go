package raft

import (
	"slices"
	"time"
)

// maxReads bounds the reads that wait on one server.
const maxReads = 1 << 16

// pendingRead is a read that waits on the leader.
type pendingRead struct {
	from  NodeID // the follower that asked, or "" for this server's own caller
	id    ReadID // what the own caller calls the read
	seq   uint64 // what the follower calls it
	round uint64 // the round of heartbeats that will confirm it; 0 while it has none
	index Index
}

// Read begins a linearizable read. Its result comes in Effects.Reads. Once the
// state machine has applied the result's index, it holds every write that was
// acknowledged before Read was called. A follower asks the leader. If the leader
// is replaced, or does not answer within an election timeout, the result is
// ErrLeadershipLost. Read itself returns ErrNotLeader if no leader is known, and
// ErrBusy if too many reads wait.
//
// The leader answers as of its commit index at the time, but only after it has
// committed an entry of its own term, and after one round of heartbeats that
// began later than the read has confirmed that it still leads (thesis 6.4).
// With ReadLease the lease takes the place of the round while it holds.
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

// startLeaderRead begins a read on the leader.
func (r *Raft) startLeaderRead(read pendingRead, mode ReadMode) error {
	l := r.lead
	if mode == ReadLease && r.now < r.LeaseUntil() {
		readsByLease.Hit()
		read.index = r.log.commit
		r.finishRead(read, nil)
		return nil
	}
	if len(l.reads) >= maxReads {
		return ErrBusy
	}
	l.reads = append(l.reads, read)
	l.dirty = true
	return nil
}

// maybeStartReadRound begins a round for the reads that have none, unless one is
// under way: all that come in the meantime share the next one.
func (r *Raft) maybeStartReadRound() {
	reads := r.lead.reads
	if len(reads) > 0 && reads[0].round == 0 && r.lead.committedInTerm(&r.log) {
		r.broadcastHeartbeat()
	}
}

// assignReads makes the newest round the one that waiting reads need.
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

// finishConfirmedReads answers the reads whose round a majority has answered.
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

// finishRead ends a read, here or where it was asked.
func (r *Raft) finishRead(read pendingRead, err error) {
	if read.from != "" {
		r.send(read.from, ReadResponse{Seq: read.seq, Index: read.index, OK: err == nil})
		return
	}
	r.out.reads = append(r.out.reads, ReadResult{ID: read.id, Index: read.index, Err: err})
}

// failReads ends all reads that wait on a leader that steps down.
func (r *Raft) failReads() {
	for _, read := range r.lead.reads {
		failsReads.Hit()
		read.index = 0
		r.finishRead(read, ErrLeadershipLost)
	}
	r.lead.reads = nil
}

// handleReadRequest begins a read for a follower. It does not show that the
// follower accepts this leader, because a newcomer asks before it does.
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

// forwardedReads are the reads that a follower asked its leader for. All that come
// between two calls of Effects travel in one request.
type forwardedReads struct {
	nextSeq uint64 // the next batch's number; it starts at random, so that no answer from before a restart fits
	batches []readBatch
	count   int
}

type readBatch struct {
	seq      uint64
	mode     ReadMode
	ids      []ReadID
	deadline time.Duration // when to stop waiting
	sent     bool
}

func (f *forwardedReads) add(id ReadID, mode ReadMode, deadline time.Duration) error {
	if f.count >= maxReads {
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

// requestConfirmation asks the leader to confirm its leadership, though no read waits for that.
func (f *forwardedReads) requestConfirmation(deadline time.Duration) {
	if !slices.ContainsFunc(f.batches, func(b readBatch) bool { return b.mode == ReadQuorum }) {
		f.batches = append(f.batches, readBatch{seq: f.nextSeq, mode: ReadQuorum, deadline: deadline})
		f.nextSeq++
	}
}

// hasUnsent reports whether a batch is to be sent.
func (f *forwardedReads) hasUnsent() bool {
	n := len(f.batches)
	return n > 0 && !f.batches[n-1].sent
}

// send asks the leader for the batches that are not sent.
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

// expire ends the reads that have waited for too long.
func (f *forwardedReads) expire(r *Raft) {
	for len(f.batches) > 0 && r.now >= f.batches[0].deadline {
		readExpires.Hit()
		f.finish(r, 0, ReadResult{Err: ErrLeadershipLost})
	}
}

// failAll ends all reads: the leader that they were asked of is gone.
func (f *forwardedReads) failAll(r *Raft) {
	for len(f.batches) > 0 {
		f.finish(r, 0, ReadResult{Err: ErrLeadershipLost})
	}
}

// finish ends the reads of batch i with the result.
func (f *forwardedReads) finish(r *Raft, i int, result ReadResult) {
	for _, id := range f.batches[i].ids {
		result.ID = id
		r.out.reads = append(r.out.reads, result)
	}
	f.count -= len(f.batches[i].ids)
	f.batches = append(f.batches[:i], f.batches[i+1:]...)
}

// handleReadResponse ends the batch of reads that it answers.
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
			r.leaderConfirmed(b.Index)
		}
		return
	}
}

// LeaseUntil returns the time up to which this leader cannot have been
// replaced: while now < LeaseUntil(), a read of the state that has applied
// everything up to Committed is linearizable without asking anybody. It is 0
// if there is no lease.
//
//	leader    --heartbeat sent---------------------------- lease ends
//	                  \               LeaseTimeout           ^
//	follower  ---------heard----------------------------->|  |margin
//	                     no vote for another until here --+
//
// A follower that hears a heartbeat votes for nobody else during its own
// ElectionTimeoutMin (thesis 4.2.3, 6.4.1). LeaseTimeout is the least that this
// may be on any server. The leader does not know when a heartbeat was heard,
// but it was not before it was sent. So take the newest heartbeat that a
// majority has answered: the lease begins when it was sent, and lasts for
// LeaseTimeout. It ends earlier by LeaseMargin, because clocks may run at
// different speeds.
//
// The followers cannot report their own timeouts instead: one that restarts
// with a shorter timeout forgets how long it had promised to wait.
//
// There is no lease in these cases:
//   - No entry of this leader's term is committed yet.
//   - A transfer has begun, because the new leader's voters do not wait. Once a
//     TimeoutNow was sent, it may arrive late, so the whole term has no lease.
//   - This leader has no vote itself, because a sole voter that restarts does not
//     wait either.
func (r *Raft) LeaseUntil() time.Duration {
	switch {
	case r.role != Leader, r.cfg.DisableCheckQuorum, !r.lead.committedInTerm(&r.log):
		return 0
	case r.lead.transfer != nil, r.lead.noLease, !contains(r.members.current().Voters, r.cfg.ID):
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

// DropLease ends a leader's lease until a later heartbeat is answered. A driver
// calls it when its clock may have stood still, as on a suspended machine:
// another leader may have been elected meanwhile.
func (r *Raft) DropLease(now time.Duration) {
	r.advanceClock(now)
	if r.role == Leader {
		r.lead.leaseDroppedAt = r.now
	}
}
