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
		{Statsd{Prefix: "x", Host: "web1"},
			"x.web1.members:3|g x.http.requests.GET.a_b:2|c x.kvs.apply:5|ms|@0.5 / x.web1.members:3|g / x.web1.members:3|g x.http.requests.GET.a_b:4|c x.kvs.apply:1|ms|@0.25"},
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
