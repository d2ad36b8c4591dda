package kv

import "praetor/internal/lib/tracepoint"

// Rare branches. Tests must have taken each; see package steps.
var (
	refusesCAS       = tracepoint.New("kv: refuses a check-and-set")
	writesSame       = tracepoint.New("kv: a write changes nothing")
	refusesDeleteCAS = tracepoint.New("kv: refuses a delete with an index")
	reapsTombstone   = tracepoint.New("kv: removes an old tombstone")
	deletesTree      = tracepoint.New("kv: deletes a tree")

	lacksSession       = tracepoint.New("kv: refuses a lock for a session that does not exist")
	delaysLock         = tracepoint.New("kv: refuses a lock during the lock delay")
	isLocked           = tracepoint.New("kv: refuses a lock that another session holds")
	isNotHolder        = tracepoint.New("kv: refuses to release a lock that another session holds")
	deletesWithSession = tracepoint.New("kv: deletes a key together with its session")
	endsSession        = tracepoint.New("kv: ends a session with what it depends on")
)
