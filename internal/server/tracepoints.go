package server

import "praetor/internal/lib/tracepoint"

// Rare branches. Tests must have taken each; see package steps.
var (
	sendsBack        = tracepoint.New("server: sends a forwarded request back, because it does not lead")
	cannotForward    = tracepoint.New("server: cannot deliver a forwarded request")
	losesForward     = tracepoint.New("server: loses a forwarded request with its connection")
	failsRound       = tracepoint.New("server: a round of reads fails")
	delaysRead       = tracepoint.New("server: a read waits until the state is new enough")
	holdsStaleRead   = tracepoint.New("server: a stale read waits until the state has a known age")
	expiresRead      = tracepoint.New("server: a read waits for too long")
	givesUpFounding  = tracepoint.New("server: gives up founding a cluster")
	awaitsAdmission  = tracepoint.New("server: waits until a cluster takes it in")
	removesNode      = tracepoint.New("server: removes a node that has left")
	keepsForSessions = tracepoint.New("server: keeps a node that has left for its sessions")
	sparesUnknown    = tracepoint.New("server: spares a node that gossip does not know yet")
	marksCritical    = tracepoint.New("server: marks a node as critical")
	sparesNode       = tracepoint.New("server: spares a node, because the leader is isolated")
	passesName       = tracepoint.New("server: gives the name of a node to another")
	awaitsCorrection = tracepoint.New("server: waits for a correction that is under way")
	updatesAddress   = tracepoint.New("server: updates the address of a server")
	lingers          = tracepoint.New("server: stays for a while after a transfer")
	defersRenewal    = tracepoint.New("server: leaves a renewal to the next leader")
	refusesRenewal   = tracepoint.New("server: refuses to renew a session that is ending")
)
