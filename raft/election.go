package raft

import (
	"math/rand/v2"
	"slices"
	"time"
)

// election holds the election state of a follower or candidate.
type election struct {
	deadline  time.Duration   // when to campaign
	lastHeard time.Duration   // last contact with the leader, or longAgo
	votes     map[NodeID]bool // responses to the current campaign; true if granted
	lateVotes map[NodeID]bool // this term's votes, kept during a new pre-vote; see countLateVote

	abstaining bool // see Abstain
}

// Abstain sets whether this server refrains from campaigning. Use it while the server
// would be unable to act as leader. An abstaining server still votes for others.
func (r *Raft) Abstain(abstain bool) { r.election.abstaining = abstain }

// StepDown ends this server's leadership or candidacy.
func (r *Raft) StepDown(now time.Duration) {
	r.advanceClock(now)
	if r.role != Follower {
		r.becomeFollower(r.hard.Term)
	}
}

// resetElectionTimer restarts the election timer with a random timeout. "Raft uses
// randomized election timeouts to ensure that split votes are rare and that they are
// resolved quickly" (raft 5.2).
func (r *Raft) resetElectionTimer() {
	r.election.deadline = r.now + randomDuration(r.cfg.Rand, r.cfg.ElectionTimeoutMin, r.cfg.ElectionTimeoutMax)
}

// randomDuration returns a random duration in [low, high), or low if the range is
// empty.
func randomDuration(rnd *rand.Rand, low, high time.Duration) time.Duration {
	if high <= low {
		return low
	}
	return low + time.Duration(rnd.Int64N(int64(high-low)))
}

// mayCampaign reports whether this server may become a candidate. It must be a voter in
// the current configuration or, while a change is uncommitted, in the previous one: "a
// server that is not part of its own latest configuration should still start new
// elections, as it might still be needed until the C_new entry is committed" (thesis
// 4.2.2). A server with no configuration waits to receive one (thesis 4.1), and a
// recovering or fenced server waits to receive the log.
func (r *Raft) mayCampaign() bool {
	if r.election.abstaining || r.hard.Newcomer() || r.Fenced() || r.stopReason != "" {
		return false
	}
	if r.members.quorum.contains(r.cfg.ID) {
		return true
	}
	for _, p := range slices.Backward(r.members.configs) {
		if p.config.IsVoter(r.cfg.ID) {
			return true
		}
		if p.index <= r.log.commit {
			break
		}
	}
	return false
}

// inLeaderLease reports whether this server has a current leader and must therefore
// ignore vote requests: "if a server receives a RequestVote request within the minimum
// election timeout of hearing from a current leader, it does not update its term or
// grant its vote" (thesis 4.2.3). Lease reads depend on this.
func (r *Raft) inLeaderLease() bool {
	if r.cfg.DisableCheckQuorum {
		return false
	}
	return r.role == Leader || r.election.lastHeard > longAgo && r.now < r.election.lastHeard+r.cfg.ElectionTimeoutMin
}

// campaign tries to make this server the leader. With pre-vote enabled, it increments
// its term only after a pre-vote shows that it could win (thesis 9.6).
func (r *Raft) campaign() {
	if r.cfg.DisablePreVote {
		r.startElection(false)
		return
	}
	if r.role == Candidate {
		r.election.lateVotes = r.election.votes
	}
	r.role = PreCandidate
	r.setLeader("")
	r.trace(asksForPreVotes, r.hard.Term+1)
	r.requestVotes(r.hard.Term+1, VoteRequest{Pre: true})
}

// startElection increments the term and requests votes. If transfer is set, the
// requests tell the voters that the leader initiated this election (thesis 3.10).
func (r *Raft) startElection(transfer bool) {
	r.setTerm(r.hard.Term+1, r.cfg.ID)
	r.role = Candidate
	r.setLeader("")
	r.trace(campaigns)
	r.requestVotes(r.hard.Term, VoteRequest{Transfer: transfer})
}

// requestVotes records this server's own vote and sends request to the other voters.
func (r *Raft) requestVotes(term Term, request VoteRequest) {
	r.members.endBootstrapIfCommitted(r.log.commit)
	r.resetElectionTimer()
	r.election.votes = map[NodeID]bool{r.cfg.ID: true}
	request.LastIndex, request.LastTerm = r.log.last(), r.log.lastTerm()
	for _, id := range r.members.current().memberIDs() {
		if id != r.cfg.ID && r.members.quorum.contains(id) {
			r.sendAfter(r.disk.lastHardWrite, id, term, request)
		}
	}
	r.countVotes()
}

// handleVoteRequest grants the vote if this server has not voted for another candidate
// in this term (raft 5.2) and the candidate's log is at least as up-to-date as its own
// (raft 5.4.1). A server that has lost its log grants no votes; see recovering.go. A
// pre-vote depends only on the logs and is not binding.
func (r *Raft) handleVoteRequest(m Message, b VoteRequest) {
	upToDate := b.LastTerm > r.log.lastTerm() || b.LastTerm == r.log.lastTerm() && b.LastIndex >= r.log.last()
	upToDate = upToDate && r.mayVoteFor(m.From, b)
	if b.Pre {
		r.sendAfter(r.disk.lastHardWrite, m.From, m.Term, VoteResponse{Pre: true, Granted: upToDate})
		return
	}
	notVoted := r.hard.Vote == "" || r.hard.Newcomer()
	canVote := notVoted && r.leader == "" || r.hard.Vote == m.From
	granted := canVote && upToDate
	if granted && notVoted {
		r.becomeFollower(r.hard.Term)
		r.setTerm(r.hard.Term, m.From)
		r.resetElectionTimer()
		r.trace(votesFor, m.From)
	}
	r.send(m.From, VoteResponse{Granted: granted})
}

// handleVoteResponse counts a response to this server's campaign.
func (r *Raft) handleVoteResponse(from NodeID, b VoteResponse) {
	expected := Candidate
	if b.Pre {
		expected = PreCandidate
	}
	if r.role != expected {
		r.countLateVote(from, b)
		return
	}
	if _, responded := r.election.votes[from]; !responded {
		r.election.votes[from] = b.Granted
	}
	r.countVotes()
}

// countLateVote counts a vote that arrives after the candidate has timed out and
// started another pre-vote. The vote is still valid for the current term. If the
// voters' disk writes take longer than an election timeout, every vote is late, and
// ignoring late votes would prevent any leader from being elected. Late votes are
// discarded once this server follows a leader, because the set of voters may then
// change.
func (r *Raft) countLateVote(from NodeID, b VoteResponse) {
	getsLateVote.Hit()
	if b.Pre || !b.Granted || r.role != PreCandidate || r.election.lateVotes == nil {
		return
	}
	r.election.lateVotes[from] = true
	if r.members.quorum.tally(r.election.lateVotes) == voteWon {
		r.becomeLeader()
	}
}

// countVotes tallies the votes and advances the campaign if it is won or lost.
func (r *Raft) countVotes() {
	switch r.members.quorum.tally(r.election.votes) {
	case voteWon:
		if r.role == PreCandidate {
			r.startElection(false)
		} else {
			r.becomeLeader()
		}
	case voteLost:
		r.trace(losesElection, r.role)
		r.role = Follower
		r.election.votes, r.election.lateVotes = nil, nil
	}
}

// becomeLeader makes this server the leader of the term it has won. A new leader first
// appends a no-op so that it can commit entries from earlier terms (raft 5.4.2, 8). A
// bootstrapping server appends the initial configuration instead.
func (r *Raft) becomeLeader() {
	r.role = Leader
	r.election.votes, r.election.lateVotes = nil, nil
	r.incoming = nil
	r.setLeader(r.cfg.ID)
	r.lead = newLeadership(r)
	r.trace(becomesLeader)
	if c := r.members.provisional; !c.IsZero() {
		r.appendAsLeader(EntryConfig, AppendConfiguration(nil, c))
		r.members.quorum.unanimous = true // until it commits; see setProvisional
	} else {
		r.appendAsLeader(EntryNoop, nil)
	}
}

// becomeFollower ends this server's leadership or candidacy and moves to the given
// term, which must be at least the current term. It does not reset a candidate's
// election timer, so that a candidate that cannot win does not delay one that can.
func (r *Raft) becomeFollower(term Term) {
	if term > r.hard.Term {
		vote := NodeID("")
		if r.hard.Newcomer() {
			vote = unknownVote
		}
		r.setTerm(term, vote)
	}
	if r.role == Leader {
		r.trace(stepsDown)
		r.failReads()
		r.lead = nil
		r.resetElectionTimer()
	}
	r.role = Follower
	r.election.votes, r.election.lateVotes = nil, nil
	r.setLeader("")
}

// follow makes this server a follower of leader in the current term. If the term
// already has a different leader, which cannot happen in a correct cluster (raft 5.2),
// it stops the server and returns false.
func (r *Raft) follow(leader NodeID) bool {
	if r.role == Leader || r.leader != "" && r.leader != leader {
		if r.log.last() > 0 { // an empty server accepts messages from any cluster
			r.stopDiverged("term %d has two leaders, %s and %s", r.hard.Term, r.leader, leader)
		}
		return false
	}
	if r.role != Follower {
		r.becomeFollower(r.hard.Term)
		yieldsToLeader.Hit()
	}
	r.setLeader(leader)
	r.members.endBootstrap()
	r.election.lastHeard = r.now
	r.resetElectionTimer()
	return true
}

// setTerm updates the term and vote. Outgoing messages are held until both are durable.
func (r *Raft) setTerm(term Term, vote NodeID) {
	if term > r.hard.Term {
		r.catchUpIndex = 0 // a recovering server must confirm each new leader
	}
	r.hard.Term, r.hard.Vote = term, vote
	r.disk.markHardStateChanged()
}

// setLeader records the leader of the current term and fails any reads forwarded to the
// previous leader.
func (r *Raft) setLeader(id NodeID) {
	if r.leader == id {
		return
	}
	r.leader = id
	r.forwarded.failAll(r)
	if id != "" && id != r.cfg.ID {
		r.trace(follows, id)
	}
}
