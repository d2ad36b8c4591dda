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
	synopsis: "control node or service maintenance mode",
	scope:    ownAgent,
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
		asJSON := formatFlag(fs)
		return func(ctx context.Context, c *invocation) error {
			if err := cmp.Or(noArguments(c), rejectEmptyFlags(fs, "service")); err != nil {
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
				return listMaintenance(ctx, c, *asJSON)
			case *asJSON:
				return usageError("cannot use -format=json with -enable or -disable")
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

func listMaintenance(ctx context.Context, c *invocation, asJSON bool) error {
	checks, err := c.client.Agent.Checks(ctx)
	if err != nil {
		return err
	}
	var list []maintenanceEntry
	for _, id := range slices.Sorted(maps.Keys(checks)) {
		if service, ok := strings.CutPrefix(id, serviceMaintenancePrefix); ok {
			list = append(list, maintenanceEntry{checks[id].Node, service, checks[id].Notes})
		} else if id == nodeMaintenanceCheckID {
			list = append(list, maintenanceEntry{checks[id].Node, "", checks[id].Notes})
		}
	}
	if asJSON {
		return printJSON(c.stdout, list)
	}
	for _, e := range list {
		if e.ServiceID == "" {
			fmt.Fprintf(c.stdout, "Node:\n  Name:   %s\n  Reason: %s\n\n", e.Node, e.Reason)
		} else {
			fmt.Fprintf(c.stdout, "Service:\n  ID:     %s\n  Reason: %s\n\n", e.ServiceID, e.Reason)
		}
	}
	return nil
}
