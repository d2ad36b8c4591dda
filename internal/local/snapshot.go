package local

import (
	"maps"
	"slices"

	"praetor/catalog"
)

// ServiceState is the present state of one service of this agent.
type ServiceState struct {
	Service catalog.Service
	Source  Source
	Synced  bool // the catalog holds the same, as far as this agent knows
}

// Services returns copies of the services, ordered by ID.
func (s *State) Services() []ServiceState {
	var out []ServiceState
	for _, id := range matchingKeys(s.services, func(svc *service) bool { return !svc.gone }) {
		svc := s.services[id]
		out = append(out, ServiceState{cloneService(svc.spec), svc.source, svc.synced})
	}
	return out
}

// CheckState is the present state of one check of this agent.
type CheckState struct {
	Check      catalog.Check
	Definition Check
	Synced     bool // the catalog holds the same, as far as this agent knows
}

// Checks returns copies of the checks, ordered by ID.
func (s *State) Checks() []CheckState {
	var out []CheckState
	for _, id := range matchingKeys(s.checks, func(c *check) bool { return !c.gone }) {
		c := s.checks[id]
		out = append(out, CheckState{s.catalogCheck(c), c.def.clone(), c.synced})
	}
	return out
}

// ServicesVersion returns a number that changes whenever the result of Services
// changes. Whether a service is synced does not count.
func (s *State) ServicesVersion() uint64 { return s.servicesVersion }

// RemovedChecks returns the IDs of the checks that were removed since its last
// call and have not been added again. The caller deletes the definitions that
// it keeps of them.
func (s *State) RemovedChecks() []string {
	var ids []string
	for id := range s.removed {
		if s.liveCheck(id) == nil {
			ids = append(ids, id)
		}
	}
	clear(s.removed)
	slices.Sort(ids)
	return ids
}

// Health returns the worst status among the node's checks and, unless serviceID
// is "", those of the service. It returns "maintenance" if one of them is a
// maintenance check.
func (s *State) Health(serviceID string) string {
	worst := catalog.Passing
	for _, c := range s.healthChecks(serviceID) {
		switch {
		case c.gone:
		case c.def.Probe.Kind == KindMaintenance:
			return string(KindMaintenance)
		default:
			worst = Worse(worst, c.status)
		}
	}
	return worst
}

// clone returns a copy that shares no memory that can be changed.
func (c Check) clone() Check {
	c.Probe.Args = slices.Clone(c.Probe.Args)
	c.Probe.Request.Header = maps.Clone(c.Probe.Request.Header)
	return c
}

// matchingKeys returns the keys of the entries that match, sorted. Code in this
// package that depends on an order must use it, because Go walks a map in
// random order.
func matchingKeys[V any](m map[string]V, match func(V) bool) []string {
	var keys []string
	for k, v := range m {
		if match(v) {
			keys = append(keys, k)
		}
	}
	slices.Sort(keys)
	return keys
}
