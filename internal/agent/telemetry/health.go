package telemetry

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"praetor/api"
	"praetor/catalog"
)

// maxHealthSeries limits the services, and separately the nodes, that HealthGauges names.
const maxHealthSeries = 500

// A severity indexes statusLabels. Maintenance ranks highest, so that a check that fails
// during planned work raises no alert.
type severity int

const (
	passing severity = iota
	warning
	critical
	maintenance
)

var statusLabels = [...]string{catalog.Passing, catalog.Warning, catalog.Critical, "maintenance"}

func severityOf(c *catalog.Check) severity {
	if c.CheckID == "_node_maintenance" || strings.HasPrefix(c.CheckID, "_service_maintenance:") {
		return maintenance
	}
	return severity(slices.Index(statusLabels[:], c.Status))
}

// A tally counts the instances of a service, or the checks of a node, by severity.
type tally struct {
	name   string
	counts [len(statusLabels)]int
}

// criticalShare returns the critical fraction of the counts.
func (t *tally) criticalShare() float64 {
	return float64(t.counts[critical]) / float64(max(1, t.counts[passing]+t.counts[warning]+t.counts[critical]))
}

// tallies maps lowercase names to their tally, because the catalog ignores case.
type tallies map[string]*tally

func (ts tallies) add(name string, s severity) {
	key := strings.ToLower(name)
	if ts[key] == nil {
		ts[key] = &tally{name: name}
	}
	ts[key].name = min(ts[key].name, name) // independent of the order of calls
	ts[key].counts[s]++
}

// worst returns up to maxHealthSeries tallies, and the number of the others.
func (ts tallies) worst() (list []*tally, omitted int) {
	list = slices.SortedFunc(maps.Values(ts), func(a, b *tally) int {
		return cmp.Or(cmp.Compare(b.criticalShare(), a.criticalShare()), cmp.Compare(a.name, b.name))
	})
	n := min(len(list), maxHealthSeries)
	return list[:n], len(list) - n
}

// HealthGauges describes what is failing in a catalog. It visits only the checks that
// are not passing, and the services of nodes with such a node check.
func HealthGauges(cat *catalog.State) []api.Gauge {
	var checks tally
	nodes, services := tallies{}, tallies{}
	type instance struct{ node, id, service string }
	instances := map[instance]severity{}
	for _, status := range []string{catalog.Warning, catalog.Critical} {
		failing, _ := cat.ChecksInState(status, nil)
		for _, c := range failing {
			s := severityOf(c)
			checks.counts[s]++
			mark := func(id, service string) {
				i := instance{strings.ToLower(c.Node), id, service}
				instances[i] = max(instances[i], s)
			}
			if c.ServiceID != "" {
				mark(c.ServiceID, c.ServiceName)
				continue
			}
			nodes.add(c.Node, s)
			_, affected, _ := cat.NodeServices(c.Node, nil)
			for _, service := range affected {
				mark(service.ID, service.Service)
			}
		}
	}
	for i, s := range instances {
		services.add(i.service, s)
	}
	for _, t := range services {
		t.counts[passing] = cat.InstanceCount(t.name) - t.counts[warning] - t.counts[critical] - t.counts[maintenance]
	}

	var list []api.Gauge
	gauge := func(name string, n int, labels map[string]string) {
		list = append(list, api.Gauge{Name: name, Value: float64(n), Labels: labels})
	}
	worstServices, omittedServices := services.worst()
	worstNodes, omittedNodes := nodes.worst()
	gauge("consul.health.omitted", omittedServices, map[string]string{"kind": "service"})
	gauge("consul.health.omitted", omittedNodes, map[string]string{"kind": "node"})
	for s, status := range statusLabels {
		if severity(s) != passing {
			gauge("consul.health.checks", checks.counts[s], map[string]string{"status": status})
		}
		for _, t := range worstServices {
			gauge("consul.health.service.instances",
				t.counts[s], map[string]string{"service": t.name, "status": status})
		}
		for _, t := range worstNodes {
			if t.counts[s] > 0 {
				gauge("consul.health.node.checks", t.counts[s], map[string]string{"node": t.name, "status": status})
			}
		}
	}
	return list
}
