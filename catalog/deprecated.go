package catalog

// Abandon is the former name of [State.WakeAll].
//
// Deprecated: Use [State.WakeAll].
func (s *State) Abandon() { s.WakeAll() }

// OpLocate is the former name of [OpUpdateCoordinates].
//
// Deprecated: Use [OpUpdateCoordinates].
const OpLocate = OpUpdateCoordinates

// KeptField is the former name of [PassthroughMetaPrefix].
//
// Deprecated: Use [PassthroughMetaPrefix].
const KeptField = PassthroughMetaPrefix
