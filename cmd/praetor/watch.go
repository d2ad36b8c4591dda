package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"iter"
	"maps"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strconv"
	"syscall"

	"praetor/api"
	"praetor/api/client"
)

var watchCommand = command{
	name:     "watch",
	usage:    "[options] -type=TYPE",
	args:     "[COMMAND [ARGUMENT ...]]",
	synopsis: "run a command whenever data changes",
	scope:    scopeByFlags,
	stale:    true,
	about: `
Watches keys, services, nodes, checks or events. Runs the command immediately
and after every change, with the current state as JSON on its standard input,
until the command fails or the watch is interrupted. Without a command,
prints the current state and exits.

    $ praetor watch -type=key -key=redis/config/connections ./apply.sh
    $ praetor watch -type=service -service=web -passingonly
    $ praetor watch -type=event -name=deploy ./deploy.sh

The command runs in $SHELL, or /bin/sh, with the index in CONSUL_INDEX. An
event watch passes only the events that are new since the last run. If the
agent is unreachable, the watch keeps retrying.`,
	options: func(fs *flag.FlagSet) action {
		var o watchOptions
		fs.StringVar(&o.kind, "type", "", "what to watch: key, keyprefix, services, nodes, service, checks\nor event")
		fs.StringVar(&o.key, "key", "", "`key` to watch, for -type=key")
		fs.StringVar(&o.prefix, "prefix", "", "key `prefix` to watch, for -type=keyprefix")
		fs.StringVar(&o.service, "service", "", "service `name`; required for -type=service, optional for -type=checks")
		fs.Var(&o.tags, "tag", "for -type=service, include only instances with this `tag`;\nrepeat to require several tags")
		fs.BoolVar(&o.passingOnly, "passingonly", false,
			"for -type=service, include only instances whose checks all pass")
		fs.StringVar(&o.state,
			"state", "", "for -type=checks, include only checks in this `state`:\npassing, warning, critical or any")
		fs.StringVar(&o.event, "name", "", "event `name`, for -type=event (default: all events)")
		fs.StringVar(&o.filter,
			"filter", "", "for nodes, services and checks, include only those that match this\n`expression`")
		fs.BoolVar(&o.shell, "shell", true, "run the command in a shell")
		return o.run
	},
}

// watchSelectors maps each type of watch to the flags that select its data.
var watchSelectors = map[string][]string{
	"key": {"key"}, "keyprefix": {"prefix"}, "services": {"filter"}, "nodes": {"filter"},
	"service": {"service", "tag", "passingonly", "filter"}, "checks": {"service", "state", "filter"}, "event": {"name"},
}

// checkWatchFlags rejects the flags that do not apply to a type of watch. Ignoring one
// would pass more data to the command than it expects.
func checkWatchFlags(ctx context.Context, c *invocation, kind string) error {
	allowed, ok := watchSelectors[kind]
	if !ok {
		return nil // validate reports it
	}
	others := slices.Concat(slices.Collect(maps.Values(watchSelectors))...)
	others = slices.DeleteFunc(others, func(name string) bool { return slices.Contains(allowed, name) })
	if err := c.rejectFlags("with -type="+kind, others...); err != nil {
		return err
	}
	if len(c.args) == 0 {
		c.warnIgnored("without a command", "shell")
	}
	if kind == "event" { // each agent keeps the events that it has received
		return c.checkDatacenter(ctx, ownAgent)
	}
	return nil
}

type watchOptions struct {
	kind               string
	key, prefix        string
	service, state     string
	tags               stringListFlag
	event, filter      string
	passingOnly, shell bool
}

func (o *watchOptions) run(ctx context.Context, c *invocation) error {
	if err := cmp.Or(checkWatchFlags(ctx, c, o.kind), o.validate()); err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	for v, err := range o.states(ctx, c.client) {
		var apiErr *client.Error
		permanent := errors.As(err, &apiErr) && apiErr.Status < 500 && apiErr.Status != 429
		switch {
		case err != nil && (len(c.args) == 0 || permanent):
			return err // retrying would not help, or there is no command to run
		case err != nil:
			c.stderr.printf("Watch: %v; retrying\n", err)
			continue
		case len(c.args) == 0:
			return c.stdout.json(v.content)
		}
		if err := o.runHandler(ctx, c, v); err != nil && ctx.Err() == nil {
			return fmt.Errorf("the command failed: %w", err)
		}
	}
	return nil
}

// watchState is the watched data at one index.
type watchState struct {
	content any // for an event watch, only the new events
	index   uint64
}

// json encodes the content as input for a handler.
func (s watchState) json() ([]byte, error) {
	b, err := json.Marshal(s.content)
	return append(b, '\n'), err
}

// states yields the current state, and then the state after each change.
func (o watchOptions) states(ctx context.Context, c *client.Client) iter.Seq2[watchState, error] {
	var index uint64 // index of the latest response
	query := func(ctx context.Context, q client.QueryOptions) (any, client.QueryMeta, error) {
		v, meta, err := o.read(ctx, c, q)
		index = meta.Index
		return v, meta, err
	}
	return func(yield func(watchState, error) bool) {
		last := "" // ID of the last event yielded
		for v, err := range client.Watch(ctx, client.QueryOptions{Filter: o.filter}, query) {
			if events, ok := v.([]api.UserEvent); ok && err == nil {
				// If last is not in the list, i is -1 and all events are new.
				i := slices.IndexFunc(events, func(e api.UserEvent) bool { return e.ID == last })
				if events = events[i+1:]; len(events) > 0 {
					last = events[len(events)-1].ID
				}
				v = events
			}
			if !yield(watchState{v, index}, err) {
				return
			}
		}
	}
}

// runHandler runs the watch's command with s as its input.
func (o watchOptions) runHandler(ctx context.Context, c *invocation, s watchState) error {
	b, err := s.json()
	if err != nil {
		return err
	}
	argv := c.args
	if o.shell {
		argv = shellCommand(argv)
	}
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Env = append(os.Environ(), "CONSUL_INDEX="+strconv.FormatUint(s.index, 10))
	cmd.Stdin = bytes.NewReader(b)
	cmd.Stdout, cmd.Stderr = c.stdout.raw, c.stderr.raw
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = childGracePeriod
	defer reapOrphans()
	return cmd.Run()
}

// adoptsOrphans is true if this process becomes the parent of all orphaned processes,
// as process 1 in a container does.
var adoptsOrphans = os.Getpid() == 1

// validate checks that the options select something to watch.
func (o watchOptions) validate() error {
	switch {
	case o.kind == "":
		return usageError("-type is required")
	case watchSelectors[o.kind] == nil:
		return usageError(fmt.Sprintf(
			"invalid -type=%s: expected key, keyprefix, services, nodes, service, checks or event", o.kind))
	case o.kind == "key" && o.key == "":
		return usageError("-type=key requires -key")
	case o.kind == "keyprefix" && o.prefix == "":
		return usageError("-type=keyprefix requires -prefix")
	case o.kind == "service" && o.service == "":
		return usageError("-type=service requires -service")
	case o.kind == "checks" && o.service != "" && o.state != "":
		return usageError("cannot specify both -service and -state")
	}
	return nil
}

// read returns the current state of the watched data. The options must be valid.
func (o watchOptions) read(ctx context.Context, c *client.Client,
	q client.QueryOptions) (any, client.QueryMeta, error) {
	switch o.kind {
	case "key":
		return c.KV.Get(ctx, o.key, q)
	case "keyprefix":
		return c.KV.List(ctx, o.prefix, q)
	case "services":
		return c.Catalog.Services(ctx, q)
	case "nodes":
		return c.Catalog.Nodes(ctx, q)
	case "service":
		return c.Health.ServiceWithTags(ctx, o.service, o.tags, o.passingOnly, q)
	case "event":
		return c.Event.List(ctx, o.event, q)
	}
	if o.service != "" {
		return c.Health.Checks(ctx, o.service, q)
	}
	return c.Health.State(ctx, cmp.Or(o.state, "any"), q)
}
