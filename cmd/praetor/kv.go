package main

import (
	"context"
	"encoding/base64"
	"flag"
	"fmt"
	"io"
	"strings"

	"praetor/api/client"
	"praetor/internal/lib/shell"
	"praetor/internal/lib/textfile"
	"praetor/kv"
)

var kvGetCommand = command{
	name:     "kv get",
	args:     "[KEY_OR_PREFIX]",
	synopsis: "read a key, or all keys with a prefix",
	json:     true,
	stale:    true,
	about: `
Prints the value of a key.

    $ praetor kv get redis/config/connections
    5

With -recurse, prints every key under the prefix with its value. With -keys,
prints only key names, by default up to the next slash. Combine the two to
list every key name in full. In lists and with -detailed, control characters
are escaped, and a value's further lines begin with "|".

    $ praetor kv get -recurse redis/
    redis/config/connections:5
    redis/config/memory:512

    $ praetor kv get -keys
    redis/

With -limit, prints at most that many keys. If more follow, standard error
shows the -after option that continues the listing.

    $ praetor kv get -recurse -limit=1 redis/
    redis/config/connections:5
    More keys follow; continue with -after=redis/config/connections`,
	options: func(fs *flag.FlagSet) action {
		var o kvGetOptions
		fs.BoolVar(&o.recurse, "recurse", false, "print all keys under the prefix, with their values")
		fs.BoolVar(&o.keys, "keys", false, "print only the names of the keys under the prefix")
		fs.StringVar(&o.separator, "separator", "/",
			"with -keys, truncate names after the next separator;\n\"\" lists full names")
		fs.BoolVar(&o.detailed, "detailed", false, "show indexes, flags and the session that holds the lock")
		fs.BoolVar(&o.base64, "base64", false, "show values in base64")
		fs.IntVar(&o.page.Limit, "limit", 0, "with -keys or -recurse, print at most this `number` of keys")
		fs.StringVar(&o.page.After, "after", "", "with -keys or -recurse, start after the `key` with this full name")
		return o.get
	},
}

type kvGetOptions struct {
	recurse, keys, detailed, base64 bool
	separator                       string
	page                            client.PageOptions
}

func (o *kvGetOptions) get(ctx context.Context, c *invocation) error {
	switch hasLimit := isFlagSet(c.flags, "limit"); {
	case (hasLimit || isFlagSet(c.flags, "after")) && !o.keys && !o.recurse:
		return usageError("-limit and -after require -keys or -recurse")
	case hasLimit && o.page.Limit < 1:
		return usageError("-limit must be at least 1")
	case o.keys:
		c.warnIgnored("with -keys, which prints only names", "detailed", "base64")
	case o.recurse && o.separator != "" && isFlagSet(c.flags, "separator"):
		return usageError("-separator requires -keys")
	case !o.recurse:
		c.warnIgnored("without -keys", "separator")
	}
	o.page.After = strings.TrimPrefix(o.page.After, "/") // like the key
	if o.recurse && !isFlagSet(c.flags, "separator") {
		o.separator = ""
	}
	key, err := keyArgument(c.args, o.recurse || o.keys)
	if err != nil {
		return err
	}
	switch {
	case o.keys:
		page, _, err := c.client.KV.KeysPage(ctx, key, o.separator, o.page, client.QueryOptions{})
		defer printNextPage(c, page.Next)
		return c.show(page.Items, err, func() { c.stdout.lines(page.Items) })
	case o.recurse:
		page, _, err := c.client.KV.ListPage(ctx, key, o.page, client.QueryOptions{})
		defer printNextPage(c, page.Next)
		return c.show(page.Items, err, func() { o.printEntries(c.stdout, page.Items...) })
	}
	e, _, err := c.client.KV.Get(ctx, key, client.QueryOptions{})
	switch {
	case err == nil && e == nil:
		return fmt.Errorf("No key exists at: %s", key)
	case err == nil && !c.json && !o.detailed:
		_, err = fmt.Fprintln(c.stdout.raw, o.value(*e))
		return err
	}
	return c.show(e, err, func() { o.printEntries(c.stdout, *e) })
}

// printNextPage tells the user how to continue a listing, if it has another page.
func printNextPage(c *invocation, after string) {
	if after != "" {
		c.stderr.printf("More keys follow; continue with -after=%s\n", shell.Quote(after))
	}
}

// keyArgument returns the key from a command's positional arguments. Like Consul, it
// strips a leading slash.
func keyArgument(args []string, optional bool) (string, error) {
	switch {
	case len(args) == 0 && optional:
		return "", nil
	case len(args) == 0 || args[0] == "" && !optional:
		return "", usageError("a key is required")
	case len(args) > 1:
		return "", usageError(fmt.Sprintf("expected one key, got %d arguments: options must come before the key",
			len(args)))
	}
	return strings.TrimPrefix(args[0], "/"), nil
}

func (o kvGetOptions) value(e kv.Entry) string {
	if o.base64 {
		return base64.StdEncoding.EncodeToString(e.Value)
	}
	return string(e.Value)
}

func (o kvGetOptions) printEntries(out output, entries ...kv.Entry) {
	format := quote
	if !isTerminal(out.raw) { // scripts expect a value's own line breaks and tabs
		format = func(value string) escaped { return escapeLines("", value) }
	}
	for i, e := range entries {
		if !o.detailed {
			out.printf("%s:%s\n", e.Key, format(o.value(e)))
			continue
		}
		if i > 0 {
			out.println()
		}
		out.printf(`CreateIndex      %d
Flags            %d
Key              %s
LockIndex        %d
ModifyIndex      %d
Session          %s
Value            %s
`, e.CreateIndex, e.Flags, e.Key, e.LockIndex, e.ModifyIndex, orDash(e.Session), quote(o.value(e)))
	}
}

var kvPutCommand = command{
	name:     "kv put",
	args:     "KEY [DATA]",
	synopsis: "write a key",
	about: `
Writes a key. DATA is the value itself, @FILE to read it from a file, or - to
read it from standard input. Without DATA, the value is empty. Values are
limited to 512 KiB.

    $ praetor kv put redis/config/connections 5
    Success! Data written to: redis/config/connections

    $ praetor kv put redis/config/password @password.txt
    $ echo 5 | praetor kv put redis/config/connections -

Check-and-set: with -cas, the write succeeds only if the key has not changed
since -modify-index, which 'kv get -detailed' shows as ModifyIndex. An index
of 0 means that the key must not exist.

    $ praetor kv put -cas -modify-index=456 redis/config/connections 10

Locking: -acquire locks the key with a session (see 'session create'), and
-release unlocks it; 'praetor lock' automates these steps. Unless you pass
-flags, both preserve the key's flags, which 'lock' uses to mark its keys.

    $ praetor kv put -acquire -session=adf4238a-... redis/leader host1`,
	options: func(fs *flag.FlagSet) action {
		var o kvPutOptions
		fs.Uint64Var(&o.entry.Flags, "flags", 0, "application-defined `number` to store with the value")
		fs.BoolVar(&o.cas, "cas", false, "write only if the key's ModifyIndex equals -modify-index")
		fs.Uint64Var(&o.entry.ModifyIndex, "modify-index", 0,
			"expected `index` for -cas; 0 means the key must not exist")
		fs.BoolVar(&o.base64, "base64", false, "decode the data from base64 before writing")
		fs.BoolVar(&o.acquire, "acquire", false, "acquire the key's lock with -session, and write only on success")
		fs.BoolVar(&o.release, "release", false, "release the key's lock held by -session, and write")
		fs.StringVar(&o.entry.Session, "session", "", "`ID` of the session for -acquire and -release")
		return o.put
	},
}

type kvPutOptions struct {
	entry                         kv.Entry
	cas, acquire, release, base64 bool
}

func (o *kvPutOptions) put(ctx context.Context, c *invocation) (err error) {
	e, locking := o.entry, o.acquire || o.release
	switch {
	case o.cas && locking:
		return usageError("cannot specify both -cas and -" + c.changedFlags("acquire", "release")[0])
	case o.acquire && o.release:
		return usageError("cannot specify both -acquire and -release")
	case locking != (e.Session != ""):
		return usageError("-session must be used together with -acquire or -release")
	case isFlagSet(c.flags, "modify-index") && !o.cas:
		return usageError("-modify-index requires -cas; otherwise the key would be written regardless of its index")
	case len(c.args) > 2:
		return usageError(fmt.Sprintf("expected a key and a value, got %d arguments: quote the value if it contains spaces",
			len(c.args)))
	}
	if e.Key, err = keyArgument(c.args[:min(len(c.args), 1)], false); err != nil {
		return err
	}
	if len(c.args) == 2 {
		if c.looksLikeFlag(c.args[1]) {
			c.warn("the value looks like an option but is stored as it is; options must come before the key")
		}
		if e.Value, err = readData(c.args[1], c.stdin); err != nil {
			return err
		}
	}
	if o.base64 {
		if e.Value, err = base64.StdEncoding.DecodeString(string(e.Value)); err != nil {
			return fmt.Errorf("decode the data: %w", err)
		}
	}
	// The key's flags mark it as a lock, so acquiring or releasing it manually must
	// preserve them.
	if locking && !isFlagSet(c.flags, "flags") {
		old, _, err := c.client.KV.Get(ctx, e.Key, client.QueryOptions{})
		if err != nil {
			return err
		}
		if old != nil {
			e.Flags = old.Flags
		}
	}
	write, successMsg, failureMsg := c.client.KV.CAS, "Data written to", "CAS failed"
	switch {
	case o.acquire:
		write = c.client.KV.Acquire
		successMsg = "Lock acquired on"
		failureMsg = "another session holds the lock, or its lock-delay has not expired"
	case o.release:
		write, successMsg, failureMsg = c.client.KV.Release, "Lock released on", "the session does not hold the lock"
	case !o.cas:
		return c.confirm(c.client.KV.Put(ctx, e.Key, e.Value, e.Flags), "Success! %s: %s\n", successMsg, e.Key)
	}
	ok, err := write(ctx, e)
	if err == nil && !ok {
		err = fmt.Errorf("Did not write to %s: %s", e.Key, failureMsg)
	}
	return c.confirm(err, "Success! %s: %s\n", successMsg, e.Key)
}

// readData returns the contents of a file for @FILE, standard input for -, and
// otherwise arg itself. It reads at most one byte more than the maximum value size,
// which is enough for the agent to reject an oversized value.
func readData(arg string, stdin io.Reader) ([]byte, error) {
	name, isFile := strings.CutPrefix(arg, "@")
	switch {
	case isFile:
		return textfile.ReadAtMost(name, kv.MaxValue+1)
	case arg == "-":
		return io.ReadAll(io.LimitReader(stdin, kv.MaxValue+1))
	}
	return []byte(arg), nil
}

var kvDeleteCommand = command{
	name:     "kv delete",
	args:     "KEY_OR_PREFIX",
	synopsis: "delete a key, or all keys with a prefix",
	about: `
Deletes a key. Deleting a key that does not exist is not an error.

    $ praetor kv delete redis/config/connections
    Success! Deleted key: redis/config/connections

With -recurse, deletes every key that starts with the prefix. Note the
trailing slash: the prefix "foo" also matches "food".

    $ praetor kv delete -recurse redis/
    Success! Deleted keys with prefix: redis/

An empty prefix is rejected, because it usually comes from an unset shell
variable. To delete every key, use -all.`,
	options: func(fs *flag.FlagSet) action {
		recurse := fs.Bool("recurse", false, "delete all keys that start with the prefix")
		cas := fs.Bool("cas", false, "delete only if the key's ModifyIndex equals -modify-index")
		index := fs.Uint64("modify-index", 0, "expected `index` for -cas; must be greater than 0")
		all := fs.Bool("all", false, "delete every key")
		return func(ctx context.Context, c *invocation) error {
			switch {
			case isFlagSet(fs, "modify-index") && !*cas:
				return usageError("-modify-index requires -cas; otherwise the key would be deleted regardless of its index")
			case *all && (len(c.args) > 0 || *cas):
				return usageError("cannot combine -all with a key or with -cas")
			case *all:
				return c.confirm(c.client.KV.DeleteAll(ctx), "Success! Deleted all keys\n")
			}
			// With -recurse, let an empty prefix through to get the specific error below.
			key, err := keyArgument(c.args, *recurse && len(c.args) == 1)
			switch {
			case err != nil:
				return err
			case *recurse && *cas:
				return usageError("cannot specify both -cas and -recurse: check-and-set applies to a single key")
			case *recurse && key == "":
				return usageError("an empty prefix matches every key: use -all to delete all keys")
			case *cas && *index == 0:
				return usageError("-cas requires a -modify-index greater than 0")
			case *recurse:
				return c.confirm(c.client.KV.DeleteTree(ctx, key), "Success! Deleted keys with prefix: %s\n", key)
			case *cas:
				var ok bool
				if ok, err = c.client.KV.DeleteCAS(ctx, key, *index); err == nil && !ok {
					return fmt.Errorf("Did not delete key %s: CAS failed", key)
				}
			default:
				err = c.client.KV.Delete(ctx, key)
			}
			return c.confirm(err, "Success! Deleted key: %s\n", key)
		}
	},
}
