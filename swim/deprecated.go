package swim

// Descriptions formerly let the Pools in one process share member descriptions; see
// Config.Shared.
//
// Deprecated: It has no effect.
type Descriptions struct{}

// Said is the former name of [Statement].
//
// Deprecated: Use [Statement].
type Said = Statement

// IsState is the former name of [IsPushPull].
//
// Deprecated: Use [IsPushPull].
func IsState(b []byte) bool { return IsPushPull(b) }
