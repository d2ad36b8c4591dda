package api

import (
	"net/http"
	"time"

	"praetor/internal/lib/pace"
	"praetor/internal/lib/radix"
	"praetor/internal/state"
)

// maxSlotTime is how long a computation that can pause keeps its slot.
const maxSlotTime = 10 * time.Millisecond

// pacing is a request's place in the lanes of its route. The lanes are nil if the route is
// not paced.
type pacing struct {
	lane       *pace.Lane // paces the request at its start and after each wait
	background *pace.Lane // paces the rest of a long computation or response
	entered    time.Time  // when the request first left its lane

	slot    *pace.Lane // the lane in which the request holds a slot, or nil
	yieldAt time.Time  // see yield
}

// enter waits in the request's lane of the route.
func (c *call) enter(r *route) error {
	c.lane, c.background = r.reads, r.background
	switch {
	case !isRead(c.r.Method):
		c.lane = r.writes
	case c.params.has("index"):
		c.lane = r.background
	}
	if !c.lane.Enter() {
		return state.ErrBusy
	}
	c.entered = time.Now()
	return nil
}

// acquire takes a slot in l, which the caller must release even after an error. It fails for
// a read that was canceled in the queue, so that clients that time out and retry cannot keep
// a server overloaded.
func (c *call) acquire(l *pace.Lane) error {
	waited := l.Acquire()
	c.slot, c.yieldAt = l, time.Time{}
	if waited && isRead(c.r.Method) {
		return c.r.Context().Err()
	}
	return nil
}

// release returns the slot, if c holds one.
func (c *call) release() {
	c.slot.Release()
	c.slot = nil
}

// resume takes a slot to continue a long computation, or aborts the request.
func (c *call) resume() {
	c.background.Wait()
	if c.acquire(c.background) != nil {
		panic(http.ErrAbortHandler)
	}
}

// yield lets other requests have the slot once c has computed for maxSlotTime. Otherwise a
// few slow reads would hold up all the reads of their route.
func (c *call) yield() {
	switch {
	case c.slot == nil:
	case c.yieldAt.IsZero():
		c.yieldAt = time.Now().Add(maxSlotTime)
	case time.Until(c.yieldAt) < 0:
		c.release()
		c.resume()
	}
}

// withSlot wraps eval so that it holds a slot.
func (c *call) withSlot(eval readFunc) readFunc {
	return func(v *state.View, w *radix.Waiter) (any, uint64) {
		defer c.release()
		if err := c.acquire(c.lane); err != nil {
			return abortRead{err}, 0
		}
		return eval(v, w)
	}
}
