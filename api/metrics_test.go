package api_test

import (
	"context"
	"encoding/json"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"praetor/api"
	"praetor/api/apitest"
	"praetor/internal/metricname"
)

func TestMetricsAreStreamedUntilClientDisconnects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := api.New(api.Config{Datacenter: "dc1", Agent: &apitest.Agent{}, Store: apitest.NewStore()})
		ctx, cancel := context.WithTimeout(t.Context(), 25*time.Second)
		defer cancel()
		w := httptest.NewRecorder()
		a.ServeHTTP(w, httptest.NewRequestWithContext(ctx, "GET", "/v1/agent/metrics/stream", nil))
		times := map[string]bool{}
		for line := range strings.Lines(w.Body.String()) {
			var m api.Metrics
			if err := json.Unmarshal([]byte(line), &m); err != nil || len(m.Gauges) == 0 {
				t.Fatalf("%v: %s", err, line)
			}
			times[m.Timestamp] = true
		}
		if len(times) != 3 {
			t.Errorf("got timestamps %v, want samples at 0, 10 and 20 seconds", times)
		}
	})
}

// metricsAgent is an agent that reports failing checks.
type metricsAgent struct{ *apitest.Agent }

func (metricsAgent) Metrics() api.Metrics {
	return api.Metrics{
		Gauges: []api.Gauge{
			{Name: "consul.health.service.instances", Value: 1, Labels: map[string]string{"service": "web\t\"\xff"}},
			{Name: "consul.health.service.instances", Value: 1, Labels: map[string]string{"service": "secret"}},
			{Name: "consul.health.node.checks", Value: 1, Labels: map[string]string{"node": "secret"}},
			{Name: "consul.runtime.sys_bytes", Value: 2},
		},
		Counters: []api.Sample{{Name: "process_cpu_seconds_total", Count: 1, Sum: 1.5}},
	}
}

func TestMetricsAreRenamedAndFiltered(t *testing.T) {
	w := newACLWorld(t.Context(), false, false).bootstrap()
	w.api = api.New(api.Config{
		Datacenter: "dc1", Agent: metricsAgent{w.agent}, Store: w.store, Access: w.guard, MetricsHost: "h",
		MetricName: metricname.Rules{Prefix: "my-shop", Filters: []string{"-my-shop.http"}, Default: true}.Apply,
	})
	const rules = `agent_prefix "" { policy = "read" } service_prefix "web" { policy = "read" } node_prefix "" { policy = "read" }`
	token := w.grant("scraper", rules)
	someNodes := w.grant("team", rules+` node "secret" { policy = "deny" }`)
	for _, test := range []struct {
		token, path   string
		want, wantNot []string
	}{
		{token, "?format=prometheus", []string{
			"# HELP my_shop_runtime_sys_bytes Bytes of", "\nprocess_cpu_seconds_total 1.5\n",
			"\nmy_shop_health_service_instances{service=\"web\t\\\"\uFFFD\"} 1\n",
		}, []string{`service="secret"`, "consul", "_http_"}},
		{token, "", []string{`"my-shop.h.runtime.sys_bytes"`, `"my-shop.rpc.request"`},
			[]string{`"service":"secret"`, "consul", ".http.", "process_"}},
		{token, "/stream", []string{`"my-shop.runtime.sys_bytes"`}, []string{`"service":"secret"`, "consul", ".http.", "process_"}},
		{someNodes, "", []string{"sys_bytes"}, []string{"secret", "service.instances"}},
		{"root", "", []string{`"service":"secret"`, `"node":"secret"`}, nil},
	} {
		body := w.send(test.token, "GET agent/metrics"+test.path).Body.String()
		for _, s := range slices.Concat(test.want, test.wantNot) {
			if want := slices.Contains(test.want, s); strings.Contains(body, s) != want {
				t.Errorf("%s as %s: contains %q = %v, want %v:\n%s", test.path, test.token, s, !want, want, body)
			}
		}
	}
}

func TestCanceledQueryIsNotAnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := api.New(api.Config{Datacenter: "dc1", Agent: &apitest.Agent{}, Store: apitest.NewStore()})
		a.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("PUT", "/v1/kv/a", nil))
		w := httptest.NewRecorder()
		a.ServeHTTP(w, httptest.NewRequest("GET", "/v1/kv/a", nil))
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		a.ServeHTTP(httptest.NewRecorder(),
			httptest.NewRequestWithContext(ctx, "GET", "/v1/kv/a?index="+w.Header().Get("X-Consul-Index"), nil))
		w = httptest.NewRecorder()
		a.ServeHTTP(w, httptest.NewRequest("GET", "/v1/agent/metrics?format=prometheus", nil))
		for _, want := range []string{"consul_rpc_request 3", "consul_rpc_query 2", "consul_rpc_request_error 0", `status="canceled"} 1`} {
			if !strings.Contains(w.Body.String(), want+"\n") {
				t.Errorf("no %s in\n%s", want, w.Body)
			}
		}
	})
}
