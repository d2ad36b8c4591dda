package main

import (
	"context"
)

var reloadCommand = command{
	name:     "reload",
	synopsis: "reload the agent's configuration",
	scope:    ownAgent,
	about: `
Makes the local agent reload its configuration files, as SIGHUP does.
Services and checks are added, updated and removed to match the files; those
registered over HTTP are kept. Unchanged watches and checks keep running. A
warning lists any changed settings that require a restart.

    $ praetor reload
    Configuration reload triggered`,
	action: func(ctx context.Context, c *invocation) error {
		warnings, err := c.client.Agent.ReloadAndReport(ctx)
		defer c.warn(warnings...)
		return c.confirm(err, "Configuration reload triggered\n")
	},
}
