package main

import (
	"context"
	"flag"
	"fmt"
)

var reloadCommand = command{
	name:     "reload",
	usage:    "[options]",
	synopsis: "make the agent read its configuration again",
	about: `
Makes the local agent read its configuration files again, as SIGHUP does.
Services and checks are added, changed and removed as the files say now;
what was registered over HTTP stays. Unchanged watches and checks keep
running. A warning names the changed keys that need a restart.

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
