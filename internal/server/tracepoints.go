package server

import "praetor/internal/lib/tracepoint"

// Rare branches. Tests must have taken each; see package steps.
var (
	forwardHitNonLeader    = tracepoint.New("server: sends a forwarded request back, because it does not lead")
	forwardUndelivered     = tracepoint.New("server: cannot deliver a forwarded request")
	forwardConnectionLost  = tracepoint.New("server: loses a forwarded request with its connection")
	readRoundFailed        = tracepoint.New("server: a round of reads fails")
	readWaitsForApply      = tracepoint.New("server: a read waits until the state is new enough")
	staleReadWaits         = tracepoint.New("server: a stale read waits until the state has a known age")
	readTimedOut           = tracepoint.New("server: a read waits for too long")
	bootstrapAbandoned     = tracepoint.New("server: gives up founding a cluster")
	bootstrapFoundCluster  = tracepoint.New("server: waits until a cluster takes it in")
	leftNodeRemoved        = tracepoint.New("server: removes a node that has left")
	deregistrationDeferred = tracepoint.New("server: keeps a node that has left for its sessions")
	unknownNodeSkipped     = tracepoint.New("server: spares a node that gossip does not know yet")
	nodeMarkedCritical     = tracepoint.New("server: marks a node as critical")
	failureSuppressed      = tracepoint.New("server: spares a node, because the leader is isolated")
	nodeNameReassigned     = tracepoint.New("server: gives the name of a node to another")
	reconcileStillPending  = tracepoint.New("server: waits for a correction that is under way")
	addressUpdated         = tracepoint.New("server: updates the address of a server")
	lingeredAfterTransfer  = tracepoint.New("server: stays for a while after a transfer")
	renewalDeferred        = tracepoint.New("server: leaves a renewal to the next leader")
	renewalWhileExpiring   = tracepoint.New("server: refuses to renew a session that is ending")
)
