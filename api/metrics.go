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

// quantiles lists the quantiles reported in the Prometheus format.
var quantiles = []float64{0.5, 0.9, 0.99}

// Count returns the sample for a counter with value n. Each of the n events has the
// value 1.
func Count(name string, n uint64, labels map[string]string) Sample {
	eventValue := float64(min(n, 1))
	return Sample{Name: name, Count: n, Sum: float64(n), Min: eventValue, Max: eventValue, Mean: eventValue, Labels: labels}
}

// Times returns the sample for a distribution of durations.
func Times(name string, d *metric.Distribution, labels map[string]string) Sample {
	s := d.Summary()
	sample := Sample{
		Name: name, Labels: labels, Count: s.Count, Sum: milliseconds(s.Sum),
		Min: milliseconds(s.Min), Max: milliseconds(s.Max),
		Mean: milliseconds(s.Mean()), Stddev: milliseconds(s.Stddev()),
	}
	return apitypes.WithQuantiles(sample, mapSlice(quantiles, func(q float64) float64 { return milliseconds(s.Quantile(q)) }))
}

func milliseconds(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

// collectMetrics returns the metrics of the agent and its API.
func (a *API) collectMetrics() Metrics {
	m := a.cfg.Agent.Metrics()
	m.Timestamp = a.cfg.Now().UTC().Round(time.Second).String()
	m.Points = []struct{}{}
	m.Gauges = append(m.Gauges, Gauge{Name: "consul.http.blocking_queries", Value: float64(a.waiting.Load())})
	m.Counters = append(m.Counters, a.limiter.Load().counters()...)
	for _, r := range a.router.all {
		r.addMetrics(&m)
	}
	normalizeMetrics(&m)
	return m
}

// agentMetrics returns the metrics as JSON or in the Prometheus text format.
func (a *API) agentMetrics(c *call) (any, error) {
	m := a.collectMetrics()
	switch format := c.params.text("format"); {
	case format == "prometheus", format == "" && wantsPrometheus(c.r.Header.Get("Accept")):
		return prometheusText(formatPrometheus(&m)), nil
	case format == "":
		return withHostGauges(m, a.cfg.MetricsHost), nil
	default:
		return nil, Invalidf("Invalid format %q: use prometheus, or omit the parameter for JSON", format)
	}
}

// withHostGauges adds copies of the runtime gauges under the names that Consul's JSON
// uses, such as consul.HOST.runtime.alloc_bytes.
func withHostGauges(m Metrics, host string) Metrics {
	for _, g := range m.Gauges {
		if name, ok := strings.CutPrefix(g.Name, "consul.runtime."); ok && host != "" {
			g.Name = "consul." + host + ".runtime." + name
			m.Gauges = append(m.Gauges, g)
		}
	}
	return m
}

// metricsInterval is the interval between lines of the metrics stream, as in Consul.
const metricsInterval = 10 * time.Second

// agentMetricsStream sends the metrics as one line of JSON immediately and then every
// metricsInterval.
func (a *API) agentMetricsStream(c *call) (any, error) {
	c.w.Header().Set("Content-Type", "application/json")
	return stream(func(ctx context.Context, write func([]byte) error) {
		for {
			line, err := json.Marshal(a.collectMetrics())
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

// normalizeMetrics sorts the metrics by name and labels, and replaces nil lists and
// label maps with empty ones.
func normalizeMetrics(m *Metrics) {
	for i := range m.Gauges {
		m.Gauges[i].Labels = orEmptyMap(m.Gauges[i].Labels)
	}
	slices.SortStableFunc(m.Gauges, func(a, b Gauge) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(formatLabels(a.Labels), formatLabels(b.Labels)))
	})
	for _, list := range []*[]Sample{&m.Counters, &m.Samples} {
		if *list == nil {
			*list = []Sample{}
		}
		for i := range *list {
			(*list)[i].Labels = orEmptyMap((*list)[i].Labels)
		}
		slices.SortStableFunc(*list, func(a, b Sample) int {
			return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(formatLabels(a.Labels), formatLabels(b.Labels)))
		})
	}
}

// formatPrometheus encodes m in the Prometheus text format, version 0.0.4.
func formatPrometheus(m *Metrics) []byte {
	var b []byte
	lastDeclared := ""
	declare := func(name, typ string) string {
		name = strings.NewReplacer(".", "_", "-", "_").Replace(name)
		if name != lastDeclared {
			b = fmt.Appendf(b, "# TYPE %s %s\n", name, typ)
			lastDeclared = name
		}
		return name
	}
	formatFloat := func(v float64) string { return strconv.FormatFloat(v, 'g', -1, 64) }
	for _, g := range m.Gauges {
		b = fmt.Appendf(b, "%s%s %s\n", declare(g.Name, "gauge"), formatLabels(g.Labels), formatFloat(g.Value))
	}
	for _, c := range m.Counters {
		b = fmt.Appendf(b, "%s%s %d\n", declare(c.Name, "counter"), formatLabels(c.Labels), c.Count)
	}
	for _, s := range m.Samples {
		name := declare(s.Name, "summary")
		for i, q := range quantiles {
			b = fmt.Appendf(b, "%s%s %s\n", name, formatLabels(s.Labels, "quantile", formatFloat(q)), formatFloat(apitypes.Quantiles(s)[i]))
		}
		b = fmt.Appendf(b, "%s_sum%s %s\n%s_count%s %d\n", name, formatLabels(s.Labels), formatFloat(s.Sum), name, formatLabels(s.Labels), s.Count)
	}
	return b
}

// formatLabels formats m as {a="1",b="2"}, sorted by name. extra is an optional name
// and value to add at the end.
func formatLabels(m map[string]string, extra ...string) string {
	var parts []string
	for k, v := range m {
		parts = append(parts, k+"="+strconv.Quote(v))
	}
	slices.Sort(parts)
	if len(extra) > 0 {
		parts = append(parts, extra[0]+"="+strconv.Quote(extra[1]))
	}
	if len(parts) == 0 {
		return ""
	}
	return "{" + strings.Join(parts, ",") + "}"
}

// routeStats holds a route's request statistics by method. Each entry is allocated on
// first use.
type routeStats [len(trackedMethods)]atomic.Pointer[methodStats]

// trackedMethods lists the methods that are counted separately. HEAD counts as GET, and
// the last entry covers all other methods.
var trackedMethods = [...]string{http.MethodGet, http.MethodPut, http.MethodDelete, http.MethodPost, "other"}

// methodStats holds the request statistics for one method of a route.
type methodStats struct {
	latencies metric.Distribution // excludes requests that blocked
	statuses  [len(trackedStatuses)]atomic.Uint64
}

// trackedStatuses lists the status codes that are counted separately. 0 stands for
// requests that were forwarded to another agent, and the last entry covers all other
// codes.
var trackedStatuses = [...]int{200, 0, 400, 403, 404, 405, 409, 413, 429, 500, 503, -1}

func (s *routeStats) forMethod(method string) *methodStats {
	i := slices.Index(trackedMethods[:], method)
	switch {
	case method == http.MethodHead:
		i = 0
	case i < 0:
		i = len(trackedMethods) - 1
	}
	if stats := s[i].Load(); stats != nil {
		return stats
	}
	s[i].CompareAndSwap(nil, new(methodStats))
	return s[i].Load()
}

// record counts a request with the given status code and duration.
func (s *methodStats) record(status int, elapsed time.Duration, waited bool) {
	i := slices.Index(trackedStatuses[:], status)
	if i < 0 {
		i = len(trackedStatuses) - 1
	}
	s.statuses[i].Add(1)
	if !waited {
		s.latencies.Add(elapsed)
	}
}

// addMetrics adds the route's metrics to m. Names and paths follow Consul's convention,
// in which _ stands for the part of the path after the prefix.
//
//	/v1/kv/ -> v1.kv._
func (r *route) addMetrics(m *Metrics) {
	path := strings.ReplaceAll(strings.TrimPrefix(r.path, "/"), "/", ".")
	if strings.HasSuffix(path, ".") {
		path += "_"
	}
	for i, method := range trackedMethods {
		stats := r.stats[i].Load()
		if stats == nil {
			continue
		}
		routeLabels := map[string]string{"method": method, "path": path}
		if s := Times("consul.api.http", &stats.latencies, routeLabels); s.Count > 0 {
			m.Samples = append(m.Samples, s)
		}
		for j, status := range trackedStatuses {
			n := stats.statuses[j].Load()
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
