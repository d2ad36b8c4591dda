package check

import (
	"slices"
	"time"

	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/raft"
)

var (
	ruleLeaseMajority = NewRule("a lease rests on a majority's promise", "thesis 6.4.1, 3.10",
		"A lease ends before the time is over for which a majority has promised to vote for nobody else, and when the leader tells another server to campaign.")
	ruleHonorLease = NewRule("a follower stands by its leader", "thesis 4.2.3, 9.6",
		"For an election timeout after it has heard its leader, a follower neither campaigns nor votes, unless the leader hands over.")
)

// The default times of package raft. No agent has a shorter election timeout.
const (
	minElectionTimeout = 250 * time.Millisecond
	leaseMargin        = minElectionTimeout / 10
)

// leases checks both sides of a lease, each by the server's own clock. If one side is
// wrong, two leaders overlap only under a rare schedule.
type leases struct {
	World
	agents perAgent[lease]
}

// lease is what one server has heard in a term.
type lease struct {
	term         raft.Term
	acked        map[raft.NodeID]time.Duration // as a leader: when the newest heartbeat was sent that each has answered
	transferred  bool
	leaseEnd     time.Duration // as a follower: until when it stands by its leader
	earlyRequest voteRequest   // that has just arrived within that time
}

// voteRequest identifies a request for a vote. A response to an earlier request of the
// same candidate may leave in the same burst, because a vote waits for the disk.
type voteRequest struct {
	from raft.NodeID
	term raft.Term
	pre  bool
}

func (c *leases) of(a Agent, term raft.Term) *lease {
	l := c.agents.of(a)
	if l.acked == nil || term > l.term {
		*l = lease{term: term, acked: map[raft.NodeID]time.Duration{}}
	}
	return l
}

// Received notes the messages that make or keep a promise.
func (c *leases) Received(a Agent, _ Host, body server.PeerBody) {
	m, st := body.Raft, a.Server().Status()
	if m == nil || m.Cluster != st.Cluster {
		return
	}
	l := c.of(a, st.Term)
	l.earlyRequest = voteRequest{}
	switch b := m.Body.(type) {
	case raft.HeartbeatAck:
		if m.Term == st.Term {
			l.acked[m.From] = max(l.acked[m.From], b.SentAt)
		}
	case raft.Heartbeat:
		if m.Term == st.Term && m.From == st.Leader {
			l.leaseEnd = a.Now() + minElectionTimeout
		}
	case raft.VoteRequest:
		if !b.Transfer && a.Now() < l.leaseEnd && st.Leader != "" {
			l.earlyRequest = voteRequest{m.From, m.Term, b.Pre}
		}
	}
}

// Sends judges the messages that break a promise.
func (c *leases) Sends(a Agent, m server.PeerMessage) {
	if m.Body.Raft == nil {
		return
	}
	l := c.agents.of(a)
	switch b := m.Body.Raft.Body.(type) {
	case raft.TimeoutNow:
		c.of(a, m.Body.Raft.Term).transferred = true
	case raft.VoteRequest:
		if b.Pre && m.Body.Raft.Term == l.term+1 && a.Now() < l.leaseEnd && a.Server().Status().Role == raft.PreCandidate {
			c.Fail(ruleHonorLease, hostNames(a.Host()), "%s asks for pre-votes %v after a heartbeat", a.Host().Name(), a.Now()-l.leaseEnd+minElectionTimeout)
		}
	case raft.VoteResponse:
		if b.Granted && l.earlyRequest == (voteRequest{m.To, m.Body.Raft.Term, b.Pre}) {
			c.Fail(ruleHonorLease, []string{a.Host().Name(), string(m.To)}, "%s grants %s a vote, though it has just heard its leader", a.Host().Name(), m.To)
		}
	}
}

// After checks that a leader's lease ends in time.
func (c *leases) After(a Agent, st *server.Status) {
	l := c.of(a, st.Term)
	if l.earlyRequest = (voteRequest{}); !a.Server().Current(a.Now()) {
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
	end := ackTimes[(len(ackTimes)-1)/2] + minElectionTimeout - leaseMargin
	switch {
	case !st.Leading || l.transferred:
		c.Fail(ruleLeaseMajority, hostNames(a.Host()), "%s has a lease in term %d, though it has stepped down or handed over", a.Host().Name(), st.Term)
	case a.Server().Current(end):
		c.Fail(ruleLeaseMajority, hostNames(a.Host()), "the lease of %s lasts longer than %v from now, when the promise of a majority ends", a.Host().Name(), end-a.Now())
	}
}

var ruleBarrier = NewRule("a read waits for all that was applied", "thesis 6.4",
	"A server answers a read that is not stale only from a state with everything that any server had applied when the read began.")

// barriers judges every read, whether or not the key that it reads has changed.
type barriers struct {
	World
	log *log
}

// startRead notes what a read must see, and returns the function that checks it.
func (c *barriers) startRead(a Agent, mode state.ReadMode) func(error) {
	applied := uint64(len(*c.log.clusters.of(c.log.disks.cluster(a))))
	return func(err error) {
		if err == nil && mode != state.Stale && a.Server().View().Index < applied {
			c.Fail(ruleBarrier, hostNames(a.Host()), "%s reads at index %d; when the read began, a server had applied %d", a.Host().Name(), raft.Index(a.Server().View().Index), raft.Index(applied))
		}
	}
}
