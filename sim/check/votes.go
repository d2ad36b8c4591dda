package check

import (
	"slices"

	"praetor/internal/server"
	"praetor/raft"
)

var (
	ruleUpToDate = NewRule("votes go to the up-to-date", "raft 5.4.1",
		"A voter denies its vote, and its pre-vote, if its own log is more up-to-date than the candidate's.")
	rulePreVote = NewRule("no term is raised in vain", "thesis 9.6",
		"A candidate raises its term only once a majority would vote for it, or its leader tells it to.")
)

// votes checks who votes for whom, and who stands for election.
type votes struct {
	World
	disks  *disks
	agents perAgent[electionState]
}

// electionState is what a server was asked and told in elections.
type electionState struct {
	requests       map[raft.NodeID]receivedRequest // by candidate: what it asked this server last
	preTerm        raft.Term                       // that the pre-votes are for
	preVotes       []raft.NodeID                   // the servers that granted one
	timeoutNowTerm raft.Term                       // of the newest TimeoutNow: no pre-vote is needed in the next term
	leaderTerm     raft.Term                       // in which it led last
	candidateTerm  raft.Term                       // the newest in which it stood for election
}

// receivedRequest is a candidate's question, and whether the answer may be yes.
type receivedRequest struct {
	term      raft.Term
	pre       bool
	grantable bool
}

// Received notes a message that is about to be given to a server.
func (c *votes) Received(a Agent, _ Host, body server.PeerBody) {
	m := body.Raft
	if m == nil {
		return
	}
	switch b := m.Body.(type) {
	case raft.VoteRequest:
		v, log := c.agents.of(a), &c.disks.agent(a).written
		if v.requests == nil {
			v.requests = map[raft.NodeID]receivedRequest{}
		}
		grantable := b.LastTerm > log.lastTerm() || b.LastTerm == log.lastTerm() && b.LastIndex >= log.Last()
		if prev, ok := v.requests[m.From]; ok && prev.term == m.Term && prev.pre == b.Pre {
			grantable = grantable || prev.grantable // it asks again; the answer to the first time may still wait for the disk
		}
		v.requests[m.From] = receivedRequest{term: m.Term, pre: b.Pre, grantable: grantable}
	case raft.VoteResponse:
		v := c.agents.of(a)
		if m.Term > v.preTerm {
			v.preTerm, v.preVotes = m.Term, nil
		}
		if b.Pre && b.Granted && m.Term == v.preTerm {
			v.preVotes = append(v.preVotes, m.From)
		}
	case raft.TimeoutNow:
		v := c.agents.of(a)
		v.timeoutNowTerm = max(v.timeoutNowTerm, m.Term)
	}
}

// Sends judges a vote: "the voter denies its vote if its own log is more up-to-date
// than that of the candidate" (raft 5.4.1), and its pre-vote likewise (thesis 9.6).
func (c *votes) Sends(a Agent, m server.PeerMessage) {
	if m.Body.Raft == nil {
		return
	}
	b, ok := m.Body.Raft.Body.(raft.VoteResponse)
	if !ok || !b.Granted {
		return
	}
	req, requested := c.agents.of(a).requests[m.To]
	if requested && req.term == m.Body.Raft.Term && req.pre == b.Pre && !req.grantable {
		log := &c.disks.agent(a).written
		c.Fail(ruleUpToDate, []string{a.Host().Name(), string(m.To)},
			"%s grants %s a vote in term %d though its own log goes up to %d of term %d", a.Host().Name(), m.To, req.term, log.Last(), log.lastTerm())
	}
}

// After judges a candidate: "a candidate only increments its term if it first learns
// from a majority of the cluster that they would be willing to grant the candidate
// their votes" (thesis 9.6), or if its leader told it to (thesis 3.10), or if it was
// the leader and has told another server to campaign, which did not.
func (c *votes) After(a Agent, st *server.Status) {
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
			if peer.ID == a.Host().ID() || v.preTerm == st.Term && slices.Contains(v.preVotes, peer.ID) {
				n++
			}
		}
		return len(peers) == 0 || n > len(peers)/2
	}
	if !hasMajority(st.Config.Voters) || !hasMajority(st.Config.Outgoing) {
		c.Fail(rulePreVote, hostNames(a.Host()),
			"%s stands for election in term %d; for term %d it had the pre-votes of %v, of the %s", a.Host().Name(), st.Term, v.preTerm, v.preVotes, st.Config)
	}
}
