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

	"praetor/internal/acl"
	"praetor/internal/apitypes"
	"praetor/internal/lib/metric"
	"praetor/internal/lib/slowlock"
	"praetor/internal/metricname"
)

// quantiles lists the quantiles reported in the Prometheus format.
var quantiles = []float64{0.5, 0.9, 0.99}

// Count returns the sample for a counter with value n. Each of the n events has the
// value 1.
func Count(name string, n uint64, labels map[string]string) Sample {
	eventValue := float64(min(n, 1))
	return Sample{
		Name: name, Count: n, Sum: float64(n), Min: eventValue, Max: eventValue, Mean: eventValue, Labels: labels,
	}
}

// Times returns the sample for a distribution of durations.
func Times(name string, d *metric.Distribution, labels map[string]string) Sample {
	s := d.Summary()
	sample := Sample{
		Name: name, Labels: labels, Count: s.Count, Sum: milliseconds(s.Sum),
		Min: milliseconds(s.Min), Max: milliseconds(s.Max),
		Mean: milliseconds(s.Mean()), Stddev: milliseconds(s.Stddev()),
	}
	return apitypes.WithQuantiles(sample, mapSlice(quantiles, func(q float64) float64 {
		return milliseconds(s.Quantile(q))
	}))
}

func milliseconds(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

// collectMetrics returns the metrics of the agent and its API that the caller may read,
// under their original names.
func (a *API) collectMetrics(c *call) Metrics {
	m := a.cfg.Agent.Metrics()
	m.Timestamp = a.cfg.Now().UTC().Round(time.Second).String()
	m.Points = []struct{}{}
	m.Gauges = filterByACL(c, m.Gauges, c.canReadGauge)
	m.Gauges = append(m.Gauges, Gauge{Name: "consul.http.blocking_queries", Value: float64(a.waiting.Load())})
	m.Counters = append(m.Counters, a.limiter.Load().counters()...)
	for _, r := range a.router.all {
		r.addMetrics(&m)
	}
	if a.cfg.Store != nil {
		a.addRPCMetrics(&m)
	}
	m.Gauges = sortSeries(m.Gauges, func(g *Gauge) (string, *map[string]string) { return g.Name, &g.Labels })
	for _, list := range []*[]Sample{&m.Counters, &m.Samples} {
		*list = sortSeries(*list, func(s *Sample) (string, *map[string]string) { return s.Name, &s.Labels })
	}
	return m
}

// canReadGauge reports whether the caller may read the service and the node that g names. A
// service's gauge counts the instances on all nodes, so it requires all of them.
func (c *call) canReadGauge(g Gauge) bool {
	service, node := g.Labels["service"], g.Labels["node"]
	if service != "" {
		return c.caller.May(acl.Service.Read(service)) && c.caller.May(acl.AllNodes)
	}
	return node == "" || c.canReadNode(node)
}

// addRPCMetrics adds Consul's totals of a server's RPCs. Their equivalent is the requests
// that need the Store, so they are derived from the statistics of those routes.
func (a *API) addRPCMetrics(m *Metrics) {
	var requests, queries, failed uint64
	for _, r := range a.router.all {
		for i, method := range trackedMethods {
			stats := r.stats[i].Load()
			if stats == nil || r.local {
				continue
			}
			for j, status := range trackedStatuses {
				n := stats.statuses[j].Load()
				requests += n
				if method == http.MethodGet {
					queries += n
				}
				if status >= http.StatusInternalServerError {
					failed += n
				}
			}
		}
	}
	m.Gauges = append(m.Gauges, Gauge{Name: "consul.rpc.queries_blocking", Value: float64(a.waiting.Load())})
	m.Counters = append(m.Counters,
		Count("consul.rpc.request", requests, nil), Count("consul.rpc.query", queries, nil),
		Count("consul.rpc.request_error", failed, nil))
}

// agentMetrics returns the metrics as JSON or in the Prometheus text format.
func (a *API) agentMetrics(c *call) (any, error) {
	switch format := c.params.text("format"); {
	case format == "prometheus", format == "" && wantsPrometheus(c.r.Header.Get("Accept")):
		return prometheusText(formatPrometheus(a.collectMetrics(c), a.cfg.MetricName)), nil
	case format == "":
		return a.jsonMetrics(c, a.cfg.MetricsHost), nil
	default:
		return nil, Invalidf("Invalid format %q: use prometheus, or omit the parameter for JSON", format)
	}
}

// jsonMetrics returns the metrics under their configured names. If host is not empty, it
// adds copies of the runtime gauges under the names that Consul's JSON uses, such as
// consul.HOST.runtime.alloc_bytes.
func (a *API) jsonMetrics(c *call, host string) Metrics {
	m := a.collectMetrics(c)
	rename := func(name string) string {
		if metricname.IsStandard(name) {
			return ""
		}
		return a.cfg.MetricName(name)
	}
	var aliases []Gauge
	for i, g := range m.Gauges {
		name := rename(g.Name)
		m.Gauges[i].Name = name
		if rest, ok := strings.CutPrefix(g.Name, "consul.runtime."); ok && host != "" && name != "" {
			g.Name = strings.TrimSuffix(name, "runtime."+rest) + host + ".runtime." + rest
			aliases = append(aliases, g)
		}
	}
	m.Gauges = append(slices.DeleteFunc(m.Gauges, func(g Gauge) bool { return g.Name == "" }), aliases...)
	for _, list := range []*[]Sample{&m.Counters, &m.Samples} {
		for i, s := range *list {
			(*list)[i].Name = rename(s.Name)
		}
		*list = slices.DeleteFunc(*list, func(s Sample) bool { return s.Name == "" })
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
			line, err := json.Marshal(a.jsonMetrics(c, ""))
			if err != nil || write(append(line, '\n')) != nil {
				return
			}
			if !slowlock.Sleep(ctx, metricsInterval) {
				return
			}
		}
	}), nil
}

// wantsPrometheus reports whether an Accept header comes from a Prometheus
// server.
func wantsPrometheus(accept string) bool {
	accept = strings.ToLower(strings.Join(strings.Fields(accept), "")) // white space may surround a semicolon
	return strings.Contains(accept, "application/openmetrics-text") ||
		strings.Contains(accept, ";version=0.0.4") || strings.Contains(accept, "application/vnd.google.protobuf")
}

// sortSeries returns list sorted by name and labels, with empty values in place of a nil
// list and nil label maps.
func sortSeries[T any](list []T, identify func(*T) (name string, labels *map[string]string)) []T {
	type keyed struct {
		name, labels string
		series       T
	}
	all := make([]keyed, len(list))
	for i := range list {
		name, labels := identify(&list[i])
		*labels = orEmptyMap(*labels)
		all[i] = keyed{name, formatLabels(*labels), list[i]}
	}
	slices.SortStableFunc(all, func(a, b keyed) int {
		return cmp.Or(cmp.Compare(a.name, b.name), cmp.Compare(a.labels, b.labels))
	})
	return mapSlice(all, func(k keyed) T { return k.series })
}

// formatPrometheus encodes m in the Prometheus text format, version 0.0.4. rename is
// Config.MetricName.
func formatPrometheus(m Metrics, rename func(string) string) []byte {
	var b []byte
	var current, name string // the metric being written, and its name in the output
	begin := func(metric, typ string) (reported bool) {
		if metric == current {
			return name != ""
		}
		if current, name = metric, metric; !metricname.IsStandard(metric) {
			name = metricname.Prometheus(rename(metric))
		}
		if name == "" {
			return false
		}
		if d, ok := metricname.Lookup(metric); ok {
			b = fmt.Appendf(b, "# HELP %s %s\n", name, d.Help)
		}
		b = fmt.Appendf(b, "# TYPE %s %s\n", name, typ)
		return true
	}
	formatFloat := func(v float64) string { return strconv.FormatFloat(v, 'g', -1, 64) }
	for _, g := range m.Gauges {
		if begin(g.Name, "gauge") {
			b = fmt.Appendf(b, "%s%s %s\n", name, formatLabels(g.Labels), formatFloat(g.Value))
		}
	}
	for _, c := range m.Counters {
		if begin(c.Name, "counter") {
			value := max(float64(c.Count), c.Sum) // Sum may have a fraction
			b = fmt.Appendf(b, "%s%s %s\n", name, formatLabels(c.Labels), strconv.FormatFloat(value, 'f', -1, 64))
		}
	}
	for _, s := range m.Samples {
		if !begin(s.Name, "summary") {
			continue
		}
		for i, v := range apitypes.Quantiles(s) {
			b = fmt.Appendf(b, "%s%s %s\n",
				name, formatLabels(s.Labels, "quantile", formatFloat(quantiles[i])), formatFloat(v))
		}
		b = fmt.Appendf(b, "%s_sum%s %s\n%s_count%s %d\n",
			name, formatLabels(s.Labels), formatFloat(s.Sum), name, formatLabels(s.Labels), s.Count)
	}
	return b
}

// labelEscaper applies the only escapes that the Prometheus format has. Any other one,
// or invalid UTF-8, in the name of a service would make the whole scrape fail.
var labelEscaper = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)

// formatLabels formats m as {a="1",b="2"}, sorted by name. extra is an optional name
// and value to add at the end.
func formatLabels(m map[string]string, extra ...string) string {
	var parts []string
	for k, v := range m {
		parts = append(parts, k+`="`+labelEscaper.Replace(strings.ToValidUTF8(v, "\uFFFD"))+`"`)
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
var trackedStatuses = [...]int{200, 0, 400, 403, 404, 405, 409, 413, 429, statusCanceled, 500, 503, -1}

// statusCanceled is recorded for a request that failed because its caller hung up.
const statusCanceled = 499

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
	case statusCanceled:
		return "canceled"
	case -1:
		return "other"
	}
	return strconv.Itoa(status)
}
