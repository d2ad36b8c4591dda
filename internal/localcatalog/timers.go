package localcatalog

import (
	"strings"
	"time"

	"praetor/catalog"
)

// Deadline returns when Tick must be called next. The time may be in the past.
func (s *State) Deadline() time.Duration {
	deadline := never
	if st := &s.sync; len(st.pending) == 0 {
		deadline = max(st.nextFullSync, st.retryAt)
		if s.indexes.unsynced.Len() > 0 {
			deadline = st.retryAt
		}
	}
	return min(deadline, s.indexes.timers.next())
}

// pauseThreshold is how late a timer must be for the agent to conclude that its process
// or container was paused.
const pauseThreshold = 5 * time.Second

// Tick handles expired timers:
//
//   - A TTL check that has not received a report becomes critical.
//   - A service whose check has been critical for too long is deregistered.
//   - A delayed output change is marked for syncing.
//
// If the agent was paused, no results could arrive, so each check first gets time to
// produce another result.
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
		if c.removed || c.timers.reap > now {
			continue // not due, or already removed by an earlier check of the same service
		}
		traceCriticalDeregistered.Hit()
		svc := c.def.ServiceID
		s.emitEvent(ServiceReaped, svc, "deregistered service %s because its check %s was critical for %v",
			svc, c.def.ID, c.def.Policy.DeregisterAfter)
		s.RemoveService(now, svc)
	}
	s.updateAliases(now)
}

// restart restarts the expire and reap timers if they are due.
func (t *timers) restart(now, after time.Duration) {
	for _, deadline := range []*time.Duration{&t.expire, &t.reap} {
		if *deadline <= now {
			*deadline = now + after
		}
	}
}

// resultTimeout returns how long a healthy check may take to produce its next result.
func (c *check) resultTimeout() time.Duration {
	p := &c.def.Probe
	if p.Kind == KindTTL {
		return p.TTL
	}
	return max(p.Interval+p.Timeout, time.Minute) // an alias check may follow checks with a longer interval
}

// expiredOutput returns the output for a TTL check that has expired.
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
