package catalog

import (
	"math"
	"math/rand/v2"
	"slices"
	"strings"

	"praetor/internal/lib/radix"
)

// Health is a requirement on the checks of an instance.
type Health uint8

// The requirements, from weakest to strictest.
const (
	AnyHealth   Health = iota
	NotCritical        // no check is critical
	AllPassing         // every check is passing
)

// trees returns how many trees of the instances view, starting with passingTree, meet
// the requirement.
func (h Health) trees() int { return healthTrees - int(min(h, AllPassing)) }

// A MetaEntry is one key and value of a node's metadata.
type MetaEntry struct{ Key, Value string }

// HasMeta reports whether the node's metadata contains all the entries.
func (n *Node) HasMeta(entries []MetaEntry) bool {
	for _, e := range entries {
		if value, ok := n.Meta[e.Key]; !ok || value != e.Value {
			return false
		}
	}
	return true
}

// A Filter selects instances by properties that the catalog indexes. The zero Filter
// selects all instances.
type Filter struct {
	Health   Health
	Tags     []string    // required tags, ignoring case
	NodeMeta []MetaEntry // required node metadata
	IPv6     bool        // the instance or its node must have an address that looks like IPv6
}

// Matches reports whether i meets all of the filter's requirements.
func (f *Filter) Matches(i Instance) bool {
	for _, tag := range f.Tags {
		if !i.Service.hasTag(tag) {
			return false
		}
	}
	return i.tree() < f.Health.trees() && i.Node.HasMeta(f.NodeMeta) && (!f.IPv6 || i.mayHaveIPv6())
}

func (s *Service) hasTag(tag string) bool {
	return slices.ContainsFunc(s.Tags, func(t string) bool { return strings.EqualFold(t, tag) })
}

// Select is like Instances but returns only the instances that match f. Its cost depends
// on the number of instances that meet the most selective of f's requirements, not on
// the size of the service. The index and w cover the whole service.
func (s *State) Select(service string, f Filter, w *radix.Waiter) ([]Instance, uint64) {
	index := s.marks.index(topicInstances, foldName(service), w)
	c := s.candidatesFor(service, f, 0)
	return c.collect(f.Matches), index
}

// A Sample holds some or all of the instances that match a Filter.
type Sample struct {
	Instances []Instance
	// If Partial is true, Instances is a nonempty, uniformly random subset of the
	// matches, in random order. Otherwise, it includes every match, in any order.
	Partial bool
}

// Sample returns limit instances of a service, drawn uniformly from those that match f,
// or all of them if there are no more than that or limit is 0. It visits about as many
// instances as it returns, unless few instances meet all of f's requirements although
// many meet each one.
func (s *State) Sample(service string, f Filter, limit int, rng *rand.Rand) Sample {
	c := s.candidatesFor(service, f, limit)
	return c.sample(f.Matches, limit, rng)
}

// SampleOf is like State.Sample but draws from a list, which it does not modify. A list
// has no indexes, so the cost grows with the share of instances that do not match.
func SampleOf(list []Instance, f Filter, limit int, rng *rand.Rand) Sample {
	c := candidates{size: len(list), list: list}
	return c.sample(f.Matches, limit, rng)
}

// candidates is a set of instances that contains all matches of a filter and supports
// access by position. It is a range of the instances view, a range of the traits view,
// or a list.
type candidates struct {
	size int

	s      *State           // nil for a list
	prefix string           // of the keys in the instances view
	sizes  [healthTrees]int // number of candidates in each tree of the instances view
	trait  string           // if not empty, the traits view's key is trait + the instance's key

	list []Instance
}

// candidatesFor returns the smallest set of candidates that the views offer for f. limit
// is the number of matches to be drawn, or 0 for all.
func (s *State) candidatesFor(service string, f Filter, limit int) candidates {
	c := candidates{s: s, prefix: radix.KeyPrefix(foldName(service))}
	for tree := range f.Health.trees() {
		c.sizes[tree] = s.instances[tree].Count(c.prefix)
		c.size += c.sizes[tree]
	}
	consider := func(trait string) {
		trait = radix.KeyPrefix(trait)
		if n := s.traits.Count(trait + c.prefix); n < c.size {
			c.size, c.trait = n, trait
		}
	}
	for _, tag := range f.Tags {
		consider(foldTag(tag))
	}
	if f.IPv6 {
		consider(ipv6Trait)
	}
	// Listing the instances on n nodes takes n steps. Drawing until limit instances are
	// on those nodes takes about limit*size/n.
	if rows, n := s.rarestMeta(f.NodeMeta); n < c.size && (limit <= 0 || n*n/c.size < limit) {
		var list []Instance
		for _, node := range s.nodeMeta.All(rows, nil) {
			list = s.appendInstances(list, c.prefix+radix.KeyPrefix(node))
		}
		return candidates{size: len(list), list: list}
	}
	return c
}

// appendInstances appends the instances whose keys start with prefix, in no useful order.
func (s *State) appendInstances(list []Instance, prefix string) []Instance {
	for _, tree := range s.instances {
		for _, i := range tree.All(prefix, nil) {
			list = append(list, *i)
		}
	}
	return list
}

// at returns the candidate at a position from 0 to c.size-1.
func (c *candidates) at(pos int) Instance {
	switch {
	case c.s == nil:
		return c.list[pos]
	case c.trait != "":
		key, _ := c.s.traits.At(c.trait+c.prefix, pos)
		return *c.s.instances.get(key[len(c.trait):])
	}
	tree := 0
	for ; pos >= c.sizes[tree]; tree++ {
		pos -= c.sizes[tree]
	}
	_, i := c.s.instances[tree].At(c.prefix, pos)
	return *i
}

// collect returns the candidates for which keep returns true, sorted by node and ID.
func (c *candidates) collect(keep func(Instance) bool) []Instance {
	var found []Instance
	add := func(i Instance) {
		if keep(i) {
			if found == nil {
				found = make([]Instance, 0, c.size)
			}
			found = append(found, i)
		}
	}
	switch {
	case c.s == nil:
		for _, i := range c.list {
			add(i)
		}
	case c.trait != "":
		for key := range c.s.traits.All(c.trait+c.prefix, nil) {
			add(*c.s.instances.get(key[len(c.trait):]))
		}
		return found
	default:
		for tree, n := range c.sizes {
			if n == 0 {
				continue
			}
			for _, i := range c.s.instances[tree].All(c.prefix, nil) {
				add(*i)
			}
			if n == c.size {
				return found // a single tree is already in order
			}
		}
	}
	slices.SortFunc(found, compareInstances)
	return found
}

// sample draws up to limit of the candidates for which keep returns true. It performs
// the first steps of a Fisher-Yates shuffle of the positions. The array being shuffled
// is never built: moved holds the few elements that differ from their index.
func (c *candidates) sample(keep func(Instance) bool, limit int, rng *rand.Rand) Sample {
	if limit <= 0 || c.size <= limit {
		return Sample{Instances: c.collect(keep)}
	}
	found := make([]Instance, 0, limit)
	moved := map[int]int{}
	element := func(i int) int {
		if pos, ok := moved[i]; ok {
			return pos
		}
		return i
	}
	for i := range c.size {
		switch {
		case len(found) == limit:
			return Sample{found, true}
		case i > limit && i > c.size/scanRatio: // matches are rare, so a scan is cheaper than further draws
			found = c.collect(keep)
			shuffle(found, rng)
			return Sample{found[:min(limit, len(found))], len(found) > limit}
		}
		j := i + rng.IntN(c.size-i)
		if candidate := c.at(element(j)); keep(candidate) {
			found = append(found, candidate)
		}
		moved[j] = element(i)
	}
	return Sample{Instances: found}
}

// scanRatio is roughly how many candidates a scan visits in the time of one random draw.
const scanRatio = 16

// rarestMeta returns the prefix and the number of the nodeMeta view's rows for the entry
// that the fewest nodes have. Without entries, n is math.MaxInt.
func (s *State) rarestMeta(entries []MetaEntry) (prefix string, n int) {
	n = math.MaxInt
	for _, e := range entries {
		p := metaPrefix(e.Key, e.Value)
		if count := s.nodeMeta.Count(p); count < n {
			prefix, n = p, count
		}
	}
	return prefix, n
}

// NodesWithMeta is like Nodes but returns only the nodes that have all the entries.
func (s *State) NodesWithMeta(entries []MetaEntry, w *radix.Waiter) ([]*Node, uint64) {
	if len(entries) == 0 {
		return s.Nodes(w)
	}
	rows, _ := s.rarestMeta(entries)
	var nodes []*Node
	for _, node := range s.nodeMeta.All(rows, nil) {
		if n, _ := s.nodes.Get(node, nil); n.HasMeta(entries) {
			nodes = append(nodes, n)
		}
	}
	return nodes, s.marks.index(topicNodes, "", w)
}

// InstancesWithMeta is like AllInstances but returns only the instances whose nodes have
// all the entries.
func (s *State) InstancesWithMeta(entries []MetaEntry, w *radix.Waiter) ([]Instance, uint64) {
	// A removed service has no mark in live. The mark of the service list covers the
	// removal.
	index := s.marks.newestLive(topicInstances.key(""), s.marks.index(topicServices, "", w), w)
	var list []Instance
	if len(entries) == 0 {
		list = s.appendInstances(slices.Grow(list, s.services.Len()), "")
	} else {
		nodes, _ := s.NodesWithMeta(entries, nil)
		for _, n := range nodes {
			for key, svc := range s.services.All(radix.KeyPrefix(foldName(n.Node)), nil) {
				list = append(list, *s.instances.get(radix.Key(foldName(svc.Service), key)))
			}
		}
	}
	slices.SortFunc(list, compareInstances)
	return list, index
}

// ChecksWithMeta is like ChecksInState but returns only the checks whose nodes have all
// the entries. If there are entries, the index and w also cover all nodes.
func (s *State) ChecksWithMeta(status string, entries []MetaEntry, w *radix.Waiter) ([]*Check, uint64) {
	if len(entries) == 0 {
		return s.ChecksInState(status, w)
	}
	index := max(s.marks.index(topicStatus, status, w), s.marks.index(topicNodes, "", w))
	view, prefix := s.statuses, radix.KeyPrefix(status)
	if status == AnyState {
		view, prefix = s.checks, ""
	}
	if _, n := s.rarestMeta(entries); n >= view.Count(prefix) {
		return slices.DeleteFunc(values(view, prefix), func(c *Check) bool {
			node, _ := s.nodes.Get(foldName(c.Node), nil)
			return !node.HasMeta(entries)
		}), index
	}
	var checks []*Check
	nodes, _ := s.NodesWithMeta(entries, nil)
	for _, n := range nodes {
		checks = append(checks, values(view, prefix+radix.KeyPrefix(foldName(n.Node)))...)
	}
	return checks, index
}

// filter returns a Filter that matches at least the instances that the query selects.
func (s *ServiceQuery) filter() Filter {
	f := Filter{Health: NotCritical}
	switch {
	case len(s.IgnoreCheckIDs) > 0:
		f.Health = AnyHealth
	case s.OnlyPassing:
		f.Health = AllPassing
	}
	for _, tag := range s.Tags {
		if !strings.HasPrefix(tag, "!") {
			f.Tags = append(f.Tags, tag)
		}
	}
	for _, key := range sortedKeys(s.NodeMeta) {
		f.NodeMeta = append(f.NodeMeta, MetaEntry{key, s.NodeMeta[key]})
	}
	return f
}
