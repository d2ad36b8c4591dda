//go:build !linux

package telemetry

import "praetor/api"

func (h *hostReader) disk(dir string) api.HostDisk {
	h.errs = append(h.errs, "disk statistics are not available on this system")
	return api.HostDisk{Path: dir}
}
