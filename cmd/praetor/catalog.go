package main

import (
	"context"
	"flag"
	"maps"
	"slices"
	"strings"

	"praetor/api"
	"praetor/api/client"
)

var catalogDatacentersCommand = command{
	name:     "catalog datacenters",
	synopsis: "list the known datacenters",
	scope:    allDatacenters,
	json:     true,
	about: `
Lists all datacenters known to the agent.

    $ praetor catalog datacenters
    dc1`,
	action: func(ctx context.Context, c *invocation) error {
		list, err := c.client.Catalog.Datacenters(ctx)
		return c.show(list, err, func() { c.stdout.lines(list) })
	},
}

var catalogNodesCommand = command{
	name:     "catalog nodes",
	synopsis: "list the nodes in the catalog",
	json:     true,
	stale:    true,
	about: `
Lists the nodes in the catalog: the members of the cluster, and any external
nodes that were registered through the API.

    $ praetor catalog nodes
    Node  ID        Address    DC
    n1    1b662d97  10.0.0.1   dc1
    web1  8f246b77  10.0.0.11  dc1

    $ praetor catalog nodes -service=web -near=_agent
    $ praetor catalog nodes -node-meta=rack=7 -filter='Meta.os != "linux"'`,
	options: func(fs *flag.FlagSet) action {
		detailed := fs.Bool("detailed", false, "show full IDs, tagged addresses and metadata")
		service := fs.String("service", "", "list only nodes that run the service with this `name`")
		o := listFlags(fs)
		fs.StringVar(&o.Near,
			"near", "", "sort by round-trip time from this `node`; _agent means the agent's\nown node")
		return func(ctx context.Context, c *invocation) error {
			if err := readFilter(c, &o.Filter); err != nil {
				return err
			}
			nodes, _, err := c.client.Catalog.Nodes(ctx, *o)
			if err != nil {
				return err
			}
			if *service != "" {
				o.Filter = "" // the filter applies to nodes, not instances
				instances, _, err := c.client.Catalog.Service(ctx, *service, "", *o)
				if err != nil {
					return err
				}
				nodes = slices.DeleteFunc(nodes, func(n api.Node) bool {
					return !slices.ContainsFunc(instances, func(i api.CatalogService) bool { return i.Node == n.Node })
				})
			}
			if len(nodes) == 0 && !c.json {
				c.stderr.println("No nodes match the given query - try expanding your search")
				return nil
			}
			header := []string{"Node", "ID", "Address", "DC"}
			if *detailed {
				header = append(header, "TaggedAddresses", "Meta")
			}
			return showTable(c, nodes, nil, header, func(n api.Node) []string {
				if *detailed {
					return []string{n.Node, n.ID, n.Address, n.Datacenter,
						formatPairs(n.TaggedAddresses, ", "), formatPairs(n.Meta, ", ")}
				}
				short, _, _ := strings.Cut(n.ID, "-")
				return []string{n.Node, short, n.Address, n.Datacenter}
			})
		}
	},
}

var catalogServicesCommand = command{
	name:     "catalog services",
	synopsis: "list the services in the catalog",
	json:     true,
	stale:    true,
	about: `
Lists every service that has at least one instance, healthy or not.

    $ praetor catalog services -tags
    consul
    web     primary,v1`,
	options: func(fs *flag.FlagSet) action {
		tags := fs.Bool("tags", false, "show the tags of each service")
		node := fs.String("node", "", "list only services on the node with this `name`")
		o := listFlags(fs)
		return func(ctx context.Context, c *invocation) error {
			if err := readFilter(c, &o.Filter); err != nil {
				return err
			}
			services, err := listServices(ctx, c, *node, *o)
			if err == nil && len(services) == 0 && !c.json {
				c.stderr.println("No services match the given query - try expanding your search.")
				return nil
			}
			type service struct {
				Name string
				Tags []string
			}
			var list []service
			for _, name := range slices.Sorted(maps.Keys(services)) {
				slices.Sort(services[name])
				list = append(list, service{name, append([]string{}, services[name]...)})
			}
			return showTable(c, list, err, nil, func(s service) []string {
				if *tags && len(s.Tags) > 0 {
					return []string{s.Name, strings.Join(s.Tags, ",")}
				}
				return []string{s.Name}
			})
		}
	},
}

// listServices returns the names and tags of the services on node, or of all services
// if node is "".
func listServices(ctx context.Context, c *invocation, node string, o client.QueryOptions) (map[string][]string, error) {
	if node == "" {
		services, _, err := c.client.Catalog.Services(ctx, o)
		return services, err
	}
	if len(o.NodeMeta) > 0 {
		return nil, usageError("cannot specify both -node and -node-meta")
	}
	nodeServices, _, err := c.client.Catalog.Node(ctx, node, o)
	if err != nil || nodeServices == nil {
		return nil, err
	}
	services := make(map[string][]string)
	for _, s := range nodeServices.Services {
		services[s.Service] = append(services[s.Service], s.Tags...)
	}
	for name, tags := range services {
		slices.Sort(tags)
		services[name] = slices.Compact(tags)
	}
	return services, nil
}

// listFlags defines -filter and -node-meta.
func listFlags(fs *flag.FlagSet) *client.QueryOptions {
	o := new(client.QueryOptions)
	filterFlag(fs, &o.Filter)
	fs.Var((*keyValueFlag)(&o.NodeMeta),
		"node-meta", "include only nodes with this `KEY=VALUE` metadata; may be repeated")
	return o
}

// filterFlag defines -filter.
func filterFlag(fs *flag.FlagSet, filter *string) {
	fs.StringVar(filter, "filter", "", "include only results that match this `expression`; use @FILE to read\nit from a file, or - for standard input")
}

// readFilter replaces a filter of @FILE or - with the expression read from that source.
func readFilter(c *invocation, filter *string) error {
	if *filter != "-" && !strings.HasPrefix(*filter, "@") {
		return nil
	}
	b, err := readData(*filter, c.stdin)
	*filter = strings.TrimSpace(string(b))
	return err
}
