package telemetry

import (
	"runtime"
	"runtime/metrics"

	"praetor/api"
	"praetor/swim"
)

// RuntimeGauges returns gauges for the Go runtime.
func RuntimeGauges() []api.Gauge {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}} // bytes in use after the last garbage collection
	metrics.Read(live)
	return []api.Gauge{
		{Name: "consul.runtime.num_goroutines", Value: float64(runtime.NumGoroutine())},
		{Name: "consul.runtime.alloc_bytes", Value: float64(m.Alloc)},
		{Name: "consul.runtime.live_bytes", Value: float64(live[0].Value.Uint64())},
		{Name: "consul.runtime.sys_bytes", Value: float64(m.Sys)},
		{Name: "consul.runtime.malloc_count", Value: float64(m.Mallocs)},
		{Name: "consul.runtime.free_count", Value: float64(m.Frees)},
		{Name: "consul.runtime.heap_objects", Value: float64(m.HeapObjects)},
		{Name: "consul.runtime.total_gc_pause_ns", Value: float64(m.PauseTotalNs)},
		{Name: "consul.runtime.total_gc_runs", Value: float64(m.NumGC)},
	}
}

// GossipGauges returns the counters of a gossip pool, labeled with the pool's name.
// dropped counts the messages that were dropped before they reached the core;
// GossipGauges modifies it by adding the core's own drop counts.
func GossipGauges(name string, st swim.Stats, dropped map[string]uint64) []api.Gauge {
	var list []api.Gauge
	add := func(metric string, value uint64) {
		list = append(list, api.Gauge{Name: "consul.gossip." + metric, Value: float64(value), Labels: map[string]string{"pool": name}})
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
		"unmatched": st.Dropped.Unmatched, "unknown": st.Dropped.Unknown, "strangers": st.Dropped.Strangers, "full": st.Dropped.Full,
	} {
		dropped[reason] += n
	}
	for reason, n := range dropped { // in random order: the API sorts them
		add("dropped."+reason, n)
	}
	return list
}
