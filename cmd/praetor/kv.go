package main

import (
	"context"
	"encoding/base64"
	"flag"
	"fmt"
	"io"
	"os"
	"strings"

	"praetor/api/client"
	"praetor/kv"
)

var kvGetCommand = command{
	name:     "kv get",
	usage:    "[options] [KEY_OR_PREFIX]",
	synopsis: "read a key, or all keys with a prefix",
	about: `
Prints the value of a key as it is.

    $ praetor kv get redis/config/connections
    5

With -recurse, all keys that begin with the prefix, and with -keys only
their names, by default down to the next slash. Both options list all names.

    $ praetor kv get -recurse redis/
    redis/config/connections:5
    redis/config/memory:512

    $ praetor kv get -keys
    redis/`,
	options: func(fs *flag.FlagSet) action {
		var o kvGetOptions
		fs.BoolVar(&o.recurse, "recurse", false, "all keys that begin with the prefix")
		fs.BoolVar(&o.keys, "keys", false, "only the names of the keys that begin with the prefix")
		fs.StringVar(&o.separator, "separator", "/", "with -keys: cut names after the next separator;\n\"\" lists whole names")
		fs.BoolVar(&o.detailed, "detailed", false, "show indexes, flags and the session that holds the lock")
		fs.BoolVar(&o.base64, "base64", false, "show values in base64")
		stale := staleFlag(fs)
		return func(ctx context.Context, c *invocation) error {
			o.read = readOptions(*stale)
			if o.recurse && !isFlagSet(fs, "separator") {
				o.separator = ""
			}
			return kvGet(ctx, c, o)
		}
	},
}

type kvGetOptions struct {
	recurse, keys, detailed, base64 bool
	separator                       string
	read                            client.QueryOptions
}

func kvGet(ctx context.Context, c *invocation, o kvGetOptions) error {
	key, err := keyArgument(c.args, o.recurse || o.keys)
	if err != nil {
		return err
	}
	switch {
	case o.keys:
		names, _, err := c.client.KV.Keys(ctx, key, o.separator, o.read)
		for _, name := range names {
			fmt.Fprintln(c.stdout, name)
		}
		return err
	case o.recurse:
		list, _, err := c.client.KV.List(ctx, key, o.read)
		for i, e := range list {
			switch {
			case !o.detailed:
				fmt.Fprintf(c.stdout, "%s:%s\n", e.Key, o.value(e))
				continue
			case i > 0:
				fmt.Fprintln(c.stdout)
			}
			o.printDetails(c, e)
		}
		return err
	}
	e, _, err := c.client.KV.Get(ctx, key, o.read)
	switch {
	case err != nil:
		return err
	case e == nil:
		return fmt.Errorf("No key exists at: %s", key)
	case o.detailed:
		o.printDetails(c, *e)
	default:
		fmt.Fprintln(c.stdout, o.value(*e))
	}
	return nil
}

// keyArgument returns the key in a command's arguments. It removes a leading
// slash, as Consul does.
func keyArgument(args []string, optional bool) (string, error) {
	switch {
	case len(args) == 0 && optional:
		return "", nil
	case len(args) == 0 || args[0] == "" && !optional:
		return "", usageError("a key is needed")
	case len(args) > 1:
		return "", usageError(fmt.Sprintf("one key is expected, got %d: options stand before it", len(args)))
	}
	return strings.TrimPrefix(args[0], "/"), nil
}

func (o kvGetOptions) value(e kv.Entry) string {
	if o.base64 {
		return base64.StdEncoding.EncodeToString(e.Value)
	}
	return string(e.Value)
}

func (o kvGetOptions) printDetails(c *invocation, e kv.Entry) {
	session := e.Session
	if session == "" {
		session = "-"
	}
	for _, line := range []struct {
		name  string
		value any
	}{
		{"CreateIndex", e.CreateIndex}, {"Flags", e.Flags}, {"Key", e.Key}, {"LockIndex", e.LockIndex},
		{"ModifyIndex", e.ModifyIndex}, {"Session", session}, {"Value", o.value(e)},
	} {
		fmt.Fprintf(c.stdout, "%-16s %v\n", line.name, line.value)
	}
}

var kvPutCommand = command{
	name:     "kv put",
	usage:    "[options] KEY [DATA]",
	synopsis: "write a key",
	about: `
Writes a key. The data is the argument, or the content of a file (@FILE), or
what comes in (-), or empty. A value has at most 512 KiB.

    $ praetor kv put redis/config/connections 5
    Success! Data written to: redis/config/connections

    $ praetor kv put redis/config/password @password.txt
    $ echo 5 | praetor kv put redis/config/connections -

Check-and-set: write only if nobody else has written since. The index is
what 'kv get -detailed' shows as ModifyIndex; 0 means that the key must not
exist.

    $ praetor kv put -cas -modify-index=456 redis/config/connections 10

Locking: -acquire makes a session the holder of the key's lock, -release ends
that; see 'session create', and 'lock', which does it all. Both keep the
key's flags, by which 'lock' knows its own, unless -flags is given.

    $ praetor kv put -acquire -session=adf4238a-... redis/leader host1`,
	options: func(fs *flag.FlagSet) action {
		flags := fs.Uint64("flags", 0, "a `number` of your own to keep with the value")
		cas := fs.Bool("cas", false, "write only if the key's ModifyIndex is that of -modify-index")
		index := fs.Uint64("modify-index", 0, "the `index` for -cas; 0: the key must not exist")
		decode := fs.Bool("base64", false, "the data is base64: decode it before writing")
		acquire := fs.Bool("acquire", false, "take the key's lock for the -session, and write if it is got")
		release := fs.Bool("release", false, "give the key's lock up, which the -session holds, and write")
		session := fs.String("session", "", "the `ID` of the session for -acquire and -release")
		return func(ctx context.Context, c *invocation) error {
			mode, err := putMode(*cas, *acquire, *release, *session)
			if err != nil {
				return err
			}
			if isFlagSet(fs, "modify-index") && !*cas {
				return usageError("-modify-index goes with -cas: without it, the key is written whatever its index")
			}
			e := kv.Entry{Flags: *flags, ModifyIndex: *index, Session: *session}
			// The flags mark the key as a lock, so taking or releasing it by
			// hand must keep them.
			keepFlags := (*acquire || *release) && !isFlagSet(fs, "flags")
			return kvPut(ctx, c, e, mode, *decode, keepFlags)
		}
	},
}

// putMode returns which of -cas, -acquire and -release is given, or "".
func putMode(cas, acquire, release bool, session string) (mode string, err error) {
	for _, m := range []struct {
		on   bool
		name string
	}{{cas, "cas"}, {acquire, "acquire"}, {release, "release"}} {
		switch {
		case m.on && mode != "":
			return "", usageError(fmt.Sprintf("cannot specify both -%s and -%s", mode, m.name))
		case m.on:
			mode = m.name
		}
	}
	if (acquire || release) != (session != "") {
		return "", usageError("-session goes with -acquire or -release, and they with it")
	}
	return mode, nil
}

func kvPut(ctx context.Context, c *invocation, e kv.Entry, mode string, decode, keepFlags bool) error {
	if len(c.args) > 2 {
		return usageError(fmt.Sprintf("a key and its data are expected, got %d arguments: quote data with spaces", len(c.args)))
	}
	var err error
	if e.Key, err = keyArgument(c.args[:min(len(c.args), 1)], false); err != nil {
		return err
	}
	if len(c.args) == 2 {
		if e.Value, err = readData(c.args[1], c.stdin); err != nil {
			return err
		}
	}
	if decode {
		if e.Value, err = base64.StdEncoding.DecodeString(string(e.Value)); err != nil {
			return fmt.Errorf("decode the data: %w", err)
		}
	}
	if keepFlags {
		old, _, err := c.client.KV.Get(ctx, e.Key, client.QueryOptions{})
		if err != nil {
			return err
		}
		if old != nil {
			e.Flags = old.Flags
		}
	}
	write, successMsg, failureMsg := c.client.KV.CAS, "Data written to", "CAS failed"
	switch mode {
	case "":
		write = func(ctx context.Context, e kv.Entry) (bool, error) {
			return true, c.client.KV.Put(ctx, e.Key, e.Value, e.Flags)
		}
	case "acquire":
		write, successMsg, failureMsg = c.client.KV.Acquire, "Lock acquired on", "another session holds the lock, or its lock-delay is not over"
	case "release":
		write, successMsg, failureMsg = c.client.KV.Release, "Lock released on", "the session does not hold the lock"
	}
	ok, err := write(ctx, e)
	if err == nil && !ok {
		err = fmt.Errorf("Did not write to %s: %s", e.Key, failureMsg)
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(c.stdout, "Success! %s: %s\n", successMsg, e.Key)
	return nil
}

// readData returns the data for an argument: the content of a file for @FILE,
// the standard input for -, and otherwise the argument itself. It reads at most
// one byte more than a value may have; the agent then refuses the value.
func readData(arg string, stdin io.Reader) ([]byte, error) {
	name, isFile := strings.CutPrefix(arg, "@")
	switch {
	case isFile:
		f, err := os.Open(name)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		return io.ReadAll(io.LimitReader(f, kv.MaxValue+1))
	case arg == "-":
		return io.ReadAll(io.LimitReader(stdin, kv.MaxValue+1))
	}
	return []byte(arg), nil
}

var kvDeleteCommand = command{
	name:     "kv delete",
	usage:    "[options] KEY_OR_PREFIX",
	synopsis: "remove a key, or all keys with a prefix",
	about: `
Removes a key. It is no error if there is none.

    $ praetor kv delete redis/config/connections
    Success! Deleted key: redis/config/connections

With -recurse, removes every key that begins with the prefix. Mind the
slash at the end: "foo" begins "food" too.

    $ praetor kv delete -recurse redis/
    Success! Deleted keys with prefix: redis/

An empty prefix is refused, as it is mostly a variable that is not set. To
remove every key there is, say -all.`,
	options: func(fs *flag.FlagSet) action {
		recurse := fs.Bool("recurse", false, "remove all keys that begin with the prefix")
		cas := fs.Bool("cas", false, "remove only if the key's ModifyIndex is that of -modify-index")
		index := fs.Uint64("modify-index", 0, "the `index` for -cas, above 0")
		all := fs.Bool("all", false, "remove every key there is")
		return func(ctx context.Context, c *invocation) error {
			if isFlagSet(fs, "modify-index") && !*cas {
				return usageError("-modify-index goes with -cas: without it, the key is removed whatever its index")
			}
			if *all {
				return kvDeleteAll(ctx, c, *cas)
			}
			return kvDelete(ctx, c, *recurse, *cas, *index)
		}
	},
}

func kvDelete(ctx context.Context, c *invocation, recurse, cas bool, index uint64) error {
	key, err := keyArgument(c.args, recurse && len(c.args) == 1)
	switch {
	case err != nil:
		return err
	case recurse && cas:
		return usageError("cannot specify both -cas and -recurse: a condition is on one key")
	case recurse && key == "":
		return usageError("the prefix is empty, which every key has: say -all if all keys are meant")
	case cas && index == 0:
		return usageError("-cas needs -modify-index, above 0")
	case recurse:
		if err := c.client.KV.DeleteTree(ctx, key); err != nil {
			return err
		}
		fmt.Fprintf(c.stdout, "Success! Deleted keys with prefix: %s\n", key)
		return nil
	case cas:
		ok, err := c.client.KV.DeleteCAS(ctx, key, index)
		if err == nil && !ok {
			err = fmt.Errorf("Did not delete key %s: CAS failed", key)
		}
		if err != nil {
			return err
		}
	default:
		if err := c.client.KV.Delete(ctx, key); err != nil {
			return err
		}
	}
	fmt.Fprintf(c.stdout, "Success! Deleted key: %s\n", key)
	return nil
}

func kvDeleteAll(ctx context.Context, c *invocation, cas bool) error {
	if len(c.args) > 0 || cas {
		return usageError("-all is every key: neither a key nor -cas goes with it")
	}
	if err := c.client.KV.DeleteAll(ctx); err != nil {
		return err
	}
	fmt.Fprintln(c.stdout, "Success! Deleted all keys")
	return nil
}
