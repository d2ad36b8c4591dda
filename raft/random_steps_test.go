package raft

import (
	"slices"
	"time"
)

// This file checks single steps of a world: what an event may change, and what a server
// may send.

// receive passes msg to m and checks the resulting transition.
func (w *world) receive(m *worldMember, msg Message) {
	r := m.raft
	before := *r
	var peers []progress
	var reads []pendingRead
	if r.lead != nil {
		reads = slices.Clone(r.lead.reads)
		for _, p := range r.lead.peers {
			peers = append(peers, *p)
		}
	}
	r.Receive(w.clock(m), msg)

	var v invariants
	v.transition(&before, r, msg)
	if r.lead != nil && r.lead == before.lead {
		for _, old := range peers {
			if p := r.lead.peer(old.id); p != nil {
				v.peerTransition(r, &old, p, msg)
			}
		}
		for _, old := range reads {
			moved := func(p pendingRead) bool { return p.from == "" && p.id == old.id && p != old }
			v.require(old.from != "" || !slices.ContainsFunc(r.lead.reads, moved), "a message does not change a pending read")
		}
	}
	if len(v.violated) > 0 {
		w.fatal("after %v: %v", msg, v.violated)
	}
}

func (v *invariants) transition(old, r *Raft, msg Message) {
	v.require(r.hard.Term >= old.hard.Term && r.log.commit >= old.log.commit, "the term and the commit index never decrease")
	v.require(r.Err() == nil, "a server does not stop without a recovery")
	if r.hard.Term == old.hard.Term && old.hard.Vote != "" && !old.hard.Newcomer() {
		v.require(r.hard.Vote == old.hard.Vote || r.hard.Newcomer(), "a vote is final for its term")
	}
	if r.hard.Term > old.hard.Term && r.hard.Newcomer() {
		v.require(r.catchUpIndex == 0, "a recovering server confirms each new leader")
	}
	if r.hard.Term > old.hard.Term || r.leader != old.leader {
		v.require(r.forwarded.count == 0, "forwarded reads fail when the leader changes")
	}
	restarted := r.election.deadline >= r.now+r.cfg.ElectionTimeoutMin
	if isFromLeader(msg.Body) && msg.Term == r.hard.Term {
		v.require(r.leader == msg.From && r.election.lastHeard == r.now && restarted, "a message from the leader restarts the timers")
		return
	}
	v.require(r.election.lastHeard == old.election.lastHeard, "only a message from the leader extends its lease")
	v.require(r.lead != nil || old.lead != nil || r.Last() == old.Last(), "only the leader changes a follower's log")
	if old.lead != nil && r.lead == nil {
		v.require(restarted, "a leader that steps down restarts its election timer")
	}
	if old.lead == nil && r.role == Follower && (r.hard.Vote != msg.From || msg.Term != r.hard.Term) {
		v.require(r.election.deadline == old.election.deadline, "only the leader or a granted vote delays a follower's campaign")
	}
}

func (v *invariants) peerTransition(r *Raft, old, p *progress, msg Message) {
	want := *old
	if msg.From == p.id && msg.Term == r.hard.Term {
		switch b := msg.Body.(type) {
		case HeartbeatAck:
			want.lastHeard, want.ackedRound, want.ackedSentAt = r.now, max(old.ackedRound, b.Round), max(old.ackedSentAt, b.SentAt)
		case AppendAccept:
			want.lastHeard, want.match = r.now, max(old.match, b.Match)
		case AppendReject:
			want.lastHeard = r.now
			if old.state == probing && b.PrevIndex == old.match && old.next == old.match+1 {
				want.match = 0
			}
		case SnapshotAck:
			want.lastHeard = r.now
		}
	}
	v.require(p.lastHeard == want.lastHeard, "exactly the responses of a peer count as contact")
	v.require(p.ackedRound == want.ackedRound && p.ackedSentAt == want.ackedSentAt, "the latest acknowledged heartbeat is recorded")
	v.require(p.match == want.match, "match is the highest acknowledged index, unless the peer has lost its log")
	v.require(p.catchUpTarget > 0 || p.match >= old.catchUpTarget, "catchUpTarget stays until it is reached")
}

// tick runs m's timers and checks that none remains due and none fires early.
func (w *world) tick(m *worldMember) {
	r, now := m.raft, w.clock(m)
	due, role, term, reads := r.Deadline() <= now, r.role, r.hard.Term, r.forwarded.count
	rounds := map[ReadID]pendingRead{}
	if r.lead != nil {
		for _, read := range r.lead.reads {
			if read.from == "" && read.round > 0 {
				rounds[read.id] = read
			}
		}
	}
	r.Tick(now)
	if r.Deadline() <= now {
		w.fatal("%s: Deadline() = %v after Tick(%v)", m.id, r.Deadline(), now)
	}
	if !due && role != Leader && (r.role != role || r.hard.Term != term || r.forwarded.count != reads) {
		w.fatal("%s: a timer fired before the deadline", m.id)
	}
	if r.lead == nil {
		return
	}
	for _, read := range r.lead.reads {
		if old, ok := rounds[read.id]; ok && read != old {
			w.fatal("%s: a heartbeat changed read %+v to %+v", m.id, old, read)
		}
	}
}

// checkSent checks that what a message promises is on the sender's disk.
func (w *world) checkSent(m *worldMember, msg Message) {
	var v invariants
	hard, pre := m.disk.Hard, false
	switch b := msg.Body.(type) {
	case VoteRequest:
		pre = b.Pre
		v.require(pre || hard.Term > msg.Term || hard.Vote == m.id || hard.Newcomer(), "a candidate's own vote is durable")
	case VoteResponse:
		pre = b.Pre
		v.require(pre || !b.Granted || hard.Term > msg.Term || hard.Vote == msg.To || hard.Newcomer(), "a granted vote is durable")
	case AppendAccept:
		v.require(hard.Term > msg.Term || b.Match <= m.lastOnDisk(), "acknowledged entries are durable")
	case AppendRequest:
		size := 0
		for _, e := range b.Entries {
			size += len(e.Data) + 16
		}
		v.require(len(b.Entries) <= 1 || size <= m.cfg.MaxAppendBytes, "an append respects MaxAppendBytes")
	case SnapshotPart:
		v.require(len(b.Data) <= m.cfg.SnapshotPartBytes, "a chunk respects SnapshotPartBytes")
	}
	v.require(pre || msg.Term <= hard.Term, "the term of a message is durable")
	v.require(msg.To != m.id && msg.To != "", "a message goes to another server")
	if len(v.violated) > 0 {
		w.fatal("%v: %v", msg, v.violated)
	}
}

// startedRead is a read that has no result yet.
type startedRead struct {
	server    *Raft
	mode      ReadMode
	at        time.Duration
	committed Index // commit index when the read started
}

// checkPendingReads checks that a server without effects has neither lost a read nor
// changed its mode.
func (w *world) checkPendingReads(m *worldMember) {
	r, queued := m.raft, m.raft.forwarded.count
	for _, b := range r.forwarded.batches {
		for _, id := range b.ids {
			if w.reads[id].mode != b.mode {
				w.fatal("%s forwards read %d in the wrong mode", m.id, id)
			}
		}
	}
	if r.lead != nil {
		for _, read := range r.lead.reads {
			if read.from == "" {
				queued++
			}
		}
	}
	for _, read := range w.reads {
		if read.server == r {
			queued--
		}
	}
	if queued != 0 {
		w.fatal("%s: its queued reads and its reads without a result differ by %d", m.id, queued)
	}
}

// checkSnapshotMeta compares meta with the committed log.
func (w *world) checkSnapshotMeta(m *worldMember, meta SnapshotMeta) {
	want, err := newMembership(SnapshotMeta{}, w.committed[:meta.Index])
	if err != nil || meta.Term != w.committed[meta.Index-1].Term || !meta.Config.Equal(want.current()) {
		w.fatal("%s has snapshot %+v, but the log has %v and %v (%v)", m.id, meta, w.committed[meta.Index-1], want.current(), err)
	}
}
