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
		fs.BoolVar(&o.passingOnly, "passingonly", false, "for -type=service, include only instances whose checks all pass")
		fs.StringVar(&o.state, "state", "", "for -type=checks, include only checks in this `state`:\npassing, warning, critical or any")
		fs.StringVar(&o.event, "name", "", "event `name`, for -type=event (default: all events)")
		fs.StringVar(&o.filter, "filter", "", "for nodes, services and checks, include only those that match this\n`expression`")
		fs.BoolVar(&o.shell, "shell", true, "run the command in a shell")
		return func(ctx context.Context, c *invocation) error {
			if err := checkWatchFlags(ctx, c, o.kind); err != nil {
				return err
			}
			return watch(ctx, c, o)
		}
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
		return nil // reader reports it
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

// A stateReader reads the current state of the watched data.
type stateReader = func(context.Context, client.QueryOptions) (any, client.QueryMeta, error)

func watch(ctx context.Context, c *invocation, o watchOptions) error {
	read, err := o.reader(c.client)
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	for v, err := range o.states(ctx, read) {
		var apiErr *client.Error
		switch {
		case err != nil && (len(c.args) == 0 || errors.As(err, &apiErr) && apiErr.Status < 500 && apiErr.Status != 429):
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
func (o watchOptions) states(ctx context.Context, read stateReader) iter.Seq2[watchState, error] {
	var index uint64 // index of the latest response
	query := func(ctx context.Context, q client.QueryOptions) (any, client.QueryMeta, error) {
		v, meta, err := read(ctx, q)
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

// reader returns the stateReader for -type.
func (o watchOptions) reader(c *client.Client) (stateReader, error) {
	require := func(option, value string) error {
		if value == "" {
			return usageError(fmt.Sprintf("-type=%s requires -%s", o.kind, option))
		}
		return nil
	}
	switch o.kind {
	case "key":
		return asStateReader(func(ctx context.Context, q client.QueryOptions) (any, client.QueryMeta, error) {
			e, meta, err := c.KV.Get(ctx, o.key, q)
			return e, meta, err
		}), require("key", o.key)
	case "keyprefix":
		return asStateReader(func(ctx context.Context, q client.QueryOptions) (any, client.QueryMeta, error) {
			list, meta, err := c.KV.List(ctx, o.prefix, q)
			return list, meta, err
		}), require("prefix", o.prefix)
	case "services":
		return asStateReader(c.Catalog.Services), nil
	case "nodes":
		return asStateReader(c.Catalog.Nodes), nil
	case "service":
		return asStateReader(func(ctx context.Context, q client.QueryOptions) ([]api.ServiceEntry, client.QueryMeta, error) {
			return c.Health.ServiceWithTags(ctx, o.service, o.tags, o.passingOnly, q)
		}), require("service", o.service)
	case "checks":
		return o.checksReader(c)
	case "event":
		return asStateReader(func(ctx context.Context, q client.QueryOptions) ([]api.UserEvent, client.QueryMeta, error) {
			return c.Event.List(ctx, o.event, q)
		}), nil
	case "":
		return nil, usageError("-type is required")
	}
	return nil, usageError(fmt.Sprintf("invalid -type=%s: expected key, keyprefix, services, nodes, service, checks or event", o.kind))
}

func (o watchOptions) checksReader(c *client.Client) (stateReader, error) {
	switch {
	case o.service != "" && o.state != "":
		return nil, usageError("cannot specify both -service and -state")
	case o.service != "":
		return asStateReader(func(ctx context.Context, q client.QueryOptions) ([]api.Check, client.QueryMeta, error) {
			return c.Health.Checks(ctx, o.service, q)
		}), nil
	}
	return asStateReader(func(ctx context.Context, q client.QueryOptions) ([]api.Check, client.QueryMeta, error) {
		return c.Health.State(ctx, cmp.Or(o.state, "any"), q)
	}), nil
}

// asStateReader adapts a client method to a stateReader.
func asStateReader[T any](read func(context.Context, client.QueryOptions) (T, client.QueryMeta, error)) stateReader {
	return func(ctx context.Context, o client.QueryOptions) (any, client.QueryMeta, error) { return read(ctx, o) }
}
