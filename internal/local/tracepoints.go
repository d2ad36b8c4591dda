package local

import "praetor/internal/lib/tracepoint"

// Rare branches. Tests must have taken each; see package steps.
var (
	removesService  = tracepoint.New("local: removes a service that only the catalog has")
	removesCheck    = tracepoint.New("local: removes a check that only the catalog has")
	removesAgain    = tracepoint.New("local: removes a service again")
	findsMissing    = tracepoint.New("local: finds that the catalog has lost a service")
	resumesStatus   = tracepoint.New("local: takes the status of a check from the catalog")
	looksAgain      = tracepoint.New("local: looks again after a write that may have failed")
	expiresTTL      = tracepoint.New("local: a check fails because its TTL has passed")
	deregisters     = tracepoint.New("local: deregisters a service that was critical for too long")
	awaitsThreshold = tracepoint.New("local: a threshold holds a result back")
	failsSync       = tracepoint.New("local: a synchronization fails")
)
