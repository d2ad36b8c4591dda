package server

import "praetor/internal/steps"

// Rare branches. Tests must have taken each; see package steps.
var (
	sendsBack        = steps.New("server: sends a forwarded request back, because it does not lead")
	cannotForward    = steps.New("server: cannot deliver a forwarded request")
	losesForward     = steps.New("server: loses a forwarded request with its connection")
	failsRound       = steps.New("server: a round of reads fails")
	delaysRead       = steps.New("server: a read waits until the state is new enough")
	holdsStaleRead   = steps.New("server: a stale read waits until the state has a known age")
	expiresRead      = steps.New("server: a read waits for too long")
	givesUpFounding  = steps.New("server: gives up founding a cluster")
	awaitsAdmission  = steps.New("server: waits until a cluster takes it in")
	removesNode      = steps.New("server: removes a node that has left")
	keepsForSessions = steps.New("server: keeps a node that has left for its sessions")
	sparesUnknown    = steps.New("server: spares a node that gossip does not know yet")
	marksCritical    = steps.New("server: marks a node as critical")
	sparesNode       = steps.New("server: spares a node, because the leader is isolated")
	passesName       = steps.New("server: gives the name of a node to another")
	awaitsCorrection = steps.New("server: waits for a correction that is under way")
	updatesAddress   = steps.New("server: updates the address of a server")
	lingers          = steps.New("server: stays for a while after a transfer")
	defersRenewal    = steps.New("server: leaves a renewal to the next leader")
	refusesRenewal   = steps.New("server: refuses to renew a session that is ending")
)
