package main

// No command silently ignores a flag. Scripts written for Consul pass the connection
// flags to any command, so every command parses all of them, and a flag that the command
// cannot honor has one of two outcomes:
//
//   - If the result would differ from what the flag asks for, the command fails before
//     it changes anything (rejectFlags, checkDatacenter).
//   - If the result is right anyway, the command warns and continues (warnIgnored).
//
// A command declares what -datacenter means with its scope, and that it honors -stale by
// setting stale. Help lists only the flags that a command honors.

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"praetor/api/client"
)

// A scope says what a command acts on, and therefore which values of -datacenter it
// accepts.
type scope int

const (
	oneDatacenter  scope = iota // the datacenter that -datacenter selects
	ownAgent                    // the agent at -http-addr; -datacenter may name only its datacenter
	allDatacenters              // the whole federation; -datacenter may name any part of it
	scopeByFlags                // depends on the command line, so the action calls checkDatacenter
)

// checkDatacenter returns an error if -datacenter is outside the scope s.
func (c *invocation) checkDatacenter(ctx context.Context, s scope) error {
	want := c.client.Datacenter()
	isWanted := func(name string) bool { return strings.EqualFold(name, want) }
	switch {
	case want == "":
	case s == ownAgent:
		own, err := agentDatacenter(ctx, c.client)
		if err != nil {
			return fmt.Errorf("check that the agent is in datacenter %q: %w", want, err)
		}
		if !isWanted(own) {
			return fmt.Errorf("cannot use -datacenter=%s: this command applies to the agent at %s, which is in %s. Use -http-addr to select an agent in %[1]s",
				want, c.client.Address(), own)
		}
	case s == allDatacenters:
		known, err := c.client.Catalog.Datacenters(ctx)
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(known, isWanted) {
			return fmt.Errorf("cannot use -datacenter=%s: the known datacenters are %s",
				want, strings.Join(known, ", "))
		}
	}
	return nil
}

// agentDatacenter returns the name of the agent's own datacenter.
func agentDatacenter(ctx context.Context, c *client.Client) (string, error) {
	self, err := c.Agent.Self(ctx)
	if e, ok := errors.AsType[*client.Error](err); ok && e.Status == http.StatusForbidden {
		// The token lacks agent:read. This list needs no permission, though it does need
		// a server, and it starts with the local datacenter.
		if names, err := c.Catalog.Datacenters(ctx); err == nil && len(names) > 0 {
			return names[0], nil
		}
	}
	return self.Config.Datacenter, err
}

// changedFlags returns those of the named flags that the command line sets to something
// other than their default.
func (c *invocation) changedFlags(names ...string) (changed []string) {
	c.flags.Visit(func(f *flag.Flag) {
		_, hasValue := f.Value.(flag.Getter) // a flag.Func does not keep its value
		if slices.Contains(names, f.Name) && (!hasValue || f.Value.String() != f.DefValue) {
			changed = append(changed, f.Name)
		}
	})
	return changed
}

// rejectFlags returns a usage error if any of the named flags is in use. when completes
// the sentence "cannot use -FLAG".
func (c *invocation) rejectFlags(when string, names ...string) error {
	if changed := c.changedFlags(names...); len(changed) > 0 {
		return usageError(fmt.Sprintf("cannot use -%s %s", changed[0], when))
	}
	return nil
}

// warnIgnored prints a warning for each of the named flags that is in use. when completes
// the sentence "-FLAG has no effect".
func (c *invocation) warnIgnored(when string, names ...string) {
	for _, name := range c.changedFlags(names...) {
		c.stderr.printf("Warning: -%s has no effect %s\n", name, when)
	}
}

// looksLikeFlag reports whether a positional argument names one of the command's flags.
// Parsing stops at the first positional argument, so such a flag was not applied.
func (c *invocation) looksLikeFlag(arg string) bool {
	name, _, _ := strings.Cut(strings.TrimLeft(arg, "-"), "=")
	return strings.HasPrefix(arg, "-") && c.flags.Lookup(name) != nil
}
