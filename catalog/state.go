package catalog

import (
	"hash/fnv"
	"iter"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"

	"praetor/internal/lib/radix"
)

// State is the entire catalog as of some log entry. It is immutable: any number of
// goroutines can read it without locks while a Txn builds the next State. Create the
// initial State with New or Load. Values returned by its methods are shared and must
// not be modified.
//
// Each read returns a result and the result's index. The index increases when the
// result changes and never decreases. It is 0 if the result has always been empty. If
// the Waiter is not nil, it fires when the result changes, and on no other write.
type State struct {
	tables
	views
	marks marks

	hash atomic.Uint64 // cached result of Hash; 0 if not yet computed
}

// tables holds the registered data. Node names in keys are folded to lower case.
type tables struct {
	nodes    radix.Tree[*Node]    // node
	services radix.Tree[*Service] // node, service ID
	checks   radix.Tree[*Check]   // node, check ID

	coordinates radix.Tree[*Coordinate] // node
	queries     radix.Tree[*Query]      // folded ID
}

// views holds secondary indexes for reads that would be slow on the tables. They are
// derived entirely from the tables.
type views struct {
	ids             radix.Tree[string]   // folded node ID -> node
	addresses       radix.Tree[string]   // address, node -> node
	reverseServices radix.Tree[string]   // address, node, service ID -> service name
	reverseNodes    radix.Tree[string]   // LAN or WAN address, node -> node
	nodeMeta        radix.Tree[string]   // metadata key and value, node -> node; see metaPrefix
	instances       instanceTrees        // folded service name, node, service ID
	traits          radix.Tree[struct{}] // folded tag or ipv6Trait, key in instances
	counts          radix.Tree[int]      // see counter
	tags            radix.Tree[int]      // service name, tag -> number of instances; see tagKey
	statuses        radix.Tree[*Check]   // status, node, check ID
	checksByService radix.Tree[*Check]   // node, service ID ("" for the node's own checks), check ID

	names            radix.Tree[string]    // folded query name -> folded ID
	templates        radix.Tree[*template] // folded query name; templates only
	queriesBySession radix.Tree[string]    // session, folded query ID -> folded ID
}

// New returns an empty catalog.
func New() *State {
	return &State{
		tables: tables{
			nodes:       radix.New[*Node](),
			services:    radix.New[*Service](),
			checks:      radix.New[*Check](),
			coordinates: radix.New[*Coordinate](),
			queries:     radix.New[*Query](),
		},
		views: views{
			ids:              radix.New[string](),
			addresses:        radix.New[string](),
			reverseServices:  radix.New[string](),
			reverseNodes:     radix.New[string](),
			nodeMeta:         radix.New[string](),
			instances:        instanceTrees{radix.New[*Instance](), radix.New[*Instance](), radix.New[*Instance]()},
			traits:           radix.New[struct{}](),
			counts:           radix.New[int](),
			tags:             radix.New[int](),
			statuses:         radix.New[*Check](),
			checksByService:  radix.New[*Check](),
			names:            radix.New[string](),
			templates:        radix.New[*template](),
			queriesBySession: radix.New[string](),
		},
		marks: marks{live: radix.New[uint64](), tombs: radix.New[uint64]()},
	}
}

// Nodes returns all nodes, sorted by name.
func (s *State) Nodes(w *radix.Waiter) ([]*Node, uint64) {
	index := s.marks.index(topicNodes, "", w)
	return values(s.nodes, ""), index
}

// Node returns the node with the given name, or nil if there is none. The name is
// case-insensitive.
func (s *State) Node(name string, w *radix.Waiter) (*Node, uint64) {
	index := s.marks.index(topicNode, foldName(name), w)
	n, _ := s.nodes.Get(foldName(name), nil)
	return n, index
}

// NodeByID returns the node with the given ID, or nil if there is none. The ID is
// case-insensitive.
func (s *State) NodeByID(id string, w *radix.Waiter) (*Node, uint64) {
	index := s.marks.index(topicNodeID, foldName(id), w)
	if node, ok := s.ids.Get(foldName(id), nil); ok {
		n, _ := s.nodes.Get(node, nil)
		return n, index
	}
	return nil, index
}

// minIDPrefix is the length of the shortest prefix that NodeByIDPrefix accepts,
// in bytes. Consul has the same limit.
const minIDPrefix = 2

// NodeByIDPrefix returns the node whose ID begins with prefix, ignoring case.
// It returns nil if there is no such node, or more than one.
func (s *State) NodeByIDPrefix(prefix string, w *radix.Waiter) (*Node, uint64) {
	if len(prefix) < minIDPrefix {
		return nil, 0
	}
	index := s.marks.indexUnder(topicNodeID, foldName(prefix), w)
	if s.ids.Count(foldName(prefix)) != 1 {
		return nil, index
	}
	_, node := s.ids.At(foldName(prefix), 0)
	n, _ := s.nodes.Get(node, nil)
	return n, index
}

// NodesByAddress returns the nodes that are registered with this IP address,
// sorted by name.
func (s *State) NodesByAddress(addr netip.Addr, w *radix.Waiter) ([]*Node, uint64) {
	address := canonicalIP(addr.String())
	index := s.marks.index(topicAddress, address, w)
	return s.nodesAt(s.addresses, address), index
}

// NodesByLANAddress is like NodesByAddress, but also matches the tagged addresses
// lan_ipv4 and lan_ipv6. It serves reverse DNS lookups and does not support blocking
// queries.
func (s *State) NodesByLANAddress(addr netip.Addr) []*Node {
	return s.nodesAt(s.reverseNodes, canonicalIP(addr.String()))
}

// ServicesByAddress returns the sorted names of the services that have an instance with
// addr as its own address, lan_ipv4 or lan_ipv6. It serves reverse DNS lookups and does
// not support blocking queries.
func (s *State) ServicesByAddress(addr netip.Addr) []string {
	return s.servicesAt(canonicalIP(addr.String()))
}

// InstancesByAddress yields the instances whose services ServicesByAddress returns.
func (s *State) InstancesByAddress(addr netip.Addr) iter.Seq[Instance] {
	prefix := radix.KeyPrefix(canonicalIP(addr.String()))
	return func(yield func(Instance) bool) {
		for key, name := range s.reverseServices.All(prefix, nil) {
			if !yield(*s.instances.get(radix.Key(foldName(name), key[len(prefix):]))) {
				return
			}
		}
	}
}

// ByWANAddress returns the nodes and the sorted service names that have addr as their
// wan, wan_ipv4 or wan_ipv6 address but not as a LAN address.
func (s *State) ByWANAddress(addr netip.Addr) (nodes []*Node, services []string) {
	address := wanPrefix + canonicalIP(addr.String())
	return s.nodesAt(s.reverseNodes, address), s.servicesAt(address)
}

// nodesAt returns the nodes that a view lists under an address.
func (s *State) nodesAt(view radix.Tree[string], address string) (nodes []*Node) {
	for _, node := range view.All(radix.KeyPrefix(address), nil) {
		n, _ := s.nodes.Get(node, nil)
		nodes = append(nodes, n)
	}
	return nodes
}

// servicesAt returns the sorted names that reverseServices lists under an address.
func (s *State) servicesAt(address string) []string {
	names := values(s.reverseServices, radix.KeyPrefix(address))
	slices.Sort(names)
	return slices.Compact(names)
}

// NodeServices returns a node and its services, sorted by ID. If there is no
// node with this name, it returns nil.
func (s *State) NodeServices(node string, w *radix.Waiter) (*Node, []*Service, uint64) {
	index := s.marks.index(topicNodeServices, foldName(node), w)
	n, _ := s.nodes.Get(foldName(node), nil)
	return n, values(s.services, radix.KeyPrefix(foldName(node))), index
}

// Services returns a map from each service name to the sorted tags of all its
// instances.
func (s *State) Services(w *radix.Waiter) (map[string][]string, uint64) {
	index := s.marks.index(topicServices, "", w)
	services := map[string][]string{}
	for key := range s.tags.All("", nil) {
		if name, tag, ok := splitTagKey(key); ok {
			services[name] = append(services[name], tag)
		} else {
			services[name] = []string{}
		}
	}
	return services, index
}

// Instances returns the instances of a service, sorted by node and ID. The service name
// is case-insensitive.
func (s *State) Instances(service string, w *radix.Waiter) ([]Instance, uint64) {
	return s.Select(service, Filter{}, w)
}

// AllInstances returns the instances of all services, sorted by service, node
// and ID.
func (s *State) AllInstances(w *radix.Waiter) ([]Instance, uint64) {
	return s.InstancesWithMeta(nil, w)
}

// UnhealthyInstances yields the instances of a service that have a warning or critical
// check, without visiting the others. If service is empty, it covers all services.
func (s *State) UnhealthyInstances(service string) iter.Seq[Instance] {
	prefix := ""
	if service != "" {
		prefix = radix.KeyPrefix(foldName(service))
	}
	return func(yield func(Instance) bool) {
		for _, tree := range s.instances[warningTree:] {
			for _, i := range tree.All(prefix, nil) {
				if !yield(*i) {
					return
				}
			}
		}
	}
}

// NodeChecks returns all checks on a node, including those of its services,
// sorted by ID.
func (s *State) NodeChecks(node string, w *radix.Waiter) ([]*Check, uint64) {
	index := s.marks.index(topicNodeChecks, foldName(node), w)
	return values(s.checks, radix.KeyPrefix(foldName(node))), index
}

// Check returns a node's check with the given ID, or nil if there is none. The node
// name is case-insensitive. Check does not support blocking queries.
func (s *State) Check(node, id string) *Check {
	c, _ := s.checks.Get(radix.Key(foldName(node), id), nil)
	return c
}

// ServiceChecks returns the checks of a service's instances, excluding node checks,
// sorted by node, service ID and check ID.
func (s *State) ServiceChecks(service string, w *radix.Waiter) ([]*Check, uint64) {
	index := s.marks.index(topicServiceChecks, foldName(service), w)
	if _, ok := s.counts.Get(checksCounts+foldName(service), nil); !ok {
		return nil, index
	}
	var checks []*Check
	instances, _ := s.Instances(service, nil)
	for _, i := range instances {
		for _, c := range i.Checks {
			if c.ServiceID != "" {
				checks = append(checks, c)
			}
		}
	}
	return checks, index
}

// ChecksInState returns the checks with the status Passing, Warning or
// Critical, or all checks for AnyState. They are sorted by node and check ID.
func (s *State) ChecksInState(status string, w *radix.Waiter) ([]*Check, uint64) {
	index := s.marks.index(topicStatus, status, w)
	if status == AnyState {
		return values(s.checks, ""), index
	}
	return values(s.statuses, radix.KeyPrefix(status)), index
}

// values returns the values of the rows whose keys begin with prefix.
func values[V any](t radix.Tree[V], prefix string) []V {
	var all []V
	for _, v := range t.All(prefix, nil) {
		all = append(all, v)
	}
	return all
}

// Hash returns a digest of the whole state. Replicas that applied the same log
// have the same digest. The first call takes time proportional to the size of
// the state.
func (s *State) Hash() uint64 {
	if sum := s.hash.Load(); sum != 0 {
		return sum
	}
	h := fnv.New64a()
	s.write(h)
	s.hash.Store(h.Sum64())
	return h.Sum64()
}

// foldName converts a name to lower case for case-insensitive comparison.
func foldName(name string) string { return strings.ToLower(name) }

// canonicalIP returns the form in which an IP address is indexed. It returns "" if s is
// not an IP address, for example if it is a host name.
func canonicalIP(s string) string {
	addr, err := netip.ParseAddr(s)
	if err != nil {
		return ""
	}
	return addr.Unmap().WithZone("").String()
}

// Usage holds counts of the catalog's contents.
type Usage struct {
	Nodes     int
	Services  int            // distinct names
	Instances int            // across all services
	Kinds     map[string]int // instances by kind; "" is a typical service
	Servers   int            // instances of ServersService
}

// ServersService is the service name under which the servers are registered.
const ServersService = "consul"

// InstanceCount returns the number of instances of a service without visiting them. The
// service name is case-insensitive.
func (s *State) InstanceCount(service string) int { return s.instances.count(foldName(service)) }

// Usage counts the catalog's contents without visiting them.
func (s *State) Usage() Usage {
	u := Usage{
		Nodes: s.nodes.Len(), Instances: s.services.Len(), Kinds: map[string]int{},
		Services: s.marks.live.Count(topicInstances.key("")), // every service with an instance has a live mark
		Servers:  s.instances.count(ServersService),
	}
	typical := u.Instances
	for key, n := range s.counts.All(kindCounts, nil) {
		u.Kinds[key[len(kindCounts):]] = n
		typical -= n
	}
	if typical > 0 {
		u.Kinds[""] = typical
	}
	return u
}
