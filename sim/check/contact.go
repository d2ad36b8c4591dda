package check

import (
	"time"

	"praetor/internal/server"
	"praetor/raft"
)

var ruleStepDown = NewRule("a leader without a majority steps down", "thesis 6.2",
	"A leader that hears from no majority for an election timeout leads no longer.")

// contacts follows when leaders heard from their voters, and checks that "a leader in
// Raft steps down if an election timeout elapses without a successful round of
// heartbeats to a majority of its cluster" (thesis 6.2), so that clients do not wait
// for a leader that can do nothing.
type contacts struct {
	World
	agents perAgent[contact]
}

// contact is when a leader heard from its voters last.
type contact struct {
	term         raft.Term       // in which it leads
	since        time.Duration   // when it began to lead
	lastResponse []time.Duration // by number of the host: its last answer
	lastCheck    time.Duration   // when the rule was checked last
	quorumLostAt time.Duration   // since when it should not lead any more; 0: it may
}

// The leader's election timeout is at most half a second. The rest makes room for
// slow clocks and slow processors.
const (
	quorumTimeout        = time.Second     // after so long without a majority it must step down,
	stepDownGrace        = 2 * time.Second // once it has had so long to notice
	contactCheckInterval = 100 * time.Millisecond
)

// Received notes that a host has answered its leader. A request for a vote is no
// answer: the leader's messages may never reach the candidate.
func (c *contacts) Received(a Agent, from Host, body server.PeerBody) {
	if body.Raft == nil {
		return
	}
	switch body.Raft.Body.(type) {
	case raft.AppendAccept, raft.AppendReject, raft.HeartbeatAck, raft.SnapshotAck, raft.ReadRequest:
	default:
		return
	}
	l, n := c.agents.of(a), from.Num()
	for len(l.lastResponse) <= n {
		l.lastResponse = append(l.lastResponse, 0)
	}
	l.lastResponse[n] = c.Now()
}

// resumed begins the leader's time anew: while it stood still it could notice nothing.
func (c *contacts) resumed(a Agent) { c.agents.of(a).quorumLostAt = 0 }

// After looks, now and then, whether a leader should have stepped down.
func (c *contacts) After(a Agent, st *server.Status) {
	l := c.agents.of(a)
	if !st.Leading {
		l.term, l.quorumLostAt = 0, 0
		return
	}
	if l.term != st.Term {
		l.term, l.since = st.Term, c.Now()
	}
	if c.Now()-l.lastCheck < contactCheckInterval {
		return
	}
	l.lastCheck = c.Now()
	if c.Now()-l.since < quorumTimeout || c.majorityResponded(a, st.Config.Voters, quorumTimeout) {
		l.quorumLostAt = 0
		return
	}
	if l.quorumLostAt == 0 {
		l.quorumLostAt = c.Now()
	}
	if c.Now()-l.quorumLostAt > stepDownGrace {
		c.Fail(ruleStepDown, hostNames(a.Host()),
			"%s leads in term %d, and has not heard from a majority of the %s for %v", a.Host().Name(), st.Term, st.Config, quorumTimeout+stepDownGrace)
	}
}

// majorityResponded reports whether a leader has heard from a majority of the voters within
// some time.
func (c *contacts) majorityResponded(a Agent, voters []raft.Peer, within time.Duration) bool {
	n, lastResponse := 0, c.agents.of(a).lastResponse
	for _, v := range voters {
		h := hostByID(c, v.ID)
		if h == nil || h == a.Host() || h.Num() < len(lastResponse) && c.Now()-lastResponse[h.Num()] < within {
			n++
		}
	}
	return n > len(voters)/2
}

// respondedRecently reports whether a voter answered a few heartbeats ago at the most, but not
// only just now.
func (c *contacts) respondedRecently(a Agent, id raft.NodeID) bool {
	h, lastResponse := hostByID(c, id), c.agents.of(a).lastResponse
	return h != nil && h.Num() < len(lastResponse) && lastResponse[h.Num()] < c.Now() && c.Now()-lastResponse[h.Num()] < contactCheckInterval
}
