package telemetry

import (
	"strings"
	"testing"

	"praetor/api"
)

func TestStatsdSendsDeltas(t *testing.T) {
	report := func(n uint64, sum float64) api.Metrics {
		labels := map[string]string{"path": "a:b", "method": "GET"}
		return api.Metrics{
			Gauges:   []api.Gauge{{Name: "consul.members", Value: 3}},
			Counters: []api.Sample{{Name: "consul.http.requests", Count: n, Labels: labels}},
			Samples:  []api.Sample{{Name: "consul.kvs.apply", Count: n, Sum: sum}},
		}
	}
	for _, test := range []struct {
		statsd Statsd
		want   string
	}{
		{Statsd{Prefix: "consul", Host: "web1"},
			"consul.web1.members:3|g consul.http.requests.GET.a_b:2|c consul.kvs.apply:5|ms|@0.5 / consul.web1.members:3|g / consul.web1.members:3|g consul.http.requests.GET.a_b:4|c consul.kvs.apply:1|ms|@0.25"},
		{Statsd{Prefix: "consul", Tags: true},
			"consul.members:3|g consul.http.requests:2|c|#method:GET,path:a:b consul.kvs.apply:5|ms|@0.5 / consul.members:3|g / consul.members:3|g consul.http.requests:4|c|#method:GET,path:a:b consul.kvs.apply:1|ms|@0.25"},
	} {
		var got []string
		for _, m := range []api.Metrics{report(2, 10), report(2, 10), report(6, 14)} {
			got = append(got, strings.Join(test.statsd.Lines(m), " "))
		}
		if got := strings.Join(got, " / "); got != test.want {
			t.Errorf("got  %s\nwant %s", got, test.want)
		}
	}
}

func TestStatsdGauges(t *testing.T) {
	failing := api.Gauge{Name: "shop.health.node.checks", Value: 1, Labels: map[string]string{"node": "a|b,c\n"}}
	plain, tagged := &Statsd{Prefix: "shop", Host: "h"}, &Statsd{Prefix: "shop", Tags: true, GlobalTags: []string{"env:prod"}}
	for _, step := range []struct {
		statsd *Statsd
		gauge  api.Gauge
		want   string
	}{
		{plain, api.Gauge{Name: "shop.big", Value: 25e6}, "shop.h.big:25000000|g"},
		{plain, api.Gauge{Name: "shop.expiry", Value: -5}, "shop.h.expiry:0|g shop.h.expiry:-5|g"},
		{plain, api.Gauge{Name: "shop.host1.runtime.sys_bytes"}, ""},
		{&Statsd{Host: "h"}, api.Gauge{Name: "runtime.sys_bytes"}, "h.runtime.sys_bytes:0|g"},
		{tagged, failing, "shop.health.node.checks:1|g|#env:prod,node:a_b_c_"},
		{tagged, api.Gauge{Name: "shop.n"}, "shop.n:0|g|#env:prod shop.health.node.checks:0|g|#env:prod,node:a_b_c_"},
		{tagged, api.Gauge{Name: "shop.n"}, "shop.n:0|g|#env:prod"},
	} {
		if got := strings.Join(step.statsd.Lines(api.Metrics{Gauges: []api.Gauge{step.gauge}}), " "); got != step.want {
			t.Errorf("got  %s\nwant %s", got, step.want)
		}
	}
}
