package wal

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"praetor/raft"
)

// Sizes within a snapshot file, in bytes; see the package comment.
const (
	snapshotHeaderSize  = 12 // magic, version, length of the metadata
	snapshotTrailerSize = 12 // length of the body, checksum
	checksumSize        = 4
	blockSize           = 64 << 10
	maxMetaBytes        = 1 << 20 // encoded metadata
)

// A SnapshotWriter writes one snapshot to disk. The log does not use the snapshot until
// it is passed to [WAL.UseSnapshot] or referenced by an Append. One goroutine may write
// a snapshot while another appends to the log.
type SnapshotWriter struct {
	disk   Disk
	name   string
	file   File
	seed   checksum // header checksum; seeds the block checksums
	block  []byte   // buffered bytes of the current block
	size   uint64   // body bytes written so far
	offset int64    // file offset of the next write
	err    error    // first error encountered
}

// NewSnapshot starts writing a snapshot. The caller must finish with Commit or Abort.
func (w *WAL) NewSnapshot(meta raft.SnapshotMeta) (*SnapshotWriter, error) {
	head, seed, err := appendSnapshotHeader(nil, meta)
	if err != nil {
		return nil, err
	}
	name := snapshotName(position{meta.Index, meta.Term})
	f, err := w.disk.Create(name + tempSuffix)
	if err != nil {
		return nil, fmt.Errorf("wal: create a snapshot: %w", err)
	}
	s := &SnapshotWriter{disk: w.disk, name: name, file: f, seed: seed}
	s.write(head)
	return s, nil
}

// appendSnapshotHeader appends the header of a snapshot file to dst and also returns
// its checksum.
func appendSnapshotHeader(dst []byte, meta raft.SnapshotMeta) ([]byte, checksum, error) {
	for _, peers := range [][]raft.Peer{meta.Config.Voters, meta.Config.Learners, meta.Config.Outgoing} {
		for _, p := range peers {
			if err := cmp.Or(checkLength(string(p.ID), maxIDBytes), checkLength(p.Addr, maxAddrBytes)); err != nil {
				return nil, 0, fmt.Errorf("wal: create a snapshot up to %d: %w", meta.Index, err)
			}
		}
	}
	m := appendMeta(nil, meta)
	if len(m) > maxMetaBytes {
		return nil, 0, fmt.Errorf("wal: create a snapshot up to %d: configuration is %d bytes, limit is %d",
			meta.Index, len(m), maxMetaBytes)
	}
	dst = append(dst, snapshotMagic...)
	dst = binary.BigEndian.AppendUint32(dst, formatVersion)
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(m)))
	dst = append(dst, m...)
	crc := updateChecksum(0, dst)
	return binary.BigEndian.AppendUint32(dst, uint32(crc)), crc, nil
}

// blockChecksum returns the checksum of block i in the snapshot whose header checksum
// is seed.
func blockChecksum(seed checksum, i uint64, block []byte) checksum {
	var n [8]byte
	binary.BigEndian.PutUint64(n[:], i)
	return updateChecksum(updateChecksum(seed, n[:]), block)
}

// Write appends to the snapshot's body.
func (s *SnapshotWriter) Write(b []byte) (int, error) {
	n := 0
	for len(b) > 0 && s.err == nil {
		k := min(len(b), blockSize-len(s.block))
		s.block = append(s.block, b[:k]...)
		b = b[k:]
		n += k
		if len(s.block) == blockSize {
			s.flush()
		}
	}
	return n, s.err
}

// flush writes the current block and its checksum to the file.
func (s *SnapshotWriter) flush() {
	if len(s.block) == 0 {
		return
	}
	crc := blockChecksum(s.seed, s.size/blockSize, s.block)
	s.size += uint64(len(s.block))
	s.block = binary.BigEndian.AppendUint32(s.block, uint32(crc))
	s.write(s.block)
	s.block = s.block[:0]
}

// write appends to the file.
func (s *SnapshotWriter) write(b []byte) {
	if s.err == nil {
		_, s.err = s.file.WriteAt(b, s.offset)
		s.offset += int64(len(b))
	}
}

// Commit makes the snapshot durable. On failure the snapshot is removed, either by
// Commit or by the next Open.
func (s *SnapshotWriter) Commit() error {
	s.flush()
	trailer := binary.BigEndian.AppendUint64(nil, s.size)
	s.write(binary.BigEndian.AppendUint32(trailer, uint32(updateChecksum(s.seed, trailer))))
	err := runSteps(
		func() error { return s.err },
		s.file.Sync,
		s.file.Close,
		func() error { return s.disk.Rename(s.name+tempSuffix, s.name) },
		s.disk.SyncDir,
	)
	if err != nil {
		s.Abort()
		return fmt.Errorf("wal: write a snapshot: %w", err)
	}
	s.err = ErrClosed
	return nil
}

// Abort removes the snapshot. After Commit it does nothing.
func (s *SnapshotWriter) Abort() {
	if errors.Is(s.err, ErrClosed) {
		return
	}
	s.err = ErrClosed
	s.file.Close()
	// If this fails, the next Open removes the file.
	s.disk.Remove(s.name + tempSuffix)
}

// UseSnapshot durably makes a committed snapshot the log's current snapshot. The
// snapshot must have been taken from the log's own entries and be newer than the
// current one. The entries it covers remain until Compact removes them. UseSnapshot
// retains the previous snapshot and removes older ones. For a snapshot received from a
// leader, call Append with its raft.Write instead.
func (w *WAL) UseSnapshot(meta raft.SnapshotMeta) error {
	if err := w.checkSnapshot(meta); err != nil {
		return err
	}
	return w.setSnapshot(position{meta.Index, meta.Term})
}

// checkSnapshot returns an error if UseSnapshot would not accept the snapshot.
func (w *WAL) checkSnapshot(meta raft.SnapshotMeta) error {
	switch {
	case w.err != nil:
		return w.err
	case meta.Index <= w.state.snap.Index:
		dropsSnapshot.Hit()
		return fmt.Errorf("%w: snapshot up to %d, but the current snapshot is at %d",
			ErrOrder, meta.Index, w.state.snap.Index)
	case meta.Index > w.state.last:
		return fmt.Errorf("%w: snapshot up to %d, but the log ends at %d", ErrOrder, meta.Index, w.state.last)
	}
	return nil
}

// setSnapshot durably makes p the log's current snapshot.
func (w *WAL) setSnapshot(p position) error {
	if err := w.append(change{snap: &snapshotChange{snap: p, keepEntries: true}}); err != nil {
		return err
	}
	return w.Sync()
}

// RemoveOlderSnapshot removes the previous snapshot to free disk space. That snapshot
// is needed only if the current one turns out to be corrupt.
func (w *WAL) RemoveOlderSnapshot() error {
	if w.err != nil {
		return w.err
	}
	l, err := listFiles(w.disk)
	if err != nil {
		return w.poison(err)
	}
	for _, p := range l.snapshots[:max(0, slices.Index(l.snapshots, w.state.snap))] {
		if err := w.disk.Remove(snapshotName(p)); err != nil {
			return w.poison(fmt.Errorf("wal: remove the older snapshot: %w", err))
		}
	}
	return nil
}

// removeSnapshots removes all snapshots older than the previous one. If removeNewer is
// true, it also removes snapshots newer than the current one, which a crash prevented
// the log from using.
func (w *WAL) removeSnapshots(removeNewer bool) error {
	l, err := listFiles(w.disk)
	if err != nil {
		return w.poison(err)
	}
	current := slices.Index(l.snapshots, w.state.snap)
	for i, p := range l.snapshots {
		if i == current || i == current-1 || i > current && !removeNewer {
			continue
		}
		name := snapshotName(p)
		if err := w.disk.Remove(name); err != nil {
			return w.poison(fmt.Errorf("wal: remove an old snapshot: %w", err))
		}
		if i > current {
			removesSnapshot.Hit()
			w.noteRepair(name, "removed an unreferenced snapshot")
		}
	}
	return nil
}
