package raft

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// leadership is what a server knows only while it leads: "volatile state on
// leaders, reinitialized after election" (raft figure 2).
type leadership struct {
	peers           []*progress   // every other member, in the order of the IDs
	firstIndex      Index         // the first entry of this term
	settledIndex    Index         // entries up to here are committed, and durable here
	unsettledBytes  int           // bytes of the log after settled
	disk            diskProgress  // whether this leader's disk makes progress
	round           uint64        // the newest round of heartbeats
	nextHeartbeat   time.Duration // when the next round is due
	reads           []pendingRead // in order; see read.go
	transfer        *transfer     // under way, or nil
	noLease         bool          // a TimeoutNow was sent in this term; see LeaseUntil
	leaseDroppedAt  time.Duration // heartbeats sent up to then make no lease; see DropLease
	dirty           bool          // there may be something to send
	hasRemovedPeers bool          // peers may include removed members
}

func newLeadership(r *Raft) *leadership {
	l := &leadership{firstIndex: r.log.last() + 1, settledIndex: min(r.log.commit, r.log.stable), leaseDroppedAt: longAgo}
	l.settledIndex = max(l.settledIndex, r.log.base)
	l.unsettledBytes = r.log.sizeAfter(l.settledIndex)
	l.nextHeartbeat = r.now + r.cfg.HeartbeatInterval
	l.reconfigure(r)
	return l
}

// reconfigure adds the members of the configuration in force to the peers. A
// removed member stays a peer until the change is committed, so that it learns of
// its removal.
func (l *leadership) reconfigure(r *Raft) {
	for _, id := range r.members.current().memberIDs() {
		if id == r.cfg.ID || l.peer(id) != nil {
			continue
		}
		p := &progress{id: id, lastHeard: r.now, ackedSentAt: longAgo, sentAt: r.now}
		p.probe(r.log.last() + 1)
		l.peers = append(l.peers, p)
	}
	slices.SortFunc(l.peers, func(a, b *progress) int { return cmp.Compare(a.id, b.id) })
	l.dirty, l.hasRemovedPeers = true, true
}

// dropRemovedPeers drops removed members once the change is committed.
func (l *leadership) dropRemovedPeers(m *membership, commit Index) {
	if l.hasRemovedPeers && m.index() <= commit {
		c := m.current()
		l.peers = slices.DeleteFunc(l.peers, func(p *progress) bool { return !c.Contains(p.id) })
		l.hasRemovedPeers = false
	}
}

// peer returns what is known of a member, or nil if id is no member.
func (l *leadership) peer(id NodeID) *progress {
	for _, p := range l.peers {
		if p.id == id {
			return p
		}
	}
	return nil
}

// mostUpToDateVoter returns the voter of c that has the longest log, of those that
// were heard within an election timeout. It returns nil if there is none.
func (r *Raft) mostUpToDateVoter(c Configuration) *progress {
	var best *progress
	for _, p := range r.lead.peers {
		responsive := r.now-p.lastHeard < r.cfg.ElectionTimeoutMax
		if responsive && contains(c.Voters, p.id) && (best == nil || p.match > best.match) {
			best = p
		}
	}
	return best
}

// committedInTerm reports whether an entry of this term is committed. Before that, the
// leader does not know which entries of its log are committed (raft 8).
func (l *leadership) committedInTerm(log *log) bool { return log.commit >= l.firstIndex }

func (l *leadership) deadline() time.Duration {
	if l.transfer != nil {
		return min(l.nextHeartbeat, l.transfer.deadline)
	}
	return l.nextHeartbeat
}

// tickLeader does what is due on a leader.
func (r *Raft) tickLeader() {
	if !r.hasMajority() {
		r.trace(lacksMajority)
		r.becomeFollower(r.hard.Term)
		return
	}
	if t := r.lead.transfer; t != nil && r.now >= t.deadline {
		r.abortTransfer()
		if r.role != Leader {
			return
		}
	}
	if r.now >= r.lead.nextHeartbeat {
		r.checkDiskStall()
		r.broadcastHeartbeat()
		r.lead.nextHeartbeat = r.now + r.cfg.HeartbeatInterval
	}
}

// hasMajority reports whether a majority was heard within an election timeout: "a
// leader in Raft steps down if an election timeout elapses without a successful
// round of heartbeats to a majority" (thesis 6.2).
func (r *Raft) hasMajority() bool {
	if r.cfg.DisableCheckQuorum {
		return true
	}
	lastContact := quorumValue(r.members.quorum, longAgo, func(id NodeID) time.Duration {
		if p := r.lead.peer(id); p != nil {
			return p.lastHeard
		}
		return r.now
	})
	return lastContact > longAgo && r.now-lastContact < r.cfg.ElectionTimeoutMax
}

// broadcastHeartbeat sends a round of heartbeats. Reads that wait for no round yet will
// wait for this one.
func (r *Raft) broadcastHeartbeat() {
	l := r.lead
	l.round++
	for _, p := range l.peers {
		commit := r.log.commit
		if p.match < commit {
			commit = 0 // it may lack entries up to there; appends bring them
		}
		r.send(p.id, Heartbeat{Round: l.round, SentAt: r.now, Commit: commit})
	}
	r.assignReads()
}

// handleHeartbeatAck records that the follower still knew of no newer leader.
func (r *Raft) handleHeartbeatAck(from NodeID, b HeartbeatAck) {
	p := r.recordContact(from)
	if p == nil {
		return
	}
	p.ackedRound = max(p.ackedRound, b.Round)
	p.ackedSentAt = max(p.ackedSentAt, b.SentAt)
	r.finishConfirmedReads()
	if p.sentAt < b.SentAt {
		retriesAfterHeartbeat.Hit()
		r.retry(p)
	}
}

// recordContact returns the progress of a member that answered, or nil if this
// server does not lead it.
func (r *Raft) recordContact(id NodeID) *progress {
	if r.role != Leader {
		return nil
	}
	p := r.lead.peer(id)
	if p != nil {
		p.lastHeard = r.now
		r.lead.dirty = true
	}
	return p
}

// Propose appends all commands to the log, or none of them. It returns the
// index of the first command and their common term. They are committed when
// Effects hands out entries of that term at these indexes. If it hands out
// entries of another term there, they are lost. The caller must not change the
// bytes afterwards.
//
// The error is ErrNotLeader, ErrTransferring, ErrBusy, or ErrTooLarge for a
// command above MaxEntryBytes.
func (r *Raft) Propose(now time.Duration, cmds [][]byte) (Index, Term, error) {
	r.advanceClock(now)
	if r.role != Leader {
		return 0, 0, ErrNotLeader
	}
	size := 0
	for _, data := range cmds {
		if len(data) > MaxEntryBytes {
			return 0, 0, fmt.Errorf("propose %d bytes, at most %d: %w", len(data), MaxEntryBytes, ErrTooLarge)
		}
		size += Entry{Data: data}.size()
	}
	switch {
	case r.lead.transfer != nil:
		rejectsProposal.Hit()
		return 0, 0, ErrTransferring
	case r.lead.unsettledBytes > 0 && r.lead.unsettledBytes+size > r.cfg.MaxUncommittedBytes:
		return 0, 0, ErrBusy
	}
	first := r.log.last() + 1
	for _, data := range cmds {
		r.appendAsLeader(EntryCommand, data)
	}
	return first, r.hard.Term, nil
}

// appendAsLeader appends one entry of this leader's term and returns its index.
func (r *Raft) appendAsLeader(kind EntryKind, data []byte) Index {
	e := Entry{Index: r.log.last() + 1, Term: r.hard.Term, Kind: kind, Data: data}
	r.lead.unsettledBytes += e.size()
	r.lead.dirty = true
	r.log.append(e)
	r.disk.appended(e.Index)
	if kind == EntryConfig {
		r.applyConfig(e)
	}
	return e.Index
}

// advanceCommit commits the entries that are durable on a majority: "only log
// entries from the leader's current term are committed by counting replicas; once
// an entry from the current term has been committed in this way, then all prior
// entries are committed indirectly" (raft 5.4.2).
func (r *Raft) advanceCommit() {
	index := quorumValue(r.members.quorum, 0, func(id NodeID) Index {
		if p := r.lead.peer(id); p != nil {
			return p.match
		}
		return r.log.stable
	})
	advanced := index > r.log.commit && r.log.matches(index, r.hard.Term)
	if advanced {
		r.log.commit = index
		r.lead.dirty = true
	}
	r.advanceSettled()
	if advanced {
		r.advanceConfigChange()
	}
}

// advanceSettled subtracts what is committed and durable from the bytes that Propose
// limits.
func (r *Raft) advanceSettled() {
	l := r.lead
	to := min(r.log.commit, r.log.stable)
	if to <= l.settledIndex {
		return
	}
	for _, e := range r.log.slice(l.settledIndex+1, to) {
		l.unsettledBytes -= e.size()
	}
	l.settledIndex = to
}
