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
)

// voteChecker checks when servers grant votes and when they become candidates.
type voteChecker struct {
	World
	disks  *diskChecker
	agents perAgent[electionState]
}

// electionState tracks the election messages that a server has received.
type electionState struct {
	requests       map[raft.NodeID]receivedRequest // by candidate: its latest vote request
	preVoteTerm    raft.Term                       // the term that preVotes are for
	preVotes       []raft.NodeID                   // servers that granted a pre-vote
	timeoutNowTerm raft.Term                       // term of the latest TimeoutNow; the next term needs no pre-vote
	leaderTerm     raft.Term                       // last term as leader
	candidateTerm  raft.Term                       // last term as candidate
}

// receivedRequest is a candidate's vote request, and whether the server may grant it.
type receivedRequest struct {
	term      raft.Term
	pre       bool
	grantable bool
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
			v.requests = map[raft.NodeID]receivedRequest{}
		}
		grantable := b.LastTerm > log.lastTerm() || b.LastTerm == log.lastTerm() && b.LastIndex >= log.Last()
		if prev, ok := v.requests[m.From]; ok && prev.term == m.Term && prev.pre == b.Pre {
			grantable = grantable || prev.grantable // a retry; the first response may still be waiting for the disk
		}
		v.requests[m.From] = receivedRequest{term: m.Term, pre: b.Pre, grantable: grantable}
	case raft.VoteResponse:
		v := c.agents.of(a)
		if m.Term > v.preVoteTerm {
			v.preVoteTerm, v.preVotes = m.Term, nil
		}
		if b.Pre && b.Granted && m.Term == v.preVoteTerm {
			v.preVotes = append(v.preVotes, m.From)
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
	req, requested := c.agents.of(a).requests[m.To]
	if requested && req.term == m.Body.Raft.Term && req.pre == b.Pre && !req.grantable {
		log := &c.disks.forAgent(a).written
		c.Fail(ruleUpToDate, []string{a.Host().Name(), string(m.To)},
			"%s grants %s a vote in term %d, although its own log is more up-to-date (index %d, term %d)", a.Host().Name(), m.To, req.term, log.Last(), log.lastTerm())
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
	hasMajority := func(peers []raft.Peer) bool {
		n := 0
		for _, peer := range peers {
			if peer.ID == a.Host().ID() || v.preVoteTerm == st.Term && slices.Contains(v.preVotes, peer.ID) {
				n++
			}
		}
		return len(peers) == 0 || n > len(peers)/2
	}
	if !hasMajority(st.Config.Voters) || !hasMajority(st.Config.Outgoing) {
		c.Fail(rulePreVote, hostNames(a.Host()),
			"%s becomes a candidate in term %d, but its pre-votes for term %d came only from %v out of the %s", a.Host().Name(), st.Term, v.preVoteTerm, v.preVotes, st.Config)
	}
}
