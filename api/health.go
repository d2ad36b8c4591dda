package api

import (
	"strings"

	"praetor/catalog"
	"praetor/internal/acl"
	"praetor/internal/lib/radix"
	"praetor/internal/state"
)

// healthRoutes returns the routes that read checks, either alone or together with their
// services.
func (a *API) healthRoutes() []route {
	return []route{
		{path: "/v1/health/node/", audience: anyone, missing: noNodeAtEnd,
			methods: get("filter", perInstanceRead, a.healthNode)},
		{path: "/v1/health/checks/", audience: anyone, missing: noServiceAtEnd,
			methods: get("filter near node-meta", perInstanceRead, a.healthChecks)},
		{path: "/v1/health/service/", audience: anyone, missing: noServiceName,
			methods: get("filter merge-central-config near node-meta passing tag", perInstanceRead, a.healthService)},
		{path: "/v1/health/state/", audience: anyone, missing: noState,
			methods: get("filter near node-meta", perInstanceRead, a.healthState)},
	}
}

// healthNode returns all checks on a node.
func (a *API) healthNode(c *call) (any, error) {
	return a.readChecks(c, (*catalog.State).NodeChecks)
}

// healthChecks returns the checks of a service's instances.
func (a *API) healthChecks(c *call) (any, error) {
	return a.readChecks(c, (*catalog.State).ServiceChecks)
}

// healthState returns the checks that have the given status (case-insensitive), or all
// checks for "any". Other statuses, such as "unknown" from early Consul versions, match
// nothing.
func (a *API) healthState(c *call) (any, error) {
	c.pathArg = strings.ToLower(c.pathArg)
	if err := normalizeStatus(&c.pathArg); err != nil && c.pathArg != catalog.AnyState {
		c.warn("unknown check state: expected any, passing, warning or critical")
	}
	if c.pathArg == catalog.AnyState && c.params.text("filter") == failingFilter {
		return a.readChecks(c, failingChecks)
	}
	return a.readChecks(c, func(s *catalog.State, status string, w *radix.Waiter) ([]*catalog.Check, uint64) {
		return s.ChecksWithMeta(status, ifAllVisible(c, c.params.nodeMeta(), acl.AllNodes, acl.AllServices), w)
	})
}

// readChecks returns the checks that list finds for the last part of the path.
func (a *API) readChecks(c *call,
	list func(*catalog.State, string, *radix.Waiter) ([]*catalog.Check, uint64)) (any, error) {
	matches, err := parseFilter(c, checkFields)
	if err != nil {
		return nil, err
	}
	return a.read(c, func(v *state.View, w *radix.Waiter) (any, uint64) {
		checks, index := list(v.Catalog, c.pathArg, w)
		checks = filterByACL(c, checks, c.caller.MayReadCheck)
		if c.params.has("node-meta") {
			checks, index = c.params.filterByNodeMeta(v, checks, index, w)
		}
		checks = filterSlice(checks, matches)
		checks = sortNear(c, v, checks, func(check *catalog.Check) string { return check.Node })
		return mapSlice(checks, toAPICheck), index
	})
}

// filterByNodeMeta returns the checks whose nodes have every ?node-meta. The result
// also depends on those nodes, so the returned index is at least as high as theirs.
// When a check is removed, its node no longer contributes to the index, but the index
// cannot decrease because the removal itself raises the index of the checks.
func (q query) filterByNodeMeta(
	v *state.View, checks []*catalog.Check, index uint64, w *radix.Waiter,
) ([]*catalog.Check, uint64) {
	meta := q.nodeMeta()
	checks = filterSlice(checks, func(check *catalog.Check) bool {
		node, nodeIndex := v.Catalog.Node(check.Node, w)
		index = max(index, nodeIndex)
		return node != nil && node.HasMeta(meta)
	})
	return checks, index
}

// healthService returns a service's instances and their checks. With ?passing, it omits
// instances that have a non-passing check.
func (a *API) healthService(c *call) (any, error) {
	matches, err := parseFilter(c, entryFields)
	if err != nil {
		return nil, err
	}
	health := catalog.AnyHealth
	if c.params.flag("passing") {
		health = catalog.AllPassing
	}
	return a.read(c, func(v *state.View, w *radix.Waiter) (any, uint64) {
		list, index := c.selectInstances(v, w, health)
		if c.params.has("filter") {
			list = filterSlice(list, matches)
		}
		return entryList(sortNear(c, v, list, instanceNode)), index
	})
}
