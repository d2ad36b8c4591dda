package raft

import "time"

// replicate sends each peer what it lacks, as far as it may be sent.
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

// replicateTo sends one peer what it lacks.
func (r *Raft) replicateTo(p *progress) {
	switch p.state {
	case probing:
		if !p.waiting {
			p.waiting = r.sendAppend(p, r.cfg.MaxAppendBytes)
		}
	case replicating:
		for p.next <= r.log.last() && !p.window.full(&r.cfg) {
			if !r.sendAppend(p, r.cfg.MaxAppendBytes) {
				return
			}
		}
		if p.sentCommit < min(r.log.commit, p.next-1) {
			sendsCommitAlone.Hit()
			r.sendAppend(p, 0)
		}
	case sendingSnapshot:
		r.requestChunk(p)
	}
}

// sendAppend sends the peer up to maxBytes of entries from next on, or with
// maxBytes 0 only the commit index. If the entries are gone it reports false,
// and a snapshot is sent instead.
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

// retry is called when the peer has answered a heartbeat that was sent after
// the last append. If that append is still unanswered, it was lost, or the
// peer's disk is slow. Asking again tells which.
func (r *Raft) retry(p *progress) {
	switch p.state {
	case probing:
		p.waiting = false
	case replicating:
		if p.match+1 < p.next {
			r.sendAppend(p, 0)
		}
	case sendingSnapshot:
		r.retrySnapshot(p)
	}
}

// handleHeartbeat answers the leader and commits the entries that it names.
// This server acknowledged all of them, so if one is missing, it has lost a
// part of its log. If the log does not end with an entry of the leader's own
// term, it may differ from the leader's (raft 5.3, log matching), and the
// leader must compare.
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

// handleAppendRequest makes the log agree with the leader's (raft 5.3).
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

// sendReject tells the leader that the logs do not agree at prev.
func (r *Raft) sendReject(leader NodeID, prev Index) {
	rejectsAppend.Hit()
	r.catchUpIndex = max(r.catchUpIndex, prev) // the leader may have counted on a newcomer up to there
	r.send(leader, r.log.reject(prev))
}

// trimThrough returns the request without the entries up to index.
func (b AppendRequest) trimThrough(index Index) AppendRequest {
	if index <= b.PrevIndex || len(b.Entries) == 0 {
		return b
	}
	getsCommittedEntries.Hit()
	n := min(index-b.PrevIndex, Index(len(b.Entries)))
	b.PrevIndex, b.PrevTerm, b.Entries = b.Entries[n-1].Index, b.Entries[n-1].Term, b.Entries[n:]
	return b
}

// overwrite replaces the log from the first of the entries on. "If an existing
// entry conflicts with a new one (same index but different terms), delete the
// existing entry and all that follow it" (raft figure 2).
func (r *Raft) overwrite(entries []Entry) {
	from := entries[0].Index
	if from <= r.log.last() {
		r.trace(truncates, from)
		r.log.truncate(from)
		r.disk.truncated(from)
		r.members.truncate(from)
	}
	r.log.append(entries...)
	r.disk.appended(from)
	for _, e := range entries {
		if e.Kind == EntryConfig {
			r.applyConfig(e)
		}
	}
}

// applyConfig puts the configuration of an appended entry in force.
func (r *Raft) applyConfig(e Entry) {
	c, err := DecodeConfiguration(e.Data)
	if err != nil {
		panic(err) // DecodeMessage lets no such entry in
	}
	r.members.add(e.Index, c)
	r.trace(usesConfiguration, e.Index, c)
	if r.role == Leader {
		r.lead.reconfigure(r)
	}
}

// handleAppendAccept moves the follower's match forward.
func (r *Raft) handleAppendAccept(from NodeID, b AppendAccept) {
	p := r.recordContact(from)
	if p == nil || b.Match > r.log.last() {
		return
	}
	p.updateMatch(b.Match)
	r.advanceCommit()
}

// handleAppendReject goes back to where the logs may agree. A follower may reject
// entries that it has acknowledged. The rejection may simply be older than the
// acknowledgement, so the leader asks once more. After a second rejection it is
// sure that the follower has lost its log: it says so, and sends all of it again.
func (r *Raft) handleAppendReject(from NodeID, b AppendReject) {
	p := r.recordContact(from)
	switch {
	case p == nil || p.state == sendingSnapshot || p.state == probing && b.PrevIndex != p.next-1:
		ignoresOldReject.Hit()
		return // it answers an earlier request
	case b.PrevIndex <= p.match && p.state == replicating:
		probesAfterReject.Hit()
		p.probe(p.match + 1)
		return
	case b.PrevIndex <= p.match:
		r.trace(resendsLog, p.id, p.match)
		r.send(p.id, Heartbeat{Round: r.lead.round, SentAt: r.now, Commit: min(p.match, r.log.commit)})
		p.match = 0
	}
	p.missing = r.log.last()
	p.probe(r.log.nextAfter(b))
}

// progressState is how a leader sends to one follower.
//
//	         an append is rejected
//	   +--------------------------------+
//	   v                                |
//	probe --- agreement found ---> replicate
//	   |                                ^
//	   +-- entries are compacted --> snapshot -- installed
type progressState uint8

const (
	// probing: the leader does not know yet where the logs agree. It sends one
	// AppendRequest at a time, and repeats it after each answered heartbeat.
	probing progressState = iota
	// replicating: the logs agree below next. The leader sends entries without
	// waiting for answers, up to the limits of the window.
	replicating
	// sendingSnapshot: the log no longer has the entries that the follower needs.
	// The leader sends one part of a snapshot at a time.
	sendingSnapshot
)

// String returns the state in one word.
func (s progressState) String() string {
	return [...]string{"probe", "replicate", "snapshot"}[s]
}

// progress is what a leader knows about one other member.
type progress struct {
	id    NodeID
	state progressState
	match Index // its log is durable and the same as here up to match (raft figure 2, matchIndex)
	next  Index // the next entry to send (nextIndex); above match

	missing    Index // where the log ended at the peer's last rejection; 0 once it has all up to there
	sentCommit Index // it was told that its entries up to here are committed
	waiting    bool  // probing: a request is not answered yet
	window     window
	sending    *outgoingSnapshot // sendingSnapshot: the snapshot

	sentAt      time.Duration // when the last AppendRequest or SnapshotPart was sent
	lastHeard   time.Duration // when it was last heard from
	ackedRound  uint64        // the newest heartbeat round that it answered
	ackedSentAt time.Duration // when the newest heartbeat that it answered was sent, or longAgo
}

// probe starts to look for the place where the logs agree. It begins at next.
func (p *progress) probe(next Index) {
	p.state, p.next, p.waiting = probing, max(next, p.match+1), false
	p.window, p.sending = window{}, nil
}

// updateMatch records that the follower's log is durable and the same up to match.
func (p *progress) updateMatch(match Index) {
	p.match = max(p.match, match)
	if p.match >= p.missing {
		p.missing = 0
	}
	p.window.release(p.match)
	canReplicate := p.state == probing && match+1 >= p.next || p.state == sendingSnapshot && match >= p.sending.meta.Index
	if canReplicate {
		p.state, p.waiting, p.sending = replicating, false, nil
		p.next = p.match + 1
	}
	p.next = max(p.next, p.match+1)
}

// window limits the requests with entries that one follower has not answered yet.
type window struct {
	requests []inFlight // in the order of the log
	bytes    int
}

// inFlight is such a request.
type inFlight struct {
	last  Index // the index of its last entry
	bytes int
}

func (w *window) full(c *Config) bool {
	return len(w.requests) >= c.MaxInflight || w.bytes >= c.MaxInflightBytes
}

func (w *window) add(last Index, bytes int) {
	w.requests = append(w.requests, inFlight{last: last, bytes: bytes})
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
