//go:build !linux

package telemetry

import "praetor/api"

func (p *proc) disk(dir string) api.HostDisk {
	p.errs = append(p.errs, "disk statistics are not available on this system")
	return api.HostDisk{Path: dir}
}
