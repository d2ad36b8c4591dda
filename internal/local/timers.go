package local

import (
	"strings"
	"time"

	"praetor/catalog"
)

// Deadline returns when Tick must be called next. The time may lie in the past.
func (s *State) Deadline() time.Duration {
	due := never
	if p := &s.sync; len(p.pending) == 0 {
		due = max(p.nextFull, p.retryAt)
		if s.indexes.unsynced.Len() > 0 {
			due = p.retryAt
		}
	}
	return min(due, s.indexes.timers.next())
}

// pauseThreshold is the delay of a timer from which the agent concludes that it
// stood still: its process was stopped, or its container paused.
const pauseThreshold = 5 * time.Second

// Tick does what is due now:
//
//   - A TTL check without a report turns critical.
//   - A service whose check was critical for too long is deregistered.
//   - A change of output that has waited long enough is sent.
//
// If the agent stood still, no result could arrive. Each check then first gets
// the time for another one.
func (s *State) Tick(now time.Duration) {
	wasPaused := now-s.indexes.timers.next() > pauseThreshold
	due := s.indexes.timers.dueBy(now)
	for _, c := range due {
		if wasPaused {
			c.timers.restart(now, c.resultTimeout())
		}
		if c.timers.expire <= now {
			traceTTLExpired.Hit()
			s.setInitial(c, false)
			c.timers.expire = never
			s.setStatus(now, c, catalog.Critical, expiredOutput(c.output))
		}
		if c.timers.flush <= now {
			c.timers.flush = never
			c.markDirty()
		}
		s.indexCheck(c)
	}
	for _, c := range due {
		if c.gone || c.timers.reap > now {
			continue // an earlier check of the same service has removed it
		}
		traceCriticalDeregistered.Hit()
		svc := c.def.ServiceID
		s.emitEvent(Reaped, svc, "service %s is deregistered: its check %s was critical for %v", svc, c.def.ID, c.def.Policy.DeregisterAfter)
		s.RemoveService(now, svc)
	}
	s.updateAliases(now)
}

// restart restarts the timers that are due, except the one for the output.
func (t *timers) restart(now, after time.Duration) {
	for _, deadline := range []*time.Duration{&t.expire, &t.reap} {
		if *deadline <= now {
			*deadline = now + after
		}
	}
}

// resultTimeout returns how long the next result of a healthy check may take.
func (c *check) resultTimeout() time.Duration {
	p := &c.def.Probe
	if p.Kind == KindTTL {
		return p.TTL
	}
	return max(p.Interval+p.Timeout, time.Minute) // an alias check may follow checks with a longer interval
}

// expiredOutput returns the output of a TTL check that received no report in time.
func expiredOutput(last string) string {
	const text = "TTL expired"
	switch {
	case last == "":
		return text
	case strings.HasPrefix(last, text): // the check had expired before the agent restarted
		return last
	}
	return text + " (last output before timeout follows): " + last
}
