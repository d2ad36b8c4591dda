package localcatalog

import (
	"maps"
	"slices"

	"praetor/catalog"
)

// ServiceState is the current state of one of the agent's services.
type ServiceState struct {
	Service catalog.Service
	Source  Source
	Synced  bool // whether the catalog is known to match
}

// Services returns copies of the services, ordered by ID.
func (s *State) Services() []ServiceState {
	var out []ServiceState
	for _, id := range matchingKeys(s.services, func(svc *service) bool { return !svc.removed }) {
		svc := s.services[id]
		out = append(out, ServiceState{cloneService(svc.spec), svc.source, svc.synced})
	}
	return out
}

// CheckState is the current state of one of the agent's checks.
type CheckState struct {
	Check      catalog.Check
	Definition Check
	Synced     bool // whether the catalog is known to match
}

// Checks returns copies of the checks, ordered by ID.
func (s *State) Checks() []CheckState {
	var out []CheckState
	for _, id := range matchingKeys(s.checks, func(c *check) bool { return !c.removed }) {
		c := s.checks[id]
		out = append(out, CheckState{s.catalogCheck(c), c.def.clone(), c.synced})
	}
	return out
}

// ServicesVersion returns a number that changes whenever the result of Services
// changes, ignoring the Synced field.
func (s *State) ServicesVersion() uint64 { return s.servicesVersion }

// TakeRemovedChecks returns the IDs of checks that were removed since the last call and
// have not been added again. The caller should delete their stored definitions.
func (s *State) TakeRemovedChecks() []string {
	ids := slices.DeleteFunc(sortedKeys(s.removedChecks), func(id string) bool { return s.liveCheck(id) != nil })
	clear(s.removedChecks)
	return ids
}

// Health returns the worst status among the node's checks and, unless serviceID
// is "", those of the service. It returns "maintenance" if one of them is a
// maintenance check.
func (s *State) Health(serviceID string) string {
	worst := catalog.Passing
	for _, c := range s.healthChecks(serviceID) {
		switch {
		case c.removed:
		case c.def.Probe.Kind == KindMaintenance:
			return string(KindMaintenance)
		default:
			worst = WorseStatus(worst, c.status)
		}
	}
	return worst
}

// IsUp reports whether an instance is still registered with the same address and port, and
// is neither critical nor in maintenance.
func (s *State) IsUp(instance *catalog.Service) bool {
	svc, health := s.liveService(instance.ID), s.Health(instance.ID)
	unchanged := svc != nil && svc.spec.Address == instance.Address && svc.spec.Port == instance.Port
	return unchanged && (health == catalog.Passing || health == catalog.Warning)
}

// clone returns a copy of c that shares no mutable memory with it.
func (c Check) clone() Check {
	c.Probe.Args = slices.Clone(c.Probe.Args)
	c.Probe.Request.Header = maps.Clone(c.Probe.Request.Header)
	return c
}

// matchingKeys returns the sorted keys of the entries that satisfy match.
// Order-sensitive code in this package must use it, because map iteration order is
// random.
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
