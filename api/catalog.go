package api

import (
	"slices"
	"strings"

	"praetor/catalog"
	"praetor/internal/acl"
	"praetor/internal/lib/radix"
	"praetor/internal/state"
)

// catalogRoutes returns the routes that read and write the catalog. Their results do
// not depend on health.
func (a *API) catalogRoutes() []route {
	return []route{
		{path: "/v1/catalog/register", audience: anyone, methods: put("", registerWrite, a.catalogRegister)},
		{path: "/v1/catalog/deregister", audience: anyone, putDeletes: true,
			methods: put("", deregisterWrite, a.catalogDeregister)},
		{path: "/v1/catalog/datacenters", audience: users | agents, global: true,
			methods: get("", public, a.catalogDatacenters)},
		{path: "/v1/catalog/nodes", audience: anyone,
			methods: get("filter near node-meta", perNodeRead, a.catalogNodes)},
		{path: "/v1/catalog/services", audience: anyone,
			methods: get("filter node-meta", perServiceRead, a.catalogServices)},
		{path: "/v1/catalog/service/", audience: anyone, missing: noServiceName,
			methods: get("filter merge-central-config near node-meta tag", perInstanceRead, a.catalogService)},
		{path: "/v1/catalog/node/", audience: anyone, missing: noNodeAtEnd,
			methods: get("filter", perInstanceRead, a.catalogNode)},
		{path: "/v1/catalog/node-services/", audience: anyone, missing: noNodeAtEnd,
			methods: get("filter merge-central-config", perInstanceRead, a.catalogNodeServices)},
	}
}

// catalogRegister writes a node, and optionally a service and checks, directly to the
// catalog. It is intended for nodes without an agent, because an agent removes unknown
// entries from its own node.
func (a *API) catalogRegister(c *call) (any, error) {
	var body CatalogRegistration
	if err := c.decode(&body); err != nil {
		return nil, err
	}
	if err := a.checkDatacenter(body.Datacenter); err != nil {
		return nil, err
	}
	reg, err := toRegistration(&body, a.cfg.Datacenter, c.warn)
	if err != nil {
		return nil, err
	}
	if err := c.caller.RequireRegister(a.cfg.Store.View().Catalog, reg); err != nil {
		return nil, err
	}
	if reg.Service != nil {
		c.warnAboutMeshFields(reg.Service.Meta)
	}
	if reg.Service != nil || len(reg.Checks) > 0 {
		a.warnIfAgentOwned(c, reg.Node.Node, "it will remove entries that are registered only in the catalog")
	}
	return a.write(c, state.RegisterCommand(reg))
}

// warnIfAgentOwned adds a warning if a live agent owns the node's entries, because that
// agent will undo the write. This often confuses users (Consul issues 1188, 3703 and
// 7513).
func (a *API) warnIfAgentOwned(c *call, node, consequence string) {
	if h := a.cfg.Store.View().Catalog.Check(node, catalog.SerfHealth); h != nil && h.Status == catalog.Passing {
		c.warn("the agent on node " + node + " owns its services and checks: " + consequence +
			"; use that agent's /v1/agent/ endpoints instead")
	}
}

// catalogDeregister removes a check, a service or a whole node from the catalog. It
// returns true even if there was nothing to remove.
func (a *API) catalogDeregister(c *call) (any, error) {
	var body CatalogDeregistration
	if err := c.decode(&body); err != nil {
		return nil, err
	}
	if err := a.checkDatacenter(body.Datacenter); err != nil {
		return nil, err
	}
	if body.Node == "" {
		return nil, Invalidf("Must provide node: the field Node is missing or empty")
	}
	d := catalog.Deregistration{Node: body.Node, ServiceID: body.ServiceID, CheckID: body.CheckID}
	if err := c.caller.RequireDeregister(a.cfg.Store.View().Catalog, d); err != nil {
		return nil, err
	}
	a.warnIfAgentOwned(c, body.Node, "it will restore entries that are removed only from the catalog")
	return a.write(c, state.DeregisterCommand(d))
}

func (a *API) catalogNodes(c *call) (any, error) {
	matches, err := parseFilter(c, nodeFields)
	if err != nil {
		return nil, err
	}
	meta := c.params.nodeMeta()
	return a.read(c, func(v *state.View, w *radix.Waiter) (any, uint64) {
		nodes, index := v.Catalog.NodesWithMeta(ifAllVisible(c, meta, acl.AllNodes), w)
		nodes = filterSlice(filterByACL(c, nodes, c.caller.MayReadNode), func(n *catalog.Node) bool {
			return n.HasMeta(meta) && matches(n)
		})
		nodes = sortNear(c, v, nodes, func(n *catalog.Node) string { return n.Node })
		return mapSlice(nodes, toAPINode), index
	})
}

// catalogServices returns the names and tags of all services. With ?filter or
// ?node-meta, only matching instances are considered.
func (a *API) catalogServices(c *call) (any, error) {
	matches, err := parseCatalogServiceFilter(c)
	if err != nil {
		return nil, err
	}
	if c.params.has("filter") || c.params.has("node-meta") {
		meta := c.params.nodeMeta()
		return a.read(c, func(v *state.View, w *radix.Waiter) (any, uint64) {
			list, index := v.Catalog.InstancesWithMeta(ifAllVisible(c, meta, acl.AllNodes, acl.AllServices), w)
			list = filterByACL(c, list, c.caller.MayReadInstance) // a filter can select on node fields
			return tagsByName(filterSlice(list, func(i catalog.Instance) bool {
				return i.Node.HasMeta(meta) && matches(i)
			})), index
		})
	}
	return a.read(c, func(v *state.View, w *radix.Waiter) (any, uint64) {
		services, index := v.Catalog.Services(w)
		names := make(map[string][]string, len(services))
		for name, tags := range services {
			if c.recordFiltered(c.caller.May(acl.Service.Read(name))) {
				names[name] = orEmpty(tags)
			}
		}
		return names, index
	})
}

// parseCatalogServiceFilter compiles a ?filter that selects the fields of a CatalogService.
// The predicate is not safe for concurrent use.
func parseCatalogServiceFilter(c *call) (func(catalog.Instance) bool, error) {
	matches, err := parseFilter(c, catalogServiceFields)
	var s CatalogService // passed by pointer, or each term of the filter would copy it
	return func(i catalog.Instance) bool { s = toCatalogService(i); return matches(&s) }, err
}

// tagsByName maps each service name in list to the sorted union of its instances' tags.
func tagsByName(list []catalog.Instance) map[string][]string {
	names := map[string][]string{}
	for _, i := range list {
		names[i.Service.Service] = append(orEmpty(names[i.Service.Service]), i.Service.Tags...)
	}
	for name, tags := range names {
		slices.Sort(tags)
		names[name] = slices.Compact(tags)
	}
	return names
}

func (a *API) catalogService(c *call) (any, error) {
	matches, err := parseCatalogServiceFilter(c)
	if err != nil {
		return nil, err
	}
	return a.read(c, func(v *state.View, w *radix.Waiter) (any, uint64) {
		list, index := c.selectInstances(v, w, catalog.AnyHealth)
		if c.params.has("filter") {
			list = filterSlice(list, matches)
		}
		return mapSlice(sortNear(c, v, list, instanceNode), toCatalogService), index
	})
}

// catalogNode returns a node and its services keyed by ID, or null if the node does not
// exist.
func (a *API) catalogNode(c *call) (any, error) {
	return a.readNode(c, func(n *Node, services []Service) any {
		if n == nil {
			return (*NodeServices)(nil)
		}
		byID := make(map[string]Service, len(services))
		for _, s := range services {
			byID[s.ID] = s
		}
		return &NodeServices{Node: n, Services: byID}
	})
}

// catalogNodeServices returns a node (null if it does not exist) and a list of its
// services.
func (a *API) catalogNodeServices(c *call) (any, error) {
	return a.readNode(c, func(n *Node, services []Service) any {
		return NodeServiceList{Node: n, Services: services}
	})
}

// readNode reads the node named in the path and its services that match ?filter. The
// path may contain the node's name, its ID or a prefix of its ID. build creates the
// response, and receives a nil node if none was found.
func (a *API) readNode(c *call, build func(*Node, []Service) any) (any, error) {
	matches, err := parseFilter(c, serviceFields)
	if err != nil {
		return nil, err
	}
	return a.read(c, func(v *state.View, w *radix.Waiter) (any, uint64) {
		node, services, index := v.Catalog.NodeServices(c.pathArg, w)
		if node == nil {
			byID, lookupIndex := v.Catalog.NodeByIDPrefix(c.pathArg, w)
			if index = max(index, lookupIndex); byID == nil {
				return build(nil, []Service{}), index
			}
			node, services, lookupIndex = v.Catalog.NodeServices(byID.Node, w)
			index = max(index, lookupIndex)
		}
		if !c.recordFiltered(c.caller.MayReadNode(node)) {
			return build(nil, []Service{}), index
		}
		services = filterByACL(c, services, c.caller.MayReadService)
		return build(new(toAPINode(node)), mapSlice(filterSlice(services, matches), toAPIService)), index
	})
}

// selectInstances returns the instances of the service named in the path that the caller
// may read and that match health, ?tag and ?node-meta. An empty tag, which may come from
// an unset variable, matches only instances that have an empty tag.
func (c *call) selectInstances(v *state.View, w *radix.Waiter, health catalog.Health) ([]catalog.Instance, uint64) {
	f := catalog.Filter{Health: health, Tags: c.params.all("tag"), NodeMeta: c.params.nodeMeta()}
	list, index := v.Catalog.Select(c.pathArg, ifAllVisible(c, f, acl.AllNodes, acl.Service.Read(c.pathArg)), w)
	if c.caller != nil {
		list = slices.DeleteFunc(list, func(i catalog.Instance) bool {
			return !c.recordFiltered(c.caller.MayReadInstance(i)) || !f.Matches(i)
		})
	}
	return list, index
}

// ifAllVisible returns filter if the catalog may apply it before the ACLs, and otherwise
// the zero filter. headerFiltered must not reveal whether a filter matches a hidden
// element (see filterByACL). The order is therefore free only if the caller has the
// permissions to see everything, or never gets the header.
func ifAllVisible[F any](c *call, filter F, permissions ...acl.Request) (none F) {
	isDenied := func(q acl.Request) bool { return !c.caller.May(q) }
	if c.caller != nil && !c.caller.IsAnonymous() && slices.ContainsFunc(permissions, isDenied) {
		return none
	}
	return filter
}

// nodeMeta returns the entries of ?node-meta=key:value.
func (q query) nodeMeta() (entries []catalog.MetaEntry) {
	for _, pair := range q.all("node-meta") {
		key, value, _ := strings.Cut(pair, ":")
		entries = append(entries, catalog.MetaEntry{Key: key, Value: value})
	}
	return entries
}

func instanceNode(i catalog.Instance) string { return i.Node.Node }
