package agent

import (
	"sync/atomic"
	"time"

	"praetor/internal/server"
)

// suspendDetector detects that the machine was suspended or paused. The monotonic clock
// stops during such a pause, so a lease that appears valid may have expired long ago.
//
// The wall clock reveals the pause. When a suspended machine resumes, the system
// immediately adds the lost time to the wall clock (and, on Linux, to CLOCK_BOOTTIME).
// After a virtual machine is paused, the host or a time service corrects the wall
// clock. Until it does, the pause is undetectable, and a default read may be stale for
// the remainder of the lease, which is less than a quarter of a second.
//
// If the wall clock jumps for any other reason, the only cost is one round of
// heartbeats.
type suspendDetector struct {
	offset atomic.Int64 // wall clock minus monotonic clock at the last reset
}

// minSuspend is the smallest clock jump that counts as a suspend. It is shorter than
// the lease's safety margin. Gradual clock corrections do not count, because they apply
// to the monotonic clock too.
const minSuspend = 10 * time.Millisecond

// detected reports whether the clocks have drifted apart since the last reset. Both
// clocks must be read at the same instant, as time.Now does.
func (s *suspendDetector) detected(wall, monotonic time.Duration) bool {
	drift := wall - monotonic - time.Duration(s.offset.Load())
	return drift.Abs() >= minSuspend
}

// reset records the current offset between the clocks.
func (s *suspendDetector) reset(wall, monotonic time.Duration) {
	s.offset.Store(int64(wall - monotonic))
}

// hasLease reports whether a default read can be served without contacting another
// server.
func (d *driver) hasLease() bool {
	wall, now := d.WallAndMonotonic()
	return d.core.Current(now) && !d.suspend.detected(wall, now)
}

// takeEffects returns the core's pending effects. If the machine was suspended, it
// first drops the leader lease, so that no effect relies on a lease acquired before the
// suspend.
func (d *driver) takeEffects(now time.Duration) server.Effects {
	wall, monotonic := d.WallAndMonotonic()
	if !d.suspend.detected(wall, monotonic) {
		return d.core.Effects(now)
	}
	d.core.DropLease(monotonic)
	e := d.core.Effects(monotonic)
	d.suspend.reset(wall, monotonic) // must come last: hasLease has to fail until the lease is dropped
	return e
}
