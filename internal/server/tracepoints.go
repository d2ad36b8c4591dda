package server

import "praetor/internal/lib/tracepoint"

// Tracepoints for rare branches. The tests must reach each of them; see package
// tracepoint.
var (
	forwardHitNonLeader    = tracepoint.New("server: a forwarded request reaches a server that is not the leader")
	forwardUndelivered     = tracepoint.New("server: cannot deliver a forwarded request")
	forwardConnectionLost  = tracepoint.New("server: the connection is lost during a forwarded request")
	readRoundFailed        = tracepoint.New("server: a round of reads fails")
	readWaitsForApply      = tracepoint.New("server: a read waits for its read index to be applied")
	staleReadWaits         = tracepoint.New("server: a stale read waits until the state has a known age")
	readTimedOut           = tracepoint.New("server: a read times out")
	bootstrapAbandoned     = tracepoint.New("server: abandons a bootstrap attempt")
	bootstrapFoundCluster  = tracepoint.New("server: waits to be added to an existing cluster")
	leftNodeRemoved        = tracepoint.New("server: removes a node that has left")
	deregistrationDeferred = tracepoint.New("server: defers deregistering a node until its sessions end")
	unknownNodeSkipped     = tracepoint.New("server: skips a node that gossip has not discovered yet")
	nodeMarkedCritical     = tracepoint.New("server: marks a node as critical")
	failureSuppressed      = tracepoint.New("server: suppresses a node failure because the leader is isolated")
	nodeNameReassigned     = tracepoint.New("server: reassigns a node name to another node")
	reconcileStillPending  = tracepoint.New("server: waits for a pending catalog update")
	addressUpdated         = tracepoint.New("server: updates the address of a server")
	lingeredAfterTransfer  = tracepoint.New("server: lingers after a leadership transfer")
	renewalDeferred        = tracepoint.New("server: defers a renewal to the next leader")
	renewalWhileExpiring   = tracepoint.New("server: does not renew a session that is expiring")
)
