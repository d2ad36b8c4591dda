package raft

import (
	"fmt"
	"time"
)

// transfer is a leadership transfer under way.
type transfer struct {
	to       NodeID
	deadline time.Duration // when to give up
	nextSend time.Duration // when to tell the target to campaign, or to repeat it
}

// Transfer hands the leadership over to a voter. The leader accepts no more
// proposals, brings the other's log up to date, and tells it to campaign at once
// (thesis 3.10). If there is no new leader within an election timeout, this one
// continues.
//
// If to is empty, the leader chooses the voter with the longest log among those
// that answer. A transfer to the leader itself does nothing.
//
// The error is ErrNotLeader, ErrNotVoter, or ErrTransferring while another
// transfer is under way.
func (r *Raft) Transfer(now time.Duration, to NodeID) error {
	r.advanceClock(now)
	if r.role != Leader {
		return ErrNotLeader
	}
	if p := r.mostUpToDateVoter(r.members.current()); to == "" && p != nil {
		to = p.id
	}
	switch t := r.lead.transfer; {
	case !contains(r.members.current().Voters, to):
		return fmt.Errorf("transfer to %q: %w", to, ErrNotVoter)
	case to == r.cfg.ID, t != nil && t.to == to:
		return nil
	case t != nil:
		return fmt.Errorf("transfer to %q: %w", to, ErrTransferring)
	}
	r.lead.transfer = &transfer{to: to, deadline: r.now + r.cfg.ElectionTimeoutMax}
	r.lead.dirty = true
	r.trace(transfersLeadership, to)
	return nil
}

// advanceTransfer tells the target to campaign once its log is complete. It
// repeats that after each heartbeat interval, because the TimeoutNow may be
// lost.
func (r *Raft) advanceTransfer() {
	t := r.lead.transfer
	if t == nil || r.now < t.nextSend {
		return
	}
	if p := r.lead.peer(t.to); p != nil && p.match == r.log.last() {
		r.lead.noLease = true
		sendsTimeoutNow.Hit()
		t.nextSend = r.now + r.cfg.HeartbeatInterval
		r.send(t.to, TimeoutNow{})
	}
}

// abortTransfer ends a transfer that has failed within an election timeout
// (thesis 3.10). If the target was told to campaign, the message may still
// arrive, so this term can have no lease any more, and reads become expensive.
// The leader therefore begins a new term, in which the old message has no
// effect.
func (r *Raft) abortTransfer() {
	to := r.lead.transfer.to
	r.trace(abortsTransfer, to)
	r.lead.transfer = nil
	if r.lead.noLease && r.mayCampaign() {
		r.trace(startsTermAfterTransfer, to)
		r.becomeFollower(r.hard.Term)
		r.startElection(true)
	}
}

// handleTimeoutNow campaigns at once, without pre-votes. The vote requests say
// that the leader wants this election.
func (r *Raft) handleTimeoutNow(from NodeID) {
	if r.role == Leader || !r.mayCampaign() {
		return
	}
	r.trace(receivesTimeoutNow, from)
	r.startElection(true)
}

// diskProgress records when a leader last saw its own disk make progress.
type diskProgress struct {
	stable Index // the log was durable up to here at that time
	at     time.Duration
}

// diskStallFactor is the number of election timeouts after which an idle disk counts
// as hanging.
const diskStallFactor = 4

// checkDiskStall hands the leadership over if this leader's disk hangs while a
// quorum writes. Commits do not wait for the leader's disk (thesis 10.2.1), so
// the cluster goes on for a while. But entries that are not on the disk stay in
// memory, and at Config.MaxUncommittedBytes the leader refuses every proposal.
// If all disks hang, nothing is committed, and another leader would be no
// better.
func (r *Raft) checkDiskStall() {
	d := &r.lead.disk
	if r.log.stable >= r.log.commit || r.log.stable > d.stable || r.lead.transfer != nil {
		*d = diskProgress{r.log.stable, r.now}
		return
	}
	if r.now-d.at >= diskStallFactor*r.cfg.ElectionTimeoutMax {
		r.trace(diskStalls, r.now-d.at)
		d.at = r.now // if nobody takes over, it asks again after as long
		r.Transfer(r.now, "")
	}
}
