package kv

import (
	"encoding/binary"
	"slices"

	"praetor/internal/lib/wire"
)

// A record is the in-memory form of an Entry, without the key, which the tree already
// holds:
//
//	| modify index uv | create index uv | flags uv | lock index uv | session | value |
//
// An Entry takes 96 bytes in addition to its key and value; a record takes about 10. A
// record also has no pointers, so the garbage collector does not scan it. Records are
// immutable and are never stored on disk or sent to another server.
type record []byte

// newRecord returns the record of e. It shares no memory with e.
func newRecord(e *Entry) record {
	header := make([]byte, 0, 64) // usually stays on the stack
	header = wire.AppendUvarints(header, e.ModifyIndex, e.CreateIndex, e.Flags, e.LockIndex)
	return slices.Concat(wire.AppendString(header, e.Session), e.Value)
}

// entry returns the entry that r holds for key. Its Value shares memory with r, and is
// nil if it is empty, so that JSON shows null, as in Consul.
func (r record) entry(key string) Entry {
	src := wire.NewReader(r)
	e := Entry{
		Key:         key,
		ModifyIndex: src.Uvarint(),
		CreateIndex: src.Uvarint(),
		Flags:       src.Uvarint(),
		LockIndex:   src.Uvarint(),
		Session:     src.String(len(r)),
	}
	if src.Len() > 0 {
		e.Value = src.Next(src.Len())
	}
	return e
}

// modifyIndex returns the entry's ModifyIndex, which is also its timestamp in the radix
// tree.
func (r record) modifyIndex() uint64 {
	index, _ := binary.Uvarint(r)
	return index
}
