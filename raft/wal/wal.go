package wal

import (
	"cmp"
	"fmt"

	"praetor/raft"
)

// Options configures a WAL. The zero value selects the defaults.
type Options struct {
	// SegmentSize is the size in bytes at which a new segment starts. The default is 16
	// MiB and the maximum is 1 GiB. A record larger than this gets an oversized
	// segment.
	SegmentSize int64
}

// defaultSegmentSize is a compromise: each new segment costs an fsync of the
// directory, and Compact can remove only whole segments.
const defaultSegmentSize = 16 << 20

// A WAL stores Raft's log, hard state and snapshots on a [Disk]. Its methods block and
// must be called from a single goroutine; only a [SnapshotWriter] or [SnapshotReader]
// may be used from another.
//
// After a failed write or sync, the WAL is unusable and every call returns the same
// error, because it is unknown which recent writes reached the disk. Call Open again to
// find out.
type WAL struct {
	disk     Disk
	options  Options
	state    state
	segments []segment // oldest first; the last one is tail
	tail     tail
	buf      []byte // reused for each record
	repairs  []Repair
	err      error // once set, returned by every call

	snapshotChanged bool // the next Sync removes obsolete snapshots
}

// Append adds rw to the log in a single disk write, which the next Sync makes durable.
// The write is atomic with respect to crashes. Its entries replace the log starting at
// their first index. Its snapshot, which must already be committed, becomes the current
// snapshot, and the log restarts after it. An empty Write does nothing.
//
// If the error is ErrOrder, ErrTooLarge or fs.ErrNotExist (the snapshot does not
// exist), the log is unchanged. After any other error, the WAL is unusable.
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
		// Check that the snapshot's file exists before the log refers to it.
		f, err := w.disk.Open(snapshotName(c.snap.snap))
		if err != nil {
			return fmt.Errorf("wal: use a snapshot: %w", err)
		}
		f.Close()
	}
	if n := c.maxSize(); n > maxPayloadBytes {
		return fmt.Errorf("%w: %d bytes, limit is %d", ErrTooLarge, n, maxPayloadBytes)
	}
	if err := w.appendRecord(kindWrite, c.append(w.newRecordBuffer())); err != nil {
		return err
	}
	w.state = next
	w.snapshotChanged = w.snapshotChanged || c.snap != nil
	if len(c.entries) > 0 {
		s := &w.segments[len(w.segments)-1]
		s.maxIndex = max(s.maxIndex, next.last)
	}
	return nil
}

// newRecordBuffer resets the reusable buffer to a blank header and returns it.
func (w *WAL) newRecordBuffer() []byte { return append(w.buf[:0], blankHeader[:]...) }

// appendRecord writes a record; b is a blank header followed by the payload. If the
// record and a seal do not fit in the current segment, it first starts a new one,
// unless the current segment is still empty.
func (w *WAL) appendRecord(k kind, b []byte) error {
	t := &w.tail
	end := t.loc.offset + recordSize(len(b)-headerSize)
	if end+recordSize(0) > t.size && !t.onlyBase {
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
	t.onlyBase = false
	return nil
}

// Sync makes all appended data durable. If it fails, the WAL is unusable: a failed
// fsync must not be retried, because the retry may succeed without writing anything.
func (w *WAL) Sync() error {
	t := &w.tail
	if w.err != nil || t.loc.durable == t.loc.offset {
		return w.err
	}
	if err := t.file.Sync(); err != nil {
		return w.poison(fmt.Errorf("wal: sync: %w", err))
	}
	t.loc.durable = t.loc.offset
	if w.snapshotChanged {
		w.snapshotChanged = false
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

// roll starts a new segment. The order of its steps ensures that Open can read the log
// after a crash at any point, and can detect if the new segment later goes missing:
//
//	sync the old segment    it is durable before it has a successor
//	create the new segment  its header records where the old one ends
//	seal the old segment    the seal records that a successor exists, before
//	                        any write to the successor is acknowledged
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
		old.file.Close()
		return w.poison(fmt.Errorf("wal: seal a segment: %w", err))
	}
	return nil
}

func (w *WAL) addSegment(t tail) {
	w.tail = t
	w.segments = append(w.segments, segment{name: t.name})
}

// Compact removes the segments whose entries all have an index less than before. The
// current snapshot must cover those entries. Older entries that share a segment with
// newer ones are retained. Compact syncs first, and never removes the last segment.
//
// If before is at most one past the index of the previous snapshot, Open can still fall
// back to that snapshot when the current one is corrupt.
func (w *WAL) Compact(before raft.Index) error {
	// The record that refers to the snapshot may not be durable yet.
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

// Repairs returns the repairs that Open made, in order.
func (w *WAL) Repairs() []Repair { return w.repairs }

func (w *WAL) noteRepair(file, description string) {
	w.repairs = append(w.repairs, Repair{File: file, What: description})
}

// Close syncs and closes the log. It appends an empty record, which proves to the next
// Open that all earlier records were durable. After Close, all calls return ErrClosed.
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
