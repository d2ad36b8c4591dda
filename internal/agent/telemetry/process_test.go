package telemetry

import (
	"maps"
	"os"
	"testing"
	"time"

	"praetor/api"
)

func readerOf(files map[string]string) *hostReader {
	return &hostReader{read: func(name string) ([]byte, error) { return []byte(files[name]), nil }}
}

func TestProcessMetrics(t *testing.T) {
	var m api.Metrics
	readerOf(nil).addProcessMetrics(&m) // a system without /proc
	readerOf(map[string]string{
		"/proc/self/stat":   "7 (a) b) S 1 7 7 0 -1 0 0 0 0 0 100 25 0 0 20 0 9 0 500 4096000 3 0",
		"/proc/stat":        "cpu 1 2 3\nbtime 1000\n",
		"/proc/self/limits": "Max processes 5 5 processes\nMax open files 1024 4096 files\n",
	}).addProcessMetrics(&m)
	want := map[string]float64{
		"process_virtual_memory_bytes": 4096000, "process_resident_memory_bytes": float64(3 * os.Getpagesize()),
		"process_start_time_seconds": 1005, "process_max_fds": 1024,
	}
	if got := nonzero(m.Gauges); !maps.Equal(got, want) || len(m.Counters) != 1 || m.Counters[0].Sum != 1.25 {
		t.Errorf("got %v and %v, want %v and 1.25 s of CPU time", got, m.Counters, want)
	}
}

func TestHostCPUUsageIsRecent(t *testing.T) {
	var m HostMetrics
	now := time.Unix(0, 0)
	for _, step := range []struct {
		after time.Duration
		stat  string
		busy  float64
	}{
		{0, "cpu0 100 0 0 900", 10},
		{cpuWindow, "cpu0 150 0 25 925", 75},
		{time.Millisecond, "cpu0 150 0 25 925", 75}, // a second collector
		{cpuWindow, "cpu0 170 0 25 1005", 20},
	} {
		now = now.Add(step.after)
		got := nonzero(m.gauges(readerOf(map[string]string{"/proc/stat": step.stat}), t.TempDir(), now))
		if got := got["consul.host.cpu.total.cpu0"]; got != step.busy {
			t.Errorf("%s: %v%% busy, want %v%%", step.stat, got, step.busy)
		}
	}
}
