package limit

import "time"

// warningInterval is the minimum time between two warnings about the same condition.
const warningInterval = time.Minute

// Warning rate-limits a log message to once a minute, because remote peers can trigger
// the message as often as they like. It is not safe for concurrent use.
type Warning struct {
	suppressed uint64    // occurrences since the last warning
	last       time.Time // the time of the last warning; zero if there was none
}

// Count records an occurrence. It returns the number of occurrences since the last
// warning, or 0 if it is too soon to warn again.
func (w *Warning) Count() (times uint64) {
	w.suppressed++
	now := time.Now()
	if !w.last.IsZero() && now.Sub(w.last) < warningInterval {
		return 0
	}
	times, w.suppressed, w.last = w.suppressed, 0, now
	return times
}
