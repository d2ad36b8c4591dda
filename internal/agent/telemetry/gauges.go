package telemetry

import (
	"runtime"
	"runtime/metrics"
	"time"

	"praetor/api"
	"praetor/internal/lib/metric"
	"praetor/swim"
)

// RuntimeMetrics returns the metrics of the Go runtime.
func RuntimeMetrics() api.Metrics {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}} // bytes in use after the last garbage collection
	metrics.Read(live)
	var pauses metric.Distribution
	for _, ns := range m.PauseNs[:min(int(m.NumGC), len(m.PauseNs))] {
		pauses.Add(time.Duration(ns) / 1000) // api.Times reports milliseconds, and this metric is in seconds
	}
	gc := api.Times("go_gc_duration_seconds", &pauses, nil)
	gc.Count, gc.Sum = uint64(m.NumGC), time.Duration(m.PauseTotalNs).Seconds()
	threads, _ := runtime.ThreadCreateProfile(nil)
	return api.Metrics{Samples: []api.Sample{gc}, Gauges: []api.Gauge{
		{Name: "consul.runtime.num_goroutines", Value: float64(runtime.NumGoroutine())},
		{Name: "consul.runtime.alloc_bytes", Value: float64(m.Alloc)},
		{Name: "consul.runtime.live_bytes", Value: float64(live[0].Value.Uint64())},
		{Name: "consul.runtime.sys_bytes", Value: float64(m.Sys)},
		{Name: "consul.runtime.malloc_count", Value: float64(m.Mallocs)},
		{Name: "consul.runtime.free_count", Value: float64(m.Frees)},
		{Name: "consul.runtime.heap_objects", Value: float64(m.HeapObjects)},
		{Name: "consul.runtime.total_gc_pause_ns", Value: float64(m.PauseTotalNs)},
		{Name: "consul.runtime.total_gc_runs", Value: float64(m.NumGC)},
		{Name: "go_goroutines", Value: float64(runtime.NumGoroutine())},
		{Name: "go_threads", Value: float64(threads)},
		{Name: "go_memstats_alloc_bytes", Value: float64(m.Alloc)},
		{Name: "go_memstats_heap_alloc_bytes", Value: float64(m.HeapAlloc)},
		{Name: "go_memstats_heap_inuse_bytes", Value: float64(m.HeapInuse)},
		{Name: "go_memstats_heap_objects", Value: float64(m.HeapObjects)},
		{Name: "go_memstats_next_gc_bytes", Value: float64(m.NextGC)},
		{Name: "go_memstats_stack_inuse_bytes", Value: float64(m.StackInuse)},
		{Name: "go_memstats_sys_bytes", Value: float64(m.Sys)},
	}}
}

// GossipGauges returns the counters of a gossip pool, labeled with the pool's name.
// dropped counts the messages that were dropped before they reached the core;
// GossipGauges modifies it by adding the core's own drop counts.
func GossipGauges(name string, st swim.Stats, dropped map[string]uint64) []api.Gauge {
	var list []api.Gauge
	add := func(metric string, value uint64) {
		list = append(list, api.Gauge{
			Name: "consul.gossip." + metric, Value: float64(value), Labels: map[string]string{"pool": name},
		})
	}
	add("packets_in", st.Traffic.PacketsIn)
	add("packets_out", st.Traffic.PacketsOut)
	add("bytes_in", st.Traffic.BytesIn)
	add("bytes_out", st.Traffic.BytesOut)
	add("streams", st.Traffic.Streams)
	add("stream_errors", st.Traffic.StreamErrors)
	add("probes", st.Probes.Sent)
	add("probes_failed", st.Probes.Failed)
	add("suspicions", st.Suspicions)
	add("refuted", st.Refuted)
	add("failed", st.Failed)
	add("conflicts", st.Conflicts)
	add("events", st.Events.Fired+st.Events.Heard)
	add("queued", uint64(st.Queued))
	add("queued_events", uint64(st.Events.Queued))
	add("health", uint64(st.Health)) // 0 is healthy

	for reason, n := range map[string]uint64{
		"malformed": st.Dropped.Malformed, "oversized": st.Dropped.Oversized,
		"version": st.Dropped.Version, "label": st.Dropped.Label, "misdirected": st.Dropped.Misdirected,
		"unmatched": st.Dropped.Unmatched, "unknown": st.Dropped.Unknown,
		"strangers": st.Dropped.Strangers, "full": st.Dropped.Full,
	} {
		dropped[reason] += n
	}
	for reason, n := range dropped { // in random order: the API sorts them
		add("dropped."+reason, n)
	}
	return list
}
