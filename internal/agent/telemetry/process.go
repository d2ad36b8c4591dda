package telemetry

import (
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"praetor/api"
)

// clockTicks is the number of ticks per second in /proc (USER_HZ).
const clockTicks = 100

// AddProcessMetrics adds the standard Prometheus metrics for this process to m. It adds
// nothing on a system without /proc.
func AddProcessMetrics(m *api.Metrics) {
	h := hostReader{read: os.ReadFile}
	h.addProcessMetrics(m)
	if dir, err := os.Open("/proc/self/fd"); err == nil {
		defer dir.Close()
		// Since Linux 6.2, the size of the directory is the number of descriptors.
		info, err := dir.Stat()
		if err != nil {
			return
		}
		n := info.Size()
		if n == 0 {
			names, _ := dir.Readdirnames(0)
			n = int64(len(names))
		}
		m.Gauges = append(m.Gauges, api.Gauge{Name: "process_open_fds", Value: float64(n)})
	}
}

func (h *hostReader) addProcessMetrics(m *api.Metrics) {
	gauge := func(name string, v float64) { m.Gauges = append(m.Gauges, api.Gauge{Name: name, Value: v}) }
	// The second field is the command in parentheses, which may contain any character.
	stat := h.readString("/proc/self/stat")
	fields := parseNumbers(stat[strings.LastIndexByte(stat, ')')+1:])
	if len(fields) < 22 {
		return
	}
	field := func(n int) float64 { return fields[n-3] } // numbered as in proc_pid_stat(5)
	cpu := (field(14) + field(15)) / clockTicks
	m.Counters = append(m.Counters, api.Sample{Name: "process_cpu_seconds_total", Count: uint64(cpu), Sum: cpu})
	gauge("process_virtual_memory_bytes", field(23))
	gauge("process_resident_memory_bytes", field(24)*float64(os.Getpagesize()))
	if boot := numbersAfter(h.readString("/proc/stat"), "btime"); len(boot) > 0 {
		gauge("process_start_time_seconds", boot[0]+field(22)/clockTicks)
	}
	if limits := numbersAfter(h.readString("/proc/self/limits"), "Max open files"); len(limits) > 0 {
		gauge("process_max_fds", limits[0])
	}
}

// parseNumbers parses the fields of text. A field that is not a number yields 0.
func parseNumbers(text string) (numbers []float64) {
	for f := range strings.FieldsSeq(text) {
		n, _ := strconv.ParseFloat(f, 64)
		numbers = append(numbers, n)
	}
	return numbers
}

// numbersAfter parses the rest of the first line in text that starts with label.
func numbersAfter(text, label string) []float64 {
	for line := range strings.Lines(text) {
		if rest, ok := strings.CutPrefix(line, label); ok {
			return parseNumbers(rest)
		}
	}
	return nil
}

// cpuWindow is the minimum period over which CPU usage is averaged.
const cpuWindow = 10 * time.Second

// HostMetrics reports the metrics of enable_host_metrics. The zero value is ready to use.
type HostMetrics struct {
	mu sync.Mutex
	// Two earlier readings of /proc/stat. Usage is measured since the older one, so that
	// collectors that ask in quick succession all see a full window.
	older, newer string
	newerAt      time.Time
}

// Gauges describes the memory and CPUs of the host, and the disk that holds dir. It omits
// what the system does not report.
func (m *HostMetrics) Gauges(dir string) []api.Gauge {
	return m.gauges(&hostReader{read: os.ReadFile}, dir, time.Now())
}

func (m *HostMetrics) gauges(h *hostReader, dir string, now time.Time) (list []api.Gauge) {
	var labels map[string]string
	gauge := func(name string, v float64) { list = append(list, api.Gauge{Name: name, Value: v, Labels: labels}) }
	if mem := h.memory(); mem.Total > 0 {
		gauge("consul.host.memory.total", float64(mem.Total))
		gauge("consul.host.memory.available", float64(mem.Available))
		gauge("consul.host.memory.free", float64(mem.Free))
		gauge("consul.host.memory.used", float64(mem.Used))
		gauge("consul.host.memory.used_percent", mem.UsedPercent)
	}
	if uptime := parseNumbers(h.readString("/proc/uptime")); len(uptime) > 0 {
		gauge("consul.host.uptime", uptime[0])
	}
	if d := h.disk(dir); d.Total > 0 {
		labels = map[string]string{"path": d.Path}
		gauge("consul.host.disk.size", float64(d.Total))
		gauge("consul.host.disk.used", float64(d.Used))
		gauge("consul.host.disk.available", float64(d.Free))
		gauge("consul.host.disk.used_percent", d.UsedPercent)
		gauge("consul.host.disk.inodes_percent", d.InodesUsedPercent)
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	stat := h.readString("/proc/stat")
	if now.Sub(m.newerAt) >= cpuWindow {
		m.older, m.newer, m.newerAt = m.newer, stat, now
	}
	forEachPair(stat, " ", func(cpu, times string) {
		// user, nice, system, idle, iowait, irq, softirq, steal
		var ticks, before [8]float64
		if cpu == "cpu" || !strings.HasPrefix(cpu, "cpu") {
			return
		}
		copy(ticks[:], parseNumbers(times))
		copy(before[:], numbersAfter(m.older, cpu+" "))
		total := 0.0
		for i := range ticks {
			ticks[i] = max(0, ticks[i]-before[i])
			total += ticks[i]
		}
		total = max(1, total)
		labels = map[string]string{"cpu": cpu}
		gauge("consul.host.cpu.total", 100*(ticks[0]+ticks[1]+ticks[2]+ticks[5]+ticks[6]+ticks[7])/total)
		gauge("consul.host.cpu.user", 100*ticks[0]/total)
		gauge("consul.host.cpu.system", 100*ticks[2]/total)
		gauge("consul.host.cpu.idle", 100*ticks[3]/total)
		gauge("consul.host.cpu.iowait", 100*ticks[4]/total)
	})
	return list
}
