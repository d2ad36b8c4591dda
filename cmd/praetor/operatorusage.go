package main

import (
	"context"
	"flag"
	"fmt"
)

var usageCommand = command{
	name:     "operator usage instances",
	synopsis: "count nodes, services and their instances",
	scope:    scopeByFlags,
	json:     true,
	stale:    true,
	about: `
Counts the nodes, services and service instances in the catalog.

    $ praetor operator usage instances -all-datacenters
    Datacenter  Nodes  Services  Instances
    dc1         12     4         31
    dc2         5      3         9`,
	options: func(fs *flag.FlagSet) action {
		all := fs.Bool("all-datacenters", false, "query every datacenter")
		fs.Bool("billable", false, "") // in Consul, selects the counts that this command prints
		fs.Bool("connect", false, "")
		return func(ctx context.Context, c *invocation) error {
			if err := c.rejectFlags("because there is no service mesh", "connect"); err != nil {
				return err
			}
			list, err := countUsage(ctx, c, *all)
			header := []string{"Datacenter", "Nodes", "Services", "Instances"}
			return showTable(c, list, err, header, func(u datacenterUsage) []string {
				return []string{u.Datacenter, fmt.Sprint(u.Nodes), fmt.Sprint(u.Services), fmt.Sprint(u.Instances)}
			})
		}
	},
}

// datacenterUsage is the size of one datacenter's catalog.
type datacenterUsage struct {
	Datacenter                 string
	Nodes, Services, Instances int
}

func countUsage(ctx context.Context, c *invocation, all bool) (list []datacenterUsage, err error) {
	names := []string{""} // the datacenter that -datacenter selects
	if all {
		if err := c.checkDatacenter(ctx, allDatacenters); err != nil {
			return nil, err
		}
		if names, err = c.client.Catalog.Datacenters(ctx); err != nil {
			return nil, err
		}
	}
	for _, name := range names {
		resp, err := c.client.Operator.Usage(ctx, name)
		if err != nil {
			return nil, err
		}
		for dc, u := range resp.Usage { // exactly one entry
			list = append(list, datacenterUsage{dc, u.Nodes, u.Services, u.ServiceInstances})
		}
	}
	return list, nil
}
