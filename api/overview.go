package api

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"praetor/catalog"
	"praetor/internal/lib/radix"
	"praetor/internal/state"
)

// ServiceOverview summarizes a service for a list view. It has the fields that Consul's
// UI uses, which other programs also read.
type ServiceOverview struct {
	Name           string
	Datacenter     string
	Kind           string
	Tags           []string // tags of all instances
	Nodes          []string // nodes that run an instance
	InstanceCount  int
	ChecksPassing  int // counts include the checks of the instances' nodes
	ChecksWarning  int
	ChecksCritical int

	// InstancesWarning and InstancesCritical count instances by their worst check
	// status. Consul does not have these fields.
	InstancesWarning  int
	InstancesCritical int

	// MetaPairs lists the metadata of all instances as "key=value", for searching.
	// Consul does not have this field.
	MetaPairs []string `json:",omitempty"`
}

// NodeOverview summarizes a node for a list view.
type NodeOverview struct {
	Node
	InstanceCount  int
	ChecksPassing  int // counts include the checks of the node's services
	ChecksWarning  int
	ChecksCritical int
}

// GossipMember is one agent's view of a gossip member.
type GossipMember struct {
	Name        string
	State       string // "alive", "suspect", "dead" or "left"
	Incarnation uint64 // increases each time the member refutes a suspicion
	Server      bool
}

// overviewRoutes returns the routes for the web UI. The first two summarize data that
// other endpoints list in full, and also exist in Consul.
func (a *API) overviewRoutes() []route {
	return []route{
		{path: "/v1/internal/ui/services", audience: anyone,
			methods: get("filter", perInstanceRead, a.serviceOverview)},
		{path: "/v1/internal/ui/nodes", audience: anyone, methods: get("filter", perInstanceRead, a.nodeOverview)},
		{path: "/v1/internal/ui/gossip", audience: anyone, local: true, crossDC: true,
			methods: get("", perNodeRead, a.gossipOverview)},
	}
}

// serviceOverview summarizes the instances that match ?filter, which uses the fields of
// /v1/health/service/. Services without a matching instance are omitted.
func (a *API) serviceOverview(c *call) (any, error) {
	matches, err := parseFilter(c, entryFields)
	if err != nil {
		return nil, err
	}
	return a.read(c, func(v *state.View, w *radix.Waiter) (any, uint64) {
		list, index := v.Catalog.AllInstances(w)
		byName := map[string]*ServiceOverview{}
		for _, i := range filterByACL(c, list, c.caller.MayReadInstance) {
			if !matches(i) {
				continue
			}
			s := byName[i.Service.Service]
			if s == nil {
				s = &ServiceOverview{Name: i.Service.Service, Datacenter: a.cfg.Datacenter, Kind: i.Service.Kind}
				byName[s.Name] = s
			}
			s.InstanceCount++
			s.Tags = append(s.Tags, i.Service.Tags...)
			s.Nodes = append(s.Nodes, i.Node.Node)
			for key, value := range i.Service.Meta {
				s.MetaPairs = append(s.MetaPairs, key+"="+value)
			}
			prevWarning, prevCritical := s.ChecksWarning, s.ChecksCritical
			for _, check := range i.Checks {
				countCheck(check, &s.ChecksPassing, &s.ChecksWarning, &s.ChecksCritical)
			}
			switch {
			case s.ChecksCritical > prevCritical:
				s.InstancesCritical++
			case s.ChecksWarning > prevWarning:
				s.InstancesWarning++
			}
		}
		return mapSlice(slices.Sorted(maps.Keys(byName)), func(name string) ServiceOverview {
			s := *byName[name]
			slices.Sort(s.Tags)
			slices.Sort(s.Nodes)
			slices.Sort(s.MetaPairs)
			s.MetaPairs = slices.Compact(s.MetaPairs)
			s.Tags, s.Nodes = orEmpty(slices.Compact(s.Tags)), slices.Compact(s.Nodes)
			return s
		}), index
	})
}

// nodeOverview summarizes the nodes that match ?filter, which uses the fields of
// /v1/catalog/nodes.
func (a *API) nodeOverview(c *call) (any, error) {
	matches, err := parseFilter(c, nodeFields)
	if err != nil {
		return nil, err
	}
	return a.read(c, func(v *state.View, w *radix.Waiter) (any, uint64) {
		all, index := v.Catalog.Nodes(w)
		nodes := filterSlice(filterByACL(c, all, c.caller.MayReadNode), matches)
		instances, instancesIndex := v.Catalog.AllInstances(w)
		checks, checksIndex := v.Catalog.ChecksInState(catalog.AnyState, w)
		byName := make(map[string]*NodeOverview, len(nodes))
		list := mapSlice(nodes, func(n *catalog.Node) *NodeOverview {
			o := &NodeOverview{Node: toAPINode(n)}
			byName[n.Node] = o
			return o
		})
		for _, i := range filterByACL(c, instances, c.caller.MayReadInstance) {
			if o := byName[i.Node.Node]; o != nil {
				o.InstanceCount++
			}
		}
		for _, check := range filterByACL(c, checks, c.caller.MayReadCheck) {
			if o := byName[check.Node]; o != nil {
				countCheck(check, &o.ChecksPassing, &o.ChecksWarning, &o.ChecksCritical)
			}
		}
		return list, max(index, instancesIndex, checksIndex)
	})
}

// failingFilter is the filter with which the web UI of earlier releases watches
// /v1/health/state/any from every page.
const failingFilter = `Status != "passing"`

// failingChecks returns the checks that match failingFilter, without visiting or
// watching the passing ones.
func failingChecks(s *catalog.State, _ string, w *radix.Waiter) ([]*catalog.Check, uint64) {
	warning, warningIndex := s.ChecksInState(catalog.Warning, w)
	critical, criticalIndex := s.ChecksInState(catalog.Critical, w)
	checks := slices.Concat(warning, critical)
	slices.SortFunc(checks, func(a, b *catalog.Check) int {
		return cmp.Or(cmp.Compare(strings.ToLower(a.Node), strings.ToLower(b.Node)), cmp.Compare(a.CheckID, b.CheckID))
	})
	return checks, max(warningIndex, criticalIndex)
}

// countCheck increments the counter for the check's status.
func countCheck(check *catalog.Check, passing, warning, critical *int) {
	switch check.Status {
	case catalog.Passing:
		*passing++
	case catalog.Warning:
		*warning++
	default:
		*critical++
	}
}

func (a *API) gossipOverview(c *call) (any, error) {
	return filterSlice(a.cfg.Gossip(c.r.Context()), func(m GossipMember) bool {
		return c.recordFiltered(c.canReadNode(m.Name))
	}), nil
}
