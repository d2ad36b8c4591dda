package check

import (
	"time"

	"praetor/internal/server"
	"praetor/raft"
)

var ruleStepDown = NewRule("a leader without a majority steps down", "thesis 6.2",
	"A leader steps down if it receives no responses from a majority for an election timeout.")

// contactChecker tracks when leaders last heard from their voters. It checks that "a leader
// in Raft steps down if an election timeout elapses without a successful round of
// heartbeats to a majority of its cluster" (thesis 6.2), so that clients do not wait
// for a leader that cannot make progress.
type contactChecker struct {
	World
	agents perAgent[leaderContact]
}

// leaderContact records when a leader last heard from each voter.
type leaderContact struct {
	term         raft.Term       // the term in which the server is leader
	electedAt    time.Duration   // when it became leader
	lastResponse []time.Duration // by host number: time of the last response
	lastCheck    time.Duration   // when the invariant was last checked
	quorumLostAt time.Duration   // when it lost its quorum; 0 if it has one
}

// The leader's election timeout is at most half a second. These limits leave room for
// slow clocks and slow CPUs.
const (
	quorumTimeout        = time.Second     // a leader must step down after this long without a majority
	stepDownGrace        = 2 * time.Second // extra time for it to notice
	contactCheckInterval = 100 * time.Millisecond
)

// Received records a host's response to its leader. A vote request does not count,
// because the leader's messages may not be reaching the candidate.
func (c *contactChecker) Received(a Agent, from Host, body server.PeerBody) {
	if body.Raft == nil {
		return
	}
	switch body.Raft.Body.(type) {
	case raft.AppendAccept, raft.AppendReject, raft.HeartbeatAck, raft.SnapshotAck, raft.ReadRequest:
	default:
		return
	}
	contact, n := c.agents.of(a), from.Num()
	for len(contact.lastResponse) <= n {
		contact.lastResponse = append(contact.lastResponse, 0)
	}
	contact.lastResponse[n] = c.Now()
}

// resumed restarts the leader's grace period, because it could not notice anything
// while paused.
func (c *contactChecker) resumed(a Agent) { c.agents.of(a).quorumLostAt = 0 }

// After periodically checks whether a leader should have stepped down.
func (c *contactChecker) After(a Agent, st *server.Status) {
	contact := c.agents.of(a)
	if !st.Leading {
		contact.term, contact.quorumLostAt = 0, 0
		return
	}
	if contact.term != st.Term {
		contact.term, contact.electedAt = st.Term, c.Now()
	}
	if c.Now()-contact.lastCheck < contactCheckInterval {
		return
	}
	contact.lastCheck = c.Now()
	if c.Now()-contact.electedAt < quorumTimeout || c.majorityResponded(a, st.Config.Voters, quorumTimeout) {
		contact.quorumLostAt = 0
		return
	}
	if contact.quorumLostAt == 0 {
		contact.quorumLostAt = c.Now()
	}
	if c.Now()-contact.quorumLostAt > stepDownGrace {
		c.Fail(ruleStepDown, hostNames(a.Host()),
			"%s is leader in term %d, but has not heard from a majority of the %s for %v",
			a.Host().Name(), st.Term, st.Config, quorumTimeout+stepDownGrace)
	}
}

// majorityResponded reports whether a majority of voters responded to a leader within
// the given duration.
func (c *contactChecker) majorityResponded(a Agent, voters []raft.Peer, within time.Duration) bool {
	n, lastResponse := 0, c.agents.of(a).lastResponse
	for _, v := range voters {
		h := hostByID(c, v.ID)
		if h == nil || h == a.Host() || h.Num() < len(lastResponse) && c.Now()-lastResponse[h.Num()] < within {
			n++
		}
	}
	return n > len(voters)/2
}

// respondedRecently reports whether a voter responded within the last few heartbeats,
// excluding the current instant.
func (c *contactChecker) respondedRecently(a Agent, id raft.NodeID) bool {
	h, lastResponse := hostByID(c, id), c.agents.of(a).lastResponse
	return h != nil && h.Num() < len(lastResponse) && lastResponse[h.Num()] < c.Now() &&
		c.Now()-lastResponse[h.Num()] < contactCheckInterval
}
