package server

import (
	"math"
	"sync/atomic"
	"time"

	"praetor/internal/state"
	"praetor/raft"
)

// UnknownAge is returned by LastContact if the server does not know how old its View
// is, because it has not caught up since it started or has missed a recovery. Such a
// server does not serve reads.
const UnknownAge time.Duration = math.MaxInt64

// freshness tracks when this server's View was last as current as the leader's.
//
// A follower derives that time from a message that carries the leader's commit index.
// The message's arrival time takes effect once the follower has applied up to that
// index and has also applied an entry of the leader's own term. Before such an entry
// commits, even the leader may not know which entries are committed (raft 5.4.2). Until
// both conditions hold, the message proves only that the leader is alive, and the View
// is no fresher than before.
//
//	time   message                   applied   current at
//	 0 s   (restart)                   900     never
//	 1 s   append, commit 1000         900     never
//	 2 s   heartbeat, commit 950       950     never: still waiting for 1000
//	 3 s                              1000     1 s
//	 4 s   heartbeat, commit 1000     1000     4 s
type freshness struct {
	currentAt atomic.Int64 // nanoseconds, or never
	resumed   atomic.Bool  // the View restored from disk is being served
	ageKnown  bool         // currentAt was known at the last updateViewAge

	settled atomic.Pointer[raft.Position] // see publishSettled

	// The next three fields describe the message whose commit index has not been
	// applied yet. Newer messages do not replace it, because under constant writes the
	// newest commit index is always ahead of the applied index.
	receivedAt time.Duration
	commit     raft.Index // 0 if there is no such message
	term       raft.Term

	// The state restored from disk; see resumeFromDisk.
	resumeAt      time.Duration // earliest time to serve it; 0 once that has passed
	diskIndex     raft.Index    // its last index; 0 if it cannot be served
	diskCurrentAt time.Duration // when it was last current, which was before startup
}

// never is the value of currentAt while the age of the View is unknown.
const never = math.MinInt64

// observe records a message from the leader of the given term.
func (f *freshness) observe(now time.Duration, term raft.Term, m raft.Body) {
	var commit raft.Index
	switch m := m.(type) {
	case raft.AppendRequest:
		commit = m.Commit
	case raft.Heartbeat:
		commit = m.Commit
	}
	if commit > 0 && (f.commit == 0 || f.term != term) {
		f.receivedAt, f.commit, f.term = now, commit, term
	}
}

// advance updates currentAt if v has reached the awaited commit index.
func (f *freshness) advance(v *state.View) {
	if f.commit > 0 && v.Index >= uint64(f.commit) && v.Term >= uint64(f.term) {
		f.currentAt.Store(int64(f.receivedAt))
		f.commit = 0
	}
}

// age returns the time since the View was current.
func (f *freshness) age(now time.Duration) time.Duration {
	at := f.currentAt.Load()
	if at == never {
		return UnknownAge
	}
	return max(0, now-time.Duration(at))
}

// Resumed reports whether the server is serving the View restored from disk; see
// state.ConfirmAbsence. It may be called from any goroutine.
func (s *Server) Resumed() bool { return s.freshness.resumed.Load() }

// updateViewAge determines whether the age of the View is known, which every read
// requires.
func (s *Server) updateViewAge(now time.Duration) {
	f := &s.freshness
	if now >= f.resumeAt {
		f.resumeAt = 0
	}
	switch {
	case s.missedRecovery(), s.divergence.suspect():
		f.currentAt.Store(never)
	case f.currentAt.Load() != never:
		f.diskIndex = 0
		// Clear resumed once the age no longer comes from the state on disk.
		f.resumed.CompareAndSwap(true, f.currentAt.Load() == int64(f.diskCurrentAt))
	case f.diskIndex > 0 && f.resumeAt == 0 && s.raft.Leader() == "" && s.machine.View.Index >= uint64(f.diskIndex):
		f.resumed.Store(true)
		f.currentAt.Store(int64(f.diskCurrentAt))
		s.trace(now, "start: no leader found; serving stale reads from disk up to index %d", f.diskIndex)
	}
	known := f.currentAt.Load() != never
	if known && !f.ageKnown {
		s.releaseStaleReads()
	}
	f.ageKnown = known
}

// publishFreshness publishes how current the View is, for readers on other goroutines.
func (s *Server) publishFreshness(now time.Duration) {
	s.freshness.advance(s.machine.View)
	lease := s.raft.LeaseUntil()
	if s.machine.View.Term < uint64(s.raft.Term()) {
		lease = 0 // entries acknowledged by earlier leaders may not be applied yet
	}
	if s.divergence.stopped {
		lease = 0
	}
	s.leaseUntil.Store(int64(lease))
	if s.Current(now) {
		s.freshness.currentAt.Store(int64(now))
	}
	s.updateViewAge(now)
	s.logTruncated = s.logTruncated && s.raft.Newcomer()
	s.publishStatus(now)
	s.publishSettled()
}
