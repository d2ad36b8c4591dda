package raft

import (
	"fmt"
	"time"
)

// transfer is a leadership transfer in progress.
type transfer struct {
	to       NodeID
	deadline time.Duration // when to abort
	nextSend time.Duration // earliest time to send or resend TimeoutNow
}

// Transfer transfers leadership to the voter to. The leader stops accepting proposals,
// brings the target's log up to date, and tells it to campaign immediately (thesis
// 3.10). If no new leader is elected within an election timeout, this server remains
// leader.
//
// If to is empty, the leader picks the responsive voter with the longest log. A
// transfer to the leader itself does nothing.
//
// The error is ErrNotLeader, ErrNotVoter, or ErrTransferring if another transfer is in
// progress.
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

// advanceTransfer sends TimeoutNow to the target once its log is up to date. It resends
// the message every heartbeat interval in case it is lost.
func (r *Raft) advanceTransfer() {
	t := r.lead.transfer
	if t == nil || r.now < t.nextSend {
		return
	}
	if p := r.lead.peer(t.to); p != nil && p.match == r.log.last() {
		r.lead.sentTimeoutNow = true
		sendsTimeoutNow.Hit()
		t.nextSend = r.now + r.cfg.HeartbeatInterval
		r.send(t.to, TimeoutNow{})
	}
}

// abortTransfer ends a transfer that did not complete within an election timeout
// (thesis 3.10). A TimeoutNow that was already sent may still arrive, which rules out
// leases for the rest of the term and makes reads expensive. In that case the leader
// starts a new term, in which the old message has no effect.
func (r *Raft) abortTransfer() {
	to := r.lead.transfer.to
	r.trace(abortsTransfer, to)
	r.lead.transfer = nil
	if r.lead.sentTimeoutNow && r.mayCampaign() {
		r.trace(startsTermAfterTransfer, to)
		r.becomeFollower(r.hard.Term)
		r.startElection(true)
	}
}

// handleTimeoutNow starts an election immediately, skipping the pre-vote. The vote
// requests are marked as part of a leadership transfer.
func (r *Raft) handleTimeoutNow(from NodeID) {
	if r.role == Leader || !r.mayCampaign() {
		return
	}
	r.trace(receivesTimeoutNow, from)
	r.startElection(true)
}

// diskProgress records when the leader's own disk last made progress.
type diskProgress struct {
	stable Index // last durable index at that time
	at     time.Duration
}

// diskStallFactor is the number of election timeouts without progress after which a
// disk is considered stalled.
const diskStallFactor = 4

// checkDiskStall transfers leadership if the leader's disk is stalled while a quorum
// keeps writing. Commits do not wait for the leader's disk (thesis 10.2.1), so the
// cluster makes progress at first. But unwritten entries accumulate in memory, and at
// Config.MaxUncommittedBytes the leader rejects all proposals. If every disk is
// stalled, nothing commits and no transfer is attempted, because another leader would
// do no better.
func (r *Raft) checkDiskStall() {
	d := &r.lead.disk
	// Restart the stall timer if the disk has stored every committed entry or has made
	// progress, or if a transfer is already in progress.
	if r.log.stable >= r.log.commit || r.log.stable > d.stable || r.lead.transfer != nil {
		*d = diskProgress{r.log.stable, r.now}
		return
	}
	if r.now-d.at >= diskStallFactor*r.cfg.ElectionTimeoutMax {
		r.trace(diskStalls, r.now-d.at)
		d.at = r.now // if the transfer fails, retry after the same delay
		r.Transfer(r.now, "")
	}
}
