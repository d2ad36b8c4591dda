package api

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"praetor/internal/apitypes"
	"praetor/internal/lib/metric"
)

// quantiles are the quantiles in the Prometheus format.
var quantiles = []float64{0.5, 0.9, 0.99}

// Count returns a counter that has counted n events.
func Count(name string, n uint64, labels map[string]string) Sample {
	one := float64(min(n, 1))
	return Sample{Name: name, Count: n, Sum: float64(n), Min: one, Max: one, Mean: one, Labels: labels}
}

// Times returns the sample for a distribution of durations.
func Times(name string, d *metric.Distribution, labels map[string]string) Sample {
	s := d.Summary()
	sample := Sample{
		Name: name, Labels: labels, Count: s.Count, Sum: milliseconds(s.Sum),
		Min: milliseconds(s.Min), Max: milliseconds(s.Max),
		Mean: milliseconds(s.Mean()), Stddev: milliseconds(s.Stddev()),
	}
	return apitypes.WithQuantiles(sample, mapped(quantiles, func(q float64) float64 { return milliseconds(s.Quantile(q)) }))
}

func milliseconds(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

// measure returns the measurements of the agent and its API.
func (a *API) measure() Metrics {
	m := a.cfg.Agent.Metrics()
	m.Timestamp = a.cfg.Now().UTC().Round(time.Second).String()
	m.Points = []struct{}{}
	m.Gauges = append(m.Gauges, Gauge{Name: "consul.http.blocking_queries", Value: float64(a.waiting.Load())})
	m.Counters = append(m.Counters, a.meter.Load().counters()...)
	for _, r := range a.router.all {
		r.addMetrics(&m)
	}
	normalizeMetrics(&m)
	return m
}

// agentMetrics answers the measurements as JSON or in the text format of
// Prometheus.
func (a *API) agentMetrics(c *call) (any, error) {
	m := a.measure()
	switch format := c.q.text("format"); {
	case format == "prometheus", format == "" && wantsPrometheus(c.r.Header.Get("Accept")):
		return exposition(prometheus(&m)), nil
	case format == "":
		return withHost(m, a.cfg.MetricsHost), nil
	default:
		return nil, Invalidf("Invalid format %q: expected prometheus, or none for JSON", format)
	}
}

// withHost adds the gauges of the runtime under the names that they have in
// Consul's JSON, such as consul.HOST.runtime.alloc_bytes.
func withHost(m Metrics, host string) Metrics {
	for _, g := range m.Gauges {
		if name, ok := strings.CutPrefix(g.Name, "consul.runtime."); ok && host != "" {
			g.Name = "consul." + host + ".runtime." + name
			m.Gauges = append(m.Gauges, g)
		}
	}
	return m
}

// metricsInterval is the time between two lines of the stream, as in Consul.
const metricsInterval = 10 * time.Second

// agentMetricsStream sends the measurements as a line of JSON, now and after
// each interval.
func (a *API) agentMetricsStream(c *call) (any, error) {
	c.w.Header().Set("Content-Type", "application/json")
	return stream(func(ctx context.Context, write func([]byte) error) {
		for {
			line, err := json.Marshal(a.measure())
			if err != nil || write(append(line, '\n')) != nil {
				return
			}
			select {
			case <-time.After(metricsInterval):
			case <-ctx.Done():
				return
			}
		}
	}), nil
}

// wantsPrometheus reports whether an Accept header comes from a Prometheus
// server.
func wantsPrometheus(accept string) bool {
	return strings.Contains(accept, "application/openmetrics-text") ||
		strings.Contains(accept, "text/plain;version=0.0.4") || strings.Contains(accept, "application/vnd.google.protobuf")
}

// normalizeMetrics sorts the lists by name and labels, and replaces nil by empty lists
// and labels.
func normalizeMetrics(m *Metrics) {
	for i := range m.Gauges {
		m.Gauges[i].Labels = orEmptyMap(m.Gauges[i].Labels)
	}
	slices.SortStableFunc(m.Gauges, func(a, b Gauge) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(labels(a.Labels), labels(b.Labels)))
	})
	for _, list := range []*[]Sample{&m.Counters, &m.Samples} {
		if *list == nil {
			*list = []Sample{}
		}
		for i := range *list {
			(*list)[i].Labels = orEmptyMap((*list)[i].Labels)
		}
		slices.SortStableFunc(*list, func(a, b Sample) int {
			return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(labels(a.Labels), labels(b.Labels)))
		})
	}
}

// prometheus writes the metrics in the Prometheus text format, version 0.0.4.
func prometheus(m *Metrics) []byte {
	var b []byte
	last := ""
	open := func(name, typ string) string {
		name = strings.NewReplacer(".", "_", "-", "_").Replace(name)
		if name != last {
			b = fmt.Appendf(b, "# TYPE %s %s\n", name, typ)
			last = name
		}
		return name
	}
	float := func(v float64) string { return strconv.FormatFloat(v, 'g', -1, 64) }
	for _, g := range m.Gauges {
		b = fmt.Appendf(b, "%s%s %s\n", open(g.Name, "gauge"), labels(g.Labels), float(g.Value))
	}
	for _, c := range m.Counters {
		b = fmt.Appendf(b, "%s%s %d\n", open(c.Name, "counter"), labels(c.Labels), c.Count)
	}
	for _, s := range m.Samples {
		name := open(s.Name, "summary")
		for i, q := range quantiles {
			b = fmt.Appendf(b, "%s%s %s\n", name, labels(s.Labels, "quantile", float(q)), float(apitypes.Quantiles(s)[i]))
		}
		b = fmt.Appendf(b, "%s_sum%s %s\n%s_count%s %d\n", name, labels(s.Labels), float(s.Sum), name, labels(s.Labels), s.Count)
	}
	return b
}

// labels formats labels as {a="1",b="2"}, sorted by name, with one more at the
// end if it is given.
func labels(m map[string]string, more ...string) string {
	var parts []string
	for k, v := range m {
		parts = append(parts, k+"="+strconv.Quote(v))
	}
	slices.Sort(parts)
	if len(more) > 0 {
		parts = append(parts, more[0]+"="+strconv.Quote(more[1]))
	}
	if len(parts) == 0 {
		return ""
	}
	return "{" + strings.Join(parts, ",") + "}"
}

// tallies measure the requests to a route, by method. The tally of a method is
// created at its first request.
type tallies [len(talliedMethods)]atomic.Pointer[tally]

// talliedMethods are the methods that are counted separately. HEAD counts as
// GET. The last entry counts all other methods.
var talliedMethods = [...]string{http.MethodGet, http.MethodPut, http.MethodDelete, http.MethodPost, "other"}

// tally measures the requests to a route with one method.
type tally struct {
	times    metric.Distribution // of the requests that were not asked to wait
	statuses [len(talliedStatuses)]atomic.Uint64
}

// talliedStatuses are the statuses that are counted separately. 0 counts
// requests that a client agent forwarded to a server. The last entry counts all
// other statuses.
var talliedStatuses = [...]int{200, 0, 400, 403, 404, 405, 409, 413, 429, 500, 503, -1}

func (t *tallies) of(method string) *tally {
	i := slices.Index(talliedMethods[:], method)
	switch {
	case method == http.MethodHead:
		i = 0
	case i < 0:
		i = len(talliedMethods) - 1
	}
	if at := t[i].Load(); at != nil {
		return at
	}
	t[i].CompareAndSwap(nil, new(tally))
	return t[i].Load()
}

// note counts a request with its status and duration.
func (t *tally) note(status int, took time.Duration, waited bool) {
	i := slices.Index(talliedStatuses[:], status)
	if i < 0 {
		i = len(talliedStatuses) - 1
	}
	t.statuses[i].Add(1)
	if !waited {
		t.times.Add(took)
	}
}

// addMetrics adds the measurements of the route to m. Names and paths are
// written as in Consul, where _ stands for the rest of a path after its prefix.
//
//	/v1/kv/ -> v1.kv._
func (r *route) addMetrics(m *Metrics) {
	path := strings.ReplaceAll(strings.TrimPrefix(r.path, "/"), "/", ".")
	if strings.HasSuffix(path, ".") {
		path += "_"
	}
	for i, method := range talliedMethods {
		t := r.tallies[i].Load()
		if t == nil {
			continue
		}
		at := map[string]string{"method": method, "path": path}
		if s := Times("consul.api.http", &t.times, at); s.Count > 0 {
			m.Samples = append(m.Samples, s)
		}
		for j, status := range talliedStatuses {
			n := t.statuses[j].Load()
			if n == 0 {
				continue
			}
			m.Counters = append(m.Counters, Count("consul.http.requests", n,
				map[string]string{"method": method, "path": path, "status": statusLabel(status)}))
		}
	}
}

func statusLabel(status int) string {
	switch status {
	case 0:
		return "forwarded"
	case -1:
		return "other"
	}
	return strconv.Itoa(status)
}
