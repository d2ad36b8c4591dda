package main

import (
	"context"
	"errors"
	"flag"
	"os/signal"
	"syscall"
)

var monitorCommand = command{
	name:     "monitor",
	usage:    "[options]",
	synopsis: "stream the agent's log",
	scope:    ownAgent,
	about: `
Streams the agent's log until interrupted or until the agent exits. The level
may be more verbose than the agent's own log level.

    $ praetor monitor -log-level=debug`,
	options: func(fs *flag.FlagSet) action {
		level := fs.String("log-level", "info", "minimum `level` to show:\ntrace, debug, info, warn or error")
		json := fs.Bool("log-json", false, "show each line as JSON")
		return func(ctx context.Context, c *invocation) error {
			if err := noArguments(c); err != nil {
				return err
			}
			ctx, stop := signal.NotifyContext(ctx, syscall.SIGINT, syscall.SIGTERM)
			defer stop()
			err := c.client.Agent.Monitor(ctx, *level, *json, c.stdout)
			switch {
			case ctx.Err() != nil:
				return nil // interrupted by the user
			case err == nil:
				return errors.New("the agent closed the log stream; it may have stopped")
			}
			return err
		}
	},
}
