package wal

import (
	"encoding/binary"
	"fmt"

	"praetor/internal/lib/wire"
	"praetor/raft"
)

// The maximum lengths of a node ID and an address. They match the limits of
// raft.Configuration.Validate, so that every valid configuration can be stored.
const (
	maxIDBytes   = 255
	maxAddrBytes = 512
)

// minEntryBytes is the size of the smallest encoded entry.
const minEntryBytes = 3

// position identifies an entry by its index and term. The zero position is
// before the first entry.
type position struct {
	Index raft.Index
	Term  raft.Term
}

// base is the payload of a segment's first record. It summarizes the earlier segments
// so that they can be deleted.
type base struct {
	hard raft.HardState
	next raft.Index // index of the next entry
	snap position   // the newest snapshot
}

func (b base) append(dst []byte) []byte {
	dst = appendHard(dst, b.hard)
	dst = wire.AppendUvarint(dst, uint64(b.next))
	return appendPosition(dst, b.snap)
}

func decodeBase(p []byte) (base, error) {
	r := wire.NewReader(p)
	b := base{hard: readHard(r), next: raft.Index(r.Uvarint()), snap: readPosition(r)}
	if b.next == 0 || b.snap.Index >= b.next {
		r.Fail(fmt.Errorf("%w: next entry %d, snapshot up to %d", wire.ErrValue, b.next, b.snap.Index))
	}
	return b, r.Close()
}

// change is the payload of a kindWrite record and mirrors a raft.Write. Its fields are
// applied atomically, in order.
type change struct {
	hard    *raft.HardState
	snap    *snapshotChange
	entries []raft.Entry // replace the log starting at their first index
}

// snapshotChange records that the log has a snapshot up to snap. If keepEntries is
// true, the server took the snapshot from its own log, and the entries are retained.
// Otherwise the snapshot came from a leader, and the log restarts after it (raft figure
// 13, step 7).
type snapshotChange struct {
	snap        position
	keepEntries bool
}

// maxSize returns an upper bound for the size of the encoded change, in bytes.
func (c change) maxSize() int {
	// This is a generous allowance for everything except the entries.
	n := 2*maxIDBytes + 2*binary.MaxVarintLen64
	for _, e := range c.entries {
		n += len(e.Data) + 2*binary.MaxVarintLen64 + 1
	}
	return n
}

// append appends the encoding of c to dst. Entries are contiguous, so only the first
// index is stored.
func (c change) append(dst []byte) []byte {
	dst = wire.AppendBool(dst, c.hard != nil)
	if c.hard != nil {
		dst = appendHard(dst, *c.hard)
	}
	dst = wire.AppendBool(dst, c.snap != nil)
	if c.snap != nil {
		dst = wire.AppendBool(appendPosition(dst, c.snap.snap), c.snap.keepEntries)
	}
	dst = wire.AppendUvarint(dst, uint64(len(c.entries)))
	if len(c.entries) > 0 {
		dst = wire.AppendUvarint(dst, uint64(c.entries[0].Index))
	}
	for _, e := range c.entries {
		dst = wire.AppendUvarint(dst, uint64(e.Term))
		dst = append(dst, byte(e.Kind))
		dst = wire.AppendBytes(dst, e.Data)
	}
	return dst
}

// decodeChange is the inverse of append. The entries' data shares memory with p.
func decodeChange(p []byte) (change, error) {
	var c change
	r := wire.NewReader(p)
	if r.Bool() {
		h := readHard(r)
		c.hard = &h
	}
	if r.Bool() {
		c.snap = &snapshotChange{snap: readPosition(r), keepEntries: r.Bool()}
	}
	if n := r.Count(minEntryBytes); n > 0 {
		first := raft.Index(r.Uvarint())
		if first == 0 || first+raft.Index(n) < first {
			r.Fail(fmt.Errorf("%w: entries begin at index %d", wire.ErrValue, first))
		}
		c.entries = make([]raft.Entry, n)
		for i := range c.entries {
			c.entries[i] = readEntry(r, first+raft.Index(i))
		}
	}
	return c, r.Close()
}

func readEntry(r *wire.Reader, index raft.Index) raft.Entry {
	e := raft.Entry{Index: index, Term: raft.Term(r.Uvarint()), Kind: raft.EntryKind(r.Byte())}
	if data := r.Bytes(maxPayloadBytes); len(data) > 0 {
		e.Data = data
	}
	return e
}

func appendHard(dst []byte, h raft.HardState) []byte {
	dst = wire.AppendUvarint(dst, uint64(h.Cluster))
	dst = wire.AppendUvarint(dst, uint64(h.Term))
	return wire.AppendString(dst, string(h.Vote))
}

func readHard(r *wire.Reader) raft.HardState {
	return raft.HardState{
		Cluster: raft.ClusterID(r.Uvarint()),
		Term:    raft.Term(r.Uvarint()),
		Vote:    raft.NodeID(r.String(maxIDBytes)),
	}
}

func appendPosition(dst []byte, p position) []byte {
	return wire.AppendUvarint(wire.AppendUvarint(dst, uint64(p.Index)), uint64(p.Term))
}

func readPosition(r *wire.Reader) position {
	return position{Index: raft.Index(r.Uvarint()), Term: raft.Term(r.Uvarint())}
}

// appendMeta appends a snapshot's metadata.
func appendMeta(dst []byte, m raft.SnapshotMeta) []byte {
	dst = appendPosition(dst, position{m.Index, m.Term})
	for _, peers := range [][]raft.Peer{m.Config.Voters, m.Config.Learners, m.Config.Outgoing} {
		dst = wire.AppendUvarint(dst, uint64(len(peers)))
		for _, p := range peers {
			dst = wire.AppendString(dst, string(p.ID))
			dst = wire.AppendString(dst, p.Addr)
		}
	}
	return dst
}

// decodeMeta is the inverse of appendMeta.
func decodeMeta(p []byte) (raft.SnapshotMeta, error) {
	r := wire.NewReader(p)
	pos := readPosition(r)
	m := raft.SnapshotMeta{Index: pos.Index, Term: pos.Term}
	for _, peers := range []*[]raft.Peer{&m.Config.Voters, &m.Config.Learners, &m.Config.Outgoing} {
		// A peer takes at least 2 bytes: the lengths of its ID and address.
		for range r.Count(2) {
			*peers = append(*peers, raft.Peer{ID: raft.NodeID(r.String(maxIDBytes)), Addr: r.String(maxAddrBytes)})
		}
	}
	return m, r.Close()
}

// checkLength returns an error for a node ID or address that is too long to be
// read back.
func checkLength(name string, limit int) error {
	if len(name) > limit {
		return fmt.Errorf("name is %d bytes long, limit is %d: %.40q…", len(name), limit, name)
	}
	return nil
}
