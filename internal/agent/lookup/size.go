package lookup

import (
	"praetor/catalog"
	"praetor/internal/lib/cache"
)

// cacheLimits bounds the cache. The limits on entries and bytes apply to each group.
var cacheLimits = cache.Limits{Entries: 4096, Bytes: 16 << 20, Watches: 512}

// Results are evicted in groups, so that made-up names cannot displace useful ones.
// Neither can a scan of addresses, or of the unlimited names that match a query template.
const (
	groupEmpty = iota
	groupServices
	groupNodes // by name or by address
	groupQueries
)

// result returns a in the form in which it is cached under s.
func (a Answer) result(s Subject) cache.Result[Answer] {
	r := cache.Result[Answer]{Value: a, Index: a.Index, Staleness: a.Age, Size: entrySize + len(s.Name) + a.size()}
	switch {
	case a.isEmpty():
		r.Group = groupEmpty
	case s.Kind == Query:
		r.Group = groupQueries
	case s.Kind == Node || s.Kind == Address:
		r.Group = groupNodes
	default:
		r.Group = groupServices
	}
	return r
}

// Estimated bytes of memory, not counting the contents of strings.
const (
	entrySize  = 800
	rowSize    = 256 // a node, service or check
	mapSize    = 320
	stringSize = 16
	memberSize = 64 // an instance in a subset
)

// size estimates the memory that a refers to, in bytes.
func (a Answer) size() int {
	n := instancesSize(a.Instances) + nodeSize(a.Node) +
		stringsSize(a.Owners.Services...) + stringsSize(a.Datacenters...)
	for _, members := range a.subsets {
		n += memberSize * (1 + len(members))
	}
	for _, node := range a.Owners.Nodes {
		n += nodeSize(node)
	}
	if a.Query != nil {
		n += instancesSize(a.Query.Execution.Instances)
	}
	return n
}

func instancesSize(instances []catalog.Instance) (n int) {
	for _, i := range instances {
		s := i.Service
		n += nodeSize(i.Node) + rowSize + len(s.ID) + len(s.Service) + len(s.Address) +
			stringsSize(s.Tags...) + pairsSize(s.Meta)
		for name, a := range s.TaggedAddresses {
			n += mapSize/2 + stringsSize(name, a.Address)
		}
		for _, c := range i.Checks {
			n += rowSize + len(c.Node) + len(c.CheckID) + len(c.Name) + len(c.Notes) +
				len(c.Output) + len(c.Definition) +
				len(c.ServiceID) + len(c.ServiceName) + stringsSize(c.ServiceTags...)
		}
	}
	return n
}

func nodeSize(n *catalog.Node) int {
	if n == nil {
		return 0
	}
	return rowSize + len(n.Node) + len(n.Address) + pairsSize(n.TaggedAddresses) + pairsSize(n.Meta)
}

func pairsSize(m map[string]string) int {
	if len(m) == 0 {
		return 0
	}
	n := mapSize
	for k, v := range m {
		n += stringsSize(k, v)
	}
	return n
}

func stringsSize(list ...string) (n int) {
	for _, s := range list {
		n += stringSize + len(s)
	}
	return n
}
