package telemetry

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"praetor/api"
)

// Statsd converts metric reports to statsd lines. Counters and timers are cumulative in
// a report, so each line carries the increase since the previous report.
type Statsd struct {
	Prefix string // replaces "consul"
	Host   string // inserted into gauge names; "" for none
	Tags   bool   // send labels as DogStatsD tags instead of in the name

	last map[string]api.Sample
}

// Lines returns the lines for a report.
//
//	consul.web1.members.servers.dc1:3|g
//	consul.raft.apply:17|c
//	consul.kvs.apply:1.25|ms|@0.05   20 samples, 1.25 ms on average
func (s *Statsd) Lines(m api.Metrics) []string {
	var out []string
	for _, g := range m.Gauges {
		if strings.Contains(strings.TrimPrefix(g.Name, "consul."), ".runtime.") {
			continue // an alias of another gauge, with the hostname already in its name
		}
		name, tags := s.name(g.Name, s.Host, g.Labels)
		out = append(out, fmt.Sprintf("%s:%g|g%s", name, g.Value, tags))
	}
	current := map[string]api.Sample{}
	addDelta := func(x api.Sample, line func(name string, n uint64, sum float64) string) {
		name, tags := s.name(x.Name, "", x.Labels)
		current[name+tags] = x
		old := s.last[name+tags]
		if n := x.Count - old.Count; n > 0 {
			out = append(out, line(name, n, x.Sum-old.Sum)+tags)
		}
	}
	for _, c := range m.Counters {
		addDelta(c, func(name string, n uint64, _ float64) string { return fmt.Sprintf("%s:%d|c", name, n) })
	}
	for _, t := range m.Samples {
		addDelta(t, func(name string, n uint64, sum float64) string {
			return fmt.Sprintf("%s:%g|ms|@%g", name, sum/float64(n), 1/float64(n))
		})
	}
	s.last = current
	return out
}

// name returns the full name of a metric and its tags.
func (s *Statsd) name(name, host string, labels map[string]string) (full, tags string) {
	parts := []string{s.Prefix}
	if host != "" {
		parts = append(parts, host)
	}
	parts = append(parts, strings.TrimPrefix(name, "consul."))
	var pairs []string
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		if s.Tags {
			pairs = append(pairs, key+":"+labels[key])
		} else {
			parts = append(parts, labels[key])
		}
	}
	if len(pairs) > 0 {
		tags = "|#" + strings.Join(pairs, ",")
	}
	return strings.NewReplacer(":", "_", " ", "_", "|", "_", "@", "_").Replace(strings.Join(parts, ".")), tags
}
