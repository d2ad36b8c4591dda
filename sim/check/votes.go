package check

import (
	"slices"

	"praetor/internal/server"
	"praetor/raft"
)

var (
	ruleUpToDate = NewRule("only up-to-date candidates get votes", "raft 5.4.1",
		"A voter denies its vote, and its pre-vote, if its own log is more up-to-date than the candidate's.")
	rulePreVote = NewRule("a candidate wins a pre-vote first", "thesis 9.6",
		"A candidate increments its term only after a majority has granted it a pre-vote, or its leader has told it to campaign.")
	ruleElected = NewRule("a leader has a majority of its term's votes", "raft 5.2",
		"A candidate becomes leader only after a majority has voted for it in that term; pre-votes and votes from earlier terms do not count.")
)

// voteChecker checks when servers grant votes and when they become candidates.
type voteChecker struct {
	World
	disks  *diskChecker
	agents perAgent[electionState]
}

// electionState tracks the election messages that a server has received.
type electionState struct {
	requests       map[voteRequest]bool // whether the server may grant each request
	votes          []peerTerm           // votes granted to it
	preVoteTerm    raft.Term            // the term that preVotes are for
	preVotes       []raft.NodeID        // servers that granted a pre-vote
	timeoutNowTerm raft.Term            // term of the latest TimeoutNow; the next term needs no pre-vote
	leaderTerm     raft.Term            // last term as leader
	candidateTerm  raft.Term            // last term as candidate
}

// Received records an election message that a server is about to receive.
func (c *voteChecker) Received(a Agent, _ Host, body server.PeerBody) {
	m := body.Raft
	if m == nil {
		return
	}
	switch b := m.Body.(type) {
	case raft.VoteRequest:
		v, log := c.agents.of(a), &c.disks.forAgent(a).written
		if v.requests == nil {
			v.requests = map[voteRequest]bool{}
		}
		grantable := b.LastTerm > log.lastTerm() || b.LastTerm == log.lastTerm() && b.LastIndex >= log.Last()
		// The response to an earlier copy may still be waiting for the disk.
		req := voteRequest{m.From, m.Term, b.Pre}
		v.requests[req] = v.requests[req] || grantable
	case raft.VoteResponse:
		v := c.agents.of(a)
		if m.Term > v.preVoteTerm {
			v.preVoteTerm, v.preVotes = m.Term, nil
		}
		if b.Pre && b.Granted && m.Term == v.preVoteTerm {
			v.preVotes = append(v.preVotes, m.From)
		}
		if !b.Pre && b.Granted {
			v.votes = append(v.votes, peerTerm{m.From, m.Term})
		}
	case raft.TimeoutNow:
		v := c.agents.of(a)
		v.timeoutNowTerm = max(v.timeoutNowTerm, m.Term)
	}
}

// Sends checks a granted vote: "the voter denies its vote if its own log is more
// up-to-date than that of the candidate" (raft 5.4.1). The same applies to pre-votes
// (thesis 9.6).
func (c *voteChecker) Sends(a Agent, m server.PeerMessage) {
	if m.Body.Raft == nil {
		return
	}
	b, ok := m.Body.Raft.Body.(raft.VoteResponse)
	if !ok || !b.Granted {
		return
	}
	req := voteRequest{m.To, m.Body.Raft.Term, b.Pre}
	if grantable, requested := c.agents.of(a).requests[req]; requested && !grantable {
		log := &c.disks.forAgent(a).written
		c.Fail(ruleUpToDate, []string{a.Host().Name(), string(m.To)},
			"%s grants %s a vote in term %d, although its own log is more up-to-date (index %d, term %d)",
			a.Host().Name(), m.To, req.term, log.Last(), log.lastTerm())
	}
}

// After checks that "a candidate only increments its term if it first learns from a
// majority of the cluster that they would be willing to grant the candidate their
// votes" (thesis 9.6). The exceptions are the target of a leadership transfer (thesis
// 3.10) and a former leader whose transfer target did not campaign.
func (c *voteChecker) After(a Agent, st *server.Status) {
	if st.Role != raft.Candidate && st.Role != raft.Leader && !st.Leading {
		return
	}
	v := c.agents.of(a)
	if st.Leading {
		v.leaderTerm = st.Term
	}
	if st.Role != raft.Candidate && st.Role != raft.Leader || st.Term <= v.candidateTerm {
		return
	}
	v.candidateTerm = st.Term
	if v.timeoutNowTerm+1 >= st.Term || v.leaderTerm+1 == st.Term {
		return
	}
	preVoted := func(id raft.NodeID) bool { return v.preVoteTerm == st.Term && slices.Contains(v.preVotes, id) }
	if !hasQuorum(a, st.Config, preVoted) {
		c.Fail(rulePreVote, hostNames(a.Host()),
			"%s becomes a candidate in term %d, but its pre-votes for term %d came only from %v out of the %s",
			a.Host().Name(), st.Term, v.preVoteTerm, v.preVotes, st.Config)
	}
}

// hasQuorum reports whether a server and the peers that agree with it are a majority of
// each voter set.
func hasQuorum(a Agent, config raft.Configuration, agrees func(raft.NodeID) bool) bool {
	majority := func(peers []raft.Peer) bool {
		n := 0
		for _, peer := range peers {
			if peer.ID == a.Host().ID() || agrees(peer.ID) {
				n++
			}
		}
		return len(peers) == 0 || n > len(peers)/2
	}
	return majority(config.Voters) && majority(config.Outgoing)
}

// electionChecker checks the votes that a new leader has received.
type electionChecker struct {
	World
	votes       *voteChecker
	checkedTerm perAgent[raft.Term]
}

// After checks that "a candidate wins an election if it receives votes from a majority
// of the servers in the full cluster for the same term" (raft 5.2).
func (c *electionChecker) After(a Agent, st *server.Status) {
	if !st.Leading || *c.checkedTerm.of(a) == st.Term {
		return
	}
	*c.checkedTerm.of(a) = st.Term
	votes := c.votes.agents.of(a).votes
	if !hasQuorum(a, st.Config, func(id raft.NodeID) bool { return slices.Contains(votes, peerTerm{id, st.Term}) }) {
		c.Fail(ruleElected, hostNames(a.Host()),
			"%s is leader in term %d, but has no votes for that term from a majority of the %s",
			a.Host().Name(), st.Term, st.Config)
	}
}
