package main

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"slices"
)

var infoCommand = command{
	name:     "info",
	usage:    "[options]",
	synopsis: "show the agent's statistics by subsystem",
	scope:    ownAgent,
	about: `
Shows the local agent's statistics, such as the number of checks and services
and, on a server, the state of Raft.

    $ praetor info
    agent:
    	checks = 3
    	services = 2
    raft:
    	applied_index = 45832
    	state = Leader
    	term = 4`,
	options: func(fs *flag.FlagSet) action {
		asJSON := formatFlag(fs)
		return func(ctx context.Context, c *invocation) error {
			if err := noArguments(c); err != nil {
				return err
			}
			self, err := c.client.Agent.Self(ctx)
			if err != nil {
				return err
			}
			if *asJSON {
				return printJSON(c.stdout, self.Stats)
			}
			for _, group := range slices.Sorted(maps.Keys(self.Stats)) {
				fmt.Fprintf(c.stdout, "%s:\n", group)
				for _, key := range slices.Sorted(maps.Keys(self.Stats[group])) {
					fmt.Fprintf(c.stdout, "\t%s = %s\n", key, self.Stats[group][key])
				}
			}
			return nil
		}
	},
}
