package main

import (
	"context"
	"flag"
	"maps"
	"slices"
	"strings"
)

var maintCommand = command{
	name:     "maint",
	synopsis: "control node or service maintenance mode",
	scope:    ownAgent,
	json:     true,
	about: `
Enables or disables maintenance mode for the agent's node or, with -service,
for one of its services. A node or service in maintenance is critical, so DNS
and health queries exclude it. The mode persists across agent restarts.

    $ praetor maint -enable -reason="new disks"
    Node maintenance is now enabled

Without -enable or -disable, lists everything that is in maintenance.

    $ praetor maint
    Node:
      Name:   web1
      Reason: new disks`,
	options: func(fs *flag.FlagSet) action {
		enable := fs.Bool("enable", false, "enable maintenance mode")
		disable := fs.Bool("disable", false, "disable maintenance mode")
		reason := fs.String("reason", "", "`text` describing the reason; requires -enable")
		service := fs.String("service", "", "`ID` of a service (default: the whole node)")
		return func(ctx context.Context, c *invocation) error {
			if err := rejectEmptyFlags(fs, "service"); err != nil {
				return err
			}
			switch {
			case *enable && *disable:
				return usageError("only one of -enable and -disable may be provided")
			case !*enable && *reason != "":
				return usageError("-reason requires -enable")
			case !*enable && !*disable && *service != "":
				return usageError("-service requires -enable or -disable")
			case !*enable && !*disable:
				return listMaintenance(ctx, c)
			case c.json:
				return usageError("cannot use -format=json with -enable or -disable")
			}
			err := c.client.Agent.Maintenance(ctx, *service, *enable, *reason)
			status := map[bool]string{true: "enabled", false: "disabled"}[*enable]
			if *service != "" {
				return c.confirm(err, "Service maintenance is now %s for %q\n", status, *service)
			}
			return c.confirm(err, "Node maintenance is now %s\n", status)
		}
	},
}

// IDs of the checks that represent maintenance mode.
const (
	nodeMaintenanceCheckID   = "_node_maintenance"
	serviceMaintenancePrefix = "_service_maintenance:" // followed by the service ID
)

// maintenanceEntry is a node or a service in maintenance mode.
type maintenanceEntry struct {
	Node      string
	ServiceID string // "" for the whole node
	Reason    string
}

func listMaintenance(ctx context.Context, c *invocation) error {
	checks, err := c.client.Agent.Checks(ctx)
	var list []maintenanceEntry
	for _, id := range slices.Sorted(maps.Keys(checks)) {
		if service, ok := strings.CutPrefix(id, serviceMaintenancePrefix); ok {
			list = append(list, maintenanceEntry{checks[id].Node, service, checks[id].Notes})
		} else if id == nodeMaintenanceCheckID {
			list = append(list, maintenanceEntry{checks[id].Node, "", checks[id].Notes})
		}
	}
	return c.show(list, err, func() {
		for _, e := range list {
			if e.ServiceID == "" {
				c.stdout.printf("Node:\n  Name:   %s\n  Reason: %s\n\n", e.Node, quote(e.Reason))
			} else {
				c.stdout.printf("Service:\n  ID:     %s\n  Reason: %s\n\n", e.ServiceID, quote(e.Reason))
			}
		}
	})
}
