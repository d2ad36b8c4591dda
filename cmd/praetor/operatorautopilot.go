package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"praetor/api"
	"praetor/api/client"
)

var autopilotGetCommand = command{
	name:     "operator autopilot get-config",
	synopsis: "show the autopilot configuration",
	json:     true,
	stale:    true,
	about: `
Shows the autopilot configuration, which controls when the leader promotes
new servers to voters and removes failed ones. For the meaning of each
setting, see 'praetor operator autopilot set-config -h'.

    $ praetor operator autopilot get-config
    CleanupDeadServers = true
    LastContactThreshold = 200ms
    MaxTrailingLogs = 250
    MinQuorum = 0
    ServerStabilizationTime = 10s`,
	action: func(ctx context.Context, c *invocation) error {
		cfg, err := c.client.Operator.Autopilot(ctx)
		return c.show(cfg, err, func() {
			c.stdout.printf("CleanupDeadServers = %v\nLastContactThreshold = %v\nMaxTrailingLogs = %d\nMinQuorum = %d\nServerStabilizationTime = %v\n",
				cfg.CleanupDeadServers, cfg.LastContactThreshold, cfg.MaxTrailingLogs,
				cfg.MinQuorum, cfg.ServerStabilizationTime)
		})
	},
}

var autopilotSetCommand = command{
	name:     "operator autopilot set-config",
	synopsis: "change the autopilot configuration",
	about: `
Changes the cluster's autopilot configuration. Settings that you do not
specify are left unchanged. The command fails if someone else changes the
configuration at the same time.

    $ praetor operator autopilot set-config -min-quorum=3
    Configuration updated!`,
	options: func(fs *flag.FlagSet) action {
		// Each flag adds a function that changes one setting of cfg. They run once cfg holds
		// the current configuration, so the other settings are preserved.
		var cfg api.AutopilotConfiguration
		var changes []func()
		fs.Func("cleanup-dead-servers",
			"remove a failed server once it has been replaced, or after 10 minutes\n(`true or false`)",
			setLater(&changes, &cfg.CleanupDeadServers, strconv.ParseBool))
		fs.Func("last-contact-threshold",
			"maximum `duration` that a healthy server may go without contact with\nthe leader",
			setLater(&changes, (*time.Duration)(&cfg.LastContactThreshold), time.ParseDuration))
		fs.Func("max-trailing-logs", "maximum `number` of log entries that a healthy server may lag behind",
			setLater(&changes, &cfg.MaxTrailingLogs, parsePositive))
		fs.Func("min-quorum", "remove a server only if at least this `number` of healthy ones remain",
			setLater(&changes, &cfg.MinQuorum, parseNumber))
		fs.Func("server-stabilization-time", "`duration` that a new server must be healthy before it becomes a voter",
			setLater(&changes, (*time.Duration)(&cfg.ServerStabilizationTime), time.ParseDuration))
		return func(ctx context.Context, c *invocation) (err error) {
			if len(changes) == 0 {
				return usageError("specify at least one setting to change")
			}
			if cfg, err = c.client.Operator.Autopilot(ctx); err != nil {
				return err
			}
			for _, change := range changes {
				change()
			}
			ok, err := c.client.Operator.CASAutopilot(ctx, cfg)
			if err == nil && !ok {
				return fmt.Errorf("the configuration was changed concurrently: review it with 'praetor operator autopilot get-config' and try again")
			}
			return c.confirm(err, "Configuration updated!\n")
		}
	},
}

// setLater returns a flag parser that adds the assignment of field to changes.
func setLater[T any](changes *[]func(), field *T, parse func(string) (T, error)) func(string) error {
	return func(s string) error {
		v, err := parse(s)
		*changes = append(*changes, func() { *field = v })
		return err
	}
}

func parseNumber(s string) (uint64, error) { return strconv.ParseUint(s, 10, 64) }

// parsePositive is like parseNumber but rejects 0, which the servers would treat as the
// default.
func parsePositive(s string) (uint64, error) {
	n, err := parseNumber(s)
	if err == nil && n == 0 {
		err = errors.New("must be at least 1: followers always lag slightly, so none would be healthy")
	}
	return n, err
}

var autopilotHealthCommand = command{
	name:     "operator autopilot health",
	synopsis: "show the health of the servers",
	json:     true,
	about: `
Shows the leader's view of every server: whether it is healthy and since
when, the time since its last contact with the leader, and its last log
index. Failure tolerance is the number of servers that can fail without
losing quorum.

    $ praetor operator autopilot health
    Healthy: true
    Failure tolerance: 1

    Node  ID   Address        Gossip  Role    Healthy  Contact  Index  Since
    n1    1b6  10.0.0.1:8300  alive   leader  true     0s       4711   ...
    n2    7e2  10.0.0.2:8300  alive   voter   true     12ms     4711   ...

Exits with status 2 if any server is unhealthy. Without a leader, it reports
which servers are missing and exits with status 1.`,
	action: func(ctx context.Context, c *invocation) error {
		h, err := c.client.Operator.Health(ctx)
		if apiErr, ok := errors.AsType[*client.Error](err); ok && apiErr.Status == http.StatusInternalServerError {
			// Only a leader has this report, but any agent can explain why there is none.
			if s, statusErr := fetchStatus(ctx, c, ""); statusErr == nil && !s.Quorum.OK {
				return multilineError{fmt.Errorf("%s\n%s", quote(apiErr.Message), describeQuorum(s.Quorum))}
			}
		}
		err = c.show(h, err, func() { printHealth(c, h) })
		if err == nil && !h.Healthy {
			return errNegativeResult
		}
		return err
	},
}

func printHealth(c *invocation, h api.OperatorHealth) {
	c.stdout.printf("Healthy: %v\nFailure tolerance: %d\n\n", h.Healthy, h.FailureTolerance)
	rows := [][]string{{"Node", "ID", "Address", "Gossip", "Role", "Healthy", "Contact", "Index", "Since"}}
	for _, s := range h.Servers {
		role := "learner"
		switch {
		case s.Leader:
			role = "leader"
		case s.Voter:
			role = "voter"
		}
		rows = append(rows, []string{
			s.Name, s.ID, s.Address, s.SerfStatus, role, strconv.FormatBool(s.Healthy),
			time.Duration(s.LastContact).Round(time.Millisecond).String(), strconv.FormatUint(s.LastIndex, 10),
			s.StableSince.Format(time.RFC3339),
		})
	}
	c.stdout.table(rows)
}

var autopilotStateCommand = command{
	name:     "operator autopilot state",
	synopsis: "show server health in Consul's format",
	json:     true,
	about: `
Shows the same information as 'operator autopilot health' in the format of
Consul's command of this name, for scripts that parse it.

    $ praetor operator autopilot state
    Healthy:                      true
    Failure Tolerance:            1
    Optimistic Failure Tolerance: 1
    Leader:                       1b6
    Voters:
       1b6
       7e2
       a40
    Servers:
       1b6
          Name:            n1
          Address:         10.0.0.1:8300
          ...

The exit status does not reflect the servers' health.`,
	action: func(ctx context.Context, c *invocation) error {
		s, err := c.client.Operator.State(ctx)
		return c.show(s, err, func() { printState(c, s) })
	},
}

func printState(c *invocation, s api.AutopilotState) {
	c.stdout.printf(`Healthy:                      %v
Failure Tolerance:            %d
Optimistic Failure Tolerance: %d
Leader:                       %s
Voters:
   %s
Servers:
`, s.Healthy, s.FailureTolerance, s.OptimisticFailureTolerance, s.Leader,
		escaped(strings.Join(mapToStrings(s.Voters, escape), "\n   ")))
	for _, id := range slices.Sorted(maps.Keys(s.Servers)) {
		v := s.Servers[id]
		c.stdout.printf(`   %s
      Name:            %s
      Address:         %s
      Version:         %s
      Status:          %s
      Node Type:       %s
      Node Status:     %s
      Healthy:         %v
      Last Contact:    %v
      Last Term:       %d
      Last Index:      %d
`, id, v.Name, v.Address, v.Version, v.Status, v.NodeType, v.NodeStatus,
			v.Healthy, v.LastContact, v.LastTerm, v.LastIndex)
	}
}
