package check

import (
	"slices"
	"time"

	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/raft"
)

var (
	ruleLeaseMajority = NewRule("a lease is backed by a majority", "thesis 6.4.1, 3.10",
		"A lease expires before a majority becomes free to vote for another server, and ends when the leader tells another server to campaign.")
	ruleHonorLease = NewRule("followers honor the leader lease", "thesis 4.2.3, 9.6",
		"For an election timeout after hearing from its leader, a follower neither campaigns nor votes, except during a leadership transfer.")
)

// Default timings of package raft. No agent uses a shorter election timeout.
const (
	minElectionTimeout = 250 * time.Millisecond
	leaseMargin        = minElectionTimeout / 10
)

// leaseChecker checks the leader's and the follower's side of a lease, each on the server's
// own clock. A bug on one side alone would produce overlapping leaders only under rare
// schedules.
type leaseChecker struct {
	World
	agents perAgent[leaseState]
}

// leaseState is one server's lease state in a term.
type leaseState struct {
	term               raft.Term
	acked              map[raft.NodeID]time.Duration // leader: send time of each peer's latest acked heartbeat
	transferred        bool
	superseded         bool          // follower: a later leader has been heard from, so heartbeats grant no lease
	leaseEnd           time.Duration // follower: end of the leader's lease
	requestDuringLease voteRequest   // follower: vote request that just arrived during the lease
}

// voteRequest identifies a vote request. A response to an earlier request from the same
// candidate may be sent in the same batch, because a vote must first be persisted.
type voteRequest struct {
	from raft.NodeID
	term raft.Term
	pre  bool
}

// stateFor returns a server's lease state, which it resets when the term increases.
func (c *leaseChecker) stateFor(a Agent, term raft.Term) *leaseState {
	l := c.agents.of(a)
	if l.acked == nil || term > l.term {
		*l = leaseState{term: term, acked: map[raft.NodeID]time.Duration{}}
	}
	return l
}

// Received records the messages that start, extend or challenge a lease.
func (c *leaseChecker) Received(a Agent, _ Host, body server.PeerBody) {
	m, st := body.Raft, a.Server().Status()
	if m == nil || m.Cluster != st.Cluster {
		return
	}
	l := c.stateFor(a, st.Term)
	l.requestDuringLease = voteRequest{}
	switch b := m.Body.(type) {
	case raft.HeartbeatAck:
		if m.Term == st.Term {
			l.acked[m.From] = max(l.acked[m.From], b.SentAt)
		}
	case raft.AppendRequest, raft.SnapshotPart:
		l.superseded = l.superseded || m.Term > st.Term
	case raft.Heartbeat:
		l.superseded = l.superseded || m.Term > st.Term
		if m.Term == st.Term && m.From == st.Leader && !l.superseded {
			l.leaseEnd = a.Now() + minElectionTimeout
		}
	case raft.VoteRequest:
		if !b.Transfer && m.Term > st.Term && a.Now() < l.leaseEnd && st.Leader != "" {
			l.requestDuringLease = voteRequest{m.From, m.Term, b.Pre}
		}
	}
}

// Sends checks that a follower neither campaigns nor votes during its leader's lease.
func (c *leaseChecker) Sends(a Agent, m server.PeerMessage) {
	if m.Body.Raft == nil {
		return
	}
	l := c.agents.of(a)
	switch b := m.Body.Raft.Body.(type) {
	case raft.TimeoutNow:
		c.stateFor(a, m.Body.Raft.Term).transferred = true
	case raft.VoteRequest:
		if b.Pre && m.Body.Raft.Term == l.term+1 && a.Now() < l.leaseEnd &&
			a.Server().Status().Role == raft.PreCandidate {
			c.Fail(ruleHonorLease, hostNames(a.Host()), "%s requests pre-votes only %v after a heartbeat",
				a.Host().Name(), a.Now()-l.leaseEnd+minElectionTimeout)
		}
	case raft.VoteResponse:
		if b.Granted && l.requestDuringLease == (voteRequest{m.To, m.Body.Raft.Term, b.Pre}) {
			c.Fail(ruleHonorLease, []string{a.Host().Name(), string(m.To)},
				"%s grants %s a vote, although it has just heard from its leader", a.Host().Name(), m.To)
		}
	}
}

// After checks that a leader's lease expires in time.
func (c *leaseChecker) After(a Agent, st *server.Status) {
	l := c.stateFor(a, st.Term)
	if l.requestDuringLease = (voteRequest{}); !a.Server().Current(a.Now()) {
		return
	}
	var buf [8]time.Duration
	ackTimes := buf[:0]
	for _, v := range st.Config.Voters {
		if v.ID == a.Host().ID() {
			ackTimes = append(ackTimes, a.Now())
		} else {
			ackTimes = append(ackTimes, l.acked[v.ID])
		}
	}
	slices.Sort(ackTimes)
	// The lease counts from the latest heartbeat that a majority has acked.
	end := ackTimes[(len(ackTimes)-1)/2] + minElectionTimeout - leaseMargin
	switch {
	case !st.Leading || l.transferred:
		c.Fail(ruleLeaseMajority, hostNames(a.Host()),
			"%s holds a lease in term %d, although it has stepped down or transferred leadership", a.Host().Name(), st.Term)
	case a.Server().Current(end):
		c.Fail(ruleLeaseMajority, hostNames(a.Host()),
			"the lease of %s is still valid %v from now, when a majority no longer backs it",
			a.Host().Name(), end-a.Now())
	}
}

var (
	ruleBarrier = NewRule("a read sees all previously applied entries", "thesis 6.4",
		"A server serves a non-stale read only from a state that includes every entry that any server had applied when the read started.")
	ruleReadConfirmed = NewRule("a majority confirms each consistent read", "thesis 6.4",
		"A leader serves a consistent read only after a majority has acknowledged, in its term, a heartbeat that was sent after the read started.")
)

// barrierChecker checks the read barrier of every read, whether or not its key has changed.
type barrierChecker struct {
	World
	log    *logChecker
	leases *leaseChecker
}

// startRead records the index that a read must see and returns a function that checks
// it.
func (c *barrierChecker) startRead(a Agent, mode state.ReadMode) func(error) {
	minIndex := uint64(len(*c.log.clusters.of(c.log.disks.clusterOf(a))))
	before, start := a.Server().Status(), a.Now()
	return func(err error) {
		if err == nil && mode != state.Stale && a.Server().View().Index < minIndex {
			c.Fail(ruleBarrier, hostNames(a.Host()),
				"%s reads at index %d, but a server had applied %d when the read started",
				a.Host().Name(), raft.Index(a.Server().View().Index), raft.Index(minIndex))
		}
		if err == nil && mode == state.Consistent && before.Leading {
			c.checkConfirmed(a, before, start)
		}
	}
}

// checkConfirmed checks that a majority has acknowledged a heartbeat that the leader
// sent after a consistent read started. before is the leader's status at that time.
func (c *barrierChecker) checkConfirmed(a Agent, before *server.Status, start time.Duration) {
	st := a.Server().Status()
	if st.Term != before.Term || st.ConfigIndex != before.ConfigIndex {
		return // another leader or another set of voters may have confirmed the read
	}
	acked := c.leases.stateFor(a, st.Term).acked
	if !hasQuorum(a, st.Config, func(id raft.NodeID) bool { return acked[id] >= start }) {
		c.Fail(ruleReadConfirmed, hostNames(a.Host()),
			"%s serves a consistent read in term %d, but no majority has acknowledged a heartbeat sent since it started",
			a.Host().Name(), st.Term)
	}
}
