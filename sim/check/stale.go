package check

import (
	"slices"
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
		c.Fail(ruleAge, []string{op.Via}, "%v: reports a staleness of %v, but last heard from the leader %v ago",
			op, op.Age, sinceContact)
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
			c.Fail(ruleAge, []string{op.Via}, "%v: reports a staleness of %v, but %s was changed at index %d, %v ago",
				op, op.Age, t.key, v.index, lag)
		}
		if before := f.returned[t.key]; index < before {
			c.Fail(ruleMonotonicReads, []string{op.Via}, "%v, but the server previously returned index %d for %s",
				op, before, t.key)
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

// ageChecker checks every change in the staleness that a server reports, whether or not
// a client reads. A server without a lease may call itself up to date only as of the
// arrival of a leader's commit index that it has applied, along with an entry of that
// leader's term.
type ageChecker struct {
	World
	agents perAgent[ageState]
}

// ageState holds a server's last report, and the messages that can justify the next.
type ageState struct {
	known     bool
	currentAt time.Duration  // when it was last up to date, on its own clock
	notices   []commitNotice // oldest first
}

// commitNotice is the arrival of a leader's commit index.
type commitNotice struct {
	at     time.Duration
	term   raft.Term
	commit raft.Index
}

// Received records a commit index.
func (c *ageChecker) Received(a Agent, _ Host, body server.PeerBody) {
	if body.Raft == nil {
		return
	}
	var commit raft.Index
	switch b := body.Raft.Body.(type) {
	case raft.AppendRequest:
		commit = b.Commit
	case raft.Heartbeat:
		commit = b.Commit
	}
	if commit > 0 {
		s := c.agents.of(a)
		s.notices = append(s.notices, commitNotice{a.Now(), body.Raft.Term, commit})
	}
}

// After checks that a message justifies a decrease in staleness. It accepts the first
// known value, which may come from the disk or from a read.
func (c *ageChecker) After(a Agent, _ *server.Status) {
	inspected, ok := a.Server().(inspectedServer)
	if !ok {
		return
	}
	s, now := c.agents.of(a), a.Now()
	age := inspected.LastContact(now)
	advanced := s.known && age != server.UnknownAge && now-age > s.currentAt
	s.known, s.currentAt = age != server.UnknownAge, now-age
	if !advanced || a.Server().Current(now) {
		return
	}
	s.notices = slices.DeleteFunc(s.notices, func(n commitNotice) bool { return n.at < s.currentAt })
	v := a.Server().View()
	applied := func(n commitNotice) bool { return uint64(n.commit) <= v.Index && uint64(n.term) <= v.Term }
	if !slices.ContainsFunc(s.notices, applied) {
		c.Fail(ruleAge, hostNames(a.Host()),
			"%s reports a staleness of %v, but its state at index %d of term %d is older than that",
			a.Host().Name(), age, raft.Index(v.Index), raft.Term(v.Term))
	}
}
