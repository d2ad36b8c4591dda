package federation

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"praetor/api"
	"praetor/internal/agenttags"
	"praetor/internal/lib/slowlock"
	"praetor/internal/wan"
	"praetor/swim"
)

// selectMembers calls list on the directory and returns the servers that it selects.
func (f *Federation) selectMembers(list func(*wan.Directory) []swim.Member) (ms []swim.Member) {
	f.View(func(dir *wan.Directory) { ms = list(dir) })
	return ms
}

// Members returns the WAN pool's members and the servers that are known only from
// bindings, so that an operator can see and remove them. Pool must not be nil.
func (f *Federation) Members() []swim.Member {
	ms := f.Pool.Members()
	return slices.Concat(ms,
		slices.DeleteFunc(f.selectMembers((*wan.Directory).AbsentServers), func(absent swim.Member) bool {
			return slices.ContainsFunc(ms, func(m swim.Member) bool { return m.Name == absent.Name })
		}))
}

// KnownServers returns the WAN pool's members and the servers outside it that may
// connect to this one. Pool must not be nil.
func (f *Federation) KnownServers() []swim.Member {
	return slices.Concat(f.Pool.Members(), f.selectMembers((*wan.Directory).ServersOutsidePool))
}

// OthersByDistance returns the other datacenters, nearest first, and whether the list
// may be incomplete.
func (f *Federation) OthersByDistance() (names []string, incomplete bool) {
	// The first name is the local datacenter.
	f.View(func(dir *wan.Directory) { names, incomplete = dir.Names()[1:], dir.Joining })
	return names, incomplete
}

var _ api.Datacenters = (*Federation)(nil)

// onMembersChanged is called on the WAN pool's event loop when its membership changes.
func (f *Federation) onMembersChanged(ms []swim.Member) { f.Update(ms, f.Pool.RTT) }

// Names implements api.Datacenters. It sorts the datacenters by their current distance.
func (f *Federation) Names() []string {
	if f.Pool != nil {
		// fails only during shutdown
		_ = f.Pool.Loop.Call(context.Background(), func(time.Duration) { f.onMembersChanged(f.Pool.Members()) })
	}
	return f.Datacenters.Names()
}

// distanceRefreshInterval is how often a server re-sorts the other datacenters by
// distance for prepared query failover. Distances can change even when membership does
// not.
const distanceRefreshInterval = time.Minute

func (f *Federation) refreshDistances(ctx context.Context) {
	for ctx.Err() == nil {
		f.Names() // re-sorts the datacenters as a side effect
		slowlock.Sleep(ctx, distanceRefreshInterval)
	}
}

// Coordinates implements api.Datacenters.
func (f *Federation) Coordinates() []api.DatacenterCoordinates {
	if f.Pool == nil {
		return nil
	}
	coords, err := f.Pool.Coordinates(context.Background())
	if err != nil {
		return nil // the agent is stopping
	}
	names := f.Names()
	all := make([]api.DatacenterCoordinates, len(names))
	for i, name := range names {
		all[i] = api.DatacenterCoordinates{Datacenter: name, AreaID: "wan", Coordinates: []api.Coordinate{}}
	}
	for _, m := range f.Pool.Members() {
		i := slices.IndexFunc(names, func(name string) bool {
			return strings.EqualFold(name, agenttags.ParseAgent(m).Datacenter)
		})
		if coord, ok := coords[m.Name]; ok && i >= 0 {
			node := strings.TrimSuffix(m.Name, "."+names[i])
			all[i].Coordinates = append(all[i].Coordinates, api.Coordinate{Node: node, Coord: coord})
		}
	}
	return all
}

// AddMetrics adds the metrics for requests to other datacenters. The first metric has
// the same name as in Consul.
func (f *Federation) AddMetrics(m *api.Metrics) {
	for _, t := range f.Traffic() {
		labels := map[string]string{"datacenter": t.Datacenter}
		m.Counters = append(m.Counters,
			api.Count("consul.rpc.cross-dc", t.Requests.Load(), labels),
			api.Count("consul.rpc.cross-dc.failed", t.Errors.Load(), labels))
		m.Samples = append(m.Samples, api.Times("consul.rpc.cross-dc.time", &t.Latency, labels))
	}
}

// RequestStats returns the same figures as AddMetrics in human-readable form.
func (f *Federation) RequestStats() map[string]string {
	all := map[string]string{}
	for _, t := range f.Traffic() {
		all[t.Datacenter+"_requests"] = fmt.Sprint(t.Requests.Load())
		all[t.Datacenter+"_failed"] = fmt.Sprint(t.Errors.Load())
		all[t.Datacenter+"_mean_time"] = t.Latency.Summary().Mean().Round(10 * time.Microsecond).String()
	}
	return all
}
