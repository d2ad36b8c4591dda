package agent

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"

	"praetor/api"
	"praetor/catalog"
	"praetor/internal/agent/services"
	"praetor/internal/agent/telemetry"
	"praetor/internal/agenttags"
	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/swim"
)

// agentAPI gives the HTTP API access to the agent.
type agentAPI struct {
	*Agent
	*services.Registry
}

var _ api.Agent = agentAPI{}

// Members implements api.Pool.
func (a agentAPI) Members(wan bool) []api.Member {
	var ms []swim.Member
	switch {
	case !wan:
		ms = a.lan.Members()
	case a.inWAN(): // otherwise the list is empty, as in Consul
		ms = a.server.federation.Members()
	}
	out := make([]api.Member, len(ms))
	for i, m := range ms {
		out[i] = apiMember(m)
	}
	return out
}

// apiMember converts a member into the form that Consul's clients expect.
func apiMember(m swim.Member) api.Member {
	tags := map[string]string{"id": m.ID, "segment": "", "vsn": strconv.Itoa(int(swim.MinProtocol))}
	maps.Copy(tags, m.Tags)
	// Clients such as Nomad expect VERSION:REVISION. The gossiped tag has no colon,
	// because older releases treat the whole tag as the version.
	if build, ok := tags[agenttags.TagBuild]; ok && !strings.Contains(build, ":") {
		tags[agenttags.TagBuild] = build + ":"
	}
	return api.Member{
		Name: m.Name, Addr: m.Addr.Addr().String(), Port: m.Addr.Port(),
		Tags: tags, Status: telemetry.MemberStatus(m.State),
		ProtocolMin: m.Protocols.Min, ProtocolMax: m.Protocols.Max, ProtocolCur: swim.MinProtocol,
		DelegateMin: 2, DelegateMax: 5, DelegateCur: 4,
	}
}

var errClientWAN = errors.New("only servers are in the WAN pool, and this agent is a client; use -http-addr to select a server")

// Join implements api.Pool.
func (a agentAPI) Join(ctx context.Context, addr string, wan bool) error {
	if !wan {
		return a.lan.JoinOne(ctx, addr)
	}
	if a.server == nil {
		return errClientWAN
	}
	return a.server.federation.Join(context.WithoutCancel(ctx), addr)
}

// LeaveWAN implements api.WANPool.
func (a agentAPI) LeaveWAN(ctx context.Context) error {
	if a.server == nil {
		return errClientWAN
	}
	return a.server.federation.Leave(context.WithoutCancel(ctx))
}

// Leave implements api.Pool. It runs to completion even if the client disconnects,
// because an interrupted leave is worse than either leaving or staying.
func (a agentAPI) Leave(ctx context.Context) error {
	ctx = context.WithoutCancel(ctx)
	if err := a.LeaveRaft(ctx, server.LeaveTimeout); err != nil {
		a.log.Warn("agent: cannot leave the cluster", "error", err)
		return err
	}
	err := a.Agent.Leave(ctx)
	a.leaveOnce.Do(func() { close(a.leaving) })
	return err
}

// ForceLeave implements api.Pool.
func (a agentAPI) ForceLeave(ctx context.Context, name string, prune bool) error {
	switch err := a.forceLeave(ctx, name, prune); {
	case errors.Is(err, swim.ErrNoMember):
		return a.deregisterUnknownNode(ctx, name)
	case errors.Is(err, swim.ErrLive):
		return api.ErrAlive
	default:
		return err
	}
}

// deregisterUnknownNode deregisters a failed node that is in the catalog but unknown to
// gossip. Such a node disappeared before any of the current agents started.
func (a agentAPI) deregisterUnknownNode(ctx context.Context, name string) error {
	v, err := a.cluster.NodeEntries(ctx, name)
	if err != nil {
		return err
	}
	failed := slices.ContainsFunc(v.Checks, func(c *catalog.Check) bool {
		return c.CheckID == catalog.SerfHealth && c.Status == catalog.Critical
	})
	if v.Node == nil || !failed {
		if !a.inWAN() && strings.Contains(name, ".") {
			return api.NotFoundf("no member named %q is known to this agent; to remove a server in another datacenter, use -http-addr to select a server", name)
		}
		return api.NotFoundf("no member named %q is known", name)
	}
	a.log.Info("agent: removing node from the catalog after force-leave", "node", v.Node.Node)
	return services.ResultError(a.cluster.Write(ctx,
		state.DeregisterCommand(catalog.Deregistration{Node: v.Node.Node})))
}

// ReloadAndReport implements api.ReloadReporter. It ignores cancellation, so that a
// client that disconnects cannot leave the reload half applied.
func (a agentAPI) ReloadAndReport(ctx context.Context) ([]string, error) {
	return a.reload(context.WithoutCancel(ctx), false)
}

// Monitor implements api.Agent.
func (a agentAPI) Monitor(ctx context.Context, level slog.Level, asJSON bool, write func([]byte) error) {
	a.logStream.Listen(ctx, level, asJSON, write)
}

// RecentLog returns the latest log lines for /v1/agent/monitor?recent.
func (a agentAPI) RecentLog(level slog.Level) [][]byte { return a.logStream.Recent(level) }

// Host implements api.Agent.
func (a agentAPI) Host() api.Host { return telemetry.Host(a.cfg.Storage.Dir) }

// Fire implements api.Events.
func (a agentAPI) Fire(ctx context.Context, e api.UserEvent) (fired api.UserEvent, err error) {
	u, err := a.lan.Fire(ctx, swim.UserEvent{
		Name: e.Name, Payload: e.Payload,
		Filter: swim.EventFilter{Node: e.NodeFilter, Service: e.ServiceFilter, Tag: e.TagFilter},
	})
	if errors.Is(err, swim.ErrEventTooLarge) {
		return e, api.Invalidf("%v", err)
	}
	return telemetry.UserEvent(u), err
}

// Events implements api.Events.
func (a agentAPI) Events() ([]api.UserEvent, <-chan struct{}) { return a.events.Events() }

// onUserEvent is called on the LAN pool's event loop for each user event. Whether an
// event targets this agent depends on the agent's services, so the filter runs on the
// service registry's event loop. If the registry's queue is full, the event is dropped.
// Delivery is best effort anyway, since the network may also lose events.
func (a *Agent) onUserEvent(u swim.UserEvent) {
	e := telemetry.UserEvent(u)
	queued := a.services.TryServices(func(services []*catalog.Service) {
		if telemetry.MatchesNode(e, a.cfg.Node.Name, services) {
			a.events.Add(e)
			a.log.Debug("event: received", "event", e.Name, "id", e.ID)
		}
	})
	if !queued {
		a.log.Warn("event: dropped because the queue is full", "event", e.Name, "id", e.ID)
	}
}
