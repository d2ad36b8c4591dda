package limit

import "time"

// Queue limits concurrent work. It serves a fixed number of callers at a time, lets a
// fixed number wait, and immediately rejects any others.
type Queue struct {
	Admitted chan struct{} // one token for each active or waiting caller
	active   chan struct{}
}

// NewQueue returns a queue that allows the given numbers of active and waiting callers.
func NewQueue(active, waiting int) Queue {
	return Queue{Admitted: make(chan struct{}, active+waiting), active: make(chan struct{}, active)}
}

// Enter waits up to timeout for a slot and reports whether it got one. If it did, the
// caller must call Leave.
func (q Queue) Enter(timeout time.Duration) bool {
	select {
	case q.Admitted <- struct{}{}:
	default:
		return false
	}
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case q.active <- struct{}{}:
		return true
	case <-timer.C:
		<-q.Admitted
		return false
	}
}

// Leave releases a slot acquired by Enter.
func (q Queue) Leave() { <-q.active; <-q.Admitted }
