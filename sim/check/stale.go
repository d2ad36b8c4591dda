package check

import (
	"time"

	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/raft"
	"praetor/sim/history"
)

var (
	ruleAge = NewRule("a stale read reports its staleness", "Consul, consistency modes",
		"A stale read reports how long ago its server was up to date: the server has heard from the leader since then and lacks no older entry.")
	ruleKeepsUp = NewRule("a connected follower keeps up", "raft 5.3",
		"A server that is in continuous contact with a leader has every entry that was committed long ago.")
	ruleMonotonicReads = NewRule("reads from one server are monotonic", "raft figure 2",
		"While a server is running, it never returns older data than it has returned before.")
)

// staleReadChecker checks stale reads. A stale read reports how long ago its server was last up to
// date with the leader. The report must not understate that time: the server must have
// heard from the leader since then, and every entry that it lacks must be more recent,
// allowing for the delay of the leader's message.
type staleReadChecker struct {
	World
	writes *writeChecker
	agents perAgent[followerState]
}

// followerState tracks the messages that a server received and the indexes that it returned
// to clients.
type followerState struct {
	lastMessageAt []time.Duration   // by host number: arrival of the last message
	leaderlessAt  time.Duration     // when it last had no known leader
	returned      map[string]uint64 // by key: the highest index returned
}

// maxFollowerLag is how far a server in contact with a leader may lag. A message may be
// queued for as long as its connection survives a partition, and the entries that it
// announces may still need to be fetched and synced.
const maxFollowerLag = 15 * time.Second

// Started records that the server has no known leader yet.
func (c *staleReadChecker) Started(a Agent, _ raft.Stored, _ *state.View) {
	c.agents.of(a).leaderlessAt = c.Now()
}

// After records the time if the server has no known leader.
func (c *staleReadChecker) After(a Agent, st *server.Status) {
	if st.Leader == "" {
		c.agents.of(a).leaderlessAt = c.Now()
	}
}

// Received records the arrival of a message from a host.
func (c *staleReadChecker) Received(a Agent, from Host, _ server.PeerBody) {
	f := c.agents.of(a)
	for len(f.lastMessageAt) <= from.Num() {
		f.lastMessageAt = append(f.lastMessageAt, 0)
	}
	f.lastMessageAt[from.Num()] = c.Now()
}

// Answered checks a stale read, and records the indexes that any read returned.
func (c *staleReadChecker) Answered(op *history.Op, a Agent) {
	if op.Kind.Writes() {
		return
	}
	f := c.agents.of(a)
	if op.Mode == state.Stale {
		c.checkRead(op, a, f)
	}
	if f.returned == nil {
		f.returned = map[string]uint64{}
	}
	for _, row := range op.Found {
		f.returned[row.Key] = max(f.returned[row.Key], row.Index)
	}
	if op.Kind == history.Get {
		f.returned[op.Key] = max(f.returned[op.Key], op.IndexOf(op.Key))
	}
}

// checkRead compares a stale read with the log. A server that has had a leader for
// maxFollowerLag must keep up with it, and a running server's reads must be monotonic.
func (c *staleReadChecker) checkRead(op *history.Op, a Agent, f *followerState) {
	sinceContact := c.sinceLeaderContact(a, f)
	if op.Known && sinceContact-sinceContact/8-time.Millisecond > op.Age { // the server's clock may be slow
		c.Fail(ruleAge, []string{op.Via}, "%v: reports a staleness of %v, but last heard from the leader %v ago", op, op.Age, sinceContact)
	}
	connected := op.Known && c.Now()-f.leaderlessAt > maxFollowerLag
	for _, t := range c.writes.versionsOf(a).readBy(op) {
		index := op.IndexOf(t.key)
		v, ok := t.next(index)
		lag := c.Now() - v.appliedAt
		if ok && connected && lag > sinceContact+maxFollowerLag {
			c.Fail(ruleKeepsUp, []string{op.Via}, "%v, but %s was changed at index %d, %v ago", op, t.key, v.index, lag)
		}
		if ok && lag-lag/8-maxFollowerLag > op.Age {
			c.Fail(ruleAge, []string{op.Via}, "%v: reports a staleness of %v, but %s was changed at index %d, %v ago", op, op.Age, t.key, v.index, lag)
		}
		if before := f.returned[t.key]; index < before {
			c.Fail(ruleMonotonicReads, []string{op.Via}, "%v, but the server previously returned index %d for %s", op, before, t.key)
		}
	}
}

// sinceLeaderContact returns the time since the server last received a message from its known
// leader. It returns 0 for the leader itself.
func (c *staleReadChecker) sinceLeaderContact(a Agent, f *followerState) time.Duration {
	h := hostByID(c, a.Server().Status().Leader)
	if h == nil || h == a.Host() {
		return 0
	}
	return c.Now() - f.lastMessageAt[h.Num()]
}
