package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"strings"

	"praetor/api/client"
	"praetor/internal/lib/slowlock"
)

var sessionListCommand = command{
	name:     "session list",
	synopsis: "list sessions",
	json:     true,
	stale:    true,
	about: `
Lists all sessions, or the sessions on one node. Sessions hold locks on keys.

    $ praetor session list
    ID                                    Node  Name    TTL  Delay  Behavior
    adf4238a-882b-9ddc-4a9d-5b6758e4159e  web1  mailer  15s  15s    release`,
	options: func(fs *flag.FlagSet) action {
		node := fs.String("node", "", "list only sessions on the node with this `name`")
		return func(ctx context.Context, c *invocation) error {
			read := c.client.Session.List
			if *node != "" {
				read = func(
					ctx context.Context, o client.QueryOptions,
				) ([]client.SessionEntry, client.QueryMeta, error) {
					return c.client.Session.Node(ctx, *node, o)
				}
			}
			list, _, err := read(ctx, client.QueryOptions{})
			header := []string{"ID", "Node", "Name", "TTL", "Delay", "Behavior"}
			return showTable(c, list, err, header, func(s client.SessionEntry) []string {
				return []string{s.ID, orDash(s.Node), orDash(s.Name), orDash(s.TTL), s.LockDelay.String(), s.Behavior}
			})
		}
	},
}

var sessionInfoCommand = command{
	name:     "session info",
	args:     "ID",
	synopsis: "show a session",
	json:     true,
	stale:    true,
	about: `
Shows a session, including the checks whose failure invalidates it.

    $ praetor session info adf4238a-882b-9ddc-4a9d-5b6758e4159e
    ID         adf4238a-882b-9ddc-4a9d-5b6758e4159e
    Name       mailer
    Node       web1
    Checks     serfHealth
    TTL        15s
    LockDelay  15s
    Behavior   release

Exits with status 2 if the session does not exist.`,
	action: withSessionID(func(ctx context.Context, c *invocation, id string) error {
		s, _, err := c.client.Session.Info(ctx, id, client.QueryOptions{})
		switch {
		case err != nil:
			return err
		case s == nil:
			c.stderr.printf("There is no session %s\n", id)
			return errNegativeResult
		case c.json:
			return c.stdout.json(s)
		}
		checks := s.NodeChecks
		for _, check := range s.ServiceChecks {
			checks = append(checks, check.ID)
		}
		c.stdout.table([][]string{
			{"ID", s.ID}, {"Name", orDash(s.Name)}, {"Node", orDash(s.Node)},
			{"Checks", orDash(strings.Join(checks, ", "))},
			{"TTL", orDash(s.TTL)}, {"LockDelay", s.LockDelay.String()}, {"Behavior", s.Behavior},
		})
		return nil
	}),
}

var sessionCreateCommand = command{
	name:     "session create",
	synopsis: "create a session",
	about: `
Creates a session on the agent's node and prints its ID. The session is
invalidated, and its locks are released, when the node fails, when its -ttl
expires without a 'session renew', or when it is destroyed.

    $ praetor session create -name=migration -ttl=10m
    adf4238a-882b-9ddc-4a9d-5b6758e4159e
    $ praetor kv put -acquire -session=adf4238a-... db/migration

To hold a lock while a command runs, use 'praetor lock' instead.`,
	options: func(fs *flag.FlagSet) action {
		var s client.NewSession
		fs.StringVar(&s.Name, "name", "", "human-readable `name`")
		fs.StringVar(&s.Node, "node", "", "`node` that the session belongs to (default: the agent's node)")
		fs.StringVar(&s.Behavior, "behavior", "release",
			"what happens to locked keys when the session is invalidated:\nrelease or delete")
		fs.DurationVar(&s.TTL, "ttl", 0, "expire unless renewed within this time, 10s to 24h; 0 means never")
		fs.DurationVar(&s.LockDelay, "lock-delay", client.DefaultLockDelay,
			"how long the session's locks cannot be reacquired after it is\ninvalidated, 0 to 1m")
		checks := fs.Bool("checks", true, "invalidate the session when its node fails; if false, only the TTL\napplies")
		return func(ctx context.Context, c *invocation) error {
			// To the client, a LockDelay of 0 means the default.
			if s.LockDelay == 0 {
				s.LockDelay = client.NoLockDelay
			}
			if !*checks {
				s.NodeChecks = []string{}
			}
			id, err := c.client.Session.Create(ctx, s)
			return c.confirm(err, "%s\n", id)
		}
	},
}

var sessionRenewCommand = command{
	name:     "session renew",
	args:     "ID",
	synopsis: "renew a session",
	about: `
Renews a session, which resets its TTL.

    $ praetor session renew adf4238a-882b-9ddc-4a9d-5b6758e4159e
    Session renewed: adf4238a-882b-9ddc-4a9d-5b6758e4159e

With -every, keeps renewing until interrupted or the session is invalidated.`,
	options: func(fs *flag.FlagSet) action {
		every := fs.Duration("every", 0, "keep renewing at this interval; 0 means renew once")
		return withSessionID(func(ctx context.Context, c *invocation, id string) error {
			for {
				if err := c.client.Session.Renew(ctx, id); err != nil {
					return err
				}
				c.stdout.printf("Session renewed: %s\n", id)
				if *every <= 0 {
					return nil
				}
				if !slowlock.Sleep(ctx, *every) {
					return ctx.Err()
				}
			}
		})
	},
}

var sessionDestroyCommand = command{
	name:     "session destroy",
	args:     "ID",
	synopsis: "destroy a session and release its locks",
	about: `
Destroys a session. Depending on its behavior, its locks are released or its
keys are deleted. The locks cannot be reacquired until its lock-delay expires.

    $ praetor session destroy adf4238a-882b-9ddc-4a9d-5b6758e4159e
    Session destroyed: adf4238a-882b-9ddc-4a9d-5b6758e4159e`,
	action: withSessionID(func(ctx context.Context, c *invocation, id string) error {
		return c.confirm(c.client.Session.Destroy(ctx, id), "Session destroyed: %s\n", id)
	}),
}

// withSessionID returns the action of a command whose only argument is a session ID.
func withSessionID(act func(ctx context.Context, c *invocation, id string) error) action {
	return func(ctx context.Context, c *invocation) error {
		if len(c.args) != 1 || c.args[0] == "" {
			return usageError(fmt.Sprintf("expected one session ID, got %d arguments", len(c.args)))
		}
		return act(ctx, c, c.args[0])
	}
}

// orDash returns s, or "-" if s is empty.
func orDash(s string) string { return cmp.Or(s, "-") }
