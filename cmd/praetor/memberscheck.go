package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"praetor/api"
)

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
				advice = append(advice, fmt.Sprintf("%s: %s failed at %s (%s): %s", s.Node, p.For, p.Address, strings.ToUpper(p.Network), p.Error))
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
