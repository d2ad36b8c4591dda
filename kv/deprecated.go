package kv

// Abandon is the former name of [State.WakeAll].
//
// Deprecated: Use [State.WakeAll].
func (s *State) Abandon() { s.WakeAll() }

// AbandonKeys is the former name of [State.WakeKeyWaiters].
//
// Deprecated: Use [State.WakeKeyWaiters].
func (s *State) AbandonKeys() { s.WakeKeyWaiters() }

// Untidy is the former name of [State.NeedsCompaction].
//
// Deprecated: Use [State.NeedsCompaction].
func (s *State) Untidy() bool { return s.NeedsCompaction() }

// Tidy is the former name of [State.Compact].
//
// Deprecated: Use [State.Compact].
func (s *State) Tidy(limit int) *State { return s.Compact(limit) }

// Begun is the former name of [Txn.StartedTimers].
//
// Deprecated: Use [Txn.StartedTimers].
func (t *Txn) Begun() []Timer { return t.StartedTimers() }
