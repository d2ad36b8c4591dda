package kv

import "praetor/internal/lib/tracepoint"

// Rare branches. Tests must have taken each; see package steps.
var (
	rejectsCAS          = tracepoint.New("kv: refuses a check-and-set")
	skipsUnchangedWrite = tracepoint.New("kv: a write changes nothing")
	rejectsDeleteCAS    = tracepoint.New("kv: refuses a delete with an index")
	reapsTombstone      = tracepoint.New("kv: removes an old tombstone")
	deletesTree         = tracepoint.New("kv: deletes a tree")

	rejectsUnknownSession  = tracepoint.New("kv: refuses a lock for a session that does not exist")
	rejectsDuringLockDelay = tracepoint.New("kv: refuses a lock during the lock delay")
	rejectsHeldLock        = tracepoint.New("kv: refuses a lock that another session holds")
	rejectsRelease         = tracepoint.New("kv: refuses to release a lock that another session holds")
	deletesWithSession     = tracepoint.New("kv: deletes a key together with its session")
	invalidatesSession     = tracepoint.New("kv: ends a session with what it depends on")
)
