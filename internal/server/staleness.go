package server

import (
	"math"
	"slices"
	"sync/atomic"
	"time"

	"praetor/internal/state"
	"praetor/raft"
)

// UnknownAge is the result of LastContact on a server that does not know how
// old its View is, because it has not caught up since its start or has missed a
// recovery. Such a server serves no reads.
const UnknownAge time.Duration = math.MaxInt64

// contact is the time when this server's View was last as new as the leader's.
//
// A follower learns that time from a message that says how far the leader's log
// is committed. The time counts once the follower has applied that much, and an
// entry of the leader's own term: before that, the leader itself may not know
// all that is committed (raft 5.4.2). Until then a message proves only that the
// leader lives, and the View is as old as before.
//
//	time   message                   applied   current at
//	 0 s   (started again)             900     never
//	 1 s   append, commit 1000         900     never
//	 2 s   heartbeat, commit 950       950     never: it still waits for 1000
//	 3 s                              1000     1 s
//	 4 s   heartbeat, commit 1000     1000     4 s
type contact struct {
	currentAt atomic.Int64 // nanoseconds, or never
	resumed   atomic.Bool  // at is diskCurrentAt
	ageKnown  bool         // at was not never at the last openGate

	// The message whose commit index is awaited. It is not replaced by newer ones:
	// under constant writes the newest is always ahead of what is applied.
	receivedAt time.Duration
	commit     raft.Index // 0: none
	term       raft.Term

	// The state on disk; see resume.
	resumeAt      time.Duration // it is not served before this time; 0 once that has passed
	diskIndex     raft.Index    // its last entry; 0 if it cannot be served
	diskCurrentAt time.Duration // when it was current, which is before the start
}

const never = math.MinInt64

// observe takes in a message of the leader of that term.
func (c *contact) observe(now time.Duration, term raft.Term, m raft.Body) {
	var commit raft.Index
	switch m := m.(type) {
	case raft.AppendRequest:
		commit = m.Commit
	case raft.Heartbeat:
		commit = m.Commit
	}
	if commit > 0 && (c.commit == 0 || c.term != term) {
		c.receivedAt, c.commit, c.term = now, commit, term
	}
}

// advance records how far the View is.
func (c *contact) advance(v *state.View) {
	if c.commit > 0 && v.Index >= uint64(c.commit) && v.Term >= uint64(c.term) {
		c.currentAt.Store(int64(c.receivedAt))
		c.commit = 0
	}
}

// age returns the time since the View was current.
func (c *contact) age(now time.Duration) time.Duration {
	at := c.currentAt.Load()
	if at == never {
		return UnknownAge
	}
	return max(0, now-time.Duration(at))
}

// A Mark records that an entry is committed. Raft keeps no commit index on disk,
// so without a mark a restarted server could apply nothing until it has a leader.
type Mark struct {
	Cluster raft.ClusterID
	raft.Position
	Age time.Duration // how long ago the state at this entry was current; negative if unknown
}

// Mark returns the newest mark, which the driver may store from time to time. It is
// zero if there is none. Mark may be called from any goroutine.
func (s *Server) Mark(now time.Duration) Mark {
	age, v, st := s.LastContact(now), s.View(), s.Status() // in this order, the View is no older than age
	if age == UnknownAge || v.Term != uint64(st.Term) {
		return Mark{}
	}
	return Mark{st.Cluster, raft.Position{Index: raft.Index(v.Index), Term: st.Term}, age}
}

// resume applies the log up to Config.Mark. If no command follows the mark, that
// state has every write that this server ever acknowledged, and it may serve stale
// reads. Otherwise it could deny an acknowledged write that is on its disk.
//
// The server first gives a leader time to appear, since that has newer data.
func (s *Server) resume(now time.Duration, stored raft.Stored) {
	m := s.cfg.Mark
	if m.Cluster != stored.Hard.Cluster || m.Index == 0 || !s.raft.RestoreCommit(m.Position) {
		return
	}
	hasLaterCommands := slices.ContainsFunc(stored.Entries, func(e raft.Entry) bool { return e.Index > m.Index && e.Kind == raft.EntryCommand })
	if !hasLaterCommands && m.Age >= 0 && m.Index >= stored.Snapshot.Index && !stored.Hard.Newcomer() {
		s.contact.diskIndex, s.contact.diskCurrentAt, s.contact.resumeAt = m.Index, now-m.Age, now+s.leaderWait()
	}
}

// Resumed reports whether the View is the one from disk; see state.ConfirmAbsence.
// It may be called from any goroutine.
func (s *Server) Resumed() bool { return s.contact.resumed.Load() }

// updateViewAge decides whether the View's age is known, which every read requires.
func (s *Server) updateViewAge(now time.Duration) {
	c := &s.contact
	if now >= c.resumeAt {
		c.resumeAt = 0
	}
	switch {
	case s.missedRecovery():
		c.currentAt.Store(never)
	case c.currentAt.Load() != never:
		c.diskIndex = 0
		c.resumed.CompareAndSwap(true, c.currentAt.Load() == int64(c.diskCurrentAt))
	case c.diskIndex > 0 && c.resumeAt == 0 && s.raft.Leader() == "" && s.machine.View.Index >= uint64(c.diskIndex):
		c.resumed.Store(true)
		c.currentAt.Store(int64(c.diskCurrentAt))
		s.trace(now, "start: has no leader, and serves stale reads from its disk, up to index %d", c.diskIndex)
	}
	known := c.currentAt.Load() != never
	if known && !c.ageKnown {
		s.releaseStale()
	}
	c.ageKnown = known
}
