package client

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"

	"praetor/internal/apitypes"
)

// Agent gives access to the agent itself: its gossip pool, its services and its
// checks.
type Agent struct{ c *Client }

// Self returns information about the agent.
func (a Agent) Self(ctx context.Context) (self apitypes.Self, err error) {
	return get[apitypes.Self](ctx, a.c, "/v1/agent/self", nil)
}

// Status reports what is failing in the datacenter or, if service is not empty, in that
// service. It works without a leader.
func (a Agent) Status(ctx context.Context, service string) (s apitypes.ClusterStatus, err error) {
	return get[apitypes.ClusterStatus](ctx, a.c, "/v1/agent/status", params{}.with("service", service))
}

// Metrics returns the agent's metrics.
func (a Agent) Metrics(ctx context.Context) (m apitypes.Metrics, err error) {
	return get[apitypes.Metrics](ctx, a.c, "/v1/agent/metrics", nil)
}

// Members returns the gossip pool members known to the agent. If wan is true, it lists
// the WAN pool. If filter is not empty, only members that match the filter expression
// are returned.
func (a Agent) Members(ctx context.Context, wan bool, filter string) (list []apitypes.Member, err error) {
	return get[[]apitypes.Member](ctx, a.c, "/v1/agent/members", params{}.with("filter", filter).flag("wan", wan))
}

// Join makes the agent join the pool of the agent at addr.
func (a Agent) Join(ctx context.Context, addr string, wan bool) error {
	return a.c.put(ctx, "/v1/agent/join/"+addr, params{}.flag("wan", wan), nil)
}

// Leave makes the agent leave its pool and stop.
func (a Agent) Leave(ctx context.Context) error { return a.c.put(ctx, "/v1/agent/leave", nil, nil) }

// LeaveWAN removes all servers in the agent's datacenter from the WAN pool. Call Join
// with wan set to add them back.
func (a Agent) LeaveWAN(ctx context.Context) error {
	return a.c.put(ctx, "/v1/agent/leave-wan", nil, nil)
}

// ForceLeave marks a failed member as left. If prune is true, the member is also
// removed from the member list. Name a server in another datacenter as NODE.DATACENTER.
// If the member is alive, it stays in the pool and ForceLeave returns an error.
func (a Agent) ForceLeave(ctx context.Context, node string, prune bool) error {
	path := "/v1/agent/force-leave/" + node
	_, header, err := a.c.do(ctx, "PUT", path, params{}.flag("prune", prune), nil)
	if err == nil && strings.Contains(header.Get("Warning"), apitypes.ErrAlive.Error()) {
		return fmt.Errorf("PUT %s: %w", path, apitypes.ErrAlive)
	}
	return err
}

// Reload makes the agent reload its configuration files.
func (a Agent) Reload(ctx context.Context) error { return a.c.put(ctx, "/v1/agent/reload", nil, nil) }

// ReloadAndReport is like Reload but also returns the agent's warnings, such as which
// changed settings require a restart.
func (a Agent) ReloadAndReport(ctx context.Context) (warnings []string, err error) {
	_, header, err := a.c.do(ctx, "PUT", "/v1/agent/reload", nil, nil)
	return parseWarnings(header), err
}

// Services returns the agent's services by ID.
func (a Agent) Services(ctx context.Context) (byID map[string]apitypes.AgentService, err error) {
	return get[map[string]apitypes.AgentService](ctx, a.c, "/v1/agent/services", nil)
}

// Checks returns the agent's checks by ID.
func (a Agent) Checks(ctx context.Context) (byID map[string]apitypes.Check, err error) {
	return get[map[string]apitypes.Check](ctx, a.c, "/v1/agent/checks", nil)
}

// Service returns a service registered with the agent. If it does not exist, the error
// satisfies IsNotFound.
func (a Agent) Service(ctx context.Context, id string) (s apitypes.AgentService, err error) {
	return get[apitypes.AgentService](ctx, a.c, "/v1/agent/service/"+id, nil)
}

// Host describes the machine that the agent runs on.
func (a Agent) Host(ctx context.Context) (h apitypes.Host, err error) {
	return get[apitypes.Host](ctx, a.c, "/v1/agent/host", nil)
}

// RegisterService registers a service and its checks with the agent, replacing any
// service with the same ID.
func (a Agent) RegisterService(ctx context.Context, d apitypes.ServiceDefinition) error {
	return a.c.put(ctx, "/v1/agent/service/register", nil, d)
}

// DeregisterService removes a service and its checks from the agent.
func (a Agent) DeregisterService(ctx context.Context, id string) error {
	return a.c.put(ctx, "/v1/agent/service/deregister/"+id, nil, nil)
}

// RegisterCheck registers a check with the agent, replacing any check with the same ID.
func (a Agent) RegisterCheck(ctx context.Context, d apitypes.CheckDefinition) error {
	return a.c.put(ctx, "/v1/agent/check/register", nil, d)
}

// DeregisterCheck removes a check from the agent.
func (a Agent) DeregisterCheck(ctx context.Context, id string) error {
	return a.c.put(ctx, "/v1/agent/check/deregister/"+id, nil, nil)
}

// UpdateTTL sets the status ("passing", "warning" or "critical") and the output
// of a TTL check.
func (a Agent) UpdateTTL(ctx context.Context, id, status, output string) error {
	return a.c.put(ctx, "/v1/agent/check/update/"+id, nil, apitypes.CheckUpdate{Status: status, Output: output})
}

// Maintenance turns maintenance mode on or off for a service, or for the whole node if
// service is empty.
func (a Agent) Maintenance(ctx context.Context, service string, on bool, reason string) error {
	path := "/v1/agent/maintenance"
	if service != "" {
		path = "/v1/agent/service/maintenance/" + service
	}
	return a.c.put(ctx, path, params{"enable": {strconv.FormatBool(on)}, "reason": {reason}}, nil)
}

// Monitor streams the agent's log to w as text or JSON. level is the minimum level:
// "trace", "debug", "info", "warn" or "error". Monitor returns when ctx is done or the
// agent stops; in the latter case the error is nil.
func (a Agent) Monitor(ctx context.Context, level string, json bool, w io.Writer) error {
	return a.c.download(ctx, "/v1/agent/monitor", params{"loglevel": {level}}.flag("logjson", json), w)
}

// MonitorWithRecent is like Monitor in text format, but starts with the lines that the
// agent has logged recently. Agents of earlier releases send only new lines.
func (a Agent) MonitorWithRecent(ctx context.Context, level string, w io.Writer) error {
	return a.c.download(ctx, "/v1/agent/monitor", params{"loglevel": {level}}.flag("recent", true), w)
}

// Profile returns the named profile of the agent, such as "heap" or "goroutine", for
// use with 'go tool pprof'. The "profile" (CPU) and "trace" profiles are recorded for
// the given number of seconds; pass 0 for all others. The agent must have enable_debug
// set.
func (a Agent) Profile(ctx context.Context, name string, seconds int) ([]byte, error) {
	b, _, err := a.c.do(ctx, "GET", "/debug/pprof/"+name, params{}.with("seconds", max(seconds, 0)), nil)
	return b, err
}
