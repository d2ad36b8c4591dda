package api

import (
	"net/http"
	"time"

	"praetor/internal/state"
)

func toAPIAutopilotConfig(c state.AutopilotConfig) AutopilotConfiguration {
	return AutopilotConfiguration{
		CleanupDeadServers: c.CleanupDeadServers, LastContactThreshold: Duration(c.LastContactThreshold),
		MaxTrailingLogs: c.MaxTrailingLogs, MinQuorum: c.MinQuorum,
		ServerStabilizationTime: Duration(c.ServerStabilizationTime),
	}
}

func (a *API) autopilotRoutes() []route {
	return []route{
		{path: "/v1/operator/autopilot/configuration", audience: anyone, methods: []method{
			{"GET", "", operatorRead, a.autopilotGet},
			{"PUT", "cas", operatorWrite, a.autopilotSet},
		}},
		{path: "/v1/operator/autopilot/health", audience: anyone, methods: get("", operatorRead, a.autopilotHealth)},
		{path: "/v1/operator/autopilot/state", audience: anyone, methods: get("", operatorRead, a.autopilotState)},
	}
}

func (a *API) autopilotGet(c *call) (any, error) {
	v, err := a.viewForRead(c)
	if err != nil {
		return nil, err
	}
	resp := toAPIAutopilotConfig(v.AutopilotConfig())
	resp.CreateIndex, resp.ModifyIndex = v.Autopilot.CreateIndex, v.Autopilot.ModifyIndex
	return resp, nil
}

// autopilotSet replaces the configuration. As in Consul, fields omitted from the body
// are reset to their defaults. It returns false if the ?cas check fails, and true
// otherwise.
func (a *API) autopilotSet(c *call) (any, error) {
	body := toAPIAutopilotConfig(state.DefaultAutopilot)
	if err := c.decode(&body); err != nil {
		return nil, err
	}
	config := state.AutopilotConfig{
		CleanupDeadServers: body.CleanupDeadServers, LastContactThreshold: time.Duration(body.LastContactThreshold),
		MaxTrailingLogs: body.MaxTrailingLogs, ServerStabilizationTime: time.Duration(body.ServerStabilizationTime),
		MinQuorum: body.MinQuorum,
	}
	if config.MaxTrailingLogs == 0 { // Consul's Go client sends every field, even if unset
		config.MaxTrailingLogs = state.DefaultAutopilot.MaxTrailingLogs
		c.warn("MaxTrailingLogs of 0 would make every server unhealthy; using the default instead")
	}
	if err := config.Validate(); err != nil {
		return nil, invalid(err)
	}
	if c.params.has("cas") {
		return a.write(c, state.CASAutopilotCommand(config, c.params.number("cas")))
	}
	return a.write(c, state.SetAutopilotCommand(config))
}

// autopilotHealth returns the health of the servers. The status is 429 if any server is
// unhealthy.
func (a *API) autopilotHealth(c *call) (any, error) {
	h, err := a.cfg.Store.ServerHealth(c.r.Context())
	if err != nil {
		return nil, err
	}
	out := OperatorHealth{Healthy: h.Healthy, FailureTolerance: h.FailureTolerance, Servers: []ServerHealth{}}
	for _, s := range h.Servers {
		out.Servers = append(out.Servers, ServerHealth{
			ID: string(s.ID), Name: s.Name, Address: s.Address, SerfStatus: s.Gossip, Version: s.Version,
			Leader: s.Leader, LastContact: Duration(s.LastContact), LastTerm: uint64(s.LastTerm),
			LastIndex: uint64(s.LastIndex),
			Healthy:   s.Healthy, Voter: s.Voter, StableSince: a.timeAgo(s.StableFor),
		})
	}
	if !out.Healthy {
		return withStatus{http.StatusTooManyRequests, out}, nil
	}
	return out, nil
}

// autopilotState returns the same information as autopilotHealth, in the format that
// newer clients use.
func (a *API) autopilotState(c *call) (any, error) {
	h, err := a.cfg.Store.ServerHealth(c.r.Context())
	if err != nil {
		return nil, err
	}
	out := AutopilotState{
		Healthy: h.Healthy, FailureTolerance: h.FailureTolerance, OptimisticFailureTolerance: h.FailureTolerance,
		Servers: map[string]AutopilotServer{}, Voters: []string{},
	}
	for _, s := range h.Servers {
		id, status := string(s.ID), "non-voter"
		if s.Voter {
			out.Voters, status = append(out.Voters, id), "voter"
		}
		if s.Leader {
			out.Leader, status = id, "leader"
		}
		out.Servers[id] = AutopilotServer{
			ID: id, Name: s.Name, Address: s.Address, NodeStatus: s.Gossip, Version: s.Version,
			LastContact: Duration(s.LastContact), LastTerm: uint64(s.LastTerm), LastIndex: uint64(s.LastIndex),
			Healthy: s.Healthy, StableSince: a.timeAgo(s.StableFor), Status: status,
			Meta: map[string]string{}, NodeType: "voter",
		}
	}
	return out, nil
}

// timeAgo returns the current time minus d, truncated to whole seconds.
func (a *API) timeAgo(d time.Duration) time.Time {
	return a.cfg.Now().Add(-d).UTC().Truncate(time.Second)
}
