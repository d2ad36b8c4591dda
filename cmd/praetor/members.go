package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"praetor/api"
	"praetor/api/client"
)

var membersCommand = command{
	name:     "members",
	synopsis: "list the members of the cluster",
	scope:    scopeByFlags,
	json:     true,
	about: `
Lists the agents that the local agent knows about through gossip, with their
status: alive, left (departed gracefully) or failed (stopped responding).
Gossip takes time to spread, so agents may disagree for a second or two.

    $ praetor members
    Node  Address         Status  Type    Build  Protocol  DC
    n1    10.0.0.1:8301   alive   server  0.1.0  1         dc1
    web1  10.0.0.11:8301  failed  client  0.1.0  1         dc1

    $ praetor members -filter='Tags.role == consul'

Exits with status 2 if no member matches.`,
	options: func(fs *flag.FlagSet) action {
		var o membersOptions
		fs.BoolVar(&o.detailed, "detailed", false, "show every tag of each member")
		filterFlag(fs, &o.filter)
		fs.StringVar(&o.status, "status", ".*",
			"list only members whose status matches this `regexp`,\nsuch as 'failed|left'")
		fs.BoolVar(&o.wan, "wan", false, "list the servers in the WAN pool (the request goes to a server)")
		fs.StringVar(&o.segment, "segment", "", "")
		fs.BoolVar(&o.check, "check", false,
			"with -wan, test gossip and RPC connectivity from the agent's server\nto every server in the WAN pool")
		return o.run
	},
}

type membersOptions struct {
	filter, status, segment string
	wan, detailed, check    bool
}

// listedMember is a member as -format=json shows it: with the status as a word.
type listedMember struct {
	api.Member
	Status, Type string
}

func (o *membersOptions) run(ctx context.Context, c *invocation) error {
	switch {
	case !slices.Contains([]string{"", "_all", "<default>"}, o.segment): // Consul's names for the only segment
		return usageError("cannot use -segment because network segments are not supported")
	case o.check:
		return checkWANServers(ctx, c)
	}
	if err := c.checkDatacenter(ctx, map[bool]scope{false: ownAgent, true: allDatacenters}[o.wan]); err != nil {
		return err
	}
	statusPattern, err := regexp.Compile(o.status)
	if err != nil {
		return usageError("-status: " + err.Error())
	}
	if err := readFilter(c, &o.filter); err != nil {
		return err
	}
	list, err := c.client.Agent.Members(ctx, o.wan, o.filter)
	var listed []listedMember
	for _, m := range list {
		if statusPattern.MatchString(m.Status.String()) {
			listed = append(listed, listedMember{m, m.Status.String(), memberType(m)})
		}
	}
	slices.SortFunc(listed, func(a, b listedMember) int { return cmp.Compare(a.Name, b.Name) })
	header := []string{"Node", "Address", "Status", "Type", "Build", "Protocol", "DC"}
	if o.detailed {
		header = []string{"Node", "Address", "Status", "Tags"}
	}
	err = showTable(c, listed, err, header, func(m listedMember) []string {
		row := []string{m.Name, net.JoinHostPort(m.Addr, strconv.Itoa(int(m.Port))), m.Status}
		if o.detailed {
			return append(row, formatPairs(m.Tags, ","))
		}
		return append(row, m.Type, releaseOf(m.Tags["build"]), fmt.Sprint(m.ProtocolCur), m.Tags["dc"])
	})
	if err == nil && len(listed) == 0 {
		return errNegativeResult
	}
	return err
}

// memberType returns "server" or "client" for the role tags "consul" and "node", which
// are Consul's names. It returns any other role unchanged.
func memberType(m api.Member) string {
	role := m.Tags["role"]
	return cmp.Or(map[string]string{"consul": "server", "node": "client"}[role], role, "unknown")
}

var joinCommand = command{
	name:     "join",
	args:     "ADDRESS ...",
	synopsis: "make the agent join a cluster",
	scope:    ownAgent,
	about: `
Tells the local agent to join a cluster by contacting existing members. One
address is enough; the agent discovers the other members through gossip.
Joining two clusters merges them. The default port is 8301.

    $ praetor join 10.0.0.1 10.0.0.2
    Successfully joined cluster by contacting 2 nodes.

The command fails only if none of the addresses can be joined. To join
automatically at startup, run the agent with -retry-join.

With -wan, connects two datacenters. Join any server in one datacenter to any
server in the other (default port 8302); the remaining servers follow.`,
	options: func(fs *flag.FlagSet) action {
		wan := fs.Bool("wan", false, "join the WAN pool, which connects the servers of all datacenters")
		return func(ctx context.Context, c *invocation) error { return join(ctx, c, *wan) }
	},
}

// portHint returns a hint if addr has a port other than the default gossip port, such
// as the HTTP port 8500.
func portHint(addr string, wan bool) string {
	defaultPort := "8301"
	if wan {
		defaultPort = "8302"
	}
	if _, port, err := net.SplitHostPort(addr); err != nil || port == defaultPort {
		return ""
	}
	return ". Join the agent's gossip port, which is " + defaultPort + " by default"
}

func join(ctx context.Context, c *invocation, wan bool) error {
	if len(c.args) == 0 {
		return usageError("at least one address is required")
	}
	if i := slices.IndexFunc(c.args, c.looksLikeFlag); i >= 0 {
		name, _, _ := strings.Cut(c.args[i], "=")
		return usageError(name + " must come before the addresses")
	}
	joined := 0
	var failures []string
	for _, addr := range c.args {
		err := c.client.Agent.Join(ctx, addr, wan)
		switch apiErr, refused := errors.AsType[*client.Error](err); {
		case err == nil:
			joined++
		case refused:
			failure := fmt.Sprintf("joining %s: %s%s", addr, apiErr.Message, portHint(addr, wan))
			failures = append(failures, string(quote(failure)))
		default:
			return err // the local agent is unreachable, so the other addresses would fail too
		}
	}
	if joined == 0 {
		return multilineError{errors.New(strings.Join(failures, "\n"))}
	}
	for _, f := range failures {
		c.stderr.println("Error", escaped(f))
	}
	c.stdout.printf("Successfully joined cluster by contacting %d nodes.\n", joined)
	return nil
}

// checkWANServers prints which WAN servers are reachable from the server that handles
// the request. If any are not, it returns an error that lists the ports to open.
func checkWANServers(ctx context.Context, c *invocation) error {
	if err := c.rejectFlags("with -check, which tests every server", "filter", "status"); err != nil {
		return err
	}
	c.warnIgnored("with -check", "detailed")
	servers, err := c.client.Operator.WAN(ctx)
	slices.SortFunc(servers, func(a, b api.ServerReach) int { return strings.Compare(a.Node, b.Node) })
	header := []string{"Node", "Status", "Gossip (UDP)", "Gossip (TCP)", "Requests (TCP)"}
	err = showTable(c, servers, err, header, func(s api.ServerReach) []string {
		row := []string{s.Node, s.Status}
		for _, p := range s.Paths {
			if p.Error == "" {
				row = append(row, fmt.Sprintf("%.1f ms", p.Milliseconds))
			} else {
				row = append(row, "failed")
			}
		}
		return row
	})
	var advice []string
	for _, s := range servers {
		for _, p := range s.Paths {
			if p.Error != "" {
				advice = append(advice, fmt.Sprintf("%s: %s failed at %s (%s): %s",
					s.Node, p.For, p.Address, strings.ToUpper(p.Network), p.Error))
			}
		}
	}
	switch {
	case err == nil && len(servers) == 0:
		return errNegativeResult
	case len(advice) == 0:
		return err
	}
	return multilineError{fmt.Errorf(unreachableFormat, strings.Join(mapToStrings(advice, escape), "\n  "))}
}

const unreachableFormat = `some servers are unreachable:
  %s
If these servers are running, open the ports in any firewalls in between. If
the ports are open, check that each server listens on the address it
advertises (-bind, -advertise-wan) and uses the same gossip key`
