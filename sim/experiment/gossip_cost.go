package experiment

import (
	"fmt"
	"io"
	"runtime"
	"time"

	"praetor/sim/crowd"
	"praetor/swim"
)

// agentTags are as large as those of a real agent.
var agentTags = map[string]string{
	"role": "consul", "dc": "dc1", "id": "0f4b2c9e-1d2f-4a6b-8c7d-0123456789ab",
	"build": "1.0.0", "port": "8300", "vsn": "1",
}

// GossipCost simulates gossip pools of the given sizes for one minute at 1% loss, and
// writes their cost in time, traffic, and memory to w. Every member knows every other
// member. The now function reads the real clock.
func GossipCost(w io.Writer, sizes []int, now func() time.Duration) {
	fmt.Fprintf(w, "\nSWIM with Lifeguard, 60 virtual s, 1 %% loss, every member knows every other\n\n%8s%10s%9s%12s%14s%15s\n",
		"members", "events", "wall s", "datagrams/s", "bytes/s", "bytes of heap")
	fmt.Fprintf(w, "%8s%10s%9s%12s%14s%15s\n", "", "", "", "per member", "per member", "per peer")
	for _, n := range sizes {
		before := heapInUse()
		cfg := fastNetwork(n, 1, swim.DefaultLAN())
		cfg.Loss, cfg.Tags = .01, agentTags
		pool := crowd.New(cfg)
		start := now()
		pool.Run(time.Minute)
		wall := now() - start
		used := heapInUse() - before
		var packets, bytes float64
		for _, m := range pool.Members() {
			t := m.Pool.Stats().Traffic
			packets += float64(t.PacketsOut)
			bytes += float64(t.BytesOut)
		}
		memberSeconds := float64(n) * 60
		fmt.Fprintf(w, "%8d%10d%9.2f%12.2f%14.1f%15.0f\n", n, pool.Events(), wall.Seconds(),
			packets/memberSeconds, bytes/memberSeconds, float64(used)/float64(n)/float64(n))
	}
}

// heapInUse returns the number of live heap bytes.
func heapInUse() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}
