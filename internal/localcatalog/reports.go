package localcatalog

import "time"

// Report is the state of a TTL check, persisted across agent restarts. Without it, a
// restarted agent would not know the check's status until the service next reported,
// which may be late or never.
type Report struct {
	CheckID string
	Status  string
	Output  string
	Expired bool          // the check is critical because its TTL expired
	Left    time.Duration // time remaining until expiry, unless Expired is set
	Initial bool          `json:",omitempty"` // Status is the initial status from the definition
}

// Reports returns the state of each TTL check that has received a report or
// still has its initial status.
func (s *State) Reports(now time.Duration) (list []Report) {
	for _, id := range sortedKeys(s.checks) {
		if c := s.checks[id]; !c.removed && c.def.Probe.Kind == KindTTL && (c.results.hasResult || c.hasInitialStatus) {
			list = append(list, Report{
				id, c.status, c.output, c.timers.expire == never, c.timers.expire - now, c.hasInitialStatus,
			})
		}
	}
	return list
}

// TakeReportsChanged reports whether any TTL check has entered or left its initial
// status since the last call. If so, the caller should persist Reports immediately,
// because nothing else records when that status expires.
func (s *State) TakeReportsChanged() bool {
	changed := s.reportsChanged
	s.reportsChanged = false
	return changed
}

// setInitial records whether a TTL check has its initial status.
func (s *State) setInitial(c *check, initial bool) {
	s.reportsChanged = s.reportsChanged || c.hasInitialStatus || initial
	c.hasInitialStatus = initial
}

// RestoreReports restores the state that TTL checks had before a restart. A check whose
// TTL has expired since then becomes critical on the next Tick.
func (s *State) RestoreReports(now time.Duration, list []Report) {
	for _, r := range list {
		c := s.liveCheck(r.CheckID)
		if c == nil || c.def.Probe.Kind != KindTTL || !validStatus(r.Status) {
			continue
		}
		s.setStatus(now, c, r.Status, r.Output)
		// an initial status is not a result, so adoptStatuses can recover a report lost in a crash
		c.hasInitialStatus, c.results.hasResult = r.Initial, !r.Initial
		c.timers.expire = never
		if !r.Expired {
			// Clamp the deadline to now. Tick would treat a past deadline as a sign
			// that the agent was paused, and would grant another TTL.
			c.timers.expire = now + min(max(r.Left, 0), c.def.Probe.TTL)
		}
		s.indexCheck(c)
	}
	s.updateAliases(now)
}
