package conformance

import (
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/consul/api/watch"
	"github.com/hashicorp/serf/coordinate"

	"praetor/internal/dev/process"
)

func TestCatalogAndHealth(t *testing.T) {
	t.Parallel()
	startCluster(t).forEach(t, func(t *testing.T, a *agent, c *api.Client) {
		cat, h, node, service := c.Catalog(), c.Health(), "ext-"+a.name, "db"+a.name
		_, err := cat.Register(&api.CatalogRegistration{Node: node, Address: "10.1.1.1",
			NodeMeta:        map[string]string{"rack": a.name, "external-node": "true"},
			TaggedAddresses: map[string]string{"wan": "1.1.1.1"},
			Service: &api.AgentService{
				ID: "db1", Service: service, Port: 5432, Tags: []string{"primary", "v2"}, Meta: map[string]string{"k": "v"},
			},
			Check: &api.AgentCheck{Node: node, CheckID: "service:db1", Name: "db up", Status: "passing", ServiceID: "db1",
				Definition: api.HealthCheckDefinition{HTTP: "http://10.1.1.1/", IntervalDuration: 5 * time.Second}},
			Checks: api.HealthChecks{{Node: node, CheckID: "disk", Name: "disk", Status: "warning"}}}, nil)
		expect(t, "Register", true, err)
		dcs, err := cat.Datacenters()
		expect(t, "Datacenters", len(dcs) == 1 && dcs[0] == "dc1", err)
		nodes, meta, err := cat.Nodes(&api.QueryOptions{NodeMeta: map[string]string{"rack": a.name}})
		expect(t, "Nodes", len(nodes) == 1 && nodes[0].TaggedAddresses["wan"] == "1.1.1.1" && meta.LastIndex > 0, err)
		nodes, _, err = cat.Nodes(&api.QueryOptions{Filter: fmt.Sprintf("Meta.rack == %q", a.name), Near: "_agent"})
		expect(t, "Nodes with a filter, near", len(nodes) == 1, err)
		services, _, err := cat.Services(nil)
		expect(t, "Services", len(services[service]) == 2, err)
		services, _, err = cat.Services(&api.QueryOptions{NodeMeta: map[string]string{"rack": a.name}})
		expect(t, "Services by node metadata", len(services) == 1, err)
		list, _, err := cat.Service(service, "primary", nil)
		expect(t, "Service", len(list) == 1 && list[0].ServicePort == 5432 && list[0].NodeMeta["rack"] == a.name, err)
		list, _, err = cat.ServiceMultipleTags(service, []string{"primary", "v2"}, nil)
		expect(t, "ServiceMultipleTags", len(list) == 1, err)
		n, _, err := cat.Node(node, nil)
		expect(t, "Node", n != nil && n.Services["db1"] != nil && n.Services["db1"].Meta["k"] == "v", err)
		serviceList, _, err := cat.NodeServiceList(node, nil)
		expect(t, "NodeServiceList", serviceList != nil && len(serviceList.Services) == 1, err)
		n, _, err = cat.Node("nobody", nil)
		expect(t, "Node for an unknown name", n == nil, err)

		checks, _, err := h.Node(node, nil)
		expect(t, "health Node", len(checks) == 2 && checks.AggregatedStatus() == "warning", err)
		checks, _, err = h.Checks(service, nil)
		expect(t, "Checks", len(checks) == 1 && checks[0].Name == "db up", err)
		expect(t, "the check's Definition", len(checks) == 1 && checks[0].Definition.HTTP == "http://10.1.1.1/" &&
			checks[0].Definition.IntervalDuration == 5*time.Second, nil)
		checks, _, err = h.State("warning", &api.QueryOptions{NodeMeta: map[string]string{"rack": a.name}})
		expect(t, "State", len(checks) == 1, err)
		entries, _, err := h.Service(service, "primary", true, nil)
		expect(t, "health Service, passing only", len(entries) == 0, err)
		entries, meta, err = h.Service(service, "", false, &api.QueryOptions{UseCache: true})
		expect(t, "health Service, cached", len(entries) == 1 && len(entries[0].Checks) == 2, err)
		entries, meta, err = h.Service(service, "", false, &api.QueryOptions{UseCache: true, MaxAge: time.Minute, StaleIfError: time.Hour})
		expect(t, "health Service, cached again", len(entries) == 1, err)
		expect(t, "X-Cache", meta != nil && meta.CacheHit, nil)
		entries, _, err = h.ServiceMultipleTags(service, []string{"v2", "primary"},
			false, &api.QueryOptions{Filter: `Service.Meta.k == "v"`})
		expect(t, "health ServiceMultipleTags", len(entries) == 1, err)
		_, _, err = h.Service(service, "", false, &api.QueryOptions{Filter: `Service.Meta.k = "v"`})
		expect(t, "a bad filter", err != nil, nil)
		_, _, err = cat.Nodes(&api.QueryOptions{Datacenter: "mars"})
		expect(t, "another datacenter", errContains(err, "No path to datacenter"), nil)

		testPreparedQueries(t, a, c, service)
		_, err = cat.Deregister(&api.CatalogDeregistration{Node: node}, nil)
		expect(t, "Deregister", true, err)
	})
}

// testPreparedQueries tests the prepared query endpoints against a service.
func testPreparedQueries(t *testing.T, a *agent, c *api.Client, service string) {
	q, name := c.PreparedQuery(), "find-"+a.name
	def := &api.PreparedQueryDefinition{Name: name, Service: api.ServiceQuery{Service: service, Tags: []string{"primary"}, Near: "_agent",
		Failover: api.QueryFailoverOptions{NearestN: 1}, NodeMeta: map[string]string{"rack": a.name}}, DNS: api.QueryDNSOptions{TTL: "10s"}}
	id, _, err := q.Create(def, nil)
	if !expect(t, "query Create", id != "", err) {
		return
	}
	def.ID, def.DNS.TTL = id, "20s"
	_, err = q.Update(def, nil)
	expect(t, "query Update", true, err)
	got, _, err := q.Get(id, nil)
	expect(t, "query Get", len(got) == 1 && got[0].DNS.TTL == "20s" && got[0].Service.Near == "_agent", err)
	all, _, err := q.List(nil)
	expect(t, "query List", len(all) >= 1, err)
	for _, idOrName := range []string{id, name} {
		res, _, err := q.Execute(idOrName, nil)
		expect(t, "query Execute "+idOrName, res != nil && len(res.Nodes) == 1 && res.Service == service &&
			res.Datacenter == "dc1" && res.DNS.TTL == "20s", err)
	}
	templateID, _, err := q.Create(&api.PreparedQueryDefinition{
		Name: "tmpl-" + a.name, Template: api.QueryTemplate{Type: "name_prefix_match", Regexp: `^tmpl-` + a.name + `-(.*)$`},
		Service: api.ServiceQuery{Service: "${match(1)}"},
	}, nil)
	if expect(t, "template Create", templateID != "", err) {
		res, _, err := q.Execute("tmpl-"+a.name+"-"+service, nil)
		expect(t, "template Execute", res != nil && res.Service == service && len(res.Nodes) == 1, err)
		_, err = q.Delete(templateID, nil)
		expect(t, "template Delete", true, err)
	}
	_, err = q.Delete(id, nil)
	expect(t, "query Delete", true, err)
	_, _, err = q.Get(id, nil)
	expect(t, "query Get after Delete", errContains(err, "404"), nil)
}

func TestCoordinates(t *testing.T) {
	t.Parallel()
	startCluster(t).forEach(t, func(t *testing.T, a *agent, c *api.Client) {
		node := "place-" + a.name
		_, err := c.Catalog().Register(&api.CatalogRegistration{Node: node, Address: "10.1.1.2"}, nil)
		expect(t, "Register", true, err)
		dcs, err := c.Coordinate().Datacenters()
		expect(t, "Datacenters", len(dcs) > 0, err)
		coord := coordinate.NewCoordinate(coordinate.DefaultConfig())
		coord.Height = 0.5
		_, err = c.Coordinate().Update(&api.CoordinateEntry{Node: node, Coord: coord}, nil)
		expect(t, "Update", true, err)
		eventually(t, "Node", func() error {
			list, _, err := c.Coordinate().Node(node, nil)
			if err == nil && (len(list) != 1 || list[0].Coord.Height != 0.5) {
				err = fmt.Errorf("%d coordinates", len(list))
			}
			return err
		})
		list, _, err := c.Coordinate().Nodes(nil)
		expect(t, "Nodes", len(list) > 0, err)
		_, err = c.Catalog().Deregister(&api.CatalogDeregistration{Node: node}, nil)
		expect(t, "Deregister", true, err)
	})
}

func TestWatchPlans(t *testing.T) {
	t.Parallel()
	startCluster(t).forEach(t, func(t *testing.T, a *agent, c *api.Client) {
		_, err := c.KV().Put(&api.KVPair{Key: "watched/" + a.name}, nil)
		expect(t, "Put", true, err)
		for _, params := range []map[string]any{
			{"type": "key", "key": "watched/" + a.name},
			{"type": "keyprefix", "prefix": "watched/"},
			{"type": "services"},
			{"type": "nodes"},
			{"type": "service", "service": "consul", "passingonly": true},
			{"type": "checks", "state": "passing"},
			{"type": "event", "name": "none"},
		} {
			plan, err := watch.Parse(params)
			if err != nil {
				t.Fatal(err)
			}
			got := make(chan any, 1)
			plan.Handler = func(_ uint64, v any) {
				select {
				case got <- v:
				default:
				}
			}
			go func() { _ = plan.Run(a.ip + ":8500") }()
			select {
			case v := <-got:
				expect(t, fmt.Sprint(params), v != nil, nil)
			case <-time.After(process.Timeout):
				t.Errorf("watch %v: no result within %v", params, process.Timeout)
			}
			plan.Stop()
		}
	})
}

func TestRaw(t *testing.T) {
	t.Parallel()
	startCluster(t).forEach(t, func(t *testing.T, a *agent, c *api.Client) {
		var leader string
		_, err := c.Raw().Query("/v1/status/leader", &leader, nil)
		expect(t, "Query", leader != "", err)
		var ok bool
		_, err = c.Raw().Write("/v1/kv/raw-"+a.name, "x", &ok, nil)
		expect(t, "Write", ok, err)
		_, err = c.Raw().Delete("/v1/kv/raw-"+a.name, nil)
		expect(t, "Delete", true, err)
	})
}
