package main

import (
	"context"
	"flag"
	"fmt"
	"strings"

	"praetor/api"
)

var leaveCommand = command{
	name:     "leave",
	synopsis: "gracefully leave the cluster and stop",
	scope:    ownAgent,
	about: `
Makes the local agent leave the cluster gracefully and stop. The other agents
remove it and its services immediately, without reporting a failure. An agent
that stops without leaving is marked as failed instead, and is kept for 72
hours in case it returns.

A server first asks the leader to remove it from the Raft configuration,
along with any failed servers if that is necessary for safety. If the
remaining servers would lose quorum, the command waits a few seconds and then
explains why the server cannot leave, and the server keeps running. The last
server in a cluster can always leave.

    $ praetor leave
    Graceful leave complete

With -wan, no agent stops. Instead, all servers in this datacenter leave the
WAN pool. Neither a restart nor another datacenter can bring them back; to
rejoin, run 'praetor join -wan' on one of them.

    $ praetor leave -wan
    This datacenter left the WAN pool. To rejoin: praetor join -wan ADDRESS`,
	options: func(fs *flag.FlagSet) action {
		wan := fs.Bool("wan", false, "remove this datacenter from the WAN pool and keep the agent running\n(the request goes to a server)")
		return func(ctx context.Context, c *invocation) error {
			if *wan {
				err := c.client.Agent.LeaveWAN(ctx)
				return c.confirm(err, "This datacenter left the WAN pool. To rejoin: praetor join -wan ADDRESS\n")
			}
			return c.confirm(c.client.Agent.Leave(ctx), "Graceful leave complete\n")
		}
	},
}

var forceLeaveCommand = command{
	name:     "force-leave",
	args:     "[NODE]",
	synopsis: "mark a failed member as left",
	scope:    scopeByFlags,
	about: `
Marks a failed member that will not return as "left", so that its services
are removed now instead of after 72 hours. A member that is still alive
refutes this and stays in the cluster. With -prune, the member is removed
from every agent's member list altogether.

    $ praetor force-leave web1
    Forced web1 to leave

Specify a server in another datacenter as NODE.DATACENTER. To remove all the
servers of a datacenter that is permanently gone, pass -datacenter without a
node, and run the command against a server.

    $ praetor force-leave -datacenter=dc2
    Forced s4.dc2 to leave
    Forced s5.dc2 to leave`,
	options: func(fs *flag.FlagSet) action {
		var o forceLeaveOptions
		fs.BoolVar(&o.prune, "prune", false, "remove the member from the member list instead of marking it as left")
		fs.BoolVar(&o.wan, "wan", false, "remove the node, given as NODE.DATACENTER, from the WAN pool")
		fs.BoolVar(&o.force, "force", false,
			"with -datacenter, proceed even if some of its servers are alive;\nlive servers are not removed")
		return o.run
	},
}

type forceLeaveOptions struct{ prune, wan, force bool }

func (o *forceLeaveOptions) run(ctx context.Context, c *invocation) (err error) {
	nodes, datacenter := c.args, c.client.Datacenter()
	switch {
	case len(nodes) == 0 && datacenter != "":
		if nodes, err = o.serversToRemove(ctx, c, datacenter); err != nil {
			return err
		}
	case len(nodes) != 1:
		return usageError("specify one member name, or -datacenter for all servers in a datacenter")
	case o.wan && !strings.Contains(nodes[0], "."):
		return usageError(fmt.Sprintf("with -wan, expected NODE.DATACENTER, got %q", nodes[0]))
	case !strings.HasSuffix(strings.ToLower(nodes[0]), "."+strings.ToLower(datacenter)):
		// Without the suffix, the name refers to a member of the agent's own datacenter.
		if err := c.checkDatacenter(ctx, ownAgent); err != nil {
			return err
		}
	}
	if len(c.args) > 0 {
		c.warnIgnored("with a member name", "force")
	}
	for _, n := range nodes {
		err := c.client.Agent.ForceLeave(ctx, n, o.prune)
		if err != nil && len(nodes) > 1 {
			err = fmt.Errorf("%s: %w", n, err)
		}
		if err != nil {
			return err
		}
		c.stdout.printf("Forced %s to leave\n", n)
	}
	return nil
}

// serversToRemove returns a datacenter's failed servers and, with -prune, those that
// have left. Without -force, it returns an error if any server is alive.
func (o *forceLeaveOptions) serversToRemove(ctx context.Context, c *invocation, datacenter string) ([]string, error) {
	members, err := c.client.Agent.Members(ctx, true, "")
	if err != nil {
		return nil, err
	}
	var alive, lost []string
	for _, m := range members {
		switch {
		case !strings.EqualFold(m.Tags["dc"], datacenter):
		case m.Status == api.MemberAlive:
			alive = append(alive, m.Name)
		case m.Status == api.MemberFailed || o.prune:
			lost = append(lost, m.Name)
		}
	}
	switch {
	case len(alive) > 0 && !o.force:
		return nil, fmt.Errorf("%s alive, so nothing was done. To remove only the failed servers, add -force. To disconnect a running datacenter, run 'praetor leave -wan' on a server in either datacenter",
			isOrAre(alive))
	case len(lost) == 0:
		return nil, fmt.Errorf("found no failed server in datacenter %q; check 'praetor members -wan'", datacenter)
	}
	return lost, nil
}

// isOrAre returns the names followed by the matching verb: "a is" or "a, b are".
func isOrAre(names []string) string {
	if len(names) == 1 {
		return names[0] + " is"
	}
	return strings.Join(names, ", ") + " are"
}
