package catalog

import "praetor/internal/lib/tracepoint"

// Tracepoints for rare branches. The tests must hit each one; see package tracepoint.
var (
	renamesNode     = tracepoint.New("catalog: renames a node")
	keepsNode       = tracepoint.New("catalog: registers a service without updating its node")
	keepsService    = tracepoint.New("catalog: skips registering an unchanged service")
	keepsCheck      = tracepoint.New("catalog: skips registering an unchanged check")
	removesCheck    = tracepoint.New("catalog: removes a check together with its service")
	replacesService = tracepoint.New("catalog: replaces a service")
)
