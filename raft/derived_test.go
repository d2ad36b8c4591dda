package raft

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
)

// This file extends Raft.Check with invariants that are too expensive for the
// simulator. It recomputes every derived field and compares a server with its disk.

// invariants collects the invariants that do not hold.
type invariants struct{ violated []error }

func (v *invariants) require(ok bool, invariant string) {
	if !ok {
		v.violated = append(v.violated, errors.New("invariant violated: "+invariant))
	}
}

// checkDerived runs Check and then verifies the server's derived state.
func checkDerived(r *Raft) error {
	if err := r.Check(); err != nil {
		return err
	}
	var v invariants
	v.election(r)
	v.membership(r)
	v.writes(r)
	v.forwardedReads(r)
	if r.lead != nil {
		v.leadership(r)
		for _, p := range r.lead.peers {
			v.progress(r, p)
		}
		if !r.HasEffects() {
			v.idleLeader(r)
		}
	}
	return errors.Join(v.violated...)
}

func (v *invariants) election(r *Raft) {
	e, campaigning := &r.election, r.role == Candidate || r.role == PreCandidate
	v.require(campaigning || len(e.votes)+len(e.lateVotes) == 0, "votes are kept only during a campaign")
	v.require(!campaigning || e.votes[r.cfg.ID] && r.leader == "", "a candidate has its own vote and no leader")
	v.require(r.lead == nil || r.incoming == nil, "a leader receives no snapshot")
	v.require(e.deadline-r.now <= r.cfg.ElectionTimeoutMax, "the election timer is at most one timeout away")
	if r.lead == nil && (r.leader != "" || r.mayCampaign()) {
		v.require(r.Deadline() <= e.deadline, "Deadline includes the election timer")
	}
}

func (v *invariants) membership(r *Raft) {
	m := &r.members
	fresh, err := newMembership(r.snapshot, r.log.entries)
	same := func(a, b indexedConfig) bool {
		return max(a.index, r.snapshot.Index) == b.index && a.config.Equal(b.config)
	}
	v.require(err == nil && slices.EqualFunc(m.configs, fresh.configs, same), "the configurations are those of the snapshot and the log")
	v.require(slices.Equal(m.quorum.outgoing, idsOf(m.current().Outgoing)), "the quorum has the outgoing voters")
	v.require(len(m.configs) == 0 || m.provisional.IsZero(), "a logged configuration replaces the provisional one")
	v.require(m.provisional.IsZero() || m.quorum.unanimous, "a bootstrap needs every voter")
	bootstrapped := m.index() > 1 || m.index() == 1 && r.leader != "" && (r.lead == nil || r.log.commit > 0)
	v.require(!bootstrapped || !m.quorum.unanimous, "a majority suffices after the bootstrap")
	v.require(r.snapshot.Index == r.log.base || r.log.matches(r.snapshot.Index, r.snapshot.Term), "the log agrees with the snapshot")
}

func (v *invariants) writes(r *Raft) {
	d := &r.disk
	covered := r.log.stable
	for i, w := range d.inFlight {
		v.require(w.id == d.durable+1+WriteID(i), "in-flight writes are consecutive")
		v.require(w.last <= r.log.last(), "an in-flight write covers only entries that are in the log")
		covered = max(covered, w.last)
	}
	if d.hasPending() {
		v.require(d.lastWrite == d.issued+1, "acknowledgments wait for the next write")
	} else {
		v.require(d.lastWrite == d.issued, "acknowledgments wait for the last write")
		v.require(covered == r.log.last(), "every entry is durable or being written")
	}
	v.require(d.next.hard == (d.lastHardWrite > d.issued), "messages wait for an unwritten term or vote")
	for _, h := range d.held {
		v.require(d.durable < h.after && h.after <= d.lastWrite, "a held message waits for a pending write")
	}
}

func (v *invariants) forwardedReads(r *Raft) {
	f, count := &r.forwarded, 0
	for i, b := range f.batches {
		count += len(b.ids)
		v.require(r.leader != "" && r.lead == nil, "only a follower with a leader has batches of reads")
		v.require(b.seq != f.nextSeq && (i == 0 || b.seq != f.batches[i-1].seq), "each batch of reads has its own sequence number")
		v.require(r.Deadline() <= b.deadline, "Deadline includes every forwarded read")
		v.require(b.sent || r.HasEffects(), "HasEffects reports an unsent read")
	}
	v.require(count == f.count, "the count of forwarded reads matches the batches")
}

func (v *invariants) leadership(r *Raft) {
	l := r.lead
	v.require(max(l.firstIndex, r.log.base+1) == r.log.firstOfTerm(r.hard.Term), "firstIndex is the first entry of the term")
	v.require(l.settledIndex == max(min(r.log.commit, r.log.stable), r.log.base), "settledIndex is committed and durable")
	v.require(slices.IsSortedFunc(l.peers, func(a, b *progress) int { return cmp.Compare(a.id, b.id) }), "peers are sorted")
	v.require(l.peer(r.cfg.ID) == nil, "the leader is not its own peer")
	v.require(r.Deadline()-r.now <= r.cfg.HeartbeatInterval, "the next heartbeat is at most one interval away")
	v.require(l.transfer == nil || r.Deadline() <= l.transfer.deadline, "Deadline includes the transfer")
	if r.members.index() <= r.log.commit && l.committedInTerm(&r.log) {
		c := r.members.current()
		v.require(!c.Joint() && c.IsVoter(r.cfg.ID), "a committed change is carried through")
	}
	for i, read := range l.reads {
		if read.round == 0 {
			continue
		}
		v.require(read.round <= l.round && l.firstIndex <= read.index && read.index <= r.log.commit, "a read's index is of this term")
		v.require(i == 0 || l.reads[i-1].round > 0 && l.reads[i-1].round <= read.round, "reads are in order of their rounds")
	}
}

func (v *invariants) progress(r *Raft, p *progress) {
	bytes, last := 0, p.match
	for i, req := range p.window.requests {
		v.require(req.last > last, "in-flight appends are unacknowledged and in order")
		v.require(bytes < r.cfg.MaxInflightBytes, "nothing is sent into a full window")
		if i > 0 && last >= r.log.base && req.last <= r.log.last() {
			v.require(req.bytes == r.log.sizeAfter(last)-r.log.sizeAfter(req.last), "an in-flight append has the size of its entries")
		}
		bytes, last = bytes+req.bytes, req.last
	}
	v.require(bytes == p.window.bytes, "the window's size is the sum of its requests")
	v.require(p.state != replicating || last+1 == p.next, "the window covers everything between match and next")
	v.require(p.state == probing || !p.probePending, "a probe is pending only while probing")
	v.require(p.catchUpTarget == 0 || p.match < p.catchUpTarget, "catchUpTarget is cleared once it is reached")
	v.require(max(p.sentAt, p.lastHeard, p.ackedSentAt) <= r.now, "a peer's times are in the past")
	if s := p.snapshot; s != nil {
		v.require(!s.reading || !s.sent, "a chunk is either being read or sent")
		v.require(p.match < s.meta.Index && s.meta.Index <= r.snapshot.Index, "a peer is sent only a snapshot that it needs")
	}
}

// idleLeader checks that a leader without effects really has nothing to do.
func (v *invariants) idleLeader(r *Raft) {
	l := r.lead
	for _, p := range l.peers {
		switch p.state {
		case probing:
			v.require(p.probePending, "an idle leader has sent its probes")
		case replicating:
			full := len(p.window.requests) >= r.cfg.MaxInflight || p.window.bytes >= r.cfg.MaxInflightBytes
			v.require(full || p.next > r.log.last(), "an idle leader has filled its windows")
			v.require(p.sentCommit >= min(r.log.commit, p.next-1), "an idle leader has sent its commit index")
		case sendingSnapshot:
			v.require(p.snapshot.reading || p.snapshot.sent, "an idle leader has requested the next chunk")
		}
		v.require(r.members.index() > r.log.commit || r.members.current().Contains(p.id), "an idle leader has dropped removed peers")
		if t := l.transfer; t != nil && t.to == p.id && p.match == r.log.last() {
			v.require(l.sentTimeoutNow, "an idle leader has sent TimeoutNow to an up-to-date target")
		}
	}
	v.require(len(l.reads) == 0 || l.reads[0].round > 0 || !l.committedInTerm(&r.log), "an idle leader has started a read round")
}

// checkWithDisk runs checkDerived and compares the server with its disk.
func (m *member) checkWithDisk() error {
	r := m.raft
	if m.skipsWrites {
		return checkDerived(r)
	}
	var v invariants
	if term, ok := r.log.term(r.log.stable); ok && r.log.stable > m.disk.Snapshot.Index {
		onDisk := slices.ContainsFunc(m.disk.Entries, func(e Entry) bool { return e.Index == r.log.stable && e.Term == term })
		v.require(onDisk, "the entry at the durable index is on disk")
	}
	v.require(r.log.stable <= m.lastOnDisk(), "the durable index is within the log on disk")
	if len(m.writes) == 0 && !r.HasEffects() && !m.disk.isEmpty() {
		v.require(r.hard == m.disk.Hard, "the term, vote and cluster reach the disk")
		v.require(r.log.stable == r.log.last() && r.log.last() == m.lastOnDisk(), "the whole log reaches the disk")
		stored := m.disk.Snapshot
		v.require(r.snapshot.Index == stored.Index && r.snapshot.Config.Equal(stored.Config), "the snapshot reaches the disk")
	}
	if err := errors.Join(append(v.violated, checkDerived(r))...); err != nil {
		return fmt.Errorf("%s: %w", m.id, err)
	}
	return nil
}

func (m *member) lastOnDisk() Index {
	if n := len(m.disk.Entries); n > 0 {
		return max(m.disk.Entries[n-1].Index, m.disk.Snapshot.Index)
	}
	return m.disk.Snapshot.Index
}
