package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"time"

	"praetor/api"
	"praetor/api/client"
	"praetor/catalog"
	"praetor/internal/apitypes"
	"praetor/internal/guard"
)

var statusCommand = command{
	name:     "status",
	args:     "[SERVICE]",
	synopsis: "show what is failing, why and since when",
	json:     true,
	about: `
Shows the quorum, the failing nodes and the failing services, worst first.
With SERVICE, shows the instances of that service that are not passing. It
works without a leader, and on a client agent even without any server.

    $ praetor status
    CRITICAL: dc1, as seen by s1
    Leader s1: 3 of 3 servers reachable, 2 needed

    Service  Status    Failing  For  Node  Reason
    search   critical  2 of 2   14m  web1  HTTP 503 Service Unavailable

Exit status:

    0  nothing is failing; maintenance does not count
    1  warning: a server, a node or some instances are failing
    2  critical: no leader, a guard stops the agent, or a service is unusable
    3  unknown: no response, no permission, or a wrong command line`,
	failureCode: exitStatusUnknown,
	options: func(fs *flag.FlagSet) action {
		all := fs.Bool("all", false, "show every row and longer reasons, instead of one screen")
		return func(ctx context.Context, c *invocation) error { return status(ctx, c, *all) }
	},
}

// The exit codes of 'praetor status' follow the convention of Nagios plugins.
const (
	exitStatusWarning  = 1
	exitStatusCritical = 2
	exitStatusUnknown  = 3
)

func status(ctx context.Context, c *invocation, all bool) error {
	service := strings.Join(c.args, "")
	if len(c.args) > 1 || len(c.args) == 1 && service == "" {
		return usageError("expected at most one service name, after any options")
	}
	s, err := fetchStatus(ctx, c, service)
	if err != nil {
		if _, refused := guard.Of(err.Error()); !refused {
			return err
		}
		// A guard rejects even the request for the status.
		c.stdout.printf("CRITICAL\nNot serving: %v\n", err)
		return exitCode(exitStatusCritical)
	}
	switch {
	case s.Level == apitypes.LevelOK && s.Filtered && service == "" && len(s.Quorum.Servers) == 0:
		// A monitoring script that has lost its token must not stay green.
		return errors.New("the cluster has a leader, but the token may not read its nodes, so their health is unknown: use a token with read permission for nodes and services")
	case s.Quorum.OK && s.Refusal == "" && s.Filtered &&
		len(s.Services) == 1 && s.Services[0].Total == 0 && service != "":
		return fmt.Errorf("no instance of %q is visible to the token, so its health is unknown: "+
			"use a token with read permission for the service and all nodes", service)
	}
	if err := c.show(s, nil, func() { statusScreen{c.stdout, s, all}.print(service) }); err != nil {
		return err
	}
	switch s.Level {
	case apitypes.LevelOK:
		return nil
	case apitypes.LevelWarning:
		return exitCode(exitStatusWarning)
	}
	return exitCode(exitStatusCritical)
}

// statusTimeout is longer than an agent takes to give up on its servers.
const statusTimeout = 5 * time.Second

func fetchStatus(ctx context.Context, c *invocation, service string) (api.ClusterStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	s, err := c.client.Agent.Status(ctx, service)
	switch {
	case client.IsNotFound(err):
		err = errors.New("the agent, or the server that it asked, runs an older release that cannot report its status: upgrade it, or use 'praetor members' and 'praetor operator autopilot health'")
	case errors.Is(err, context.DeadlineExceeded):
		err = fmt.Errorf("no response within %v: the agent at %s is stuck, or cannot reach the requested datacenter",
			statusTimeout, c.client.Address())
	}
	return s, err
}

// Limits that keep the output within 24 lines.
const (
	screenRows   = 13 // for all tables together
	screenNodes  = 4  // if the services need the rest
	screenReason = 60 // characters
)

// statusScreen prints a status for people.
type statusScreen struct {
	stdout output
	api.ClusterStatus
	all bool
}

func (s statusScreen) print(service string) {
	s.stdout.printf("%s: %s", strings.ToUpper(s.Level), s.Datacenter)
	if s.Agent != "" {
		s.stdout.printf(", as seen by %s", s.Agent)
	}
	s.stdout.printf("\n%s\n", describeQuorum(s.Quorum))
	if s.Refusal != "" && s.Refusal != s.Quorum.Advice {
		s.stdout.println("Not serving: " + s.Refusal)
	}
	switch {
	case s.NoCatalog:
		s.stdout.println("The health of services is unknown: no server can supply the catalog.")
	case s.Stale:
		s.stdout.println("The health of services is as of the last leader, and may be out of date.")
	}
	if s.Filtered {
		s.stdout.println("Filtered by ACLs: only what the token is known to be allowed to read is shown.")
	}
	if service == "" {
		s.printOverview()
	} else if len(s.Services) > 0 {
		s.printService(s.Services[0])
	}
}

// describeQuorum returns one line if there is a leader, and otherwise also the advice.
func describeQuorum(q api.Quorum) escaped {
	if q.OK {
		return escaped(escape("Leader " + q.Leader + ": " + q.Summary))
	}
	return "No quorum: " + quote(q.Summary) + "\nWhat to do: " + quote(q.Advice)
}

func (s statusScreen) printOverview() {
	var nodes, services [][]string
	for _, f := range slices.Concat(s.FailedNodes, s.UnhealthyNodes) {
		if f.CheckID == catalog.SerfHealth {
			f.Status = "failed"
		}
		nodes = append(nodes, []string{f.Node, f.Status, s.age(f.Since), f.Reason})
	}
	for _, v := range s.Services {
		n := v.Critical + v.Warning
		if v.Status == apitypes.InMaintenance {
			n = v.Maintenance
		}
		services = append(services, []string{
			v.Name, v.Status, fmt.Sprintf("%d of %d", n, v.Total), s.age(v.Since), v.Node, v.Reason,
		})
	}
	nodeRows := min(len(nodes), max(screenNodes, screenRows-len(services)))
	s.printRows([]string{"Node", "Status", "For", "Reason"}, nodes, nodeRows)
	s.printRows([]string{"Service", "Status", "Failing", "For", "Node", "Reason"}, services, screenRows-nodeRows)
	if len(nodes)+len(services) == 0 && !s.NoCatalog {
		s.stdout.println("No failing nodes or services.")
	}
}

func (s statusScreen) printService(v api.ServiceStatus) {
	if v.Total == 0 {
		s.stdout.printf("Service %s: %s\n", v.Name, v.Reason)
		return
	}
	s.stdout.printf("Service %s: %d of %d passing", v.Name, v.Passing, v.Total)
	for i, n := range []int{v.Critical, v.Warning, v.Maintenance} {
		if n > 0 {
			s.stdout.printf(", %d %s", n, []string{"critical", "warning", "in maintenance"}[i])
		}
	}
	s.stdout.println()
	var rows [][]string
	for _, f := range s.Instances {
		rows = append(rows, []string{f.ServiceID, f.Node, f.Status, s.age(f.Since), f.CheckID, f.Reason})
	}
	s.printRows([]string{"Instance", "Node", "Status", "For", "Check", "Reason"}, rows, screenRows)
}

// printRows prints a table whose last column is a reason. Unless -all is set, it prints
// at most limit rows. The column "For" is omitted if no duration is known.
func (s statusScreen) printRows(header []string, rows [][]string, limit int) {
	if len(rows) == 0 {
		return
	}
	omitted := 0
	if !s.all && len(rows) > limit {
		rows, omitted = rows[:limit], len(rows)-limit
	}
	age, last := slices.Index(header, "For"), len(header)-1
	anyAge := slices.ContainsFunc(rows, func(row []string) bool { return row[age] != "" })
	table := append([][]string{header}, rows...)
	for i, row := range table {
		if reason := []rune(row[last]); !s.all && len(reason) > screenReason {
			row[last] = string(reason[:screenReason-3]) + "..."
		}
		if !anyAge {
			table[i] = slices.Delete(row, age, age+1)
		}
	}
	s.stdout.println()
	s.stdout.table(table)
	if omitted > 0 {
		s.stdout.printf("... and %d more; use -all to see them\n", omitted)
	}
}

// age returns the time since t, or "" if t is unknown.
// It uses the clock of the agent, because this machine's may differ.
func (s statusScreen) age(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return formatAge(s.Time.Sub(t))
}

// formatAge returns a duration in its one or two largest units.
func formatAge(d time.Duration) string {
	switch d = max(0, d); {
	case d < time.Minute:
		return fmt.Sprintf("%ds", d/time.Second)
	case d < time.Hour:
		return fmt.Sprintf("%dm", d/time.Minute)
	case d < 24*time.Hour:
		return fmt.Sprintf("%dh%dm", d/time.Hour, d/time.Minute%60)
	}
	return fmt.Sprintf("%dd%dh", d/time.Hour/24, d/time.Hour%24)
}
