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
	return get[[]string](ctx, c.c, "/v1/catalog/datacenters", nil)
}

// Nodes returns all nodes, sorted by name.
func (c Catalog) Nodes(ctx context.Context, o QueryOptions) (list []apitypes.Node, meta QueryMeta, err error) {
	return getWithMeta[[]apitypes.Node](ctx, c.c, "/v1/catalog/nodes", o.params())
}

// Services returns the names of all services with the tags of their instances.
func (c Catalog) Services(ctx context.Context, o QueryOptions) (tags map[string][]string, meta QueryMeta, err error) {
	return getWithMeta[map[string][]string](ctx, c.c, "/v1/catalog/services", o.params())
}

// Service returns the instances of a service that have the given tag, regardless of
// health. An empty tag matches all instances.
func (c Catalog) Service(
	ctx context.Context, name, tag string, o QueryOptions,
) (list []apitypes.CatalogService, meta QueryMeta, err error) {
	return getWithMeta[[]apitypes.CatalogService](ctx, c.c, "/v1/catalog/service/"+name, o.params().with("tag", tag))
}

// Node returns the named node and its services, keyed by ID, or nil if the node does
// not exist.
func (c Catalog) Node(
	ctx context.Context, name string, o QueryOptions,
) (node *apitypes.NodeServices, meta QueryMeta, err error) {
	return getWithMeta[*apitypes.NodeServices](ctx, c.c, "/v1/catalog/node/"+name, o.params())
}
