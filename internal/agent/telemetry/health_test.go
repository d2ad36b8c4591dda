package telemetry

import (
	"fmt"
	"maps"
	"testing"

	"praetor/api"
	"praetor/catalog"
)

// register adds an instance of service to a node, with the given checks.
func register(t *testing.T, cat *catalog.State, node, service string, checks ...catalog.Check) *catalog.State {
	t.Helper()
	for i := range checks {
		checks[i].Node, checks[i].Name = node, checks[i].CheckID
	}
	r := catalog.Registration{
		Node: catalog.Node{Node: node, Address: "10.0.0.1"}, Service: &catalog.Service{ID: service, Service: service}, Checks: checks,
	}
	txn := cat.Txn()
	if err := txn.Apply(1, catalog.Command{Op: catalog.OpRegister, Registration: r}); err != nil {
		t.Fatal(err)
	}
	return txn.Commit()
}

// nonzero returns the values of the gauges that are not zero, by name and labels.
func nonzero(gauges []api.Gauge) map[string]float64 {
	values := map[string]float64{}
	for _, g := range gauges {
		if g.Value != 0 {
			values[new(Statsd).series(g.Name, g.Labels).name] = g.Value
		}
	}
	return values
}

func TestHealthGaugesCountEachInstanceOnce(t *testing.T) {
	cat := register(t, catalog.New(), "n1", "Web")
	cat = register(t, cat, "n1", "healthy")
	cat = register(t, cat, "n2", "web", catalog.Check{CheckID: "a", ServiceID: "web", Status: catalog.Warning},
		catalog.Check{CheckID: "b", Status: catalog.Critical})
	cat = register(t, cat, "n2", "db")
	cat = register(t, cat, "n3", "web", catalog.Check{CheckID: "a", ServiceID: "web", Status: catalog.Critical},
		catalog.Check{CheckID: "_node_maintenance", Status: catalog.Critical})
	want := map[string]float64{
		"consul.health.checks.warning": 1, "consul.health.checks.critical": 2, "consul.health.checks.maintenance": 1,
		"consul.health.node.checks.n2.critical": 1, "consul.health.node.checks.n3.maintenance": 1,
		"consul.health.service.instances.web.passing": 1, "consul.health.service.instances.web.critical": 1,
		"consul.health.service.instances.web.maintenance": 1, "consul.health.service.instances.db.critical": 1,
	}
	if got := nonzero(HealthGauges(cat)); !maps.Equal(got, want) {
		t.Errorf("got  %v\nwant %v", got, want)
	}
}

func TestHealthGaugesKeepTheWorstAtTheLimit(t *testing.T) {
	cat := register(t, catalog.New(), "n", "worst", catalog.Check{CheckID: "c", ServiceID: "worst", Status: catalog.Critical})
	for i := range maxHealthSeries + 2 {
		name := fmt.Sprint("s", i)
		cat = register(t, cat, "n", name, catalog.Check{CheckID: name, ServiceID: name, Status: catalog.Warning})
	}
	gauges := HealthGauges(cat)
	got := nonzero(gauges)
	if len(gauges) != 4*maxHealthSeries+5 || got["consul.health.omitted.service"] != 3 ||
		got["consul.health.service.instances.worst.critical"] != 1 {
		t.Errorf("got %d gauges: %v", len(gauges), got)
	}
}
