package limit

import "time"

// warningInterval is the shortest time between two warnings about the same thing.
const warningInterval = time.Minute

// Warning limits a warning to one a minute, because others can cause it as
// often as they like. It is not safe for concurrent use.
type Warning struct {
	suppressed uint64    // occurrences since the last warning
	last       time.Time // the time of the last warning; zero if there was none
}

// Count counts one more occurrence. It returns how many there were since the
// last warning, or 0 if it is too early for another warning.
func (w *Warning) Count() (times uint64) {
	w.suppressed++
	now := time.Now()
	if !w.last.IsZero() && now.Sub(w.last) < warningInterval {
		return 0
	}
	times, w.suppressed, w.last = w.suppressed, 0, now
	return times
}
