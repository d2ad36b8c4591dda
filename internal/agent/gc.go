package agent

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
)

// heapBallast makes the garbage collector run less often while an agent's state is
// small. The collector runs whenever the heap has grown by a fixed percentage, which
// takes only a few hundred requests for a 3 MiB heap. The ballast counts toward the
// heap size, but it is never written, so the operating system never backs it with
// memory. It stops mattering once the state outgrows it.
//
// To measure its effect, use 'go run ./cmd/bench -start -only dns-a'.
var heapBallast = make([]byte, 16<<20)

// The agent's default for GOGC depends on the size of the live heap; see gcPercentFor.
const (
	smallHeapGCPercent = 50
	largeHeapGCPercent = 25
	loadingGCPercent   = 100
	gcHeadroomBytes    = 64 << 20 // garbage allowed between the small and the large range
)

// gcPercentFor returns the percentage by which the heap may grow between collections.
// Garbage costs little memory while the heap is small, but with Go's default of 100 it
// would double the size of a large server. While a state is being loaded, nearly
// everything that is allocated stays live, so collecting early would free little.
func gcPercentFor(liveBytes uint64, loading bool) int {
	if loading {
		return loadingGCPercent
	}
	return int(min(max(100*gcHeadroomBytes/max(liveBytes, 1), largeHeapGCPercent), smallHeapGCPercent))
}

// gcTuner keeps GOGC at gcPercentFor the current heap.
type gcTuner struct {
	start sync.Once

	mu      sync.Mutex
	enabled bool
	loads   int // snapshots and backups being loaded
	percent int // the last value set
}

// collector tunes the garbage collector, which all agents in a process share.
var collector gcTuner

// tuneGC configures the garbage collector at startup. The GOGC environment variable
// takes precedence.
func tuneGC() {
	runtime.KeepAlive(heapBallast)
	if os.Getenv("GOGC") == "" {
		collector.start.Do(collector.afterCollection)
	}
}

// afterCollection updates GOGC and arranges to be called after the next collection.
func (t *gcTuner) afterCollection() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.enabled = true
	t.update()
	runtime.AddCleanup(new(*byte), (*gcTuner).afterCollection, t) // on an object that is already unreachable
}

// addLoads records that n loads have started or, if n is negative, finished.
func (t *gcTuner) addLoads(n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.loads += n; t.enabled {
		t.update()
	}
}

// update sets GOGC if it has to change, which briefly stops the world. The caller must
// hold t.mu.
func (t *gcTuner) update() {
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(live)
	if percent := gcPercentFor(live[0].Value.Uint64(), t.loads > 0); percent != t.percent {
		t.percent = percent
		debug.SetGCPercent(percent)
	}
}
