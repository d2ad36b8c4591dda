package telemetry

import (
	"cmp"
	"os"
	"runtime"
	"strconv"
	"strings"
	"time"

	"praetor/api"
)

// Host describes the machine and the disk that holds dir. All data comes from system
// files. On a system without /proc, most fields are empty and Errors explains why.
func Host(dir string) api.Host {
	h := hostReader{read: os.ReadFile}
	host := api.Host{
		Memory: h.memory(), CPU: h.cpus(), Host: h.info(),
		Disk: h.disk(dir), CollectionTime: time.Now().UnixNano(),
	}
	host.Errors = h.errs
	return host
}

// hostReader reads the Linux files that describe the machine, and collects any errors.
type hostReader struct {
	read func(name string) ([]byte, error)
	errs []string
}

func (h *hostReader) readString(name string) string {
	b, err := h.read(name)
	if err != nil {
		h.errs = append(h.errs, err.Error())
	}
	return strings.TrimSpace(string(b))
}

// forEachPair calls f with the key and value of each line in text that contains
// separator.
func forEachPair(text, separator string, f func(key, value string)) {
	for line := range strings.Lines(text) {
		if key, value, ok := strings.Cut(line, separator); ok {
			f(strings.TrimSpace(key), strings.TrimSpace(value))
		}
	}
}

// memory reads /proc/meminfo:
//
//	MemTotal:        8048844 kB
func (h *hostReader) memory() (m api.HostMemory) {
	fields := map[string]*uint64{
		"MemTotal": &m.Total, "MemAvailable": &m.Available, "MemFree": &m.Free,
		"Active": &m.Active, "Inactive": &m.Inactive,
		"Buffers": &m.Buffers, "Cached": &m.Cached, "Dirty": &m.Dirty, "Shmem": &m.Shared, "Slab": &m.Slab,
		"PageTables": &m.PageTables, "SwapTotal": &m.SwapTotal, "SwapFree": &m.SwapFree, "Mapped": &m.Mapped,
	}
	forEachPair(h.readString("/proc/meminfo"), ":", func(key, value string) {
		if f := fields[key]; f != nil {
			n, _ := strconv.ParseUint(strings.TrimSuffix(value, " kB"), 10, 64)
			*f = n * 1024
		}
	})
	m.Used = m.Total - min(m.Total, m.Available)
	m.UsedPercent = percent(m.Used, m.Total)
	return m
}

// cpus reads /proc/cpuinfo, where each processor's section starts with its number:
//
//	processor	: 0
//	model name	: AMD EPYC
func (h *hostReader) cpus() []api.HostCPU {
	cpus := []api.HostCPU{}
	forEachPair(h.readString("/proc/cpuinfo"), ":", func(key, value string) {
		if key == "processor" {
			cpus = append(cpus, api.HostCPU{Flags: []string{}, Cores: 1})
		}
		if len(cpus) == 0 {
			return
		}
		c := &cpus[len(cpus)-1]
		texts := map[string]*string{
			"vendor_id": &c.VendorID, "cpu family": &c.Family, "model": &c.Model, "model name": &c.ModelName,
			"physical id": &c.PhysicalID, "core id": &c.CoreID, "microcode": &c.Microcode,
		}
		if f := texts[key]; f != nil {
			*f = value
		}
		switch key {
		case "processor":
			c.CPU, _ = strconv.Atoi(value)
		case "stepping":
			c.Stepping, _ = strconv.Atoi(value)
		case "cpu MHz":
			c.MHz, _ = strconv.ParseFloat(value, 64)
		case "cache size":
			c.CacheSize, _ = strconv.Atoi(strings.TrimSuffix(value, " KB"))
		case "flags", "Features":
			c.Flags = strings.Fields(value)
		}
	})
	return cpus
}

// info reads the hostname and operating system details.
func (h *hostReader) info() api.HostInfo {
	i := api.HostInfo{OS: runtime.GOOS, KernelArch: cmp.Or(kernelArch[runtime.GOARCH], runtime.GOARCH)}
	var err error
	if i.Hostname, err = os.Hostname(); err != nil {
		h.errs = append(h.errs, err.Error())
	}
	i.KernelVersion = h.readString("/proc/sys/kernel/osrelease")
	uptime, _, _ := strings.Cut(h.readString("/proc/uptime"), ".")
	i.Uptime, _ = strconv.ParseUint(uptime, 10, 64)
	forEachPair(h.readString("/proc/stat"), " ", func(key, value string) {
		if key == "btime" {
			i.BootTime, _ = strconv.ParseUint(value, 10, 64)
		}
	})
	// The fourth field is running/total processes, such as 2/95.
	if load := strings.Fields(h.readString("/proc/loadavg")); len(load) > 3 {
		_, all, _ := strings.Cut(load[3], "/")
		i.Procs, _ = strconv.ParseUint(all, 10, 64)
	}
	forEachPair(h.readString("/etc/os-release"), "=", func(key, value string) {
		value = strings.Trim(value, `"`)
		switch key {
		case "ID":
			i.Platform, i.PlatformFamily = value, value
		case "ID_LIKE":
			i.PlatformFamily, _, _ = strings.Cut(value, " ")
		case "VERSION_ID":
			i.PlatformVersion = value
		}
	})
	if b, err := h.read("/etc/machine-id"); err == nil { // many containers have no such file
		i.HostID = strings.TrimSpace(string(b))
	}
	return i
}

// kernelArch maps Go architecture names to kernel names, where they differ.
var kernelArch = map[string]string{"amd64": "x86_64", "arm64": "aarch64", "386": "i686"}

func percent(part, whole uint64) float64 {
	if whole == 0 {
		return 0
	}
	return 100 * float64(part) / float64(whole)
}

// FreeSpace returns the free space on the disk that holds dir.
func FreeSpace(dir string) (bytes uint64, known bool) {
	var h hostReader
	d := h.disk(dir)
	return d.Free, len(h.errs) == 0
}
