package agent

import (
	"sync/atomic"
	"time"

	"praetor/internal/server"
)

// suspendDetector notices that the machine stood still. Its monotonic clock then
// stood still, too, so a lease that seems to hold may have ended long ago.
//
// The wall clock shows it. When a suspended machine wakes up, the system adds
// the missing time to the wall clock at once (and, on Linux, to
// CLOCK_BOOTTIME). After a pause of a virtual machine, the host or a time
// service sets the wall clock. Until it does, the pause cannot be noticed, and
// a default read may be stale for what is left of the lease: less than a
// quarter of a second.
//
// If the wall clock is set for another reason, that only costs a round of
// heartbeats.
type suspendDetector struct {
	offset atomic.Int64 // by how much the wall clock was ahead at the last note
}

// minSuspend is shorter than the margin of a lease. A clock that is
// corrected gradually does not count as a standstill, because the monotonic
// clock follows the same corrections.
const minSuspend = 10 * time.Millisecond

// detected reports whether the clocks have moved apart since the last note. Both
// must be read at the same moment, as time.Now does.
func (s *suspendDetector) detected(wall, monotonic time.Duration) bool {
	drift := wall - monotonic - time.Duration(s.offset.Load())
	return drift.Abs() >= minSuspend
}

// reset records by how much the clocks differ now.
func (s *suspendDetector) reset(wall, monotonic time.Duration) {
	s.offset.Store(int64(wall - monotonic))
}

// hasLease reports whether a default read can be answered without asking another
// server.
func (d *driver) hasLease() bool {
	wall, now := d.WallAndMonotonic()
	return d.core.Current(now) && !d.suspend.detected(wall, now)
}

// takeEffects returns what the core asks for. Nothing in it relies on a lease from
// before a standstill.
func (d *driver) takeEffects(now time.Duration) server.Effects {
	wall, monotonic := d.WallAndMonotonic()
	if !d.suspend.detected(wall, monotonic) {
		return d.core.Effects(now)
	}
	d.core.DropLease(monotonic)
	e := d.core.Effects(monotonic)
	d.suspend.reset(wall, monotonic) // only now: until the lease was dropped, leased had to see the difference
	return e
}
