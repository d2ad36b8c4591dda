package catalog

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
)

// referenceCatalog is a reference implementation of the catalog that uses maps keyed by
// name and scans everything for each read. It shares only validation and content
// comparison with the real implementation.
type referenceCatalog struct {
	nodes   map[string]*referenceNode // by name in lower case
	queries map[string]Query          // by ID in lower case
}

type referenceNode struct {
	Node
	services map[string]Service
	checks   map[string]Check
	coord    *Coordinate
}

func (n *referenceCatalog) apply(index uint64, c Command) bool {
	switch c.Op {
	case OpRegister:
		return n.register(index, c.Registration.Normalize())
	case OpDeregister:
		n.deregister(c.Deregistration)
	case OpUpdateCoordinates:
		return n.updateCoordinates(c.Coordinates)
	case OpCreateQuery, OpUpdateQuery:
		return n.setQuery(index, c.Op, *c.Query)
	case OpDeleteQuery:
		_, exists := n.queries[strings.ToLower(c.QueryID)]
		delete(n.queries, strings.ToLower(c.QueryID))
		return exists
	}
	return true
}

func (n *referenceCatalog) updateCoordinates(list []Coordinate) (updated bool) {
	for _, c := range list {
		if node := n.nodes[strings.ToLower(c.Node)]; node != nil {
			node.coord = &Coordinate{node.Node.Node, c.Coord}
			updated = true
		}
	}
	return updated
}

func (n *referenceCatalog) deregister(d Deregistration) {
	node := n.nodes[strings.ToLower(d.Node)]
	switch {
	case node == nil:
	case d.ServiceID != "":
		delete(node.services, d.ServiceID)
		maps.DeleteFunc(node.checks, func(_ string, c Check) bool { return c.ServiceID == d.ServiceID })
	case d.CheckID != "":
		delete(node.checks, d.CheckID)
	default:
		delete(n.nodes, strings.ToLower(d.Node))
	}
}

func (n *referenceCatalog) register(index uint64, r Registration) bool {
	name := strings.ToLower(r.Node.Node)
	existing := n.nodes[name]
	for _, c := range r.Checks {
		inRegistration := r.Service != nil && r.Service.ID == c.ServiceID
		if c.ServiceID != "" && !inRegistration && (existing == nil || existing.services[c.ServiceID].ID == "") {
			return false
		}
	}
	if existing == nil || !r.SkipNodeUpdate {
		if !n.registerNode(index, r.Node, existing) {
			return false
		}
		existing = n.nodes[name]
	}
	if r.Service != nil {
		s := *r.Service
		s.CreateIndex, s.ModifyIndex = index, index
		old, exists := existing.services[s.ID]
		if exists {
			s.CreateIndex = old.CreateIndex
		}
		if !exists || !sameService(&old, &s) {
			existing.services[s.ID] = s
		}
	}
	for _, c := range r.Checks {
		existing.registerCheck(index, c)
	}
	for _, c := range existing.checks { // their services may have changed
		existing.registerCheck(index, c)
	}
	return true
}

// registerNode applies the rules for names and IDs.
func (n *referenceCatalog) registerNode(index uint64, r Node, existing *referenceNode) bool {
	var holder *referenceNode
	for _, other := range n.nodes {
		if r.ID != "" && other.ID == r.ID && other != existing {
			holder = other
		}
	}
	if existing != nil && r.ID == "" {
		r.ID = existing.ID
	}
	if existing != nil && existing.ID != r.ID && (existing.ID != "" || holder != nil) && existing.alive() {
		return false
	}
	if holder != nil && holder.alive() && holder.Address != r.Address {
		return false
	}
	next := &referenceNode{Node: r, services: map[string]Service{}, checks: map[string]Check{}}
	next.CreateIndex, next.ModifyIndex = index, index
	if existing != nil {
		next.Node.Node = existing.Node.Node
		next.CreateIndex, next.services, next.checks, next.coord = existing.CreateIndex, existing.services, existing.checks, existing.coord
	}
	if holder != nil {
		next.CreateIndex = holder.CreateIndex
		delete(n.nodes, strings.ToLower(holder.Node.Node))
	} else if existing != nil && sameNode(&existing.Node, &next.Node) {
		return true
	}
	n.nodes[strings.ToLower(r.Node)] = next
	return true
}

func (n *referenceNode) alive() bool {
	c, ok := n.checks[SerfHealth]
	return ok && c.Status != Critical
}

func (n *referenceNode) registerCheck(index uint64, c Check) {
	c.Node = n.Node.Node
	c.ServiceName, c.ServiceTags = n.services[c.ServiceID].Service, n.services[c.ServiceID].Tags
	old, exists := n.checks[c.CheckID]
	c.CreateIndex, c.ModifyIndex = index, index
	if exists {
		c.CreateIndex = old.CreateIndex
	}
	if !exists || !sameCheck(&old, &c) {
		n.checks[c.CheckID] = c
	}
}

// result renders the expected result of a read in the same form as trackedRead.run.
func (n *referenceCatalog) result(q trackedRead) string {
	if q.topic == topicServices {
		return format(n.services())
	}
	if q.topic == topicQueries {
		return strings.Join(formatEach(sortedValues(n.queries)), "\n")
	}
	if q.topic == topicQuery {
		if query, ok := n.queries[strings.ToLower(q.name)]; ok {
			return format(query)
		}
		return ""
	}
	if q.topic == topicNodeChecks && n.nodes[strings.ToLower(q.name)] == nil {
		return format([]Check(nil))
	}
	var lines []string
	for _, node := range sortedValues(n.nodes) {
		lines = append(lines, node.result(q)...)
	}
	return strings.Join(lines, "\n")
}

// result renders this node's contribution to the result of a read.
func (n *referenceNode) result(q trackedRead) []string {
	nameMatches := strings.EqualFold(q.name, n.Node.Node)
	checks := sortedValues(n.checks)
	switch q.topic {
	case topicNodes:
		return []string{format(n.Node)}
	case topicNode:
		return linesIf(nameMatches, format(n.Node))
	case topicNodeID:
		return linesIf(q.name != "" && strings.EqualFold(q.name, n.ID), format(n.Node))
	case topicAddress:
		return linesIf(canonicalIP(q.name) != "" && canonicalIP(q.name) == canonicalIP(n.Address), format(n.Node))
	case topicCoordinates:
		return linesIf(n.coord != nil, format(n.coord))
	case topicCoordinate:
		return linesIf(nameMatches && n.coord != nil, format(n.coord))
	case topicNodeServices:
		return linesIf(nameMatches, format(n.Node), format(sortedValues(n.services)))
	case topicNodeChecks:
		return linesIf(nameMatches, format(checks))
	case topicStatus:
		return formatEach(filter(checks, func(c Check) bool { return q.name == AnyState || q.name == c.Status }))
	}
	var lines []string
	for _, s := range sortedValues(n.services) {
		own := filter(checks, func(c Check) bool { return c.ServiceID == s.ID })
		switch {
		case !strings.EqualFold(s.Service, q.name):
		case q.topic == topicServiceChecks:
			lines = append(lines, formatEach(own)...)
		case q.topic == topicInstances:
			all := append(filter(checks, func(c Check) bool { return c.ServiceID == "" }), own...)
			lines = append(lines, format(n.Node), format(s), format(all))
		}
	}
	return lines
}

// linesIf returns lines if cond is true, and nil otherwise.
func linesIf(cond bool, lines ...string) []string {
	if cond {
		return lines
	}
	return nil
}

func (n *referenceCatalog) services() map[string][]string {
	services := map[string][]string{}
	for _, node := range n.nodes {
		for _, s := range node.services {
			tags := append(services[s.Service], s.Tags...)
			slices.Sort(tags)
			services[s.Service] = append([]string{}, slices.Compact(tags)...)
		}
	}
	return services
}

func sortedValues[V any](m map[string]V) []V {
	var all []V
	for _, k := range sortedKeys(m) {
		all = append(all, m[k])
	}
	return all
}

func filter[V any](all []V, keep func(V) bool) []V {
	var kept []V
	for _, v := range all {
		if keep(v) {
			kept = append(kept, v)
		}
	}
	return kept
}

// format renders a value so that two values have the same string only if they are
// equal. It quotes strings to distinguish an empty tag from no tag. fmt prints maps in
// key order.
func format(v any) string { return fmt.Sprintf("%q", v) }

// deref dereferences the elements of a list, so that format prints values rather than
// pointers.
func deref[V any](all []*V) []V {
	var values []V
	for _, v := range all {
		values = append(values, *v)
	}
	return values
}

// formatEach renders a list, one element per line.
func formatEach[V any](all []V) []string {
	var lines []string
	for _, v := range all {
		lines = append(lines, format(v))
	}
	return lines
}

// parseAddr parses s, and returns the zero Addr if it is not an IP address.
func parseAddr(s string) netip.Addr {
	a, _ := netip.ParseAddr(s)
	return a
}
