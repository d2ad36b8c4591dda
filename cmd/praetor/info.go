package main

import (
	"context"
	"maps"
	"slices"
)

var infoCommand = command{
	name:     "info",
	synopsis: "show the agent's statistics by subsystem",
	scope:    ownAgent,
	json:     true,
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
	action: func(ctx context.Context, c *invocation) error {
		self, err := c.client.Agent.Self(ctx)
		return c.show(self.Stats, err, func() {
			for _, group := range slices.Sorted(maps.Keys(self.Stats)) {
				c.stdout.printf("%s:\n", group)
				for _, key := range slices.Sorted(maps.Keys(self.Stats[group])) {
					c.stdout.printf("\t%s = %s\n", key, self.Stats[group][key])
				}
			}
		})
	},
}
