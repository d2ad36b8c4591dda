package check

// BoundCalm is the former name of [BoundStable].
//
// Deprecated: Use [BoundStable].
const BoundCalm = BoundStable

// BoundFound is the former name of [BoundRediscovery].
//
// Deprecated: Use [BoundRediscovery].
const BoundFound = BoundRediscovery
