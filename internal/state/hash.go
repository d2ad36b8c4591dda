package state

import (
	"encoding/binary"
	"hash/fnv"

	"praetor/internal/lib/wire"
)

// HashVersion identifies the function that Hash computes. Servers compare hashes only if
// their versions are equal. Raise it whenever the same log could yield another hash than
// in the last release, or a rolling upgrade will stop healthy servers.
const HashVersion = 1

// Hash returns a digest of the replicated state. Two servers that applied the same log
// have the same hash, even if one of them started from a snapshot. It takes time
// proportional to the size of the state.
func (v *View) Hash() uint64 {
	h := fnv.New64a()
	buf := wire.AppendUvarints(nil, v.Index, v.IndexOffset, v.Term, v.Autopilot.CreateIndex, v.Autopilot.ModifyIndex)
	buf = appendAutopilotConfig(buf, v.Autopilot.Config)
	buf = binary.BigEndian.AppendUint64(buf, v.KV.Hash())
	buf = binary.BigEndian.AppendUint64(buf, v.Catalog.Hash())
	h.Write(buf)
	v.Upload.save(h) // writes to a hash never fail
	if v.ACL.WasModified() {
		v.ACL.Save(h)
	}
	if v.History.Recording() {
		v.History.save(h)
	}
	if v.Security != nil {
		saveSecurity(h, v.Security)
	}
	return h.Sum64()
}
