package kv

import "praetor/internal/lib/tracepoint"

// Tracepoints for rare branches. The tests must hit each one; see package tracepoint.
var (
	rejectsCAS          = tracepoint.New("kv: rejects a check-and-set")
	skipsUnchangedWrite = tracepoint.New("kv: skips a write that changes nothing")
	rejectsDeleteCAS    = tracepoint.New("kv: rejects a check-and-set delete")
	reapsTombstone      = tracepoint.New("kv: removes an old tombstone")
	deletesTree         = tracepoint.New("kv: deletes a tree")

	rejectsUnknownSession  = tracepoint.New("kv: rejects a lock for a session that does not exist")
	rejectsDuringLockDelay = tracepoint.New("kv: rejects a lock during the lock delay")
	rejectsHeldLock        = tracepoint.New("kv: rejects a lock that another session holds")
	rejectsRelease         = tracepoint.New("kv: rejects a release by a session that does not hold the lock")
	deletesWithSession     = tracepoint.New("kv: deletes a key together with its session")
	invalidatesSession     = tracepoint.New("kv: invalidates a session because of its node or check")
)
