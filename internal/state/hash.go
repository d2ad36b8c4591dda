package state

import (
	"encoding/binary"
	"hash/fnv"

	"praetor/internal/lib/wire"
)

// Hash returns a digest of the replicated state. Two servers that applied the same log
// have the same hash, even if one of them started from a snapshot. It takes time
// proportional to the size of the state.
func (v *View) Hash() uint64 {
	h := fnv.New64a()
	head := wire.AppendUvarint(wire.AppendUvarint(nil, v.Index), v.IndexOffset)
	head = wire.AppendUvarint(head, v.Term)
	head = wire.AppendUvarint(head, v.Autopilot.CreateIndex)
	head = wire.AppendUvarint(head, v.Autopilot.ModifyIndex)
	head = appendAutopilotConfig(head, v.Autopilot.Config)
	head = binary.BigEndian.AppendUint64(head, v.KV.Hash())
	head = binary.BigEndian.AppendUint64(head, v.Catalog.Hash())
	h.Write(head)
	v.Upload.save(h) // writes to a hash never fail
	if v.ACL.Used() {
		v.ACL.Save(h)
	}
	return h.Sum64()
}
