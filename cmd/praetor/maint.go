package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
)

var maintCommand = command{
	name:     "maint",
	usage:    "[options]",
	synopsis: "take a node or a service out of service, and back",
	about: `
Puts the agent's node, or with -service one of its services, under
maintenance, or ends that. What is under maintenance is critical: DNS and
health queries do not return it. It outlives a restart of the agent.

    $ praetor maint -enable -reason="new disks"
    Node maintenance is now enabled

Without -enable and -disable it lists what is under maintenance.

    $ praetor maint
    Node:
      Name:   web1
      Reason: new disks`,
	options: func(fs *flag.FlagSet) action {
		enable := fs.Bool("enable", false, "put it under maintenance")
		disable := fs.Bool("disable", false, "end the maintenance")
		reason := fs.String("reason", "", "a `text` for people; needs -enable")
		service := fs.String("service", "", "the `ID` of a service; without it, the whole node")
		return func(ctx context.Context, c *invocation) error {
			if err := cmp.Or(noArguments(c), rejectEmptyFlags(fs, "service")); err != nil {
				return err
			}
			switch {
			case *enable && *disable:
				return usageError("only one of -enable and -disable may be provided")
			case !*enable && *reason != "":
				return usageError("-reason needs -enable")
			case !*enable && !*disable && *service != "":
				return usageError("-service needs -enable or -disable")
			case !*enable && !*disable:
				return listMaintenance(ctx, c)
			}
			if err := c.client.Agent.Maintenance(ctx, *service, *enable, *reason); err != nil {
				return err
			}
			status := map[bool]string{true: "enabled", false: "disabled"}[*enable]
			if *service != "" {
				fmt.Fprintf(c.stdout, "Service maintenance is now %s for %q\n", status, *service)
			} else {
				fmt.Fprintf(c.stdout, "Node maintenance is now %s\n", status)
			}
			return nil
		}
	},
}

// The IDs of the checks that mean maintenance.
const (
	nodeMaintenance    = "_node_maintenance"
	serviceMaintenance = "_service_maintenance:" // followed by the ID of the service
)

func listMaintenance(ctx context.Context, c *invocation) error {
	checks, err := c.client.Agent.Checks(ctx)
	if err != nil {
		return err
	}
	for _, id := range slices.Sorted(maps.Keys(checks)) {
		check := checks[id]
		if id == nodeMaintenance {
			fmt.Fprintf(c.stdout, "Node:\n  Name:   %s\n  Reason: %s\n\n", check.Node, check.Notes)
		}
		if service, ok := strings.CutPrefix(id, serviceMaintenance); ok {
			fmt.Fprintf(c.stdout, "Service:\n  ID:     %s\n  Reason: %s\n\n", service, check.Notes)
		}
	}
	return nil
}
