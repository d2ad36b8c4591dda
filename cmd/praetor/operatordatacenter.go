package main

import (
	"context"
	"flag"
	"strings"

	"praetor/api"
)

var datacenterListCommand = command{
	name:     "operator datacenter list",
	synopsis: "list which cluster owns each datacenter name",
	json:     true,
	about: `
Lists the cluster that owns each datacenter name, and any running clusters
that claim the name and are waiting to be accepted.

    $ praetor operator datacenter list
    Datacenter  Cluster           Epoch  Status    Servers
    dc1         3f6c0e1d9a27b845  0      accepted  n1.dc1,n2.dc1,n3.dc1
    dc2         81d04c77e5b3a960  0      accepted  n4.dc2
    dc2         c59e2ab0146f7d38  0      waiting   n5.dc2

The status is "removed" if all servers have left. The name stays reserved.`,
	action: func(ctx context.Context, c *invocation) error {
		all, err := c.client.Operator.Datacenters(ctx)
		var claims []datacenterClaim
		for _, dc := range all {
			add := func(cluster api.DatacenterCluster, status string) {
				claims = append(claims, datacenterClaim{
					dc.Name, cluster.Cluster, cluster.Epoch, status, append([]string{}, cluster.Servers...),
				})
			}
			switch {
			case dc.Cluster == "":
				add(dc.DatacenterCluster, "unbound")
			case len(dc.Servers) == 0:
				add(dc.DatacenterCluster, "removed")
			default:
				add(dc.DatacenterCluster, "accepted")
			}
			for _, cluster := range dc.Candidates {
				add(cluster, "waiting")
			}
		}
		header := []string{"Datacenter", "Cluster", "Epoch", "Status", "Servers"}
		return showTable(c, claims, err, header, func(d datacenterClaim) []string {
			return []string{d.Datacenter, orDash(d.Cluster), d.Epoch, d.Status, orDash(strings.Join(d.Servers, ","))}
		})
	},
}

// datacenterClaim is a cluster that owns a datacenter name or is waiting for it.
type datacenterClaim struct {
	Datacenter, Cluster, Epoch, Status string
	Servers                            []string
}

var datacenterAcceptCommand = command{
	name:     "operator datacenter accept",
	args:     "NAME",
	synopsis: "assign a datacenter name to a rebuilt cluster",
	about: `
Assigns a datacenter name to the cluster that was built to replace the old
one. Run this once, in any other datacenter. The request is rejected if any
server of the old cluster still responds.

    $ praetor operator datacenter accept dc2
    Datacenter "dc2" is now cluster c59e2ab0146f7d38 (n5.dc2)

Requests for the datacenter then go to the new cluster, and the old cluster
is rejected if it returns. For the primary datacenter, restore its backup
first, because the other datacenters overwrite their ACL data with its data.`,
	options: func(fs *flag.FlagSet) action {
		cluster := fs.String("cluster", "", "`ID` of the cluster to accept, if several are waiting")
		return func(ctx context.Context, c *invocation) error {
			if len(c.args) != 1 || c.args[0] == "" {
				return usageError("expected exactly one datacenter name")
			}
			r, err := c.client.Operator.AcceptDatacenter(ctx, c.args[0], *cluster)
			if err != nil {
				return err
			}
			c.stdout.printf("Datacenter %q is now cluster %s (%s)\n",
				c.args[0], r.Cluster, strings.Join(r.Servers, ", "))
			if len(r.Unreached) > 0 {
				c.stderr.printf("Not reached: %s. These servers will catch up once they are reachable and run this release.\n",
					strings.Join(r.Unreached, ", "))
			}
			return nil
		}
	},
}
