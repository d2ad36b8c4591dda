package telemetry

import (
	"errors"
	"strings"
	"testing"
)

// The file contents come from a real machine. A missing file is reported but is not
// fatal.
func TestHostParsesSystemFiles(t *testing.T) {
	files := map[string]string{
		"/proc/meminfo":              "MemTotal:        8000 kB\nMemFree:         1000 kB\nMemAvailable:    6000 kB\nBuffers:             3 kB\nHugePages_Total:       0\n",
		"/proc/cpuinfo":              "processor\t: 0\nvendor_id\t: AuthenticAMD\ncpu family\t: 25\nmodel\t\t: 1\nmodel name\t: AMD EPYC\nstepping\t: 1\ncpu MHz\t\t: 2445.4\ncache size\t: 512 KB\nflags\t\t: fpu vme\n\nprocessor\t: 1\nvendor_id\t: AuthenticAMD\n",
		"/proc/sys/kernel/osrelease": "6.1.0\n",
		"/proc/uptime":               "1234.56 2000.00\n",
		"/proc/stat":                 "cpu  1 2 3\nbtime 1700000000\nprocesses 4\n",
		"/proc/loadavg":              "0.42 0.56 1.75 2/95 9433\n",
		"/etc/os-release":            "NAME=\"Ubuntu\"\nID=ubuntu\nID_LIKE=debian\nVERSION_ID=\"24.04\"\n",
	}
	read := func(name string) ([]byte, error) {
		if s, ok := files[name]; ok {
			return []byte(s), nil
		}
		return nil, errors.New("no " + name)
	}
	h := hostReader{read: read}
	if m := h.memory(); m.Total != 8000<<10 || m.Used != 2000<<10 || m.UsedPercent != 25 || m.Free != 1000<<10 || m.Buffers != 3<<10 {
		t.Errorf("unexpected memory() = %+v", m)
	}
	if c := h.cpus(); len(c) != 2 || c[0].ModelName != "AMD EPYC" || c[0].Model != "1" || c[0].Family != "25" || c[0].MHz != 2445.4 ||
		c[0].CacheSize != 512 || strings.Join(c[0].Flags, ",") != "fpu,vme" || c[1].CPU != 1 || c[1].VendorID != "AuthenticAMD" {
		t.Errorf("unexpected cpus() = %+v", c)
	}
	if i := h.info(); i.KernelVersion != "6.1.0" || i.Uptime != 1234 || i.BootTime != 1700000000 || i.Procs != 95 ||
		i.Platform != "ubuntu" || i.PlatformFamily != "debian" || i.PlatformVersion != "24.04" {
		t.Errorf("unexpected info() = %+v", i)
	}
	if len(h.errs) != 0 {
		t.Errorf("errors = %q, want none", h.errs)
	}
	if d := h.disk(t.TempDir()); d.Total > 0 && (d.Used > d.Total || d.UsedPercent < 0 || d.UsedPercent > 100) {
		t.Errorf("inconsistent disk() = %+v", d)
	}
	clear(files)
	if m, c, i := h.memory(), h.cpus(), h.info(); m.UsedPercent != 0 || len(c) != 0 || i.Uptime != 0 || len(h.errs) != 7 {
		t.Errorf("without files: %+v, %+v, %+v, errors %q", m, c, i, h.errs)
	}
	h.disk("/no/such/directory")
	if len(h.errs) != 8 {
		t.Errorf("errors = %q, want 8", h.errs)
	}
}
