package local

import "praetor/internal/lib/tracepoint"

// Rare branches. Tests must have taken each; see package steps.
var (
	traceForeignService       = tracepoint.New("local: removes a service that only the catalog has")
	traceForeignCheck         = tracepoint.New("local: removes a check that only the catalog has")
	traceRepeatedRemoval      = tracepoint.New("local: removes a service again")
	traceMissingService       = tracepoint.New("local: finds that the catalog has lost a service")
	traceStatusAdopted        = tracepoint.New("local: takes the status of a check from the catalog")
	traceResyncAfterFailure   = tracepoint.New("local: looks again after a write that may have failed")
	traceTTLExpired           = tracepoint.New("local: a check fails because its TTL has passed")
	traceCriticalDeregistered = tracepoint.New("local: deregisters a service that was critical for too long")
	traceBelowThreshold       = tracepoint.New("local: a threshold holds a result back")
	traceSyncFailed           = tracepoint.New("local: a synchronization fails")
)
