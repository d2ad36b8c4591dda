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

// Asker is the former name of [QuerySource].
//
// Deprecated: Use [QuerySource].
type Asker = QuerySource

// Elsewhere is the former name of [RemoteDatacenters].
//
// Deprecated: Use [RemoteDatacenters].
type Elsewhere = RemoteDatacenters

// CountInstances is another name for [State.InstanceCount].
//
// Deprecated: Use [State.InstanceCount].
func (s *State) CountInstances(service string) int { return s.InstanceCount(service) }
