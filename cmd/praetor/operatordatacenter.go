package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"strings"

	"praetor/api"
)

var datacenterListCommand = command{
	name:     "operator datacenter list",
	usage:    "[options]",
	synopsis: "list which cluster has each datacenter's name",
	about: `
Lists the cluster that each datacenter's name belongs to, and the running
clusters that claim the name and wait to be accepted.

    $ praetor operator datacenter list
    Datacenter  Cluster           Epoch  Status    Servers
    dc1         3f6c0e1d9a27b845  0      accepted  n1.dc1,n2.dc1,n3.dc1
    dc2         81d04c77e5b3a960  0      accepted  n4.dc2
    dc2         c59e2ab0146f7d38  0      waiting   n5.dc2

The status is "removed" if all servers have left. The name stays reserved.`,
	options: func(*flag.FlagSet) action {
		return func(ctx context.Context, c *invocation) error {
			if err := noArguments(c); err != nil {
				return err
			}
			all, err := c.client.Operator.Datacenters(ctx)
			if err != nil {
				return err
			}
			rows := [][]string{{"Datacenter", "Cluster", "Epoch", "Status", "Servers"}}
			for _, b := range all {
				add := func(k api.DatacenterCluster, status string) {
					rows = append(rows, []string{b.Name, cmp.Or(k.Cluster, "-"), k.Epoch, status, cmp.Or(strings.Join(k.Servers, ","), "-")})
				}
				switch {
				case b.Cluster == "":
					add(b.DatacenterCluster, "unbound")
				case len(b.Servers) == 0:
					add(b.DatacenterCluster, "removed")
				default:
					add(b.DatacenterCluster, "accepted")
				}
				for _, k := range b.Candidates {
					add(k, "waiting")
				}
			}
			printTable(c.stdout, rows)
			return nil
		}
	},
}

var datacenterAcceptCommand = command{
	name:     "operator datacenter accept",
	usage:    "[options] NAME",
	synopsis: "give a datacenter's name to its rebuilt cluster",
	about: `
Gives the name of a datacenter to the cluster that was built in place of the
old one. Run it once, in any other datacenter. It is refused while a server
of the old cluster responds.

    $ praetor operator datacenter accept dc2
    Datacenter "dc2" is now cluster c59e2ab0146f7d38 (n5.dc2)

Requests for the datacenter then go to the new cluster, and the old one is
refused if it returns. If it is the primary datacenter, restore its backup
first: the others replace their ACL data with what it has.`,
	options: func(fs *flag.FlagSet) action {
		cluster := fs.String("cluster", "", "the `ID` of the cluster to accept, if several are waiting")
		return func(ctx context.Context, c *invocation) error {
			if len(c.args) != 1 || c.args[0] == "" {
				return usageError("the name of one datacenter is needed")
			}
			r, err := c.client.Operator.AcceptDatacenter(ctx, c.args[0], *cluster)
			if err != nil {
				return err
			}
			fmt.Fprintf(c.stdout, "Datacenter %q is now cluster %s (%s)\n", c.args[0], r.Cluster, strings.Join(r.Servers, ", "))
			if len(r.Unreached) > 0 {
				fmt.Fprintf(c.stderr, "Not reached: %s. These servers catch up once they are reachable and run this release.\n", strings.Join(r.Unreached, ", "))
			}
			return nil
		}
	},
}
