package localcatalog

import (
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"praetor/catalog"
)

// SetCheck records the result of one run of a check, or a report for a TTL check. The
// thresholds in the check's policy determine whether its status changes. Output over
// the policy's limit is truncated from the front, because errors usually come last.
// SetCheck returns an *UnknownError if the check was removed while it was running.
func (s *State) SetCheck(now time.Duration, id, status, output string) error {
	c := s.liveCheck(id)
	switch {
	case c == nil:
		return &UnknownError{What: "check", ID: id}
	case !validStatus(status):
		return fmt.Errorf("check %q: invalid status %q; must be passing, warning or critical", id, status)
	}
	if c.def.Probe.Kind == KindTTL {
		s.setInitial(c, false)
		c.timers.expire = now + c.def.Probe.TTL
		s.indexCheck(c)
	}
	status, ok := c.applyThresholds(status)
	if !ok {
		traceBelowThreshold.Hit()
		return nil
	}
	s.setStatus(now, c, status, output)
	s.updateAliases(now)
	return nil
}

// ReportTTL is like SetCheck but handles a status update received over HTTP, which only
// TTL checks accept.
func (s *State) ReportTTL(now time.Duration, id, status, output string) error {
	if c := s.liveCheck(id); c != nil && c.def.Probe.Kind != KindTTL {
		return fmt.Errorf("CheckID %q does not have associated TTL", id)
	}
	return s.SetCheck(now, id, status, output)
}

// applyThresholds counts a result and returns the new status. It returns false if no
// threshold has been reached and the check keeps its status.
func (c *check) applyThresholds(result string) (string, bool) {
	p, r := &c.def.Policy, &c.results
	if result != catalog.Critical {
		r.successes, r.failures = r.successes+1, 0
		return result, r.successes >= p.SuccessBeforePassing
	}
	r.successes, r.failures = 0, r.failures+1
	if r.failures >= p.FailuresBeforeCritical {
		return catalog.Critical, true
	}
	warn := p.FailuresBeforeWarning
	return catalog.Warning, warn > 0 && r.failures >= warn
}

// setStatus sets a check's status and output. A status change is written to the catalog
// immediately. A change to only the output is delayed and coalesced; otherwise a check
// that prints the time would cause a write on every run. The first output is also
// written immediately, because it explains why a new check is critical.
func (s *State) setStatus(now time.Duration, c *check, status, output string) {
	output = tail(output, min(c.def.Policy.OutputMax, s.cfg.OutputMax))
	statusChanged, firstResult := status != c.status, !c.results.hasResult
	c.results.hasResult = true
	if statusChanged || firstResult && status != catalog.Passing {
		s.emitStatus(c, status, output)
	}
	if !statusChanged && output == c.output {
		return
	}
	s.invalidateAliases(c)
	c.status, c.output = status, output
	switch {
	case statusChanged:
		c.markDirty()
		s.updateReapTimer(now, c)
	case s.cfg.DiscardOutput:
	case s.cfg.OutputDelay == 0 || firstResult:
		c.markDirty()
	case c.timers.flush == never:
		// Flush after a random delay of 0.5 to 1.5 times OutputDelay.
		c.timers.flush = now + s.cfg.OutputDelay/2 + s.randomUpTo(s.cfg.OutputDelay)
	}
	s.indexCheck(c)
}

// SetDiscardOutput changes Config.DiscardOutput and resyncs all checks that have
// output.
func (s *State) SetDiscardOutput(discard bool) {
	if s.cfg.DiscardOutput == discard {
		return
	}
	s.cfg.DiscardOutput = discard
	for _, id := range sortedKeys(s.checks) {
		if c := s.checks[id]; !c.removed && c.output != "" {
			c.markDirty()
			s.indexCheck(c)
		}
	}
}

// emitStatus reports a change in a check's status to the driver, or a first result that
// confirms the failing status that the check started with.
func (s *State) emitStatus(c *check, status, output string) {
	e := Event{
		Kind: CheckFailing, ID: c.def.ID, Text: fmt.Sprintf("check %s is now %s (was %s)",
			c.def.ID, status, c.status), Output: output,
	}
	switch status {
	case catalog.Passing:
		e.Kind = CheckRecovered
	case c.status:
		e.Text = fmt.Sprintf("check %s is %s", c.def.ID, status)
	}
	s.out.Events = append(s.out.Events, e)
}

// updateReapTimer starts or stops the timer that deregisters a service whose check
// stays critical. The timer runs from when the check became critical, even if the
// definition changes later.
func (s *State) updateReapTimer(now time.Duration, c *check) {
	switch {
	case c.status != catalog.Critical:
		c.criticalSince = never
	case c.criticalSince == never:
		c.criticalSince = now
	}
	c.timers.reap = never
	if after := c.def.Policy.DeregisterAfter; c.criticalSince != never && after > 0 && c.def.ServiceID != "" {
		c.timers.reap = c.criticalSince + after
	}
}

// MaintenanceCheck returns an always-critical check that excludes a service from
// discovery, or the whole node if serviceID is "". reason is a human-readable note; if
// it is "", a default is used. To preserve maintenance mode across agent restarts, as
// Consul does, the caller stores the check and adds it again.
func MaintenanceCheck(serviceID, reason string) Check {
	def, subject := Check{ID: nodeMaintenanceID, Name: "Node Maintenance Mode"}, "node"
	if serviceID != "" {
		def = Check{ID: serviceMaintenancePrefix + serviceID, Name: "Service Maintenance Mode", ServiceID: serviceID}
		subject = "service"
	}
	if reason == "" {
		reason = "Maintenance mode is enabled for this " + subject +
			", but no reason was provided. This is a default message."
	}
	def.Notes = reason
	def.Status = catalog.Critical
	def.Probe.Kind = KindMaintenance
	return def
}

// MaintenanceServiceID returns the ID of the service that a maintenance check applies
// to. ok is false if checkID is not a service maintenance check.
func MaintenanceServiceID(checkID string) (serviceID string, ok bool) {
	return strings.CutPrefix(checkID, serviceMaintenancePrefix)
}

// IsMaintenance reports whether checkID belongs to a node or service maintenance check.
func IsMaintenance(checkID string) bool {
	return checkID == nodeMaintenanceID || strings.HasPrefix(checkID, serviceMaintenancePrefix)
}

// SetMaintenance enables or disables maintenance mode for a service, or for the node if
// serviceID is "". Maintenance mode lasts as long as the MaintenanceCheck exists.
func (s *State) SetMaintenance(now time.Duration, serviceID string, enable bool, reason string) error {
	def := MaintenanceCheck(serviceID, reason)
	if serviceID != "" && s.liveService(serviceID) == nil {
		return &UnknownError{What: "service", ID: serviceID}
	}
	if !enable {
		if c := s.liveCheck(def.ID); c != nil {
			s.dropCheck(c)
		}
		s.updateAliases(now)
		return nil
	}
	return s.AddCheck(now, def)
}

// updateAliases updates the alias checks that recent changes may affect. An alias takes
// the worst status of its target's checks. It ignores other aliases, so cycles are
// impossible.
func (s *State) updateAliases(now time.Duration) {
	for _, c := range s.indexes.takeStaleAliases() {
		status, output := s.aliasStatus(c.def.Probe.Target)
		s.setStatus(now, c, status, output)
	}
}

// aliasStatus returns the status and output for an alias of the given service, or of
// the node if serviceID is "".
func (s *State) aliasStatus(serviceID string) (status, output string) {
	if serviceID != "" && s.liveService(serviceID) == nil {
		return catalog.Critical, fmt.Sprintf("Service %s could not be found on this node", serviceID)
	}
	worst, count := catalog.Passing, 0
	var reasons []string
	for _, c := range s.healthChecks(serviceID) {
		if c.removed || c.def.Probe.Kind == KindAlias {
			continue
		}
		count++
		if c.status != catalog.Passing {
			worst = WorseStatus(worst, c.status)
			reasons = append(reasons, fmt.Sprintf("%s is %s", c.def.ID, c.status))
		}
	}
	switch {
	case count == 0:
		return worst, "No checks found."
	case len(reasons) == 0:
		return worst, "All checks passing."
	}
	return worst, strings.Join(reasons, "; ")
}

// WorseStatus returns the worse of two statuses.
func WorseStatus(a, b string) string {
	order := []string{catalog.Passing, catalog.Warning, catalog.Critical}
	return order[max(slices.Index(order, a), slices.Index(order, b))]
}

// tail returns at most the last n bytes of s, without splitting a UTF-8 character.
func tail(s string, n int) string {
	if len(s) <= n {
		return s
	}
	s = s[len(s)-n:]
	for len(s) > 0 && !utf8.RuneStart(s[0]) {
		s = s[1:]
	}
	return s
}
