package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"os/signal"
	"syscall"
)

var monitorCommand = command{
	name:     "monitor",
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
			ctx, stop := signal.NotifyContext(ctx, syscall.SIGINT, syscall.SIGTERM)
			defer stop()
			w := c.stdout.raw
			if !*json {
				w = &lineWriter{out: c.stdout}
			}
			err := c.client.Agent.Monitor(ctx, *level, *json, w)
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

// lineWriter prints the complete lines that are written to it.
type lineWriter struct {
	out     output
	pending []byte
}

func (w *lineWriter) Write(b []byte) (int, error) {
	w.pending = append(w.pending, b...)
	end := bytes.LastIndexByte(w.pending, '\n') + 1
	w.out.printf("%s", escapeLines("", string(w.pending[:end])))
	w.pending = w.pending[end:]
	return len(b), nil
}
