package server

import (
	"slices"
	"time"

	"praetor/internal/state"
	"praetor/raft"
)

// HistoryConfig configures the history of health and keys.
type HistoryConfig struct {
	// Disabled keeps the cluster from raising its level by itself, so that it can still be
	// downgraded; see levelBlocker. It does not stop a history that has started.
	Disabled bool
	// Limits take effect while this server is the leader. The zero value means
	// state.DefaultHistoryLimits.
	Limits state.HistoryLimits
}

// recordsHistory reports whether the leader may propose commands of state.HistoryLevel.
func (s *Server) recordsHistory() bool { return s.supports(state.HistoryLevel) }

// stamp returns cmds with an envelope around each command that may add to the history.
func (s *Server) stamp(now time.Duration, accessor string, cmds [][]byte) [][]byte {
	v := s.machine.View
	// The log may hold a command that tracks more keys than the View does.
	anyKey := !s.tasks.viewCurrent || raft.Index(v.Index) < s.tasks.trackingChangedAt
	if !slices.ContainsFunc(cmds, func(cmd []byte) bool { return v.NeedsStamp(cmd, anyKey) }) || !s.recordsHistory() {
		return cmds
	}
	stamped := slices.Clone(cmds)
	for i, cmd := range cmds {
		if v.NeedsStamp(cmd, anyKey) {
			stamped[i] = state.Stamp(cmd, s.cfg.WallClock(now), accessor)
		}
	}
	return stamped
}

// forwardedCommand returns the command to forward for w. It carries the accessor ID only
// if the leader is known to understand that.
func (s *Server) forwardedCommand(w *write) []byte {
	if w.accessor == "" || s.Status().Level < state.HistoryLevel && s.levelOfServer(w.to) < state.HistoryLevel {
		return w.cmd
	}
	return state.Stamp(w.cmd, time.UnixMilli(0), w.accessor) // the leader sets the time
}

// ageCheckInterval is how often the leader looks for records that are too old.
const ageCheckInterval = time.Second

// sweepHistory proposes a sweep if the history has not started yet, has other limits
// than this leader's, or has records that are too old.
func (s *Server) sweepHistory(now time.Duration) {
	d, v := &s.tasks, s.machine.View
	if raft.Index(v.Index) < d.trackingChangedAt || d.proposedLevel >= state.HistoryLevel && !v.History.Recording() {
		return // wait for the outcome of what is in the log
	}
	due := !v.History.Recording() || v.History.Limits() != s.cfg.History.Limits
	if !due && now >= d.nextAgeCheck {
		d.nextAgeCheck = now + ageCheckInterval
		due = v.History.Overdue(s.cfg.WallClock(now))
	}
	if due && s.recordsHistory() {
		s.proposeCommands(now, state.SweepCommand(s.cfg.History.Limits))
	}
}
