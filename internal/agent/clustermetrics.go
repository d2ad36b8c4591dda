package agent

import (
	"context"
	"time"

	"praetor/api"
	"praetor/internal/agent/gossip"
	"praetor/internal/agent/telemetry"
	"praetor/internal/metricname"
	"praetor/swim"
)

// serverHealthTimeout limits how long metrics collection waits for the leader to report
// server health.
const serverHealthTimeout = time.Second

// addClusterMetrics adds the cluster-wide metrics that Consul dashboards and alerts
// rely on, under Consul's names. Every server reports them, except that only the leader
// reports server health.
func (a agentAPI) addClusterMetrics(m *api.Metrics) {
	labels := map[string]string{"datacenter": a.cfg.Node.Datacenter}
	gauge := func(name string, v int) {
		m.Gauges = append(m.Gauges, api.Gauge{Name: name, Value: float64(v), Labels: labels})
	}
	members := a.lan.Counts()
	gauge("consul.members.servers", members.LiveServers)
	gauge("consul.members.clients", members.Live-members.LiveServers)

	if a.server.driver.caughtUp() { // zeros would look like lost data
		v := a.server.driver.core.View()
		u := v.Catalog.Usage()
		gauge("consul.state.nodes", u.Nodes)
		gauge("consul.state.services", u.Services)
		gauge("consul.state.service_instances", u.Instances)
		gauge("consul.state.kv_entries", v.KV.Len())
		if a.server.driver.core.Status().Leader != "" { // an isolated server would report failures that have ended
			m.Gauges = append(m.Gauges, telemetry.HealthGauges(v.Catalog)...)
		}
	}

	if !a.server.driver.core.Status().Leading {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), serverHealthTimeout)
	defer cancel()
	health, err := a.server.driver.ServerHealth(ctx)
	if err != nil {
		return // no longer the leader
	}
	m.Gauges = append(m.Gauges,
		api.Gauge{Name: "consul.autopilot.healthy", Value: map[bool]float64{true: 1}[health.Healthy]},
		api.Gauge{Name: "consul.autopilot.failure_tolerance", Value: float64(health.FailureTolerance)})
}

// addForwardingMetrics adds the number of requests that the agent has forwarded to
// servers. The number is always zero on a server.
func (a agentAPI) addForwardingMetrics(m *api.Metrics) {
	var sent, failed uint64
	if a.client != nil {
		sent, failed = a.client.servers.Requests()
	}
	m.Counters = append(m.Counters, api.Count("consul.client.rpc", sent, nil),
		api.Count("consul.client.rpc.failed", failed, nil))
}

// addPoolMetrics adds the metrics of a gossip pool, including those that Consul's Serf
// and memberlist libraries report.
func addPoolMetrics(m *api.Metrics, p *gossip.Pool, name string) {
	st, err := p.Stats(context.Background())
	if err != nil {
		return // the agent is stopping
	}
	counts := p.Counts()
	pool, network := map[string]string{"pool": name}, map[string]string{"network": name}
	m.Gauges = append(m.Gauges, telemetry.GossipGauges(name, st, p.Guard.Dropped())...)
	m.Gauges = append(m.Gauges,
		api.Gauge{Name: "consul.gossip.members", Value: float64(counts.All), Labels: pool},
		api.Gauge{Name: "consul.gossip.members_alive", Value: float64(counts.Live), Labels: pool},
		api.Gauge{Name: "consul.memberlist.health.score", Value: float64(st.Health), Labels: network})
	m.Counters = append(m.Counters,
		api.Count("consul.serf.member.join", p.EventCounts[swim.Joined].Load(), network),
		api.Count("consul.serf.member.failed", p.EventCounts[swim.Failed].Load(), network),
		api.Count("consul.serf.member.left", p.EventCounts[swim.Departed].Load(), network),
		api.Count("consul.serf.member.update", p.EventCounts[swim.Updated].Load(), network),
		api.Count("consul.serf.events", st.Events.Fired+st.Events.Heard, network),
		api.Count("consul.memberlist.msg.suspect", st.Suspicions, network),
		api.Count("consul.memberlist.msg.dead", st.Failed, network),
		api.Count("consul.memberlist.tcp.connect", st.Traffic.Streams, network))
	m.Samples = append(m.Samples, api.Times("consul.memberlist.gossip", &p.SendTime, network))
}

// metricName returns the name under which a metric is reported, or "" if it is filtered out.
func (a *Agent) metricName(name string) string {
	t := a.currentConfig().Telemetry
	return metricname.Rules{Prefix: t.Prefix, Filters: t.Filters, Default: t.FilterDefault}.Apply(name)
}
