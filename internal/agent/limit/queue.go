package limit

import "time"

// Queue limits work that many clients ask for at the same time. A few are
// served, a few more wait for their turn, and all others are refused at once.
type Queue struct {
	Admitted chan struct{} // a token for each client that is served or waits
	active   chan struct{}
}

// NewQueue returns a queue for so many clients that are served and so many that
// wait.
func NewQueue(active, waiting int) Queue {
	return Queue{Admitted: make(chan struct{}, active+waiting), active: make(chan struct{}, active)}
}

// Enter waits for a turn, but no longer than patience. It reports whether it
// got one. The caller must then call Leave.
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

func (q Queue) Leave() { <-q.active; <-q.Admitted }
