package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"

	"praetor/api"
	"praetor/swim/keyring"
)

var keygenCommand = command{
	name:     "keygen",
	synopsis: "generate a gossip encryption key",
	local:    true,
	about: `
Prints a new random 32-byte AES-256 key in base64. Give every agent in the
cluster the same key, preferably with "encrypt" in a configuration file. The
-encrypt option also works, but exposes the key in the process list.

    $ praetor keygen
    pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=

Each agent stores its keys in DATA-DIR/serf/local.keyring. To rotate keys in
a running cluster, see 'praetor keyring -h'.`,
	action: func(_ context.Context, c *invocation) error {
		var b [32]byte
		rand.Read(b[:]) // never fails
		key, err := keyring.NewKey(b[:])
		return c.confirm(err, "%s\n", key.Encode())
	},
}

var keyringCommand = command{
	name:     "keyring",
	usage:    "[options] -list | -install=KEY | -use=KEY | -remove=KEY",
	synopsis: "list and rotate gossip encryption keys",
	json:     true,
	about: `
Lists or changes the gossip keys on all live members in all datacenters.
Members encrypt with the primary key and can decrypt with any installed key.
To rotate keys in a running cluster:

    $ praetor keyring -install=$NEW      members can decrypt with the new key
    $ praetor keyring -use=$NEW          members encrypt with the new key
    $ praetor keyring -remove=$OLD       members reject the old key

KEY may be @FILE, or - for standard input, which keeps the key out of the
process list and your shell history.

You cannot use a key that a live member is missing, or remove the primary
key. In both cases nothing changes and the exit status is 1. If some members
have failed, -remove removes the key from the others, lists the failed
members, and exits with status 1.

Afterward, set "encrypt" to the new key in every agent's configuration. A
member that missed -install needs it there to rejoin.`,
	options: func(fs *flag.FlagSet) action {
		list := fs.Bool("list", false, "list the keys and how many members have each one")
		listPrimary := fs.Bool("list-primary", false, "list only the primary keys and how many members use each one")
		localOnly := fs.Bool("local-only", false, "with -list or -list-primary, omit other datacenters")
		install := fs.String("install", "", "install a new `KEY`")
		use := fs.String("use", "", "make an installed `KEY` the primary key")
		remove := fs.String("remove", "", "remove a `KEY` other than the primary key")
		fs.Int("relay-factor", 0, "")
		return func(ctx context.Context, c *invocation) error {
			switch {
			case len(c.changedFlags("list", "list-primary", "install", "use", "remove")) != 1:
				return usageError("exactly one of -list, -list-primary, -install, -use and -remove is required")
			case *localOnly && !*list && !*listPrimary:
				return usageError(
					"-local-only requires -list or -list-primary: key changes always apply to all datacenters")
			case c.json && !*list && !*listPrimary:
				return usageError("-format=json requires -list or -list-primary")
			}
			c.warnIgnored("in Praetor", "relay-factor")
			operator := c.client.Operator
			switch {
			case *install != "":
				return changeKeyring(ctx, c, "Installing new", operator.KeyringInstall, *install)
			case *use != "":
				return changeKeyring(ctx, c, "Changing primary", operator.KeyringUse, *use)
			case *remove != "":
				return changeKeyring(ctx, c, "Removing", operator.KeyringRemove, *remove)
			}
			if !c.json {
				c.stdout.println("==> Gathering installed encryption keys...")
			}
			rings, err := operator.Keyrings(ctx, *localOnly)
			if *listPrimary {
				for i := range rings {
					rings[i].Keys = rings[i].PrimaryKeys
				}
			}
			return c.show(rings, err, func() {
				for _, r := range rings {
					if *listPrimary {
						r.PrimaryKeys = nil
					}
					printKeyring(c, r)
				}
			})
		}
	},
}

// printKeyring prints the keys of a gossip pool, with the primary keys first.
func printKeyring(c *invocation, r api.Keyring) {
	pool := r.Datacenter + " (LAN)"
	if r.WAN {
		pool = "WAN"
	}
	c.stdout.printf("\n%s:\n", pool)
	keys := slices.SortedFunc(maps.Keys(r.Keys), func(a, b string) int {
		return cmp.Or(r.PrimaryKeys[b]-r.PrimaryKeys[a], cmp.Compare(a, b))
	})
	for _, k := range keys {
		note := ""
		if n := r.PrimaryKeys[k]; n > 0 {
			note = fmt.Sprintf(", primary on %d", n)
		}
		if missing := r.Lacking[k]; len(missing) > 0 {
			note += ", missing on " + strings.Join(missing, ", ")
		}
		c.stdout.printf("  %s [%d/%d]%s\n", k, r.Keys[k], r.NumNodes, note)
	}
	printFailedMembers(c, r)
}

// printFailedMembers prints the members that did not respond.
func printFailedMembers(c *invocation, r api.Keyring) {
	if len(r.Failed) > 0 {
		c.stdout.printf("  unreachable: %s; if the keys changed while a member was down, restart it with the new key in -encrypt\n",
			strings.Join(r.Failed, ", "))
	}
}

// changeKeyring applies a keyring operation and prints the members that missed it. arg
// is a key, @FILE or -.
func changeKeyring(
	ctx context.Context, c *invocation, verb string, apply func(context.Context, string) error, arg string,
) error {
	key, err := readSecret(c, arg)
	if err != nil {
		return err
	}
	c.stdout.printf("==> %s gossip encryption key...\n", verb)
	if err := apply(ctx, key); err != nil {
		return err
	}
	rings, err := c.client.Operator.Keyrings(ctx, false)
	for _, r := range rings {
		printFailedMembers(c, r)
	}
	return err
}
