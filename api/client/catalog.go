package client

import (
	"context"

	"praetor/internal/apitypes"
)

// Catalog reads and writes the catalog of nodes and services.
type Catalog struct{ c *Client }

// Register writes a node into the catalog, together with a service and checks.
// For services on a node with an agent, use Agent.RegisterService.
func (c Catalog) Register(ctx context.Context, r apitypes.CatalogRegistration) error {
	return c.c.putExpectingBody(ctx, "/v1/catalog/register", r)
}

// Deregister removes a check, a service or a node from the catalog.
func (c Catalog) Deregister(ctx context.Context, d apitypes.CatalogDeregistration) error {
	return c.c.putExpectingBody(ctx, "/v1/catalog/deregister", d)
}

// Datacenters returns the names of all known datacenters.
func (c Catalog) Datacenters(ctx context.Context) (list []string, err error) {
	_, err = c.c.get(ctx, "/v1/catalog/datacenters", nil, &list)
	return list, err
}

// Nodes returns all nodes, sorted by name.
func (c Catalog) Nodes(ctx context.Context, o QueryOptions) (list []apitypes.Node, meta QueryMeta, err error) {
	h, err := c.c.get(ctx, "/v1/catalog/nodes", o.values(), &list)
	return list, parseQueryMeta(h), err
}

// Services returns the names of all services with the tags of their instances.
func (c Catalog) Services(ctx context.Context, o QueryOptions) (tags map[string][]string, meta QueryMeta, err error) {
	h, err := c.c.get(ctx, "/v1/catalog/services", o.values(), &tags)
	return tags, parseQueryMeta(h), err
}

// Service returns the instances of a service that have the given tag, regardless of
// health. An empty tag matches all instances.
func (c Catalog) Service(ctx context.Context, name, tag string, o QueryOptions) (list []apitypes.CatalogService, meta QueryMeta, err error) {
	v := o.values()
	if tag != "" {
		v.Set("tag", tag)
	}
	h, err := c.c.get(ctx, "/v1/catalog/service/"+name, v, &list)
	return list, parseQueryMeta(h), err
}

// Node returns the named node and its services, keyed by ID, or nil if the node does
// not exist.
func (c Catalog) Node(ctx context.Context, name string, o QueryOptions) (node *apitypes.NodeServices, meta QueryMeta, err error) {
	h, err := c.c.get(ctx, "/v1/catalog/node/"+name, o.values(), &node)
	return node, parseQueryMeta(h), err
}
