package raft

import "time"

// replicate sends each peer what it lacks, as far as it may be sent.
func (r *Raft) replicate() {
	l := r.lead
	if !l.dirty {
		return
	}
	l.dirty = false
	r.beginReadRound()
	for _, p := range l.peers {
		r.replicateTo(p)
	}
	l.forgetFormer(&r.members, r.log.commit)
	r.pursueTransfer()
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
		if p.told < min(r.log.commit, p.next-1) {
			sendsCommitAlone.Hit()
			r.sendAppend(p, 0)
		}
	case sendingSnapshot:
		r.readSnapshot(p)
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
			p.window.sent(p.next-1, size)
		}
	}
	p.told = min(b.Commit, prev+Index(len(b.Entries)))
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
		r.becomeNewcomer()
	}
	if r.asksFirst() {
		return
	}
	if b.Commit <= r.log.last() && r.log.lastTerm() == r.hard.Term {
		r.log.commit = max(r.log.commit, b.Commit)
	} else if b.Commit > r.log.commit {
		r.rejects(from, b.Commit)
	}
	r.send(from, HeartbeatAck{Round: b.Round, SentAt: b.SentAt})
}

// handleAppendRequest makes the log agree with the leader's (raft 5.3).
func (r *Raft) handleAppendRequest(from NodeID, b AppendRequest) {
	if !r.follow(from) || r.asksFirst() {
		return
	}
	b = b.after(r.log.commit)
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
		r.rejects(from, b.PrevIndex)
		return
	}
	if n := r.log.conflict(b.Entries); n < len(b.Entries) {
		if !r.mayDiscard(from, b.Entries[n].Index) {
			return
		}
		r.overwrite(b.Entries[n:])
	}
	if last == r.log.last() {
		r.rejoined = r.hard.Term.Epoch()
	}
	r.log.commit = max(r.log.commit, min(b.Commit, last))
	r.sendDurable(from, AppendAccept{Match: last})
}

// rejects tells the leader that the logs do not agree at prev.
func (r *Raft) rejects(leader NodeID, prev Index) {
	rejectsAppend.Hit()
	r.fill = max(r.fill, prev) // the leader may have counted on a newcomer up to there
	r.send(leader, r.log.reject(prev))
}

// after returns the request without the entries up to index.
func (b AppendRequest) after(index Index) AppendRequest {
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
			r.useConfig(e)
		}
	}
}

// useConfig puts the configuration of an appended entry in force.
func (r *Raft) useConfig(e Entry) {
	c, err := DecodeConfiguration(e.Data)
	if err != nil {
		panic(err) // DecodeMessage lets no such entry in
	}
	r.members.place(e.Index, c)
	r.trace(usesConfiguration, e.Index, c)
	if r.role == Leader {
		r.lead.reconfigure(r)
	}
}

// handleAppendAccept moves the follower's match forward.
func (r *Raft) handleAppendAccept(from NodeID, b AppendAccept) {
	p := r.heardFrom(from)
	if p == nil || b.Match > r.log.last() {
		return
	}
	p.agree(b.Match)
	r.advanceCommit()
}

// handleAppendReject goes back to where the logs may agree. A follower may reject
// entries that it has acknowledged. The rejection may simply be older than the
// acknowledgement, so the leader asks once more. After a second rejection it is
// sure that the follower has lost its log: it says so, and sends all of it again.
func (r *Raft) handleAppendReject(from NodeID, b AppendReject) {
	p := r.heardFrom(from)
	switch {
	case p == nil || p.state == sendingSnapshot || p.state == probing && b.PrevIndex != p.next-1:
		ignoresOldReject.Hit()
		return // it answers an earlier request
	case b.PrevIndex <= p.match && p.state == replicating:
		doubtsReject.Hit()
		p.probe(p.match + 1)
		return
	case b.PrevIndex <= p.match:
		r.trace(sendsLogAgain, p.id, p.match)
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

	missing Index // where the log ended at the peer's last rejection; 0 once it has all up to there
	told    Index // it was told that its entries up to here are committed
	waiting bool  // probing: a request is not answered yet
	window  window
	sending *outgoing // sendingSnapshot: the snapshot

	sentAt     time.Duration // when the last AppendRequest or SnapshotPart was sent
	heard      time.Duration // when it was last heard from
	acked      uint64        // the newest heartbeat round that it answered
	ackedSince time.Duration // when the newest heartbeat that it answered was sent, or longAgo
}

// probe starts to look for the place where the logs agree. It begins at next.
func (p *progress) probe(next Index) {
	p.state, p.next, p.waiting = probing, max(next, p.match+1), false
	p.window, p.sending = window{}, nil
}

// agree records that the follower's log is durable and the same up to match.
func (p *progress) agree(match Index) {
	p.match = max(p.match, match)
	if p.match >= p.missing {
		p.missing = 0
	}
	p.window.answered(p.match)
	found := p.state == probing && match+1 >= p.next || p.state == sendingSnapshot && match >= p.sending.meta.Index
	if found {
		p.state, p.waiting, p.sending = replicating, false, nil
		p.next = p.match + 1
	}
	p.next = max(p.next, p.match+1)
}

// window limits the requests with entries that one follower has not answered yet.
type window struct {
	out   []inFlight // in the order of the log
	bytes int
}

// inFlight is such a request.
type inFlight struct {
	last  Index // the index of its last entry
	bytes int
}

func (w *window) full(c *Config) bool {
	return len(w.out) >= c.MaxInflight || w.bytes >= c.MaxInflightBytes
}

func (w *window) sent(last Index, bytes int) {
	w.out = append(w.out, inFlight{last: last, bytes: bytes})
	w.bytes += bytes
}

// answered removes the requests whose entries the follower has acknowledged.
func (w *window) answered(match Index) {
	n := 0
	for n < len(w.out) && w.out[n].last <= match {
		w.bytes -= w.out[n].bytes
		n++
	}
	w.out = append(w.out[:0], w.out[n:]...)
}
