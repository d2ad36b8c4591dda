package server

import (
	"fmt"
	"slices"
	"time"

	"praetor/raft"
)

// A CommitMark records that an entry is committed. Raft does not persist its commit
// index, so without a mark a restarted server could not apply any entries until it had
// a leader. A mark is also evidence: a log that lacks the entry has been cut.
type CommitMark struct {
	Cluster raft.ClusterID
	raft.Position
	Age time.Duration // how long ago the state at this entry was current; negative if unknown

	// Durable means that the entry was on this server's disk when the mark was taken.
	// Release a62e9952 also marked entries that only other servers had stored.
	Durable bool
}

// CommitMark returns the latest mark, or the zero value if there is none. The driver
// may persist it periodically. CommitMark may be called from any goroutine.
func (s *Server) CommitMark(now time.Duration) CommitMark {
	// Read in this order, so that v is no older than age.
	age, v, p := s.LastContact(now), s.View(), s.freshness.settled.Load()
	if age == UnknownAge || p == nil {
		return CommitMark{}
	}
	if uint64(p.Index) < v.Index {
		age = -1
	}
	return CommitMark{Cluster: s.Status().Cluster, Position: *p, Age: age, Durable: true}
}

// publishSettled publishes the last entry that is both applied and durable, if it is
// from the current term, as raft.RestoreCommit requires. A recovering server publishes
// none, so that the mark that proves its loss stays on disk.
func (s *Server) publishSettled() {
	index := min(raft.Index(s.machine.View.Index), s.raft.Stable())
	if old := s.freshness.settled.Load(); old != nil && old.Index >= index || s.raft.Newcomer() {
		return
	}
	if p := (raft.Position{Index: index, Term: s.raft.Term()}); index > 0 && s.logTail().seek(p) == p {
		s.freshness.settled.Store(new(p))
	}
}

// provesTruncation reports whether the stored log has lost the marked entry.
func (m CommitMark) provesTruncation(stored raft.Stored) bool {
	l := logTail{raft.Position{Index: stored.Snapshot.Index, Term: stored.Snapshot.Term}, stored.Entries}
	last := l.base
	if n := len(l.entries); n > 0 && l.entries[n-1].Index > last.Index {
		last = raft.Position{Index: l.entries[n-1].Index, Term: l.entries[n-1].Term}
	}
	switch {
	case !m.Durable || m.Index <= l.base.Index:
		return false
	case stored.Hard.Cluster != m.Cluster:
		return stored.Hard.Cluster == 0 // nothing is left of the log
	case last.Term.Epoch() > m.Term.Epoch():
		return false // an operator has accepted the loss in a recovery
	}
	return l.seek(m.Position) != m.Position
}

// truncatedLogReason explains that this server has lost entries, while it has no leader to resend them.
func (s *Server) truncatedLogReason() string {
	var lost string
	switch {
	case s.raft.Leader() != "":
		return ""
	case s.logTruncated:
		lost = fmt.Sprintf("the Raft log has been cut: it ends at index %d, but raft/committed shows that it had entry %v",
			s.raft.LastIndex(), s.cfg.CommitMark.Position)
	case s.raft.Newcomer() && s.inCluster():
		lost = fmt.Sprintf("the Raft log in %s lacks entries that this server may have acknowledged", s.cfg.DataDir)
	default:
		return ""
	}
	if !s.inCluster() {
		return lost + ". Start the other servers; if none has the data, stop this server and " + s.wipeAdvice()
	}
	return lost + ". This server does not vote or serve reads until it has caught up. Start the other servers; " +
		"if too few are intact, accept the loss: stop this server and " + s.recoverAdvice()
}

// resumeFromDisk applies the log up to Config.CommitMark. If no command follows the
// mark, the resulting state contains every write that this server ever acknowledged, so
// the server may serve stale reads from it. Otherwise a read could miss an acknowledged
// write that is on this server's disk.
//
// Before it serves that state, the server waits for a leader to appear, because a
// leader has newer data.
func (s *Server) resumeFromDisk(now time.Duration, stored raft.Stored) {
	m := s.cfg.CommitMark
	if s.logTruncated = stored.Incomplete; s.logTruncated {
		s.boot.enabled = false
		s.warn(now, "start: %s", s.truncatedLogReason())
	}
	if m.Cluster != stored.Hard.Cluster || m.Index == 0 || !s.raft.RestoreCommit(m.Position) {
		return
	}
	hasLaterCommands := slices.ContainsFunc(stored.Entries, func(e raft.Entry) bool {
		return e.Index > m.Index && e.Kind == raft.EntryCommand
	})
	if !hasLaterCommands && m.Age >= 0 && m.Index >= stored.Snapshot.Index && !stored.Hard.Newcomer() {
		f := &s.freshness
		f.diskIndex, f.diskCurrentAt, f.resumeAt = m.Index, now-m.Age, now+s.startupElectionWait()
	}
}
