package wal

import (
	"fmt"

	"praetor/raft"
)

// Open opens the log on d, creating it if the disk is empty, and returns its contents.
// Entries from the same segment share one backing array. Open repairs the effects of a
// crash; see [WAL.Repairs]. It returns a [*CorruptError] if durable data was lost or
// changed, and ErrNewer if a newer version wrote the log. In both cases the disk is
// unchanged.
//
// Everything that Open returns is durable. After a process crash, Open may read writes
// from the page cache that never reached the disk, so it rewrites and syncs any data
// that it cannot prove to be durable.
func Open(d Disk, o Options) (*WAL, raft.Stored, error) {
	if o.SegmentSize <= 0 {
		o.SegmentSize = defaultSegmentSize
	}
	o.SegmentSize = min(o.SegmentSize, maxSegmentSize)
	l, err := listFiles(d)
	if err != nil {
		return nil, raft.Stored{}, err
	}
	w := &WAL{disk: d, options: o}
	if len(l.segments) == 0 {
		return w.openEmpty(l)
	}
	return w.openExisting(l)
}

// openEmpty creates the first segment.
func (w *WAL) openEmpty(l listing) (*WAL, raft.Stored, error) {
	if n := len(l.snapshots); n > 0 {
		name := snapshotName(l.snapshots[n-1])
		return nil, raft.Stored{}, corruptError(name, 0, "snapshot exists, but all log segments are missing")
	}
	if err := w.removeTemps(l.temps); err != nil {
		return nil, raft.Stored{}, err
	}
	w.state = emptyState
	t, err := createSegment(w.disk, segmentHeader{seq: 1, size: w.options.SegmentSize}, w.state.base())
	if err != nil {
		return nil, raft.Stored{}, err
	}
	w.addSegment(t)
	return w, raft.Stored{}, nil
}

// openExisting reads and verifies the entire log (see replay.go) before making any
// repairs.
func (w *WAL) openExisting(l listing) (*WAL, raft.Stored, error) {
	r := &replay{disk: w.disk}
	e, meta, err := r.readAll(l)
	if err != nil {
		return nil, raft.Stored{}, err
	}
	if err := w.repair(r, e, meta, l.temps); err != nil {
		return nil, raft.Stored{}, err
	}
	return w, raft.Stored{Hard: r.state.hard, Snapshot: meta, Entries: r.entries}, nil
}

// repair makes the replayed data durable, removes files left by a crash, and prepares
// the log for the next append.
func (w *WAL) repair(r *replay, e logEnd, meta raft.SnapshotMeta, temps []string) error {
	last := r.segments[len(r.segments)-1]
	f, err := w.disk.Open(last.name)
	if err != nil {
		return fmt.Errorf("wal: open the log: %w", err)
	}
	w.state, w.segments, w.repairs = r.state, r.segments, r.repairs
	w.tail = tail{file: f, name: last.name, seq: last.header.seq, size: last.header.size, loc: e.loc}
	err = runSteps(
		w.syncDir,
		func() error { return w.rewriteTail(e.maybeUnsynced) },
		func() error { return w.removeTemps(temps) },
		func() error {
			if e.needsNewSegment {
				return w.roll()
			}
			return nil
		},
		func() error {
			// If the current snapshot was corrupt, make the fallback to the previous
			// one permanent.
			if p := (position{meta.Index, meta.Term}); p != w.state.snap {
				return w.setSnapshot(p)
			}
			return nil
		},
		func() error { return w.removeSnapshots(true) },
	)
	if err != nil {
		w.tail.file.Close()
	}
	return err
}

// syncDir makes all file names durable.
func (w *WAL) syncDir() error {
	if err := w.disk.SyncDir(); err != nil {
		return fmt.Errorf("wal: sync the directory: %w", err)
	}
	return nil
}

// rewriteTail rewrites and syncs the trailing bytes of the log that are not known to be
// durable. A sync alone is not enough: after a failed fsync, the kernel may consider
// pages clean that never reached the disk.
func (w *WAL) rewriteTail(maybeUnsynced []byte) error {
	t := &w.tail
	if len(maybeUnsynced) > 0 {
		rewritesEnd.Hit()
		if _, err := t.file.WriteAt(maybeUnsynced, t.loc.durable); err != nil {
			return fmt.Errorf("wal: rewrite the end of the log: %w", err)
		}
	}
	if err := t.file.Sync(); err != nil {
		return fmt.Errorf("wal: sync the end of the log: %w", err)
	}
	t.loc.durable = t.loc.offset
	return nil
}

// removeTemps removes temporary files left by a crash. They were never part of the log.
func (w *WAL) removeTemps(names []string) error {
	for _, n := range names {
		if err := w.disk.Remove(n); err != nil {
			return fmt.Errorf("wal: remove a temporary file: %w", err)
		}
		removesTemp.Hit()
		w.noteRepair(n, "removed an unfinished file")
	}
	return nil
}
