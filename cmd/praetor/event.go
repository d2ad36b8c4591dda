package main

import (
	"context"
	"flag"
	"fmt"

	"praetor/api"
)

var eventCommand = command{
	name:     "event",
	usage:    "[options] -name=NAME",
	args:     "[PAYLOAD]",
	synopsis: "fire a user event",
	about: `
Broadcasts a short message to the agents in the cluster using gossip. The
-node, -service and -tag options are regular expressions that restrict which
agents receive it. The payload is limited to 512 bytes. Neither delivery nor
ordering is guaranteed.

    $ praetor event -name=deploy -service=web 1609030
    Event ID: b54fe110-7af5-cafc-d1fb-afc8ba432b1c

To list received events: curl localhost:8500/v1/event/list?name=deploy`,
	options: func(fs *flag.FlagSet) action {
		var e api.UserEvent
		fs.StringVar(&e.Name, "name", "", "`name` of the event (required)")
		fs.StringVar(&e.NodeFilter, "node", "", "deliver only to nodes whose name matches this `regexp`")
		fs.StringVar(&e.ServiceFilter,
			"service", "", "deliver only to nodes with a service whose name matches this `regexp`")
		fs.StringVar(&e.TagFilter,
			"tag", "", "deliver only if one of the service's tags matches this `regexp`;\nrequires -service")
		return func(ctx context.Context, c *invocation) error {
			if err := rejectEmptyFlags(fs, "node", "service", "tag"); err != nil {
				return err
			}
			switch {
			case e.Name == "":
				return usageError("-name is required")
			case len(c.args) > 1:
				return usageError(fmt.Sprintf(
					"expected one payload, got %d arguments: quote the payload if it contains spaces", len(c.args)))
			case len(c.args) == 1:
				e.Payload = []byte(c.args[0])
			}
			id, err := c.client.Event.Fire(ctx, e)
			return c.confirm(err, "Event ID: %s\n", id)
		}
	},
}
