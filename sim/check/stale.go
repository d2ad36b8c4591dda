package check

import (
	"time"

	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/raft"
	"praetor/sim/history"
)

var (
	ruleAge = NewRule("a stale answer tells its age", "Consul, consistency modes",
		"A stale read tells how long ago its server was current: it has heard from the leader since, and lacks nothing older.")
	ruleKeepsUp = NewRule("who knows a leader keeps up", "raft 5.3",
		"A server that hears from a leader all the time lacks nothing that was committed long ago.")
	ruleMonotonicReads = NewRule("a server never goes back", "raft figure 2",
		"As long as a server runs, no answer of it is older than one that it gave before.")
)

// stale judges stale reads. Such a read tells how long ago its server knew all that
// the leader did. That was no longer ago: the server has heard from the leader since,
// and what it lacks is younger, but for the time that the leader's message was on its
// way.
type stale struct {
	World
	writes *writes
	agents perAgent[follower]
}

// follower is what a server was told by others, and what it told its clients.
type follower struct {
	arrivals   []time.Duration   // by host: when a message from it arrived last
	leaderless time.Duration     // when it knew no leader last
	returned   map[string]uint64 // by key: the newest index that it answered with
}

// staleSlack is how far a server that hears from a leader may be behind. A message may
// wait in a connection for as long as a cut does not break it, and what it announces
// may still have to be fetched and synced.
const staleSlack = 15 * time.Second

// Started notes that the server knows no leader yet.
func (c *stale) Started(a Agent, _ raft.Stored, _ *state.View) {
	c.agents.of(a).leaderless = c.Now()
}

// After notes whether the server knows a leader.
func (c *stale) After(a Agent, st *server.Status) {
	if st.Leader == "" {
		c.agents.of(a).leaderless = c.Now()
	}
}

// Received notes that a message from a host arrives.
func (c *stale) Received(a Agent, from Host, _ server.PeerBody) {
	f := c.agents.of(a)
	for len(f.arrivals) <= from.Num() {
		f.arrivals = append(f.arrivals, 0)
	}
	f.arrivals[from.Num()] = c.Now()
}

// Answered judges a stale read, and remembers what any read told.
func (c *stale) Answered(op *history.Op, a Agent) {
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

// checkRead compares a stale read with the log. A server that has known a leader for
// staleSlack keeps up with it. And as long as a server runs, it never goes back.
func (c *stale) checkRead(op *history.Op, a Agent, f *follower) {
	sinceContact := c.sinceLeader(a, f)
	if op.Known && sinceContact-sinceContact/8-time.Millisecond > op.Age { // its clock may be slow
		c.Fail(ruleAge, []string{op.Via}, "%v: it says that it is %v old, and it heard from the leader %v ago", op, op.Age, sinceContact)
	}
	connected := op.Known && c.Now()-f.leaderless > staleSlack
	for _, l := range c.writes.keys(a).read(op) {
		index := op.IndexOf(l.key)
		v, ok := l.next(index)
		lag := c.Now() - v.since
		if ok && connected && lag > sinceContact+staleSlack {
			c.Fail(ruleKeepsUp, []string{op.Via}, "%v, but %s was changed at index %d, %v ago", op, l.key, v.index, lag)
		}
		if ok && lag-lag/8-staleSlack > op.Age {
			c.Fail(ruleAge, []string{op.Via}, "%v: it says that it is %v old, but %s was changed at index %d, %v ago", op, op.Age, l.key, v.index, lag)
		}
		if before := f.returned[l.key]; index < before {
			c.Fail(ruleMonotonicReads, []string{op.Via}, "%v, but it had answered with index %d for %s before", op, before, l.key)
		}
	}
}

// sinceLeader returns how long ago a message arrived from the host that the server
// takes for the leader; 0 on the leader itself.
func (c *stale) sinceLeader(a Agent, f *follower) time.Duration {
	h := hostByID(c, a.Server().Status().Leader)
	if h == nil || h == a.Host() {
		return 0
	}
	return c.Now() - f.arrivals[h.Num()]
}
