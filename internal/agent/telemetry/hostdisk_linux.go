package telemetry

import (
	"cmp"
	"syscall"

	"praetor/api"
)

// disk describes the file system that holds dir, or the root file system if dir is "".
func (h *hostReader) disk(dir string) api.HostDisk {
	d := api.HostDisk{Path: cmp.Or(dir, "/")}
	var st syscall.Statfs_t
	if err := syscall.Statfs(d.Path, &st); err != nil {
		h.errs = append(h.errs, "statfs "+d.Path+": "+err.Error())
		return d
	}
	block := uint64(st.Bsize)
	d.Total, d.Free = st.Blocks*block, st.Bavail*block
	d.Used = (st.Blocks - st.Bfree) * block
	d.UsedPercent = percent(d.Used, d.Used+d.Free)
	d.InodesTotal, d.InodesFree = st.Files, st.Ffree
	d.InodesUsed = st.Files - st.Ffree
	d.InodesUsedPercent = percent(d.InodesUsed, d.InodesTotal)
	return d
}
