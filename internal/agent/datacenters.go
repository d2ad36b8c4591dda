package agent

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"praetor/api"
	"praetor/internal/agent/gossip"
	"praetor/internal/agent/transport"
	"praetor/internal/agenttags"
	"praetor/internal/lib/network"
	"praetor/internal/wan"
	"praetor/swim"
)

// datacenters is a server's view of all datacenters, built from the members of the WAN
// pool. Its Do method sends a request to another datacenter.
type datacenters struct {
	*transport.Datacenters
	selfName string       // this server's name in the WAN pool
	pool     *gossip.Pool // nil if the server is not in the WAN pool
	binder   *binder      // nil if pool is nil

	network network.Network
}

func (a *serverAgent) newDatacenters(ctx context.Context) *datacenters {
	d := transport.NewDatacenters(ctx, a.dialer(a.trust.HandshakeWAN), a.cfg.Node.Datacenter, a.nodeID, a.cfg.Raft.LeaderWait, a.log)
	d.Self = func() agenttags.Identity { return a.driver.core.Status().Identity }
	return &datacenters{Datacenters: d, network: a.opts.Network, selfName: a.cfg.Node.Name + "." + a.cfg.Node.Datacenter}
}

// selectMembers calls list on the directory and returns the servers that it selects.
func (d *datacenters) selectMembers(list func(*wan.Directory) []swim.Member) (ms []swim.Member) {
	d.View(func(dir *wan.Directory) { ms = list(dir) })
	return ms
}

// withAbsentServers extends the WAN pool's members with the servers that are known only
// from bindings, so that an operator can see and remove them.
func (d *datacenters) withAbsentServers(ms []swim.Member) []swim.Member {
	return slices.Concat(ms, slices.DeleteFunc(d.selectMembers((*wan.Directory).AbsentServers), func(absent swim.Member) bool {
		return slices.ContainsFunc(ms, func(m swim.Member) bool { return m.Name == absent.Name })
	}))
}

// othersByDistance returns the other datacenters, nearest first, and whether the list
// may be incomplete.
func (d *datacenters) othersByDistance() (names []string, incomplete bool) {
	// The first name is the local datacenter.
	d.View(func(dir *wan.Directory) { names, incomplete = dir.Names()[1:], dir.Joining })
	return names, incomplete
}

var _ api.Datacenters = (*datacenters)(nil)

// onMembersChanged is called on the WAN pool's event loop when its membership changes.
func (d *datacenters) onMembersChanged(ms []swim.Member) { d.Update(ms, d.pool.RTT) }

// Names implements api.Datacenters. It sorts the datacenters by their current distance.
func (d *datacenters) Names() []string {
	if d.pool != nil {
		_ = d.pool.Loop.Call(context.Background(), func(time.Duration) { d.onMembersChanged(d.pool.Members()) }) // fails only during shutdown
	}
	return d.Datacenters.Names()
}

// Coordinates implements api.Datacenters.
func (d *datacenters) Coordinates() []api.DatacenterCoordinates {
	if d.pool == nil {
		return nil
	}
	coords, err := d.pool.Coordinates(context.Background())
	if err != nil {
		return nil // the agent is stopping
	}
	names := d.Names()
	all := make([]api.DatacenterCoordinates, len(names))
	for i, name := range names {
		all[i] = api.DatacenterCoordinates{Datacenter: name, AreaID: "wan", Coordinates: []api.Coordinate{}}
	}
	for _, m := range d.pool.Members() {
		i := slices.IndexFunc(names, func(name string) bool { return strings.EqualFold(name, agenttags.ParseAgent(m).Datacenter) })
		if coord, ok := coords[m.Name]; ok && i >= 0 {
			node := strings.TrimSuffix(m.Name, "."+names[i])
			all[i].Coordinates = append(all[i].Coordinates, api.Coordinate{Node: node, Coord: coord})
		}
	}
	return all
}

// addMetrics adds the metrics for requests to other datacenters. The first metric has
// the same name as in Consul.
func (d *datacenters) addMetrics(m *api.Metrics) {
	for _, t := range d.Traffic() {
		labels := map[string]string{"datacenter": t.Datacenter}
		m.Counters = append(m.Counters,
			api.Count("consul.rpc.cross-dc", t.Requests.Load(), labels),
			api.Count("consul.rpc.cross-dc.failed", t.Errors.Load(), labels))
		m.Samples = append(m.Samples, api.Times("consul.rpc.cross-dc.time", &t.Latency, labels))
	}
}

// requestStats returns the same figures as addMetrics in human-readable form.
func (d *datacenters) requestStats() map[string]string {
	all := map[string]string{}
	for _, t := range d.Traffic() {
		all[t.Datacenter+"_requests"] = fmt.Sprint(t.Requests.Load())
		all[t.Datacenter+"_failed"] = fmt.Sprint(t.Errors.Load())
		all[t.Datacenter+"_mean_time"] = t.Latency.Summary().Mean().Round(10 * time.Microsecond).String()
	}
	return all
}
