package catalog

import "praetor/internal/lib/tracepoint"

// Rare branches. The tests must reach each of them; see package steps.
var (
	renamesNode     = tracepoint.New("catalog: renames a node")
	keepsNode       = tracepoint.New("catalog: registers a service and leaves its node as it is")
	keepsService    = tracepoint.New("catalog: a registration changes no service")
	keepsCheck      = tracepoint.New("catalog: a registration changes no check")
	removesCheck    = tracepoint.New("catalog: removes a check together with its service")
	replacesService = tracepoint.New("catalog: replaces a service")
)
