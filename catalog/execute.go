package catalog

import (
	"cmp"
	"math"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
)

// Values of ServiceQuery.Near that depend on who asks.
const (
	NearAgent = "_agent" // the agent that was asked
	NearIP    = "_ip"    // the node that has the client's address
)

// Asker describes the client that executes a query.
type Asker struct {
	Near string     // replaces the query's own Near, unless it is ""
	Node string     // the agent that was asked
	Addr netip.Addr // the client's address; the zero Addr means unknown
}

// Elsewhere lets a query reach other datacenters. The zero value knows none.
type Elsewhere struct {
	// Nearest are the names of the other datacenters, nearest first.
	Nearest []string
	// Incomplete says that there may be datacenters that Nearest lacks.
	Incomplete bool
	// Ask returns the instances that the query selects in another datacenter,
	// in any order. The query need not exist there, and does not fail over from
	// there.
	Ask func(datacenter string, q *Query) ([]Instance, error)
}

// Execution is the answer to a query.
type Execution struct {
	Instances  []Instance
	Sorted     bool   // by distance; otherwise the order is random
	Datacenter string // of the instances; "" means this one
	Failovers  int    // how many other datacenters were asked
	Silent     int    // how many of those did not answer, plus one if some are not known yet
}

// Execute answers a query that Resolve has returned. The answer has the
// instances of this datacenter that the query selects. If there are none, it
// has those of the first datacenter in the query's failover that has any.
// Unknown datacenters are skipped. A datacenter that fails counts as one
// without instances.
func (s *State) Execute(q *Query, client Asker, elsewhere Elsewhere, rng *rand.Rand) Execution {
	var e Execution
	all, _ := s.Instances(q.Service.Service, nil)
	for _, i := range all {
		if q.Service.Selects(i) {
			e.Instances = append(e.Instances, i)
		}
	}
	if len(e.Instances) > 0 {
		shuffle(e.Instances, rng)
		e.Instances, e.Sorted = SortNear(s, s.nearNode(q, client), e.Instances, func(i Instance) string { return i.Node.Node })
		return e
	}
	for _, dc := range q.Service.Failover.Order(elsewhere.Nearest) {
		e.Failovers++
		found, err := elsewhere.Ask(dc, q)
		if err == nil && len(found) > 0 {
			shuffle(found, rng) // coordinates of two datacenters cannot be compared
			e.Instances, e.Datacenter = found, dc
			return e
		}
		if err != nil {
			e.Silent++
		}
	}
	if f := q.Service.Failover; elsewhere.Incomplete && e.Failovers < f.NearestN+len(f.Datacenters)+len(f.Targets) {
		e.Silent++
	}
	return e
}

func shuffle(instances []Instance, rng *rand.Rand) {
	rng.Shuffle(len(instances), func(i, j int) { instances[i], instances[j] = instances[j], instances[i] })
}

// nearNode returns the node that the instances should be near to, or "".
func (s *State) nearNode(q *Query, client Asker) string {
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

// Order returns the datacenters to ask if this one has no instance, each of them
// once. nearest has the names of all others, nearest first; names that are not in
// it are left out.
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

// Selects reports whether the query selects an instance of its service. It
// checks health, tags and metadata.
func (s *ServiceQuery) Selects(i Instance) bool {
	for _, c := range i.Checks {
		healthy := c.Status == Passing || c.Status == Warning && !s.OnlyPassing
		if !healthy && !slices.Contains(s.IgnoreCheckIDs, c.CheckID) {
			return false
		}
	}
	for _, tag := range s.Tags {
		tag, negated := strings.CutPrefix(tag, "!")
		if slices.ContainsFunc(i.Service.Tags, func(t string) bool { return strings.EqualFold(t, tag) }) == negated {
			return false
		}
	}
	return containsAll(i.Node.Meta, s.NodeMeta) && containsAll(i.Service.Meta, s.ServiceMeta)
}

// containsAll reports whether m has every pair of part.
func containsAll(m, subset map[string]string) bool {
	// unordered: every pair must match, so the order does not matter.
	for k, v := range subset {
		if got, ok := m[k]; !ok || got != v {
			return false
		}
	}
	return true
}

// SortNear sorts a list by the estimated distance of its nodes from the node
// near, which itself comes first. Nodes without a coordinate come last, and
// nodes at the same distance keep their order. If near has no coordinate, the
// list stays as it is, and known is false. There is no way to wait for a
// change, because distances change all the time.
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
			all[i].distance = 0 // the estimate would be twice its own height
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
