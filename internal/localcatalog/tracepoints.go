package localcatalog

import "praetor/internal/lib/tracepoint"

// Rare branches. Tests must reach each of them; see package tracepoint.
var (
	traceForeignService     = tracepoint.New("local: removes a service that only the catalog has")
	traceForeignCheck       = tracepoint.New("local: removes a check that only the catalog has")
	traceRepeatedRemoval    = tracepoint.New("local: removes a service again")
	traceMissingService     = tracepoint.New("local: finds that the catalog has lost a service")
	traceStatusAdopted      = tracepoint.New("local: adopts a check's status from the catalog")
	traceResyncAfterFailure = tracepoint.New(
		"local: schedules a full sync because a failed write may still take effect")
	traceTTLExpired           = tracepoint.New("local: a check fails because its TTL has expired")
	traceCriticalDeregistered = tracepoint.New("local: deregisters a service that was critical for too long")
	traceBelowThreshold       = tracepoint.New("local: a result is below the threshold for a status change")
	traceSyncFailed           = tracepoint.New("local: a synchronization fails")
)
