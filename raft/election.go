package raft

import (
	"math/rand/v2"
	"slices"
	"time"
)

// election is what a follower or a candidate knows of leaders and votes.
type election struct {
	deadline  time.Duration   // when to campaign
	lastHeard time.Duration   // when the leader was last heard, or longAgo
	votes     map[NodeID]bool // answers to this server's campaign: granted or not
	lateVotes map[NodeID]bool // votes of this term, kept while it asks for pre-votes again; see countLateVote

	abstaining bool // see Abstain
}

// Abstain keeps this server from campaigning, as long as it could not do a
// leader's work. It still votes for others.
func (r *Raft) Abstain(abstain bool) { r.election.abstaining = abstain }

// StepDown ends this server's leadership or candidacy.
func (r *Raft) StepDown(now time.Duration) {
	r.advanceClock(now)
	if r.role != Follower {
		r.becomeFollower(r.hard.Term)
	}
}

// resetElectionTimer restarts the election timer. "Raft uses randomized
// election timeouts to ensure that split votes are rare and that they are
// resolved quickly" (raft 5.2).
func (r *Raft) resetElectionTimer() {
	r.election.deadline = r.now + randomDuration(r.cfg.Rand, r.cfg.ElectionTimeoutMin, r.cfg.ElectionTimeoutMax)
}

// randomDuration returns a duration in [low, high), or low if there is none.
func randomDuration(rnd *rand.Rand, low, high time.Duration) time.Duration {
	if high <= low {
		return low
	}
	return low + time.Duration(rnd.Int64N(int64(high-low)))
}

// mayCampaign reports whether this server may stand for election. It needs a vote
// in the configuration in force, or in an older one while the change is not
// committed: "a server that is not part of its own latest configuration should
// still start new elections, as it might still be needed until the C_new entry is
// committed" (thesis 4.2.2). A server without any configuration waits for one
// (thesis 4.1), and a newcomer or a fenced server waits for its log.
func (r *Raft) mayCampaign() bool {
	if r.election.abstaining || r.hard.Newcomer() || r.Fenced() || r.stopReason != "" {
		return false
	}
	if r.members.quorum.contains(r.cfg.ID) {
		return true
	}
	for _, p := range slices.Backward(r.members.history) {
		if p.config.IsVoter(r.cfg.ID) {
			return true
		}
		if p.index <= r.log.commit {
			break
		}
	}
	return false
}

// inLeaderLease reports whether this server ignores vote requests because it
// has a leader: "if a server receives a RequestVote request within the minimum
// election timeout of hearing from a current leader, it does not update its
// term or grant its vote" (thesis 4.2.3). Leases rely on it.
func (r *Raft) inLeaderLease() bool {
	if r.cfg.DisableCheckQuorum {
		return false
	}
	return r.role == Leader || r.election.lastHeard > longAgo && r.now < r.election.lastHeard+r.cfg.ElectionTimeoutMin
}

// campaign tries to become leader. With pre-votes it first asks whether it could
// win, and raises its term only if it could (thesis 9.6).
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

// startElection raises the term and asks for votes. With transfer, the voters
// learn that their leader wants this election (thesis 3.10).
func (r *Raft) startElection(transfer bool) {
	r.setTerm(r.hard.Term+1, r.cfg.ID)
	r.role = Candidate
	r.setLeader("")
	r.trace(campaigns)
	r.requestVotes(r.hard.Term, VoteRequest{Transfer: transfer})
}

// requestVotes votes for this server and asks the other voters for their votes.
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

// handleVoteRequest grants the vote if this server has not voted for another
// candidate in this term (raft 5.2), and if the candidate's log is at least as
// up-to-date as its own (raft 5.4.1). A server that lost its log grants no vote;
// see recovering.go. A pre-vote depends on the logs alone, and promises nothing.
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

// handleVoteResponse counts an answer to this server's campaign.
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

// countLateVote counts a vote that arrives after the candidate has given up and
// asks for pre-votes again. It is still a vote for this term. If the voters'
// disks take longer than an election timeout, no vote comes sooner, and without
// late votes there would never be a leader. Late votes end when this server
// follows a leader, because the set of voters may have changed since.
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

// countVotes takes the next step once the votes decide the campaign.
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

// becomeLeader starts to lead the term that this server has won. The first
// entry of a leader is a no-op, so that it can commit the entries of earlier
// terms (raft 5.4.2, 8). The founder of a cluster appends the configuration
// instead.
func (r *Raft) becomeLeader() {
	r.role = Leader
	r.election.votes, r.election.lateVotes = nil, nil
	r.incoming = nil
	r.setLeader(r.cfg.ID)
	r.lead = newLeadership(r)
	r.trace(becomesLeader)
	if c := r.members.provisional; !c.IsZero() {
		r.appendAsLeader(EntryConfig, AppendConfiguration(nil, c))
		r.members.quorum.unanimous = true // until it is committed; see propose
	} else {
		r.appendAsLeader(EntryNoop, nil)
	}
}

// becomeFollower ends this server's leadership or candidacy, and enters the given
// term, which is not below its own. It does not restart the election timer of a
// candidate: a candidate that cannot win must not delay one that can.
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

// follow makes this server a follower of the leader of its term. It returns
// false, and stops the server, if the term already has another leader. That cannot
// happen in a correct cluster (raft 5.2).
func (r *Raft) follow(leader NodeID) bool {
	if r.role == Leader || r.leader != "" && r.leader != leader {
		if r.log.last() > 0 { // an empty server hears the leaders of all clusters
			r.diverge("term %d has two leaders, %s and %s", r.hard.Term, r.leader, leader)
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

// setTerm changes the term and the vote. No message of the term leaves before
// they are durable.
func (r *Raft) setTerm(term Term, vote NodeID) {
	if term > r.hard.Term {
		r.catchUpIndex = 0 // a newcomer asks each new leader again
	}
	r.hard.Term, r.hard.Vote = term, vote
	r.disk.hardChanged()
}

// setLeader records the leader of this term. Reads that wait for another one
// fail.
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
