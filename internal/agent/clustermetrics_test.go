package agent

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"testing"

	"praetor/internal/agent/config"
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

func TestProfilesServedOnlyWhenEnabled(t *testing.T) {
	api := http.NotFoundHandler()
	for enabled, want := range map[bool]int{false: 404, true: 200} {
		for _, path := range []string{"/debug/pprof/", "/debug/pprof/heap", "/debug/pprof/cmdline"} {
			w := httptest.NewRecorder()
			withProfiles(func() bool { return enabled }, (&Agent{cfg: new(config.Config)}).authorizeProfile, api).ServeHTTP(w, httptest.NewRequest("GET", path, nil))
			if w.Code != want {
				t.Errorf("GET %s with enabled=%v = %d, want %d", path, enabled, w.Code, want)
			}
		}
	}
	w := httptest.NewRecorder()
	withProfiles(func() bool { return true }, (&Agent{cfg: new(config.Config)}).authorizeProfile, api).ServeHTTP(w, httptest.NewRequest("GET", "/v1/agent/self", nil))
	if w.Code != 404 {
		t.Errorf("GET /v1/agent/self = %d, want 404 from the wrapped handler", w.Code)
	}
}
