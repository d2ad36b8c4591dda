package raft

import (
	"fmt"
	"slices"
)

// Check returns an error describing the first violated invariant, or nil if all hold.
// It scans the entire log. Tests call it after every step, and the simulator calls it
// frequently.
func (r *Raft) Check() error {
	for _, c := range [...]struct {
		ok        bool
		invariant string
	}{
		{(r.role == Leader) == (r.lead != nil), "a server has leader state if and only if it is the leader"},
		{(r.role == Leader) == (r.leader == r.cfg.ID),
			"a server records itself as leader if and only if it is the leader"},
		{r.role != Candidate && r.role != Leader || r.hard.Vote == r.cfg.ID,
			"a candidate or leader has voted for itself"},
		{r.role == Follower || r.hard.Term > 0 || r.role == PreCandidate, "term 0 has no candidate or leader"},
		{r.hard.Vote == "" || r.hard.Newcomer() || r.hard.Term > 0, "there are no votes in term 0"},
		{!r.hard.Newcomer() || r.role == Follower, "a recovering server does not campaign"},
		{!r.Fenced() && r.stopReason == "" || r.role == Follower, "a fenced or stopped server does not campaign"},
		{r.log.base <= r.snapshot.Index, "only entries covered by a snapshot are compacted"},
		{r.snapshot.Index <= r.log.delivered, "a snapshot covers only applied entries"},
		{r.log.delivered <= r.log.commit, "only committed entries are applied"},
		{r.log.commit <= r.log.last(), "the commit index is within the log"},
		{r.log.stable <= r.log.last(), "the durable index is within the log"},
		{r.log.lastTerm() <= r.hard.Term, "the log has no entry from a future term"},
		{r.disk.durable <= r.disk.issued, "only issued writes are durable"},
		{len(r.disk.inFlight) == int(r.disk.issued-r.disk.durable), "every in-flight write is tracked"},
		{slices.Equal(r.members.quorum.voters, r.members.current().quorum().voters),
			"the quorum matches the latest configuration"},
		{r.forwarded.count == 0 || r.leader != "" && r.lead == nil,
			"only a follower with a known leader forwards reads"},
	} {
		if !c.ok {
			return fmt.Errorf("raft: %s in term %d: invariant violated: %s", r.cfg.ID, r.hard.Term, c.invariant)
		}
	}
	if err := r.checkLog(); err != nil {
		return fmt.Errorf("raft: %s in term %d: invariant violated: %w", r.cfg.ID, r.hard.Term, err)
	}
	if r.lead != nil {
		if err := r.checkLeader(); err != nil {
			return fmt.Errorf("raft: %s in term %d: invariant violated: %w", r.cfg.ID, r.hard.Term, err)
		}
	}
	return nil
}

// checkLog checks that the log has no gaps, that its terms never decrease, and
// that membership holds as many configurations as the log.
func (r *Raft) checkLog() error {
	term, configs := r.log.baseTerm, 0
	for i, e := range r.log.entries {
		if e.Index != r.log.base+1+Index(i) {
			return fmt.Errorf("entry %d is stored at index %d", e.Index, r.log.base+1+Index(i))
		}
		if e.Term < term {
			return fmt.Errorf("entry %d has term %d, but the previous entry has term %d", e.Index, e.Term, term)
		}
		term = e.Term
		if e.Kind == EntryConfig && e.Index > r.snapshot.Index {
			configs++
		}
	}
	for _, p := range r.members.configs {
		if p.index > r.snapshot.Index {
			configs--
		}
	}
	if configs != 0 {
		return fmt.Errorf("the log and the membership differ by %d configurations", configs)
	}
	return nil
}

// checkLeader checks the leader's byte accounting and per-peer progress.
func (r *Raft) checkLeader() error {
	if size := r.log.sizeAfter(r.lead.settledIndex); size != r.lead.unsettledBytes ||
		r.lead.settledIndex > r.log.commit {
		return fmt.Errorf("log has %d bytes after index %d, but the leader counts %d (commit index %d)",
			size, r.lead.settledIndex, r.lead.unsettledBytes, r.log.commit)
	}
	for _, id := range r.members.current().memberIDs() {
		if id != r.cfg.ID && r.lead.peer(id) == nil {
			return fmt.Errorf("no progress is tracked for member %s", id)
		}
	}
	for _, p := range r.lead.peers {
		switch {
		case p.match >= p.next || p.next > r.log.last()+1:
			return fmt.Errorf("peer %s: match %d, next %d, last %d", p.id, p.match, p.next, r.log.last())
		case p.sentCommit > r.log.commit:
			return fmt.Errorf("peer %s was sent commit index %d, but the commit index is %d",
				p.id, p.sentCommit, r.log.commit)
		case (p.state == sendingSnapshot) != (p.snapshot != nil):
			return fmt.Errorf("peer %s: outgoing snapshot does not match the progress state", p.id)
		case p.state != replicating && len(p.window.requests) > 0:
			return fmt.Errorf("peer %s: appends are in flight in state %s", p.id, p.state)
		case len(p.window.requests) > r.cfg.MaxInflight:
			return fmt.Errorf("peer %s: %d requests in flight, limit is %d",
				p.id, len(p.window.requests), r.cfg.MaxInflight)
		}
	}
	return nil
}
