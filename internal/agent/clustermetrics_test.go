package agent

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"praetor/api"
	"praetor/internal/agent/config"
	"praetor/internal/metricname"
)

// Consul dashboards and alerts depend on these metric names.
func TestClusterMetrics(t *testing.T) {
	a, err := startServer(t, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer a.Stop()
	want := map[string]float64{
		"consul.autopilot.healthy": 1, "consul.autopilot.failure_tolerance": 0,
		"consul.members.servers": 1, "consul.members.clients": 0,
		"consul.state.nodes": 1, "consul.state.services": 1, "consul.state.service_instances": 1, "consul.state.kv_entries": 0,
		"consul.server.isLeader": 1,
	}
	eventually(t, fmt.Sprint("metrics ", want), func() bool {
		got := map[string]float64{}
		for _, g := range (agentAPI{a, a.services}).Metrics().Gauges {
			if _, ok := want[g.Name]; ok {
				got[g.Name] = g.Value
			}
		}
		return maps.Equal(got, want)
	})
}

func TestEveryMetricIsDefined(t *testing.T) {
	s := newSecureServer(t)
	via := s.userListeners()["HTTP"]
	for _, r := range [][2]string{
		{"register", `{"Node": "x", "Address": "192.0.2.77", "Service": {"Service": "web"}, "Check": {"Name": "c", "Status": "critical"}}`},
		{"deregister", `{"Node": "x", "CheckID": "other"}`},
	} {
		if status, text := s.send(via, "PUT", "/v1/catalog/"+r[0], rootToken, r[1]); status != 200 {
			t.Fatalf("%s: %d %s", r[0], status, text)
		}
	}
	_, _ = newResolver(s.agent, true).LookupAddr(t.Context(), "192.0.2.77") // only the query matters

	m := agentAPI{s.agent, s.agent.services}.Metrics()
	check := func(name, typ string, labels map[string]string) {
		d, _ := metricname.Lookup(name)
		if keys := slices.Sorted(maps.Keys(labels)); d.Type != typ || !slices.Equal(keys, d.Labels) {
			t.Errorf("%s is a %s with labels %v, but its definition is %+v", name, typ, keys, d)
		}
	}
	measured := map[string]bool{}
	for _, g := range append(m.Gauges, s.agent.hostMetrics.Gauges("")...) {
		check(g.Name, "gauge", g.Labels)
		measured[g.Name] = measured[g.Name] || g.Value > 0
	}
	for typ, list := range map[string][]api.Sample{"counter": m.Counters, "summary": m.Samples} {
		for _, x := range list {
			check(x.Name, typ, x.Labels)
			measured[x.Name] = measured[x.Name] || x.Count > 0
		}
	}
	for name := range strings.FieldsSeq(`catalog.register catalog.deregister acl.apply acl.ResolveToken dns.ptr_query
		raft.fsm.apply raft.leader.dispatchLog leader.reconcile health.checks health.node.checks health.service.instances`) {
		if !measured["consul."+name] {
			t.Errorf("consul.%s has measured nothing", name)
		}
	}
	_, text := s.send(via, "GET", "/v1/agent/metrics?format=prometheus", rootToken, "")
	if types, helps := strings.Count(text, "# TYPE "), strings.Count(text, "# HELP "); types == 0 || helps != types {
		t.Errorf("%d of %d metrics have a HELP text:\n%s", helps, types, text)
	}
}

func TestProfilesServedOnlyWhenEnabled(t *testing.T) {
	api := http.NotFoundHandler()
	for enabled, want := range map[bool]int{false: 404, true: 200} {
		for _, path := range []string{"/debug/pprof/", "/debug/pprof/heap", "/debug/pprof/cmdline"} {
			w := httptest.NewRecorder()
			withProfiles(func() bool { return enabled }, (&Agent{cfg: new(config.Config)}).authorizeProfile, api).ServeHTTP(w,
				httptest.NewRequest("GET", path, nil))
			if w.Code != want {
				t.Errorf("GET %s with enabled=%v = %d, want %d", path, enabled, w.Code, want)
			}
		}
	}
	w := httptest.NewRecorder()
	withProfiles(func() bool { return true }, (&Agent{cfg: new(config.Config)}).authorizeProfile, api).ServeHTTP(w,
		httptest.NewRequest("GET", "/v1/agent/self", nil))
	if w.Code != 404 {
		t.Errorf("GET /v1/agent/self = %d, want 404 from the wrapped handler", w.Code)
	}
}
