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
	usage:    "",
	synopsis: "make a key that encrypts gossip",
	local:    true,
	about: `
Prints a new random key of 32 bytes, for AES-256, in base64. All agents of a
cluster get the same one, with -encrypt or better with "encrypt" in a
configuration file, which does not show in the list of processes.

    $ praetor keygen
    pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=

Each agent keeps its keys in DATA-DIR/serf/local.keyring. To change them while
the cluster runs, see 'praetor keyring -h'.`,
	options: func(*flag.FlagSet) action {
		return func(_ context.Context, c *invocation) error {
			if err := noArguments(c); err != nil {
				return err
			}
			var b [32]byte
			rand.Read(b[:]) // never fails
			key, err := keyring.NewKey(b[:])
			if err == nil {
				fmt.Fprintln(c.stdout, key.Encode())
			}
			return err
		}
	},
}

var keyringCommand = command{
	name:     "keyring",
	usage:    "[options] -list | -install=KEY | -use=KEY | -remove=KEY",
	synopsis: "see and change the keys that encrypt gossip",
	about: `
Looks at or changes the keyrings of all live members of all datacenters at
once. One key of a ring is the primary: it encrypts. All of them decrypt. To
change keys while the cluster runs:

    $ praetor keyring -install=$NEW      all members can decrypt it
    $ praetor keyring -use=$NEW          all members encrypt with it
    $ praetor keyring -remove=$OLD       nobody takes the old one any more

KEY may be @FILE, or - for the standard input, which keeps it out of the list
of processes and the shell's history.

A key that some live member lacks is not used, and the primary is not removed:
nothing changes then, and the exit code is 1. If members have failed, -remove
removes the key from all others, names the failed ones, and exits with 1.

Afterwards, set "encrypt" to the new key in every configuration. A member that
missed -install needs it there to rejoin.`,
	options: func(fs *flag.FlagSet) action {
		k := &keyringOptions{}
		fs.BoolVar(&k.list, "list", false, "list the keys, and on how many members each is installed")
		fs.BoolVar(&k.primary, "list-primary", false, "list only the keys that encrypt, and on how many members each does")
		fs.BoolVar(&k.local, "local-only", false, "with a list: leave other datacenters out")
		fs.StringVar(&k.install, "install", "", "add a `KEY`")
		fs.StringVar(&k.use, "use", "", "make an installed `KEY` the one that encrypts")
		fs.StringVar(&k.remove, "remove", "", "take a `KEY` out, never the one that encrypts")
		fs.Int("relay-factor", 0, "accepted for Consul's sake: answers need no relays here")
		return k.run
	},
}

// keyringOptions are the options of keyring. All but local are actions, and
// exactly one action must be given.
type keyringOptions struct {
	list, primary, local bool
	install, use, remove string
}

func (k *keyringOptions) run(ctx context.Context, c *invocation) error {
	if err := noArguments(c); err != nil {
		return err
	}
	actions := 0
	for _, isSet := range []bool{k.list, k.primary, k.install != "", k.use != "", k.remove != ""} {
		if isSet {
			actions++
		}
	}
	switch {
	case actions != 1:
		return usageError("exactly one of -list, -list-primary, -install, -use and -remove is needed")
	case k.local && !k.list && !k.primary:
		return usageError("-local-only needs -list or -list-primary: keys are changed everywhere")
	}
	o := c.client.Operator
	switch {
	case k.install != "":
		return changeKeyring(ctx, c, "Installing new", o.KeyringInstall, k.install)
	case k.use != "":
		return changeKeyring(ctx, c, "Changing primary", o.KeyringUse, k.use)
	case k.remove != "":
		return changeKeyring(ctx, c, "Removing", o.KeyringRemove, k.remove)
	}
	fmt.Fprintln(c.stdout, "==> Gathering installed encryption keys...")
	rings, err := o.Keyrings(ctx, k.local)
	for _, r := range rings {
		if k.primary {
			r.Keys, r.PrimaryKeys = r.PrimaryKeys, nil
		}
		printKeyring(c, r)
	}
	return err
}

// printKeyring prints the keys of a pool, with the primary keys first.
func printKeyring(c *invocation, r api.Keyring) {
	pool := r.Datacenter + " (LAN)"
	if r.WAN {
		pool = "WAN"
	}
	fmt.Fprintf(c.stdout, "\n%s:\n", pool)
	keys := slices.SortedFunc(maps.Keys(r.Keys), func(a, b string) int {
		if d := r.PrimaryKeys[b] - r.PrimaryKeys[a]; d != 0 {
			return d
		}
		return cmp.Compare(a, b)
	})
	for _, k := range keys {
		note := ""
		if n := r.PrimaryKeys[k]; n > 0 {
			note = fmt.Sprintf(", encrypts on %d", n)
		}
		if missing := r.Lacking[k]; len(missing) > 0 {
			note += ", not on " + strings.Join(missing, ", ")
		}
		fmt.Fprintf(c.stdout, "  %s [%d/%d]%s\n", k, r.Keys[k], r.NumNodes, note)
	}
	printFailedMembers(c, r)
}

// printFailedMembers prints the members that did not answer.
func printFailedMembers(c *invocation, r api.Keyring) {
	if len(r.Failed) > 0 {
		fmt.Fprintf(c.stdout, "  away: %s; if a key was changed meanwhile, give the new one with -encrypt at the next start\n", strings.Join(r.Failed, ", "))
	}
}

// changeKeyring makes a change, and prints the members that missed it. arg is a key, @FILE or -.
func changeKeyring(ctx context.Context, c *invocation, verb string, apply func(context.Context, string) error, arg string) error {
	key, err := readSecret(c, arg)
	if err != nil {
		return err
	}
	fmt.Fprintf(c.stdout, "==> %s gossip encryption key...\n", verb)
	if err := apply(ctx, key); err != nil {
		return err
	}
	rings, err := c.client.Operator.Keyrings(ctx, false)
	for _, r := range rings {
		printFailedMembers(c, r)
	}
	return err
}
