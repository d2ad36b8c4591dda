package raft

import "time"

// replicate sends each peer the data it is missing, subject to flow control.
func (r *Raft) replicate() {
	l := r.lead
	if !l.dirty {
		return
	}
	l.dirty = false
	r.maybeStartReadRound()
	for _, p := range l.peers {
		r.replicateTo(p)
	}
	l.dropRemovedPeers(&r.members, r.log.commit)
	r.advanceTransfer()
}

// replicateTo sends one peer the data it is missing.
func (r *Raft) replicateTo(p *progress) {
	switch p.state {
	case probing:
		if !p.probePending {
			p.probePending = r.sendAppend(p, r.cfg.MaxAppendBytes)
		}
	case replicating:
		for p.next <= r.log.last() && !p.window.full(&r.cfg) {
			if !r.sendAppend(p, r.cfg.MaxAppendBytes) {
				return
			}
		}
		if p.sentCommit < min(r.log.commit, p.next-1) {
			sendsCommitWithoutEntries.Hit()
			r.sendAppend(p, 0)
		}
	case sendingSnapshot:
		r.requestChunk(p)
	}
}

// sendAppend sends the peer up to maxBytes of entries starting at p.next, or only the
// commit index if maxBytes is 0. If the entries have been compacted, it starts sending
// a snapshot instead and returns false.
func (r *Raft) sendAppend(p *progress, maxBytes int) bool {
	prev := p.next - 1
	prevTerm, ok := r.log.term(prev)
	if !ok {
		r.sendSnapshot(p)
		return false
	}
	if prevTerm.Epoch() < r.Epoch() {
		r.sendFork(p.id)
	}
	b := AppendRequest{PrevIndex: prev, PrevTerm: prevTerm, Commit: r.log.commit}
	if maxBytes > 0 {
		var size int
		b.Entries, size = r.log.batch(p.next, maxBytes)
		if p.state == replicating && len(b.Entries) > 0 {
			p.next += Index(len(b.Entries))
			p.window.add(p.next-1, size)
		}
	}
	p.sentCommit = min(b.Commit, prev+Index(len(b.Entries)))
	p.sentAt = r.now
	r.send(p.id, b)
	return true
}

// retry is called when the peer acknowledges a heartbeat that was sent after the last
// append. If that append is still unacknowledged, either it was lost or the peer's disk
// is slow. Another request distinguishes the two cases.
func (r *Raft) retry(p *progress) {
	switch p.state {
	case probing:
		p.probePending = false
	case replicating:
		if p.match+1 < p.next {
			r.sendAppend(p, 0)
		}
	case sendingSnapshot:
		r.retrySnapshot(p)
	}
}

// handleHeartbeat acknowledges the heartbeat and advances the commit index to b.Commit.
// This server has acknowledged every entry up to b.Commit, so a shorter log means that
// it has lost entries. If the log does not end with an entry from the leader's term, it
// may differ from the leader's (raft 5.3, log matching), so a rejection prompts the
// leader to compare the logs.
func (r *Raft) handleHeartbeat(from NodeID, b Heartbeat) {
	if !r.follow(from) {
		return
	}
	if b.Commit > r.log.last() {
		r.startRecovering()
	}
	if r.mustConfirmLeader() {
		return
	}
	if b.Commit <= r.log.last() && r.log.lastTerm() == r.hard.Term {
		r.log.commit = max(r.log.commit, b.Commit)
	} else if b.Commit > r.log.commit {
		r.sendReject(from, b.Commit)
	}
	r.send(from, HeartbeatAck{Round: b.Round, SentAt: b.SentAt})
}

// handleAppendRequest brings the log in line with the leader's (raft 5.3).
func (r *Raft) handleAppendRequest(from NodeID, b AppendRequest) {
	if !r.follow(from) || r.mustConfirmLeader() {
		return
	}
	b = b.trimThrough(r.log.commit)
	if !r.agreesOnCommitted(from, Position{b.PrevIndex, b.PrevTerm}) {
		return
	}
	last := b.PrevIndex + Index(len(b.Entries))
	if last < r.log.commit {
		getsOldAppend.Hit()
		r.acceptCommitted(from, last)
		return
	}
	if !r.log.matches(b.PrevIndex, b.PrevTerm) {
		r.sendReject(from, b.PrevIndex)
		return
	}
	if n := r.log.findConflict(b.Entries); n < len(b.Entries) {
		if !r.mayDiscard(from, b.Entries[n].Index) {
			return
		}
		r.overwrite(b.Entries[n:])
	}
	if last == r.log.last() {
		r.rejoinedEpoch = r.hard.Term.Epoch()
	}
	r.log.commit = max(r.log.commit, min(b.Commit, last))
	r.sendDurable(from, AppendAccept{Match: last})
}

// sendReject tells the leader that the logs do not match at prev.
func (r *Raft) sendReject(leader NodeID, prev Index) {
	rejectsAppend.Hit()
	r.catchUpIndex = max(r.catchUpIndex, prev) // the leader may have relied on a lost acknowledgment up to prev
	r.send(leader, r.log.buildRejection(prev))
}

// trimThrough returns the request without the entries up to and including index.
func (b AppendRequest) trimThrough(index Index) AppendRequest {
	if index <= b.PrevIndex || len(b.Entries) == 0 {
		return b
	}
	getsCommittedEntries.Hit()
	n := min(index-b.PrevIndex, Index(len(b.Entries)))
	b.PrevIndex, b.PrevTerm, b.Entries = b.Entries[n-1].Index, b.Entries[n-1].Term, b.Entries[n:]
	return b
}

// overwrite replaces the log starting at the index of entries[0]. "If an existing entry
// conflicts with a new one (same index but different terms), delete the existing entry
// and all that follow it" (raft figure 2).
func (r *Raft) overwrite(entries []Entry) {
	from := entries[0].Index
	if from <= r.log.last() {
		r.trace(truncates, from)
		r.log.truncate(from)
		r.disk.markTruncated(from)
		r.members.truncate(from)
	}
	r.log.append(entries...)
	r.disk.markAppended(from)
	for _, e := range entries {
		if e.Kind == EntryConfig {
			r.applyConfig(e)
		}
	}
}

// applyConfig switches to the configuration in the newly appended entry e.
func (r *Raft) applyConfig(e Entry) {
	c, err := DecodeConfiguration(e.Data)
	if err != nil {
		panic(err) // DecodeMessage rejects such entries
	}
	r.members.add(e.Index, c)
	r.trace(usesConfiguration, e.Index, c)
	if r.role == Leader {
		r.lead.reconfigure(r)
	}
}

// handleAppendAccept advances the follower's match index.
func (r *Raft) handleAppendAccept(from NodeID, b AppendAccept) {
	p := r.recordContact(from)
	if p == nil || b.Match > r.log.last() {
		return
	}
	p.updateMatch(b.Match)
	r.advanceCommit()
}

// handleAppendReject backs up to an index where the logs may match. If a follower
// rejects entries that it has acknowledged, the rejection may simply predate the
// acknowledgment, so the leader probes once more. A second rejection proves that the
// follower has lost its log; the leader reports this and resends the log.
func (r *Raft) handleAppendReject(from NodeID, b AppendReject) {
	p := r.recordContact(from)
	switch {
	case p == nil || p.state == sendingSnapshot || p.state == probing && b.PrevIndex != p.next-1:
		ignoresOldReject.Hit()
		return // response to an earlier request
	case b.PrevIndex <= p.match && p.state == replicating:
		probesAfterReject.Hit()
		p.startProbing(p.match + 1)
		return
	case b.PrevIndex <= p.match:
		r.trace(resendsLog, p.id, p.match)
		// A heartbeat with a commit index beyond the end of the follower's log tells
		// the follower that it has lost entries; see handleHeartbeat.
		r.send(p.id, Heartbeat{Round: r.lead.round, SentAt: r.now, Commit: min(p.match, r.log.commit)})
		p.match = 0
	}
	p.catchUpTarget = r.log.last()
	p.startProbing(r.log.nextIndexAfter(b))
}

// progressState is the mode in which a leader replicates to one follower.
//
//	         an append is rejected
//	   +--------------------------------+
//	   v                                |
//	probe --- matching index  ---> replicate
//	   |                                ^
//	   +-- entries are compacted --> snapshot -- installed
type progressState uint8

const (
	// probing means that the leader does not yet know where the logs match. It sends
	// one AppendRequest at a time and resends it after each acknowledged heartbeat.
	probing progressState = iota
	// replicating means that the logs match below next. The leader pipelines entries
	// without waiting for responses, up to the limits of the window.
	replicating
	// sendingSnapshot means that the entries the follower needs have been compacted.
	// The leader sends a snapshot, one chunk at a time.
	sendingSnapshot
)

// String returns the name of the state.
func (s progressState) String() string {
	return [...]string{"probe", "replicate", "snapshot"}[s]
}

// progress is the leader's view of one peer.
type progress struct {
	id    NodeID
	state progressState
	match Index // last entry known to be durable on the peer (raft figure 2, matchIndex)
	next  Index // next entry to send (nextIndex); greater than match

	catchUpTarget Index // leader's last index at the latest rejection; 0 once match reaches it
	sentCommit    Index // commit index last sent to the peer
	probePending  bool  // a probe is awaiting its response
	window        window
	snapshot      *outgoingSnapshot // set in state sendingSnapshot

	sentAt      time.Duration // when the last AppendRequest or SnapshotPart was sent
	lastHeard   time.Duration // when the peer last responded
	ackedRound  uint64        // latest heartbeat round acknowledged
	ackedSentAt time.Duration // send time of the latest acknowledged heartbeat, or longAgo
}

// startProbing enters the probing state, in which the leader searches for a matching
// index. The search starts at next.
func (p *progress) startProbing(next Index) {
	p.state, p.next, p.probePending = probing, max(next, p.match+1), false
	p.window, p.snapshot = window{}, nil
}

// updateMatch records that the follower's log is durable and matches the leader's up to
// match.
func (p *progress) updateMatch(match Index) {
	p.match = max(p.match, match)
	if p.match >= p.catchUpTarget {
		p.catchUpTarget = 0
	}
	p.window.release(p.match)
	canReplicate := p.state == probing && match+1 >= p.next ||
		p.state == sendingSnapshot && match >= p.snapshot.meta.Index
	if canReplicate {
		p.state, p.probePending, p.snapshot = replicating, false, nil
		p.next = p.match + 1
	}
	p.next = max(p.next, p.match+1)
}

// window tracks and limits the unacknowledged appends to one follower.
type window struct {
	requests []inFlightAppend // in log order
	bytes    int
}

// inFlightAppend is an unacknowledged AppendRequest that carries entries.
type inFlightAppend struct {
	last  Index // the index of its last entry
	bytes int
}

func (w *window) full(c *Config) bool {
	return len(w.requests) >= c.MaxInflight || w.bytes >= c.MaxInflightBytes
}

func (w *window) add(last Index, bytes int) {
	w.requests = append(w.requests, inFlightAppend{last: last, bytes: bytes})
	w.bytes += bytes
}

// release removes the requests whose entries the follower has acknowledged.
func (w *window) release(match Index) {
	n := 0
	for n < len(w.requests) && w.requests[n].last <= match {
		w.bytes -= w.requests[n].bytes
		n++
	}
	w.requests = append(w.requests[:0], w.requests[n:]...)
}
