package local

import "time"

// Report is the state of a TTL check, to be kept over a restart of the agent.
// Without it the check would have to wait for the service's next report, which
// may come late or never.
type Report struct {
	CheckID string
	Status  string
	Output  string
	Expired bool          // the check is critical because no report came in time
	Left    time.Duration // until the check expires, unless it has
	Initial bool          `json:",omitempty"` // Status is the one that the check was registered with
}

// Reports returns the state of each TTL check that has received a report or
// still has its initial status.
func (s *State) Reports(now time.Duration) (list []Report) {
	for _, id := range sortedKeys(s.checks) {
		if c := s.checks[id]; !c.gone && c.def.Probe.Kind == KindTTL && (c.run.hasResult || c.initial) {
			list = append(list, Report{id, c.status, c.output, c.timers.expire == never, c.timers.expire - now, c.initial})
		}
	}
	return list
}

// TakeReportsDue reports whether a TTL check has begun or ended a period with
// its initial status since the last call. The caller should then save Reports
// at once: nothing else says when that status expires.
func (s *State) TakeReportsDue() bool {
	due := s.reportsDue
	s.reportsDue = false
	return due
}

// setInitial records whether a TTL check has its initial status.
func (s *State) setInitial(c *check, initial bool) {
	s.reportsDue = s.reportsDue || c.initial || initial
	c.initial = initial
}

// RestoreReports lets TTL checks continue from their state before a restart. A
// check whose time has run out meanwhile turns critical with the next Tick.
func (s *State) RestoreReports(now time.Duration, list []Report) {
	for _, r := range list {
		c := s.liveCheck(r.CheckID)
		if c == nil || c.def.Probe.Kind != KindTTL || !validStatus(r.Status) {
			continue
		}
		s.setStatus(now, c, r.Status, r.Output)
		c.initial, c.run.hasResult = r.Initial, !r.Initial // the catalog may hold a report that a crash has lost here
		c.timers.expire = never
		if !r.Expired {
			// Tick would take a deadline in the past for a pause of the agent, and
			// grant another TTL.
			c.timers.expire = now + min(max(r.Left, 0), c.def.Probe.TTL)
		}
		s.indexCheck(c)
	}
	s.updateAliases(now)
}
