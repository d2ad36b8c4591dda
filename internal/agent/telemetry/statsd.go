package telemetry

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"praetor/api"
	"praetor/internal/metricname"
)

// Statsd converts metric reports to statsd lines. Counters and timers are cumulative in
// a report, so each line carries the increase since the previous report.
type Statsd struct {
	Prefix     string   // the prefix that the names in a report already have
	Host       string   // inserted into gauge names; "" for none
	Tags       bool     // send labels as DogStatsD tags instead of in the name
	GlobalTags []string // DogStatsD tags for every line

	last    map[series]api.Sample
	failing map[series]bool // health gauges in the previous report
}

// A series is the part of a line before the value, and the tags after it.
type series struct{ name, tags string }

// Lines returns the lines for a report.
//
//	consul.web1.members.servers.dc1:3|g
//	consul.raft.apply:17|c
//	consul.kvs.apply:1.25|ms|@0.05   20 samples, 1.25 ms on average
func (s *Statsd) Lines(m api.Metrics) []string {
	out := s.gaugeLines(m.Gauges)
	current := map[series]api.Sample{}
	addDelta := func(x api.Sample, value func(n uint64, sum float64) string) {
		id := s.series(x.Name, x.Labels)
		current[id] = x
		if old := s.last[id]; x.Count > old.Count {
			out = append(out, id.name+":"+value(x.Count-old.Count, x.Sum-old.Sum)+id.tags)
		}
	}
	for _, c := range m.Counters {
		addDelta(c, func(n uint64, _ float64) string { return fmt.Sprintf("%d|c", n) })
	}
	for _, t := range m.Samples {
		addDelta(t, func(n uint64, sum float64) string {
			return decimal(sum/float64(n)) + "|ms|@" + decimal(1/float64(n))
		})
	}
	s.last = current
	return out
}

func (s *Statsd) gaugeLines(gauges []api.Gauge) (out []string) {
	set := func(id series, v float64) { out = append(out, id.name+":"+decimal(v)+"|g"+id.tags) }
	failing := map[series]bool{}
	for _, g := range gauges {
		unprefixed := strings.TrimPrefix(g.Name, s.Prefix+".")
		if strings.Contains(unprefixed, ".runtime.") {
			continue // an alias of another gauge, with the hostname already in its name
		}
		id := s.series(metricname.WithHost(g.Name, s.Prefix, s.Host), g.Labels)
		if g.Value < 0 && !s.Tags {
			set(id, 0) // statsd adds a value with a sign to the previous one
		}
		set(id, g.Value)
		if strings.HasPrefix(unprefixed, "health.") && g.Labels["status"] != statusLabels[passing] {
			failing[id] = true
		}
	}
	// A statsd server repeats a gauge's last value, so a failure that ends must be reset.
	for id := range s.failing {
		if !failing[id] {
			set(id, 0)
		}
	}
	s.failing = failing
	return out
}

// decimal formats v without an exponent, which some statsd servers reject.
func decimal(v float64) string { return strconv.FormatFloat(v, 'f', -1, 64) }

// These replace the characters that delimit the parts of a line.
var (
	nameEscaper = strings.NewReplacer(":", "_", " ", "_", "|", "_", "@", "_", "\n", "_")
	tagEscaper  = strings.NewReplacer(",", "_", "|", "_", "\n", "_")
)

func (s *Statsd) series(name string, labels map[string]string) series {
	tags := slices.Clone(s.GlobalTags)
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		if s.Tags {
			tags = append(tags, key+":"+labels[key])
		} else {
			name += "." + labels[key]
		}
	}
	id := series{name: nameEscaper.Replace(name)}
	for i, tag := range tags {
		tags[i] = tagEscaper.Replace(tag)
	}
	if len(tags) > 0 {
		id.tags = "|#" + strings.Join(tags, ",")
	}
	return id
}
