package swim

// Descriptions formerly let the Pools in one process share member descriptions; see
// Config.Shared.
//
// Deprecated: It has no effect.
type Descriptions struct{}
