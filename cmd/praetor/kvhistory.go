package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"slices"
	"strings"

	"praetor/api/client"
	"praetor/internal/lib/shell"
)

var kvTrackCommand = command{
	name:     "kv track",
	args:     "[PREFIX]",
	synopsis: "record the history of keys with a prefix",
	json:     true,
	stale:    true,
	about: `
Starts recording every change to the keys that start with PREFIX, for
'kv history' and 'kv revert'. The prefix / matches every key. Anyone who may
read a key may also read its old values.

    $ praetor kv track config/
    Success! Tracking keys with prefix: config/

Without a prefix, lists the tracked prefixes. With -stop, stops tracking the
prefix. That permanently discards the recorded versions of its keys, except
those that another tracked prefix covers, so if there are any, -stop also
requires -purge.`,
	options: func(fs *flag.FlagSet) action {
		stop := fs.Bool("stop", false, "stop tracking the prefix and discard its history")
		purge := fs.Bool("purge", false, "with -stop, confirm that the recorded versions are to be discarded")
		return func(ctx context.Context, c *invocation) error {
			if *purge && !*stop {
				return usageError("-purge requires -stop; to erase old values and keep tracking, use 'praetor kv history -purge'")
			}
			if len(c.args) == 0 && !*stop {
				return explainHistoryRead(listTracked(ctx, newTimeline(c)))
			}
			if len(c.args) == 0 || c.args[0] == "" {
				return usageError("a prefix is required: use / for every key")
			}
			prefix, err := keyArgument(c.args, false)
			if err != nil {
				return err
			}
			if err := c.rejectFlags("with a prefix", "stale", "format"); err != nil {
				return err
			}
			if *stop {
				return explainOldAgent(kvUntrack(ctx, c, prefix, *purge))
			}
			err = explainOldAgent(c.client.History.Track(ctx, prefix))
			return c.confirm(err, "Success! Tracking keys with prefix: %s\n", c.args[0])
		}
	},
}

func kvUntrack(ctx context.Context, c *invocation, prefix string, purge bool) error {
	tracked, _, err := c.client.History.Tracked(ctx, client.QueryOptions{})
	if err != nil {
		return err
	}
	var h client.KeyHistory
	covers := func(p client.TrackedPrefix) bool { return strings.HasPrefix(prefix, p.Prefix) }
	// The list is sorted, so a wider prefix, which keeps the history, comes first.
	if i := slices.IndexFunc(tracked, covers); i >= 0 && tracked[i].Prefix == prefix {
		if h, _, err = c.client.History.Tree(ctx, prefix, client.HistoryOptions{Limit: 1}); err != nil {
			return err
		}
	}
	if len(h.Versions) > 0 && !purge {
		return fmt.Errorf("keys under %q have recorded versions, which -stop discards permanently. To stop anyway, add -purge", c.args[0])
	}
	if err := c.client.History.Untrack(ctx, prefix); err != nil {
		return err
	}
	c.stdout.printf("Success! Stopped tracking keys with prefix: %s\n", c.args[0])
	if len(h.Versions) > 0 {
		c.stderr.println("Their recorded versions were discarded, except where another tracked prefix covers them.")
	}
	return nil
}

func listTracked(ctx context.Context, t *timeline) error {
	tracked, meta, err := t.client.History.Tracked(ctx, client.QueryOptions{})
	if err != nil {
		return err
	}
	defer t.noteFiltered(meta.Filtered)
	if len(tracked) == 0 && !t.json && !meta.Filtered {
		t.stderr.println("No tracked prefixes found. Start with 'praetor kv track PREFIX'.")
	}
	return showTable(t.invocation, tracked, nil, []string{"Prefix", "Since"}, func(p client.TrackedPrefix) []string {
		return []string{cmp.Or(p.Prefix, "/"), fmt.Sprintf("%s  index %d", t.timeAndAge(p.Since), p.Index)}
	})
}

var kvHistoryCommand = command{
	name:     "kv history",
	args:     "KEY_OR_PREFIX",
	synopsis: "list or purge the versions of a tracked key",
	json:     true,
	stale:    true,
	about: `
Lists the changes to a tracked key (see 'kv track'), newest first, each with
its writer and the command that undoes it. Long values are abbreviated;
-format=json prints them in full, in base64.

    $ praetor kv history config/db
    2030-01-02 11:58:30Z  1h1m ago  index 811  key config/db changed
        - 10.0.0.5:5432
        + 10.0.0.5:5433
        undo: praetor kv revert -to=810 -unchanged-since=811 config/db

-purge erases the old values, such as a secret that was stored by mistake.
Overwrite or delete the key first. A purge cannot be undone, and it does not
reach the servers' Raft logs, their snapshots or your backups.

    $ praetor kv history -purge config/db`,
	options: func(fs *flag.FlagSet) action {
		recurse := fs.Bool("recurse", false, "include all keys that start with the prefix")
		purge := fs.Bool("purge", false, "erase the old values instead of listing them")
		options := historyFlags(fs)
		return func(ctx context.Context, c *invocation) error {
			key, err := keyArgument(c.args, *recurse)
			if err != nil {
				return err
			}
			if *purge {
				return explainOldAgent(kvPurge(ctx, c, key, *recurse))
			}
			o, err := options()
			if err != nil {
				return err
			}
			return explainHistoryRead(kvHistory(ctx, newTimeline(c), key, *recurse, o))
		}
	},
}

func kvHistory(ctx context.Context, t *timeline, key string, recurse bool, o client.HistoryOptions) error {
	read := t.client.History.Key
	if recurse {
		read = t.client.History.Tree
	}
	h, meta, err := read(ctx, key, o)
	defer t.noteFiltered(meta.Filtered)
	switch {
	case err != nil:
		return err
	case t.json:
		return t.stdout.json(h)
	case !h.Recording:
		return errNotRecording
	case !h.Tracked && len(h.Versions) == 0:
		return fmt.Errorf("%q is not tracked, so it has no history. To record future changes, run: %s",
			cmp.Or(key, "/"), commandLine(t.flags, "kv track", key))
	}
	t.addKeyVersions(ctx, h.Versions, meta.Index)
	t.print()
	t.printCoverage("key changes", len(h.Versions), h.HistoryCoverage, o)
	if len(h.Versions) == 0 && !recurse && strings.HasSuffix(key, "/") {
		t.stderr.println("To include the keys in this folder, add -recurse.")
	}
	return nil
}

func kvPurge(ctx context.Context, c *invocation, key string, recurse bool) error {
	if err := c.rejectFlags("with -purge, which erases all old values",
		"limit", "since", "stale", "format"); err != nil {
		return err
	}
	if key == "" {
		return usageError("-purge requires a key or a prefix that is not empty")
	}
	read, purge, what := c.client.History.Key, c.client.History.Purge, "key"
	if recurse {
		read, purge, what = c.client.History.Tree, c.client.History.PurgeTree, "keys with prefix"
	}
	// After a typo, a report of success would hide that the secret is still there.
	switch h, _, err := read(ctx, key, client.HistoryOptions{Limit: 1}); {
	case err != nil:
		return err
	case len(h.Versions) == 0:
		return fmt.Errorf("nothing to purge: %q has no recorded versions. Check the name, and use -recurse for a folder", key)
	}
	if err := purge(ctx, key); err != nil {
		return err
	}
	c.stdout.printf("Success! Purged the history of %s: %s\n", what, key)
	c.stderr.printf(`Current values are unchanged, and the next write records them again: if a key still holds
a secret, overwrite or delete it and purge again. Old values remain in the servers' Raft
logs and snapshots until those are replaced, and in every earlier backup. A value that a
check printed stays in the health history until it expires. If one was a secret, rotate it.
`)
	return nil
}

var kvRevertCommand = command{
	name:     "kv revert",
	usage:    "[options] -to=INDEX",
	args:     "KEY_OR_PREFIX",
	synopsis: "restore a tracked key or prefix to an earlier state",
	json:     true,
	about: `
Restores the value and flags that a tracked key had at an index, or deletes
the key if it did not exist then. 'kv history' shows the indexes. A revert is
recorded like any other write, so it can be undone too.

    $ praetor kv revert -to=810 config/db

With -recurse, restores all keys under the prefix in one atomic write. This
brings back a deleted folder, and deletes keys that were created after the
index. Use -dry-run to see the changes first.

    $ praetor kv revert -recurse -dry-run -to=810 config/

Nothing is written if the history does not reach back to the index, if a
session holds a key that would change, or if somebody changes one of the keys
while the command runs.`,
	options: func(fs *flag.FlagSet) action {
		var o client.RevertOptions
		fs.Uint64Var(&o.To, "to", 0, "restore the state as of this `index`")
		fs.BoolVar(&o.Recurse, "recurse", false, "revert all keys that start with the prefix")
		fs.BoolVar(&o.DryRun, "dry-run", false, "show what would change, and change nothing")
		fs.Uint64Var(&o.CAS, "unchanged-since", 0, "fail if one of the keys changed after this `index`")
		return func(ctx context.Context, c *invocation) error {
			key, err := keyArgument(c.args, false)
			switch {
			case err != nil:
				return err
			case o.To == 0:
				return usageError("-to requires an index greater than 0; 'praetor kv history' shows the indexes")
			case o.CAS == 0 && isFlagSet(fs, "unchanged-since"):
				return usageError("-unchanged-since requires an index greater than 0")
			}
			r, err := c.client.History.Revert(ctx, key, o)
			if err == nil && len(r.Changes) == 0 && !o.Recurse && strings.HasSuffix(key, "/") {
				return fmt.Errorf("nothing was reverted: to include the keys in the folder %q, add -recurse", key)
			}
			return c.show(r, explainOldAgent(err), func() { printRevert(c, key, o, r) })
		}
	},
}

func printRevert(c *invocation, key string, o client.RevertOptions, r client.Revert) {
	for _, change := range r.Changes {
		c.stdout.println(change.Action, change.Key)
		for _, line := range diffContent(change.From, change.To) {
			c.stdout.println(detailIndent + line)
		}
	}
	keys := "1 key"
	if len(r.Changes) != 1 {
		keys = fmt.Sprintf("%d keys", len(r.Changes))
	}
	switch {
	case len(r.Changes) == 0:
		c.stdout.printf("Nothing to revert: %s is the same as at index %d\n", c.args[0], o.To)
	case o.DryRun:
		o.CAS = r.Index
		c.stdout.printf("Dry run: %s would change. To apply exactly this, run:\n%s%s\n",
			keys, detailIndent, revertCommandLine(c.flags, key, o))
	default:
		undo := revertCommandLine(c.flags, key, client.RevertOptions{To: r.Index - 1, Recurse: o.Recurse, CAS: r.Index})
		c.stdout.printf("Success! Reverted %s to index %d\nundo: %s\n", keys, o.To, undo)
	}
}

func revertCommandLine(fs *flag.FlagSet, key string, o client.RevertOptions) string {
	var options []string
	if o.Recurse {
		options = append(options, "-recurse")
	}
	options = append(options, fmt.Sprintf("-to=%d", o.To))
	if o.CAS != 0 {
		options = append(options, fmt.Sprintf("-unchanged-since=%d", o.CAS))
	}
	return commandLine(fs, "kv revert", key, options...)
}

// targetFlags are the flags that a suggested command needs in order to reach the same
// cluster. -token is left out because it is a secret.
var targetFlags = strings.Fields("http-addr rpc-addr datacenter token-file ca-file ca-path client-cert client-key tls-server-name")

// commandLine returns a command on key that the user can paste into a shell. It repeats
// the target flags that are set in fs.
func commandLine(fs *flag.FlagSet, name, key string, options ...string) string {
	words := []string{"praetor", name}
	fs.Visit(func(f *flag.Flag) {
		if slices.Contains(targetFlags, f.Name) {
			words = append(words, "-"+f.Name+"="+shell.Quote(f.Value.String()))
		}
	})
	if key == "" || strings.HasPrefix(key, "-") || strings.HasPrefix(key, "/") {
		key = "/" + key // keyArgument strips one slash
	}
	return strings.Join(append(append(words, options...), shell.Quote(key)), " ")
}
