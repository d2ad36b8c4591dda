package catalog

import (
	"cmp"
	"math"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
)

// Values of ServiceQuery.Near that depend on the client.
const (
	NearAgent = "_agent" // the agent that received the request
	NearIP    = "_ip"    // the node that has the client's address
)

// QuerySource describes the client that executes a query.
type QuerySource struct {
	Near string     // overrides the query's Near if not empty
	Node string     // the agent that received the request
	Addr netip.Addr // the client's address; the zero Addr means unknown

	// Limit, if positive, is the number of local instances that the client needs. The
	// result may then omit the others; see Execution.Partial.
	Limit int
	// IPv6 restricts the result to local instances that match Filter.IPv6, and disables
	// failover. It continues a partial result that had too few IPv6 addresses.
	IPv6 bool
}

// RemoteDatacenters lists the remote datacenters to which a query can fail over, and provides a
// function to query them. The zero value lists none.
type RemoteDatacenters struct {
	// Nearest lists the names of the other datacenters, nearest first.
	Nearest []string
	// Incomplete indicates that Nearest may be missing some datacenters.
	Incomplete bool
	// Ask queries a remote datacenter and returns the instances that q selects there,
	// in any order. The query need not be stored in that datacenter, and does not fail
	// over any further.
	Ask func(datacenter string, q *Query) ([]Instance, error)
}

// Execution is the result of executing a query.
type Execution struct {
	Instances  []Instance
	Sorted     bool   // whether sorted by distance; if not, the order is random
	Partial    bool   `json:",omitempty"` // whether QuerySource.Limit may have left out matching instances
	Datacenter string // datacenter of the instances; "" means the local one
	Failovers  int    // number of other datacenters queried
	Silent     int    // number of those that did not respond, plus one if RemoteDatacenters.Incomplete may hide more
}

// Execute runs a query returned by Resolve. The result contains the matching instances
// in this datacenter or, if there are none, those of the first failover datacenter that
// has any. Unknown datacenters are skipped. A datacenter that fails is treated as
// having no instances.
func (s *State) Execute(q *Query, client QuerySource, remote RemoteDatacenters, rng *rand.Rand) Execution {
	e := s.executeLocally(q, client, rng)
	if len(e.Instances) > 0 || client.IPv6 {
		return e
	}
	for _, dc := range q.Service.Failover.Order(remote.Nearest) {
		e.Failovers++
		found, err := remote.Ask(dc, q)
		if err == nil && len(found) > 0 {
			shuffle(found, rng) // coordinates are not comparable across datacenters
			e.Instances, e.Datacenter = found, dc
			return e
		}
		if err != nil {
			e.Silent++
		}
	}
	// An incomplete list may lack a datacenter that the query would otherwise have
	// tried.
	if f := q.Service.Failover; remote.Incomplete && e.Failovers < f.NearestN+len(f.Datacenters)+len(f.Targets) {
		e.Silent++
	}
	return e
}

// executeLocally returns the instances that q selects in this datacenter.
func (s *State) executeLocally(q *Query, client QuerySource, rng *rand.Rand) (e Execution) {
	f, limit, near := q.Service.filter(), client.Limit, s.nearNode(q, client)
	f.IPv6 = client.IPv6
	if from, _ := s.Coordinate(near, nil); from != nil {
		limit = 0 // finding the nearest instances takes the distances of all
	}
	c := s.candidatesFor(q.Service.Service, f, limit)
	found := c.sample(func(i Instance) bool { return q.Service.Selects(i) && (!f.IPv6 || i.mayHaveIPv6()) }, limit, rng)
	if len(found.Instances) == 0 {
		return e
	}
	shuffle(found.Instances, rng)
	e.Instances, e.Sorted = SortNear(s, near, found.Instances, func(i Instance) string { return i.Node.Node })
	e.Partial = found.Partial
	if client.Limit > 0 && len(e.Instances) > client.Limit {
		e.Instances, e.Partial = e.Instances[:client.Limit], true
	}
	return e
}

func shuffle(instances []Instance, rng *rand.Rand) {
	rng.Shuffle(len(instances), func(i, j int) { instances[i], instances[j] = instances[j], instances[i] })
}

// nearNode returns the node from which distances are measured when sorting instances,
// or "" if there is none.
func (s *State) nearNode(q *Query, client QuerySource) string {
	switch near := cmp.Or(client.Near, q.Service.Near); near {
	case NearAgent:
		return client.Node
	case NearIP:
		nodes, _ := s.NodesByAddress(client.Addr, nil)
		if len(nodes) == 0 {
			return ""
		}
		return nodes[0].Node
	default:
		return near
	}
}

// Order returns the datacenters to query, without duplicates, when the local one has no
// matching instance. nearest lists all other datacenters, nearest first; names that are
// not in it are omitted.
func (f *QueryFailover) Order(nearest []string) []string {
	candidates := slices.Clone(nearest[:min(f.NearestN, len(nearest))])
	candidates = append(candidates, f.Datacenters...)
	for _, t := range f.Targets {
		if t.Peer == "" {
			candidates = append(candidates, t.Datacenter)
		}
	}
	var order []string
	for _, dc := range candidates {
		i := slices.IndexFunc(nearest, func(n string) bool { return strings.EqualFold(n, dc) })
		if i >= 0 && !slices.Contains(order, nearest[i]) {
			order = append(order, nearest[i])
		}
	}
	return order
}

// Selects reports whether an instance of the query's service passes its health, tag and
// metadata filters.
func (s *ServiceQuery) Selects(i Instance) bool {
	for _, c := range i.Checks {
		healthy := c.Status == Passing || c.Status == Warning && !s.OnlyPassing
		if !healthy && !slices.Contains(s.IgnoreCheckIDs, c.CheckID) {
			return false
		}
	}
	for _, tag := range s.Tags {
		tag, negated := strings.CutPrefix(tag, "!")
		// Reject the instance if it lacks a required tag or has an excluded one.
		if i.Service.hasTag(tag) == negated {
			return false
		}
	}
	return containsAll(i.Node.Meta, s.NodeMeta) && containsAll(i.Service.Meta, s.ServiceMeta)
}

// containsAll reports whether m contains every entry of subset.
func containsAll(m, subset map[string]string) bool {
	// unordered: every entry must match, so the order does not matter.
	for k, v := range subset {
		if got, ok := m[k]; !ok || got != v {
			return false
		}
	}
	return true
}

// SortNear sorts list by the estimated distance of each element's node from the node
// named near. Elements on that node come first, elements on nodes without a coordinate
// come last, and ties keep their order. If near has no coordinate, SortNear returns
// list unchanged and known is false. It does not support blocking queries, because
// distances change constantly.
func SortNear[T any](s *State, near string, list []T, node func(T) string) (sorted []T, known bool) {
	from, _ := s.Coordinate(near, nil)
	if from == nil {
		return list, false
	}
	type withDistance struct {
		value    T
		distance float64
	}
	all := make([]withDistance, len(list))
	for i, value := range list {
		all[i] = withDistance{value, math.Inf(1)}
		name := node(value)
		switch to, _ := s.Coordinate(name, nil); {
		case name == from.Node:
			all[i].distance = 0 // DistanceTo is nonzero even from a node to itself
		case to != nil:
			all[i].distance = from.Coord.DistanceTo(to.Coord).Seconds()
		}
	}
	slices.SortStableFunc(all, func(a, b withDistance) int { return cmp.Compare(a.distance, b.distance) })
	sorted = make([]T, len(all))
	for i, p := range all {
		sorted[i] = p.value
	}
	return sorted, true
}
