package api

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
)

// agentRoutes returns the routes for the agent and its gossip pool. Every agent serves
// them locally.
func (a *API) agentRoutes() []route {
	return []route{
		{path: "/v1/agent/self", audience: users, local: true, methods: get("", agentRead, a.agentSelf)},
		{path: "/v1/agent/version", audience: users, local: true, methods: get("", public, a.agentVersion)},
		{path: "/v1/agent/metrics", audience: users, local: true, methods: get("format", agentRead, a.agentMetrics)},
		{path: "/v1/agent/metrics/stream", audience: users, local: true,
			methods: get("", agentRead, a.agentMetricsStream)},
		{path: "/v1/agent/members", audience: users, local: true,
			methods: get("filter segment wan", perNodeRead, a.agentMembers)},
		{path: "/v1/agent/join/", audience: users, local: true, missing: noAddress,
			methods: put("wan", agentWrite, a.agentJoin)},
		{path: "/v1/agent/leave", audience: users, local: true, methods: put("", agentWrite, a.agentLeave)},
		{path: "/v1/agent/leave-wan", audience: users, local: true, methods: put("", operatorWrite, a.agentLeaveWAN)},
		{path: "/v1/agent/force-leave/", audience: users, local: true, putDeletes: true, missing: noNode,
			methods: put("prune wan", operatorOrUnclustered, a.agentForceLeave)},
		{path: "/v1/agent/reload", audience: users, local: true, methods: put("", agentWrite, a.agentReload)},
		{path: "/v1/agent/maintenance", audience: users, local: true,
			methods: put("enable reason", localNodeWrite, a.agentMaintenance)},
	}
}

func (a *API) agentSelf(*call) (any, error) {
	self := a.cfg.Agent.Self()
	self.Meta = orEmptyMap(self.Meta)
	self.DebugConfig = orEmptyMap(self.DebugConfig)
	self.Stats = orEmptyMap(self.Stats)
	self.Member.Tags = orEmptyMap(self.Member.Tags)
	return self, nil
}

// Version is the response to /v1/agent/version.
type Version struct {
	SHA          string
	BuildDate    string
	HumanVersion string
	FIPS         string
}

func (a *API) agentVersion(*call) (any, error) {
	cfg := a.cfg.Agent.Self().Config
	return Version{SHA: cfg.Revision, HumanVersion: cfg.Version}, nil
}

func (a *API) agentMembers(c *call) (any, error) {
	matches, err := parseFilter(c, memberFields)
	if err != nil { // Consul clients match the phrase in parentheses
		return nil, Invalidf("%v (Failed to create boolean expression evaluator)", err)
	}
	wan := c.params.flag("wan")
	list := filterSlice(filterByACL(c, a.cfg.Agent.Members(wan), func(m Member) bool {
		// In the WAN pool, members are named NODE.DATACENTER, but ACL rules name only
		// the node.
		if wan {
			m.Name = strings.TrimSuffix(m.Name, "."+m.Tags["dc"])
		}
		return c.canReadNode(m.Name)
	}), matches)
	return mapSlice(inSegment(c, list), func(m Member) Member {
		m.Tags = orEmptyMap(m.Tags)
		return m
	}), nil
}

func (a *API) agentJoin(c *call) (any, error) {
	return nil, a.cfg.Agent.Join(c.r.Context(), c.pathArg, c.params.flag("wan"))
}

func (a *API) agentLeave(c *call) (any, error) { return nil, a.cfg.Agent.Leave(c.r.Context()) }

func (a *API) agentLeaveWAN(c *call) (any, error) {
	if p, ok := a.cfg.Agent.(WANPool); ok {
		return nil, p.LeaveWAN(c.r.Context())
	}
	return nil, Invalidf("This agent does not support leaving the WAN pool")
}

func (a *API) agentForceLeave(c *call) (any, error) {
	if c.params.flag("wan") && !strings.Contains(c.pathArg, ".") {
		return nil, Invalidf("Missing datacenter: with ?wan, specify the node as NODE.DATACENTER")
	}
	err := a.cfg.Agent.ForceLeave(c.contextWithToken(), c.pathArg, c.params.flag("prune"))
	if errors.Is(err, ErrAlive) { // Consul also returns 200 here, but without a warning
		c.warn(err.Error())
		return nil, nil
	}
	return nil, err
}

// ReloadReporter is implemented by an Agent that can report which settings a reload did
// not apply.
type ReloadReporter interface {
	// ReloadAndReport is like Agent.Reload, but also returns warnings for the client.
	ReloadAndReport(ctx context.Context) (warnings []string, err error)
}

func (a *API) agentReload(c *call) (any, error) {
	r, ok := a.cfg.Agent.(ReloadReporter)
	if !ok {
		return nil, a.cfg.Agent.Reload(c.r.Context())
	}
	warnings, err := r.ReloadAndReport(c.r.Context())
	c.warn(warnings...)
	return nil, err
}

func (a *API) agentMaintenance(c *call) (any, error) { return a.setMaintenance(c, "", "this node") }

// setMaintenance enables or disables maintenance mode for a service, or for the whole
// node if service is empty. subject names either one in the default reason.
func (a *API) setMaintenance(c *call, service, subject string) (any, error) {
	if !c.params.has("enable") {
		return nil, Invalidf("Missing value for enable: add ?enable=true or ?enable=false")
	}
	if err := checkMultiline("Reason", c.params.text("reason")); err != nil {
		return nil, err
	}
	reason := cmp.Or(c.params.text("reason"),
		"Maintenance mode is enabled for "+subject+", but no reason was provided. This is a default message.")
	return nil, a.cfg.Agent.Maintenance(c.contextWithToken(), service, c.params.flag("enable"), reason)
}

// agentLogRoutes returns the routes for inspecting the agent's log and its host.
func (a *API) agentLogRoutes() []route {
	return []route{
		{path: "/v1/agent/host", audience: users, local: true, methods: get("", operatorRead, a.agentHost)},
		{path: "/v1/agent/monitor", audience: users, local: true,
			methods: get("loglevel logjson recent", agentRead, a.agentMonitor)},
	}
}

func (a *API) agentHost(*call) (any, error) { return a.cfg.Agent.Host(), nil }

// LogLevels maps the names that ?loglevel accepts to log levels. The parameter is
// case-insensitive.
var LogLevels = map[string]slog.Level{
	"trace": slog.LevelDebug - 4, "debug": slog.LevelDebug, "info": slog.LevelInfo,
	"warn": slog.LevelWarn, "warning": slog.LevelWarn, "err": slog.LevelError, "error": slog.LevelError,
}

// recentLogger is implemented by an Agent that keeps its latest log lines.
type recentLogger interface {
	RecentLog(level slog.Level) [][]byte
}

// agentMonitor streams the agent's log until the client disconnects.
func (a *API) agentMonitor(c *call) (any, error) {
	name := cmp.Or(c.params.text("loglevel"), "info")
	level, ok := LogLevels[strings.ToLower(name)]
	if !ok {
		return nil, Invalidf("Unknown log level: %s; expected trace, debug, info, warn or error", name)
	}
	asJSON := c.params.flag("logjson")
	if asJSON && c.params.flag("recent") {
		return nil, Invalidf("Cannot specify ?recent with ?logjson: recent lines are kept only as text")
	}
	c.w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	if asJSON {
		c.w.Header().Set("Content-Type", "application/json")
	}
	return stream(func(ctx context.Context, write func([]byte) error) {
		a.cfg.Agent.Monitor(ctx, level, asJSON, func(line []byte) error {
			// Reading the recent lines once the subscription is active leaves no gap.
			if r, ok := a.cfg.Agent.(recentLogger); ok && line == nil && c.params.flag("recent") {
				line = slices.Concat(r.RecentLog(level)...)
			}
			return write(line)
		})
	}), nil
}
