package main

import (
	"context"
	"flag"
	"fmt"
)

var usageCommand = command{
	name:     "operator usage instances",
	usage:    "[options]",
	synopsis: "count nodes, services and their instances",
	about: `
Counts the nodes, services and service instances in the catalog.

    $ praetor operator usage instances -all-datacenters
    Datacenter  Nodes  Services  Instances
    dc1         12     4         31
    dc2         5      3         9`,
	options: func(fs *flag.FlagSet) action {
		all := fs.Bool("all-datacenters", false, "query every datacenter")
		// Consul's -billable and -connect are accepted but hidden and ignored.
		fs.Bool("billable", false, "")
		fs.Bool("connect", false, "")
		return func(ctx context.Context, c *invocation) error {
			// The empty name selects the agent's own datacenter.
			names, err := []string{""}, noArguments(c)
			if err == nil && *all {
				names, err = c.client.Catalog.Datacenters(ctx)
			}
			if err != nil {
				return err
			}
			rows := [][]string{{"Datacenter", "Nodes", "Services", "Instances"}}
			for _, name := range names {
				resp, err := c.client.Operator.Usage(ctx, name)
				if err != nil {
					return err
				}
				for dc, u := range resp.Usage { // exactly one entry
					rows = append(rows, []string{dc, fmt.Sprint(u.Nodes), fmt.Sprint(u.Services), fmt.Sprint(u.ServiceInstances)})
				}
			}
			printTable(c.stdout, rows)
			return nil
		}
	},
}
