package raft

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// leadership holds the state that exists only while a server is the leader: "volatile
// state on leaders, reinitialized after election" (raft figure 2).
type leadership struct {
	peers           []*progress   // all other members, sorted by ID
	firstIndex      Index         // first entry of this term
	settledIndex    Index         // last entry that is both committed and locally durable
	unsettledBytes  int           // size of the entries after settledIndex
	disk            diskProgress  // detects a stalled local disk
	round           uint64        // latest heartbeat round
	nextHeartbeat   time.Duration // when the next round is due
	reads           []pendingRead // in order; see read.go
	transfer        *transfer     // nil unless a transfer is in progress
	sentTimeoutNow  bool          // a TimeoutNow was sent in this term, so there is no lease; see LeaseUntil
	leaseDroppedAt  time.Duration // heartbeats sent up to this time grant no lease; see DropLease
	dirty           bool          // there may be messages to send
	hasRemovedPeers bool          // peers may include removed members
}

func newLeadership(r *Raft) *leadership {
	l := &leadership{
		firstIndex: r.log.last() + 1, settledIndex: min(r.log.commit, r.log.stable), leaseDroppedAt: longAgo,
	}
	l.settledIndex = max(l.settledIndex, r.log.base)
	l.unsettledBytes = r.log.sizeAfter(l.settledIndex)
	l.nextHeartbeat = r.now + r.cfg.HeartbeatInterval
	l.reconfigure(r)
	return l
}

// reconfigure starts tracking any new members of the current configuration. A removed
// member remains a peer until the change is committed, so that it learns of its
// removal.
func (l *leadership) reconfigure(r *Raft) {
	for _, id := range r.members.current().memberIDs() {
		if id == r.cfg.ID || l.peer(id) != nil {
			continue
		}
		p := &progress{id: id, lastHeard: r.now, ackedSentAt: longAgo, sentAt: r.now}
		p.startProbing(r.log.last() + 1)
		l.peers = append(l.peers, p)
	}
	slices.SortFunc(l.peers, func(a, b *progress) int { return cmp.Compare(a.id, b.id) })
	l.dirty, l.hasRemovedPeers = true, true
}

// dropRemovedPeers stops tracking removed members once the change is committed.
func (l *leadership) dropRemovedPeers(m *membership, commit Index) {
	if l.hasRemovedPeers && m.index() <= commit {
		c := m.current()
		l.peers = slices.DeleteFunc(l.peers, func(p *progress) bool { return !c.Contains(p.id) })
		l.hasRemovedPeers = false
	}
}

// peer returns the progress of the given peer, or nil if id is not a peer.
func (l *leadership) peer(id NodeID) *progress {
	for _, p := range l.peers {
		if p.id == id {
			return p
		}
	}
	return nil
}

// mostUpToDateVoter returns the voter in c with the highest match index among those
// that responded within the last election timeout, or nil if there is none.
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

// committedInTerm reports whether an entry of the current term is committed. Until
// then, the leader does not know which of its entries are committed (raft 8).
func (l *leadership) committedInTerm(log *log) bool { return log.commit >= l.firstIndex }

func (l *leadership) deadline() time.Duration {
	if l.transfer != nil {
		return min(l.nextHeartbeat, l.transfer.deadline)
	}
	return l.nextHeartbeat
}

// tickLeader runs the leader's timers: the quorum check, the transfer timeout and
// heartbeats.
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

// hasMajority reports whether a majority has responded within the last election
// timeout: "a leader in Raft steps down if an election timeout elapses without a
// successful round of heartbeats to a majority" (thesis 6.2).
func (r *Raft) hasMajority() bool {
	if r.cfg.DisableCheckQuorum {
		return true
	}
	lastContact := quorumValue(r.members.quorum, longAgo, func(id NodeID) time.Duration {
		if p := r.lead.peer(id); p != nil {
			return p.lastHeard
		}
		// The only voter that is not a peer is the leader itself.
		return r.now
	})
	return lastContact > longAgo && r.now-lastContact < r.cfg.ElectionTimeoutMax
}

// broadcastHeartbeat starts a new heartbeat round and assigns it to the reads that do
// not have a round yet.
func (r *Raft) broadcastHeartbeat() {
	l := r.lead
	l.round++
	for _, p := range l.peers {
		commit := r.log.commit
		if p.match < commit {
			commit = 0 // the peer may lack committed entries; appends will send them
		}
		r.send(p.id, Heartbeat{Round: l.round, SentAt: r.now, Commit: commit})
	}
	r.assignReads()
}

// handleHeartbeatAck records that the follower knew of no newer leader when it received
// the heartbeat.
func (r *Raft) handleHeartbeatAck(from NodeID, b HeartbeatAck) {
	p := r.recordContact(from)
	if p == nil {
		return
	}
	p.ackedRound = max(p.ackedRound, b.Round)
	p.ackedSentAt = max(p.ackedSentAt, b.SentAt)
	r.finishConfirmedReads()
	// The peer has seen a heartbeat that was sent after the last append, so that append
	// may have been lost.
	if p.sentAt < b.SentAt {
		retriesAfterHeartbeat.Hit()
		r.retry(p)
	}
}

// recordContact records a response from a peer and returns its progress. It returns nil
// if this server is not the leader or id is not a peer.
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

// Propose atomically appends cmds to the log and returns the index of the first command
// and the term of all of them. The commands are committed when Effects returns entries
// with that term at those indexes. If it returns entries with a different term, the
// commands were lost. The caller must not modify cmds afterward.
//
// The error is ErrNotLeader, ErrTransferring, ErrBusy, or ErrTooLarge if a command
// exceeds MaxEntryBytes.
func (r *Raft) Propose(now time.Duration, cmds [][]byte) (Index, Term, error) {
	r.advanceClock(now)
	if r.role != Leader {
		return 0, 0, ErrNotLeader
	}
	size := 0
	for _, data := range cmds {
		if len(data) > MaxEntryBytes {
			return 0, 0, fmt.Errorf("propose %d bytes (limit %d): %w", len(data), MaxEntryBytes, ErrTooLarge)
		}
		size += Entry{Data: data}.size()
	}
	switch {
	case r.lead.transfer != nil:
		rejectsProposal.Hit()
		return 0, 0, ErrTransferring
	case r.lead.unsettledBytes > 0 && r.lead.unsettledBytes+size > r.cfg.MaxUncommittedBytes:
		// The limit applies only while other entries are pending. Otherwise a batch
		// larger than the limit could never be proposed.
		return 0, 0, ErrBusy
	}
	first := r.log.last() + 1
	for _, data := range cmds {
		r.appendAsLeader(EntryCommand, data)
	}
	return first, r.hard.Term, nil
}

// appendAsLeader appends an entry in the current term and returns its index.
func (r *Raft) appendAsLeader(kind EntryKind, data []byte) Index {
	e := Entry{Index: r.log.last() + 1, Term: r.hard.Term, Kind: kind, Data: data}
	r.lead.unsettledBytes += e.size()
	r.lead.dirty = true
	r.log.append(e)
	r.disk.markAppended(e.Index)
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

// advanceSettled moves settledIndex past the entries that are committed and locally
// durable, so that they no longer count toward Config.MaxUncommittedBytes.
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
