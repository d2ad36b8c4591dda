package server

// A Stopwatch lets a driver time work inside the core, which cannot read a clock. The
// core calls it with true before the work and with false afterward. It may be nil.
type Stopwatch func(running bool)

// Stopwatches holds a Stopwatch for each kind of work that can be timed.
type Stopwatches struct {
	Apply     Stopwatch // applying a batch of entries to the state machine
	Reconcile Stopwatch // one pass over the members that need reconciliation
}

// SetStopwatches makes the server report its work to w.
func (s *Server) SetStopwatches(w Stopwatches) { s.stopwatches = w }

func (w Stopwatch) set(running bool) {
	if w != nil {
		w(running)
	}
}
