package agent

import (
	"context"
	"time"

	"praetor/api"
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
	m.Counters = append(m.Counters, api.Count("consul.client.rpc", sent, nil), api.Count("consul.client.rpc.failed", failed, nil))
}
