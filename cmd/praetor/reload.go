package main

import (
	"context"
	"flag"
	"fmt"
)

var reloadCommand = command{
	name:     "reload",
	usage:    "[options]",
	synopsis: "reload the agent's configuration",
	scope:    ownAgent,
	about: `
Makes the local agent reload its configuration files, as SIGHUP does.
Services and checks are added, updated and removed to match the files; those
registered over HTTP are kept. Unchanged watches and checks keep running. A
warning lists any changed settings that require a restart.

    $ praetor reload
    Configuration reload triggered`,
	options: func(*flag.FlagSet) action {
		return func(ctx context.Context, c *invocation) error {
			if err := noArguments(c); err != nil {
				return err
			}
			warnings, err := c.client.Agent.ReloadAndReport(ctx)
			if err != nil {
				return err
			}
			fmt.Fprintln(c.stdout, "Configuration reload triggered")
			for _, w := range warnings {
				fmt.Fprintln(c.stderr, "Warning: "+w)
			}
			return nil
		}
	},
}
