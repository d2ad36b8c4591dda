package main

import (
	"context"
	"flag"
	"fmt"
	"strings"

	"praetor/api/client"
	"praetor/swim/coordinate"
)

var rttCommand = command{
	name:     "rtt",
	args:     "NODE [NODE]",
	synopsis: "estimate the round-trip time between two nodes",
	scope:    scopeByFlags,
	stale:    true,
	about: `
Estimates the round-trip time between two nodes from their network
coordinates, without sending any packets between them. The second node
defaults to the agent's own node.

    $ praetor rtt n1 web1
    Estimated n1 <-> web1 rtt: 0.610 ms (using LAN coordinates)

With -wan, the nodes are servers in any datacenter, such as n1.dc1. A node
has no coordinate for the first few seconds after it starts.`,
	options: func(fs *flag.FlagSet) action {
		wan := fs.Bool("wan", false, "use WAN coordinates; specify nodes as NODE.DATACENTER")
		return func(ctx context.Context, c *invocation) error { return rtt(ctx, c, *wan) }
	},
}

func rtt(ctx context.Context, c *invocation, wan bool) error {
	if len(c.args) < 1 || len(c.args) > 2 {
		return usageError(fmt.Sprintf("expected one or two node names, got %d", len(c.args)))
	}
	nodes, pool, s := c.args, "LAN", oneDatacenter
	if wan {
		pool, s = "WAN", allDatacenters
	} else if len(nodes) == 1 { // the other node is the agent's own
		s = ownAgent
	}
	if err := c.checkDatacenter(ctx, s); err != nil {
		return err
	}
	if len(nodes) == 1 {
		self, err := c.client.Agent.Self(ctx)
		if err != nil {
			return err
		}
		name := self.Config.NodeName
		if wan {
			name += "." + self.Config.Datacenter
		}
		nodes = append(nodes, name)
	}
	for _, n := range nodes {
		if wan && !strings.Contains(n, ".") {
			return usageError(fmt.Sprintf("with -wan, expected NODE.DATACENTER, got %q", n))
		}
	}
	known, err := fetchCoordinates(ctx, c.client, wan)
	if err != nil {
		return err
	}
	var coords [2]coordinate.Coordinate
	for i, n := range nodes {
		coord, ok := known[strings.ToLower(n)]
		if !ok {
			return fmt.Errorf("Could not find a coordinate for node %q", n)
		}
		coords[i] = coord
	}
	c.stdout.printf("Estimated %s <-> %s rtt: %.3f ms (using %s coordinates)\n",
		nodes[0], nodes[1], coords[0].DistanceTo(coords[1]).Seconds()*1000, pool)
	return nil
}

// fetchCoordinates returns the coordinates of the datacenter's nodes or, with wan, of the
// servers in all datacenters. The keys are lowercase "node" or "node.datacenter".
func fetchCoordinates(ctx context.Context, c *client.Client, wan bool) (map[string]coordinate.Coordinate, error) {
	known := map[string]coordinate.Coordinate{}
	if !wan {
		nodes, err := c.Coordinate.Nodes(ctx)
		for _, n := range nodes {
			known[strings.ToLower(n.Node)] = n.Coord
		}
		return known, err
	}
	datacenters, err := c.Coordinate.Datacenters(ctx)
	for _, dc := range datacenters {
		for _, n := range dc.Coordinates {
			known[strings.ToLower(n.Node+"."+dc.Datacenter)] = n.Coord
		}
	}
	return known, err
}
