package client

import (
	"context"

	"praetor/internal/apitypes"
)

// Coordinate reads and writes the network coordinates of nodes.
type Coordinate struct{ c *Client }

// Nodes returns the coordinates of the datacenter's nodes, sorted by name.
func (c Coordinate) Nodes(ctx context.Context) (list []apitypes.Coordinate, err error) {
	return get[[]apitypes.Coordinate](ctx, c.c, "/v1/coordinate/nodes", nil)
}

// Datacenters returns the coordinates of the servers of all datacenters.
func (c Coordinate) Datacenters(ctx context.Context) (list []apitypes.DatacenterCoordinates, err error) {
	return get[[]apitypes.DatacenterCoordinates](ctx, c.c, "/v1/coordinate/datacenters", nil)
}

// Node returns the coordinate of a node, or an empty list if it has none.
func (c Coordinate) Node(ctx context.Context, node string) (list []apitypes.Coordinate, err error) {
	if list, err = get[[]apitypes.Coordinate](ctx, c.c, "/v1/coordinate/node/"+node, nil); IsNotFound(err) {
		err = nil
	}
	return list, err
}

// Update sets the coordinate of a node that has no agent.
func (c Coordinate) Update(ctx context.Context, coord apitypes.Coordinate) error {
	return c.c.put(ctx, "/v1/coordinate/update", nil, coord)
}
