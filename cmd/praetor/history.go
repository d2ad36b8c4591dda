package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"strings"

	"praetor/api/client"
)

var historyCommand = command{
	name:     "history",
	args:     "[SERVICE]",
	synopsis: "show what changed, when, and who changed it",
	json:     true,
	stale:    true,
	about: `
Prints a timeline, newest first, of checks that changed status, instances and
nodes that came and went, and changes to tracked keys (see 'kv track').

    $ praetor history -since=2h

With a service or -node, prints only its health events. They remain available
after the service or node is gone.

    $ praetor history web

-limit applies to health events and key changes separately, so that a
flapping check cannot hide a key change.`,
	options: func(fs *flag.FlagSet) action {
		node := fs.String("node", "", "show the events of the node with this `name` and of its services")
		options := historyFlags(fs)
		return func(ctx context.Context, c *invocation) error {
			o, err := options()
			if err := cmp.Or(err, rejectEmptyFlags(fs, "node")); err != nil {
				return err
			}
			switch {
			case len(c.args) > 1:
				return usageError(fmt.Sprintf(
					"expected one service, got %d arguments: options must come before the service", len(c.args)))
			case len(c.args) == 1 && *node != "":
				return usageError("cannot specify both a service and -node")
			case len(c.args) == 1 && c.args[0] == "":
				return usageError("the service name is empty: omit it to show everything")
			}
			return explainHistoryRead(showHistory(ctx, newTimeline(c), *node, o))
		}
	},
}

// historyFlags defines the flags that select part of a history. The returned function
// validates them after parsing.
func historyFlags(fs *flag.FlagSet) func() (client.HistoryOptions, error) {
	limit := fs.Int("limit", 20, "show at most this `number` of writes")
	since := fs.Duration("since", 0, "show only what happened within this `duration`, such as 2h")
	return func() (o client.HistoryOptions, err error) {
		switch {
		case *limit < 1:
			return o, usageError("-limit must be at least 1")
		case isFlagSet(fs, "since") && *since <= 0:
			return o, usageError("-since must be a positive duration, such as 2h")
		}
		return client.HistoryOptions{Limit: *limit, Since: *since}, nil
	}
}

func showHistory(ctx context.Context, t *timeline, node string, o client.HistoryOptions) (err error) {
	var all struct {
		Health client.HealthHistory
		Keys   *client.KeyHistory `json:",omitempty"`
	}
	var meta, keysMeta client.QueryMeta
	history, subject := t.client.History, ""
	switch {
	case len(t.args) == 1:
		subject = fmt.Sprintf(" for service %q", t.args[0])
		all.Health, meta, err = history.Service(ctx, t.args[0], o)
	case node != "":
		subject = fmt.Sprintf(" for node %q", node)
		all.Health, meta, err = history.Node(ctx, node, o)
	default:
		if all.Health, meta, err = history.Health(ctx, o); err == nil {
			all.Keys, keysMeta, err = recentKeyChanges(ctx, t.invocation, o)
		}
	}
	defer t.noteFiltered(meta.Filtered || keysMeta.Filtered)
	switch {
	case err != nil:
		return err
	case t.json:
		return t.stdout.json(all)
	case !all.Health.Recording:
		return errNotRecording
	}
	t.addHealthEvents(ctx, all.Health.Events)
	if all.Keys != nil {
		t.addKeyVersions(ctx, all.Keys.Versions, keysMeta.Index)
	}
	t.print()
	t.printCoverage("health events"+subject, len(all.Health.Events), all.Health.HistoryCoverage, o)
	switch {
	case all.Keys == nil:
	case len(all.Keys.Versions)+len(all.Keys.Truncated) == 0:
		t.stderr.println("No key changes found. Only tracked keys have a history; see 'praetor kv track -h'.")
	default:
		t.printCoverage("key changes", len(all.Keys.Versions), all.Keys.HistoryCoverage, o)
	}
	return nil
}

// recentKeyChanges returns the changes of all tracked keys. If the token may not list
// keys, it says so and returns nil, because the health events are still useful.
func recentKeyChanges(
	ctx context.Context, c *invocation, o client.HistoryOptions,
) (*client.KeyHistory, client.QueryMeta, error) {
	keys, meta, err := c.client.History.Tree(ctx, "", o)
	if e := (*client.Error)(nil); errors.As(err, &e) && strings.HasPrefix(e.Message, "Permission denied") {
		c.stderr.println("Key changes are omitted because the token may not list all keys; use 'praetor kv history -recurse PREFIX'.")
		return nil, meta, nil
	}
	return &keys, meta, err
}

var errNotRecording = errors.New("the cluster is not recording history: every server must run a version that supports it, " +
	"as many servers as bootstrap_expect must have joined, and none may set history { enabled = false }. 'praetor members' shows the versions")

// explainHistoryRead is explainOldAgent for a command that accepts -stale.
func explainHistoryRead(err error) error {
	if e := (*client.Error)(nil); errors.As(err, &e) && strings.HasPrefix(e.Message, "No cluster leader") {
		return fmt.Errorf("%s. With -stale, any running server can answer from its own copy", e.Message)
	}
	return explainOldAgent(err)
}

// explainOldAgent replaces the error with which an agent rejects an unknown endpoint.
func explainOldAgent(err error) error {
	if e := (*client.Error)(nil); errors.As(err, &e) && strings.HasPrefix(e.Message, "Invalid URL path") {
		return errors.New("the agent, or the server that it forwarded the request to, is too old to support history: upgrade it. 'praetor members' shows the versions")
	}
	return err
}
