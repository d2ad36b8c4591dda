package wal

import (
	"cmp"
	"fmt"

	"praetor/raft"
)

// Options configure a WAL. The zero value has good defaults.
type Options struct {
	// SegmentSize is the size at which the next segment begins, in bytes. 0
	// means 16 MiB; the maximum is 1 GiB. A record that is larger gets a larger
	// segment.
	SegmentSize int64
}

// defaultSegmentSize is a compromise: each new segment costs an fsync of the
// directory, and Compact can remove only whole segments.
const defaultSegmentSize = 16 << 20

// A WAL keeps Raft's log, hard state and snapshots on a [Disk]. Its methods
// block. Use it in one goroutine; only a [SnapshotWriter] and a
// [SnapshotReader] may be used in another.
//
// After a failed write or sync, the WAL cannot be used any more: every call
// returns the same error. Nobody knows then which of the last writes are on the
// disk. To find out, call Open again.
type WAL struct {
	disk     Disk
	options  Options
	state    state
	segments []segment // oldest first; the last one is tail
	tail     tail
	buf      []byte // reused for each record
	repairs  []Repair
	err      error // every call returns it, once it is set

	newSnapshot bool // the next Sync may remove snapshots
}

// Append writes rw to the log, in one write to the disk. The next Sync makes it
// durable; a crash before that leaves all of it or nothing. The entries replace
// those of the log from their first index on. A snapshot becomes the snapshot
// of the log, which then starts again after it; the snapshot must be committed.
// An empty Write does nothing.
//
// If the error is ErrOrder, ErrTooLarge or fs.ErrNotExist (there is no such
// snapshot), nothing was changed. After any other error the WAL cannot be used
// any more.
func (w *WAL) Append(rw raft.Write) error {
	c := change{hard: rw.Hard, entries: rw.Entries}
	if rw.Snapshot != nil {
		c.snap = &snapshotChange{snap: position{rw.Snapshot.Index, rw.Snapshot.Term}}
	}
	if w.err == nil && c.hard == nil && c.snap == nil && len(c.entries) == 0 {
		return nil
	}
	return w.append(c)
}

// append writes a change to the log.
func (w *WAL) append(c change) error {
	if w.err != nil {
		return w.err
	}
	next, err := w.state.next(c)
	if err != nil {
		return fmt.Errorf("%w: %v", ErrOrder, err)
	}
	if c.snap != nil {
		f, err := w.disk.Open(snapshotName(c.snap.snap))
		if err != nil {
			return fmt.Errorf("wal: use a snapshot: %w", err)
		}
		f.Close()
	}
	if n := c.maxSize(); n > maxPayload {
		return fmt.Errorf("%w: %d bytes, at most %d", ErrTooLarge, n, maxPayload)
	}
	if err := w.appendRecord(kindWrite, c.append(w.newRecordBuffer())); err != nil {
		return err
	}
	w.state = next
	w.newSnapshot = w.newSnapshot || c.snap != nil
	if len(c.entries) > 0 {
		s := &w.segments[len(w.segments)-1]
		s.maxIndex = max(s.maxIndex, next.last)
	}
	return nil
}

// newRecordBuffer returns the reused buffer with a blank header.
func (w *WAL) newRecordBuffer() []byte { return append(w.buf[:0], blankHeader[:]...) }

// appendRecord writes a record. b is its blank header and its payload. If the
// segment has no room for the record and a seal, appendRecord first begins a
// new segment, unless this one is still empty.
func (w *WAL) appendRecord(k kind, b []byte) error {
	t := &w.tail
	end := t.loc.offset + recordSize(len(b)-headerSize)
	if end+recordSize(0) > t.size && !t.fresh {
		if err := w.roll(); err != nil {
			return err
		}
	}
	b, crc := finishRecord(b, k, t.loc)
	w.buf = b
	if err := t.write(b); err != nil {
		return w.poison(fmt.Errorf("wal: append: %w", err))
	}
	t.loc.offset += int64(len(b))
	t.loc.prev = crc
	t.fresh = false
	return nil
}

// Sync makes everything durable that was appended. If it fails, the WAL cannot
// be used any more. A failed fsync must not be repeated, because the next one
// may succeed without having written anything.
func (w *WAL) Sync() error {
	t := &w.tail
	if w.err != nil || t.loc.durable == t.loc.offset {
		return w.err
	}
	if err := t.file.Sync(); err != nil {
		return w.poison(fmt.Errorf("wal: sync: %w", err))
	}
	t.loc.durable = t.loc.offset
	if w.newSnapshot {
		w.newSnapshot = false
		return w.removeSnapshots(false)
	}
	return nil
}

// poison makes all further calls return err.
func (w *WAL) poison(err error) error {
	failsPermanently.Hit()
	w.err = err
	return err
}

// roll begins a new segment. Because of the order of its steps, Open can read
// the log after a crash at any moment, and notices if the new segment is
// missing later:
//
//	sync the old    it is durable before it has a successor
//	create the new  it says where the old one ends
//	seal the old    it says that it has a successor, before anything in the new
//	                one is acknowledged
func (w *WAL) roll() error {
	if err := w.Sync(); err != nil {
		return err
	}
	old := w.tail
	next, err := createSegment(w.disk, segmentHeader{
		seq:     old.seq + 1,
		size:    w.options.SegmentSize,
		prevEnd: old.loc.offset,
		prevCRC: old.loc.prev,
	}, w.state.base())
	if err != nil {
		return w.poison(err)
	}
	w.addSegment(next)
	startsSegment.Hit()
	seal, _ := finishRecord(append([]byte(nil), blankHeader[:]...), kindSeal, old.loc)
	if err := runSteps(
		func() error { _, err := old.file.WriteAt(seal, old.loc.offset); return err },
		old.file.Sync,
		old.file.Close,
	); err != nil {
		return w.poison(fmt.Errorf("wal: seal a segment: %w", err))
	}
	return nil
}

func (w *WAL) addSegment(t tail) {
	w.tail = t
	w.segments = append(w.segments, segment{name: t.name})
}

// Compact removes the segments that have only entries before the index. The
// snapshot must cover these entries. Earlier entries in a segment with later
// ones stay. Compact syncs first, and never removes the last segment.
//
// If the index is at most one past the end of the previous snapshot, Open can
// go back to that snapshot when the newest one is damaged.
func (w *WAL) Compact(before raft.Index) error {
	// The snapshot itself may have been appended and not be durable yet.
	if err := w.Sync(); err != nil {
		return err
	}
	if before > w.state.snap.Index+1 {
		return fmt.Errorf("%w: compact before %d, but the snapshot ends at %d", ErrOrder, before, w.state.snap.Index)
	}
	for len(w.segments) > 1 && w.segments[0].maxIndex < before {
		name := w.segments[0].name
		removesSegment.Hit()
		// Remove one at a time, so that a crash cannot leave a gap.
		if err := runSteps(
			func() error { return w.disk.Remove(name) },
			w.disk.SyncDir,
		); err != nil {
			return w.poison(fmt.Errorf("wal: compact: %w", err))
		}
		w.segments = w.segments[1:]
	}
	return nil
}

// Repairs returns what Open has repaired, in order.
func (w *WAL) Repairs() []Repair { return w.repairs }

func (w *WAL) noteRepair(file, description string) {
	w.repairs = append(w.repairs, Repair{File: file, What: description})
}

// Close syncs and closes the log. It first appends an empty record, which
// proves to the next Open that everything before it was durable. Further calls
// return ErrClosed.
func (w *WAL) Close() error {
	if w.err == ErrClosed {
		return w.err
	}
	err := runSteps(
		w.Sync,
		func() error { return w.append(change{}) },
		w.Sync,
	)
	err = cmp.Or(err, w.tail.file.Close())
	w.err = ErrClosed
	return err
}
