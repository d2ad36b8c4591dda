package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"iter"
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
	usage:    "[options] -type=TYPE [COMMAND [ARGUMENT ...]]",
	synopsis: "run a command whenever something has changed",
	about: `
Watches keys, services, nodes, checks or events. Runs the command now and
after every change, with the state as JSON on its standard input, until the
command fails or the watch is interrupted. Without a command, prints the state
as it is now.

    $ praetor watch -type=key -key=redis/config/connections ./apply.sh
    $ praetor watch -type=service -service=web -passingonly
    $ praetor watch -type=event -name=deploy ./deploy.sh

The command runs in $SHELL, or /bin/sh, with the index in CONSUL_INDEX. For
events it gets only those that are new since it ran last. When the agent
cannot be reached, the watch goes on trying.`,
	options: func(fs *flag.FlagSet) action {
		var o watchOptions
		fs.StringVar(&o.kind, "type", "", "what to watch: key, keyprefix, services, nodes, service, checks\nor event")
		fs.StringVar(&o.key, "key", "", "for key: the `key`")
		fs.StringVar(&o.prefix, "prefix", "", "for keyprefix: the `prefix`")
		fs.StringVar(&o.service, "service", "", "for service, and for checks if you like: the `name`")
		fs.Var(&o.tags, "tag", "for service: only instances with the `tag`;\nif it is given several times, with all of them")
		fs.BoolVar(&o.passing, "passingonly", false, "for service: only instances whose checks all pass")
		fs.StringVar(&o.state, "state", "", "for checks: only those in the `state`:\npassing, warning, critical or any")
		fs.StringVar(&o.event, "name", "", "for event: the `name`; without it, all events")
		fs.StringVar(&o.filter, "filter", "", "for lists: an `expression` that each element must meet")
		fs.BoolVar(&o.shell, "shell", true, "run the command in a shell")
		stale := staleFlag(fs)
		return func(ctx context.Context, c *invocation) error {
			o.read = readOptions(*stale)
			o.read.Filter = o.filter
			return watch(ctx, c, o)
		}
	},
}

type watchOptions struct {
	kind           string
	key, prefix    string
	service, state string
	tags           repeated
	event, filter  string
	passing, shell bool
	read           client.QueryOptions
}

// stateReader reads the current state of what is watched.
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
			return err // waiting does not help, or is not wanted
		case err != nil:
			fmt.Fprintf(c.stderr, "Watch: %v: it is tried again\n", err)
			continue
		case len(c.args) == 0:
			return printJSON(c.stdout, v.content)
		}
		if err := o.handle(ctx, c, v); err != nil && ctx.Err() == nil {
			return fmt.Errorf("the command failed: %w", err)
		}
	}
	return nil
}

// watchState is what a watch sees at one time.
type watchState struct {
	content any // of events, only those that are new
	index   uint64
}

// json returns the content as the handlers get it.
func (s watchState) json() ([]byte, error) {
	b, err := json.Marshal(s.content)
	return append(b, '\n'), err
}

// states yields the current state, and then the state after each change.
func (o watchOptions) states(ctx context.Context, read stateReader) iter.Seq2[watchState, error] {
	var index uint64 // of the newest answer
	query := func(ctx context.Context, q client.QueryOptions) (any, client.QueryMeta, error) {
		v, meta, err := read(ctx, q)
		index = meta.Index
		return v, meta, err
	}
	return func(yield func(watchState, error) bool) {
		last := "" // the newest event that was yielded
		for v, err := range client.Watch(ctx, o.read, query) {
			if events, ok := v.([]api.UserEvent); ok && err == nil {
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

// handle runs the command with one state as its input.
func (o watchOptions) handle(ctx context.Context, c *invocation, s watchState) error {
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
	cmd.Stdout, cmd.Stderr = c.stdout, c.stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = childGrace
	defer reapOrphans()
	return cmd.Run()
}

// adoptsOrphans says whether the system makes this process the parent of all
// orphans, as it does with process 1 of a container.
var adoptsOrphans = os.Getpid() == 1

// reader returns the function that reads what -type names.
func (o watchOptions) reader(c *client.Client) (stateReader, error) {
	require := func(option, value string) error {
		if value == "" {
			return usageError(fmt.Sprintf("-type=%s needs -%s", o.kind, option))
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
			return c.Health.ServiceWithTags(ctx, o.service, o.tags, o.passing, q)
		}), require("service", o.service)
	case "checks":
		return o.checksReader(c)
	case "event":
		return asStateReader(func(ctx context.Context, q client.QueryOptions) ([]api.UserEvent, client.QueryMeta, error) {
			return c.Event.List(ctx, o.event, q)
		}), nil
	case "":
		return nil, usageError("-type is needed")
	}
	return nil, usageError(fmt.Sprintf("-type=%s is none of key, keyprefix, services, nodes, service, checks, event", o.kind))
}

func (o watchOptions) checksReader(c *client.Client) (stateReader, error) {
	switch {
	case o.service != "" && o.state != "":
		return nil, usageError("-service and -state are given, and one of them may be")
	case o.service != "":
		return asStateReader(func(ctx context.Context, q client.QueryOptions) ([]api.Check, client.QueryMeta, error) {
			return c.Health.Checks(ctx, o.service, q)
		}), nil
	}
	state := o.state
	if state == "" {
		state = "any"
	}
	return asStateReader(func(ctx context.Context, q client.QueryOptions) ([]api.Check, client.QueryMeta, error) {
		return c.Health.State(ctx, state, q)
	}), nil
}

// asStateReader makes a stateReader from a method of the client.
func asStateReader[T any](read func(context.Context, client.QueryOptions) (T, client.QueryMeta, error)) stateReader {
	return func(ctx context.Context, o client.QueryOptions) (any, client.QueryMeta, error) { return read(ctx, o) }
}
