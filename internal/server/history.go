package server

import (
	"fmt"
	"slices"
	"time"

	"praetor/internal/roster"
	"praetor/internal/state"
	"praetor/raft"
)

// HistoryConfig configures the history of health and keys.
type HistoryConfig struct {
	// Disabled keeps the cluster below state.HistoryLevel, so that it can still be
	// downgraded. It has no effect once the history has started.
	Disabled bool
	// Limits take effect while this server is the leader. The zero value means
	// state.DefaultHistoryLimits.
	Limits state.HistoryLimits
}

// historyBlocker returns the reason that the history must not start although all servers
// in the configuration support it, or "". Unlike other features, the history starts
// without anybody asking for it, and then locks out older servers. It therefore also
// waits for servers that are not in the configuration yet, or not anymore.
func (s *Server) historyBlocker() string {
	expect := s.cfg.Expect
	for _, m := range s.Pool.Members() {
		if m.Tags[roster.TagRole] != roster.RoleServer || m.State.Gone() {
			continue
		}
		switch a := roster.ParseAgent(m); {
		case a.Datacenter != s.cfg.Datacenter || a.Cluster != 0 && a.Cluster != s.raft.Cluster():
		case a.Level < state.HistoryLevel:
			return fmt.Sprintf("%s runs version %s, which does not support it: upgrade that server, or use 'praetor force-leave' if it is gone", m.Name, a.Build)
		case m.Tags[roster.TagNoHistory] != "":
			return fmt.Sprintf("it is disabled in the configuration of %s", m.Name)
		default:
			expect = max(expect, a.Expect)
		}
	}
	if c := s.raft.Config(); len(c.Voters)+len(c.Learners) < expect {
		return fmt.Sprintf("the cluster has %d servers, but bootstrap_expect is %d", len(c.Voters)+len(c.Learners), expect)
	}
	return ""
}

// recordsHistory reports whether the leader may propose commands of state.HistoryLevel.
func (s *Server) recordsHistory() bool {
	if max(s.machine.View.Level, s.duties.proposedLevel) >= state.HistoryLevel {
		return true
	}
	// The Status may be out of date, but spares each write a scan of the members.
	return s.Status() != nil && s.Status().Level >= state.HistoryLevel && s.clusterLevel() >= state.HistoryLevel
}

// stamp returns cmds with an envelope around each command that may add to the history.
func (s *Server) stamp(now time.Duration, accessor string, cmds [][]byte) [][]byte {
	v := s.machine.View
	// The log may hold a command that tracks more keys than the View does.
	anyKey := !s.duties.viewCurrent || raft.Index(v.Index) < s.duties.trackingChangedAt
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
	d, v := &s.duties, s.machine.View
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
