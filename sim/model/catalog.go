package model

import (
	"cmp"
	"slices"
	"strings"

	"praetor/catalog"
	"praetor/internal/state"
)

// applyCatalog applies a catalog command.
func (s *State) applyCatalog(c catalog.Command) Status {
	defer s.invalidateUnhealthy()
	switch c.Op {
	case catalog.OpRegister:
		return s.register(c.Registration.Normalize())
	case catalog.OpDeregister:
		s.deregister(c.Deregistration)
	case catalog.OpUpdateCoordinates:
		return s.setCoordinates(c.Coordinates)
	case catalog.OpCreateQuery, catalog.OpUpdateQuery:
		return s.setQuery(c.Op, *c.Query)
	case catalog.OpDeleteQuery:
		defer delete(s.queries, foldCase(c.QueryID))
		return doneIf(s.queries[foldCase(c.QueryID)] != nil)
	}
	return Done
}

func (s *State) register(r catalog.Registration) Status {
	node := foldCase(r.Node.Node)
	lacksService := func(c catalog.Check) bool {
		return c.ServiceID != "" && s.services[newRowKey(node, c.ServiceID)] == nil &&
			(r.Service == nil || r.Service.ID != c.ServiceID)
	}
	if r.Validate() != nil || slices.ContainsFunc(r.Checks, lacksService) {
		return Refused
	}
	if keepNode := r.SkipNodeUpdate && s.nodes[node] != nil; !keepNode && !s.putNode(r.Node) {
		return Refused
	}
	if r.Service != nil {
		v, key := *r.Service, newRowKey(node, r.Service.ID)
		old := cmp.Or(s.services[key], &catalog.Service{})
		v.CreateIndex, v.ModifyIndex = old.CreateIndex, old.ModifyIndex
		if old.Service != v.Service {
			if old.ID != "" {
				s.noteService(state.EventServiceDeregistered, node, old)
			}
			s.noteService(state.EventServiceRegistered, node, &v)
		}
		putRow(s, s.services, key, &v, &v.CreateIndex, &v.ModifyIndex)
	}
	for _, c := range r.Checks {
		s.putCheck(node, c)
	}
	// Checks carry a copy of their service's name and tags, so store them again.
	for _, c := range s.checksOn(node) {
		s.putCheck(node, *c)
	}
	return Done
}

// putNode stores n if the rules for node names and IDs allow it, and reports whether it
// did.
func (s *State) putNode(n catalog.Node) bool {
	sameName := cmp.Or(s.nodes[foldCase(n.Node)], &catalog.Node{Node: n.Node})
	n.Node = sameName.Node
	n.ID = cmp.Or(n.ID, sameName.ID)
	n.CreateIndex = sameName.CreateIndex
	n.ModifyIndex = sameName.ModifyIndex
	sameID := s.nodeWithID(n.ID)
	renamed := sameID != nil && sameID != sameName
	switch {
	case n.Address == "":
		return false
	case foldCase(sameName.ID) != foldCase(n.ID) && (sameName.ID != "" || renamed) && s.alive(sameName):
		return false // the name is taken
	case renamed && s.alive(sameID) && sameID.Address != n.Address:
		return false // a clone of a live machine
	case renamed:
		n.CreateIndex = sameID.CreateIndex
		s.deregister(catalog.Deregistration{Node: sameID.Node})
	}
	replaced := sameName.ID != "" && foldCase(sameName.ID) != foldCase(n.ID)
	if replaced {
		s.noteNode(state.EventNodeDeregistered, sameName)
	}
	if replaced || s.nodes[foldCase(n.Node)] == nil {
		s.noteNode(state.EventNodeRegistered, &n)
	}
	putRow(s, s.nodes, foldCase(n.Node), &n, &n.CreateIndex, &n.ModifyIndex)
	return true
}

func (s *State) nodeWithID(id string) *catalog.Node {
	for _, n := range selectRows(s.nodes, nil) {
		if id != "" && foldCase(n.ID) == foldCase(id) {
			return n
		}
	}
	return nil
}

func (s *State) alive(n *catalog.Node) bool {
	c := s.checks[newRowKey(n.Node, catalog.SerfHealth)]
	return c != nil && c.Status != catalog.Critical
}

func (s *State) putCheck(node string, c catalog.Check) {
	key := newRowKey(node, c.CheckID)
	old := cmp.Or(s.checks[key], &catalog.Check{})
	service := cmp.Or(s.services[newRowKey(node, c.ServiceID)], &catalog.Service{})
	c.Node, c.ServiceName, c.ServiceTags = s.nodes[node].Node, service.Service, service.Tags
	c.CreateIndex, c.ModifyIndex = old.CreateIndex, old.ModifyIndex
	from := old.Status
	if old.ServiceID != c.ServiceID || old.ServiceName != c.ServiceName { // it counts as another check
		s.noteCheck(old, from, "")
		from = ""
	}
	s.noteCheck(&c, from, c.Status)
	putRow(s, s.checks, key, &c, &c.CreateIndex, &c.ModifyIndex)
}

func (s *State) checksOn(node string) []*catalog.Check {
	return selectRows(s.checks, func(r rowKey, _ *catalog.Check) bool { return r.node() == foldCase(node) })
}

func (s *State) servicesOn(node string) []*catalog.Service {
	return selectRows(s.services, func(r rowKey, _ *catalog.Service) bool { return r.node() == foldCase(node) })
}

func (s *State) deregister(d catalog.Deregistration) {
	node := foldCase(d.Node)
	wholeNode := d.ServiceID == "" && d.CheckID == ""
	for _, c := range s.checksOn(node) {
		named := d.ServiceID != "" && c.ServiceID == d.ServiceID || d.ServiceID == "" && c.CheckID == d.CheckID
		if wholeNode || named {
			s.noteCheck(c, c.Status, "")
			delete(s.checks, newRowKey(node, c.CheckID))
		}
	}
	for _, v := range s.servicesOn(node) {
		if wholeNode || v.ID == d.ServiceID {
			s.noteService(state.EventServiceDeregistered, node, v)
			delete(s.services, newRowKey(node, v.ID))
		}
	}
	if n := s.nodes[node]; wholeNode && n != nil {
		s.noteNode(state.EventNodeDeregistered, n)
		delete(s.nodes, node)
		delete(s.coordinates, node)
	}
}

func (s *State) setCoordinates(list []catalog.Coordinate) Status {
	status := Refused
	for _, c := range list {
		if n := s.nodes[foldCase(c.Node)]; n != nil {
			s.coordinates[foldCase(c.Node)], status = &catalog.Coordinate{Node: n.Node, Coord: c.Coord}, Done
		}
	}
	return status
}

// instances returns the instances of a service, sorted by node and ID.
func (s *State) instances(service string) (all []catalog.Instance) {
	for _, r := range sortedKeys(s.services) {
		v := s.services[r]
		if !strings.EqualFold(v.Service, service) {
			continue
		}
		i, checks := catalog.Instance{Node: s.nodes[r.node()], Service: v}, s.checksOn(r.node())
		for _, owner := range []string{"", v.ID} {
			i.Checks = append(i.Checks, filter(checks, func(c *catalog.Check) bool { return c.ServiceID == owner })...)
		}
		all = append(all, i)
	}
	return all
}

// setQuery creates or updates a prepared query.
func (s *State) setQuery(op catalog.Op, q catalog.Query) Status {
	id := foldCase(q.ID)
	old := s.queries[id]
	collides := func(other string, o *catalog.Query) bool {
		sameName := foldCase(o.Name) == foldCase(q.Name) &&
			(q.Name != "" || q.Template.Type != "" && o.Template.Type != "")
		nameIsID := foldCase(q.Name) == other || old == nil && foldCase(o.Name) == id
		return other != id && (sameName || nameIsID)
	}
	switch {
	case q.Session != "" && s.sessions[q.Session] == nil:
		return Refused
	case op == catalog.OpUpdateQuery && old == nil:
		return Unmet
	case op == catalog.OpCreateQuery && old != nil, q.Validate() != nil, len(selectRows(s.queries, collides)) > 0:
		return Refused
	case old != nil:
		q.ID, q.CreateIndex, q.ModifyIndex = old.ID, old.CreateIndex, old.ModifyIndex
	}
	putRow(s, s.queries, id, &q, &q.CreateIndex, &q.ModifyIndex)
	return Done
}

// resolve returns the query with the given ID or name, with any template expanded, or
// nil.
func (s *State) resolve(idOrName string) *catalog.Query {
	if q := s.queries[foldCase(idOrName)]; q != nil {
		if q.Template.Type != "" {
			return nil
		}
		return q
	}
	var best *catalog.Query
	for _, q := range selectRows(s.queries, nil) {
		switch isTemplate := q.Template.Type != ""; {
		case !isTemplate && foldCase(q.Name) == foldCase(idOrName):
			return q
		case isTemplate && strings.HasPrefix(foldCase(idOrName), foldCase(q.Name)) &&
			(best == nil || len(q.Name) > len(best.Name)):
			best = q
		}
	}
	if best == nil {
		return nil
	}
	group := ""
	if best.Template.Regexp == afterHyphenRegexp {
		_, group, _ = strings.Cut(idOrName, "-")
	}
	expand := strings.NewReplacer("${name.full}", idOrName, "${name.prefix}", best.Name,
		"${name.suffix}", idOrName[len(best.Name):], "${match(1)}", group).Replace
	q := *best
	q.Service.Service, q.Service.Tags = expand(q.Service.Service), nil
	for _, tag := range best.Service.Tags {
		if expand(tag) != "" || !q.Template.RemoveEmptyTags {
			q.Service.Tags = append(q.Service.Tags, expand(tag))
		}
	}
	return &q
}

// afterHyphenRegexp is the only template regular expression that the model supports.
const afterHyphenRegexp = "-(.*)"

// selectInstances returns the instances that match a query.
func (s *State) selectInstances(q catalog.ServiceQuery) []catalog.Instance {
	return filter(s.instances(q.Service), func(i catalog.Instance) bool {
		fails := func(c *catalog.Check) bool {
			return (c.Status == catalog.Critical || c.Status == catalog.Warning && q.OnlyPassing) &&
				!slices.Contains(q.IgnoreCheckIDs, c.CheckID)
		}
		has := func(tag string) bool {
			return slices.ContainsFunc(i.Service.Tags, func(t string) bool { return foldCase(t) == foldCase(tag) })
		}
		violatesTag := func(tag string) bool {
			if unwanted, negated := strings.CutPrefix(tag, "!"); negated {
				return has(unwanted)
			}
			return !has(tag)
		}
		return !slices.ContainsFunc(i.Checks, fails) && !slices.ContainsFunc(q.Tags, violatesTag) &&
			containsMeta(i.Node.Meta, q.NodeMeta) && containsMeta(i.Service.Meta, q.ServiceMeta)
	})
}

func containsMeta(meta, want map[string]string) bool {
	return !slices.ContainsFunc(sortedKeys(want), func(key string) bool {
		value, has := meta[key]
		return !has || value != want[key]
	})
}

func filter[T any](list []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(list), func(v T) bool { return !keep(v) })
}
