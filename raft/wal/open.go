package wal

import (
	"fmt"

	"praetor/raft"
)

// Open opens the log on the disk, or creates one if the disk is empty, and
// returns its content. The data of all entries of a segment shares memory. Open
// repairs what a crash can leave behind; see [WAL.Repairs]. The error is a
// [*CorruptError] if something durable was lost or changed, and ErrNewer if a
// later version wrote the log. In both cases Open has changed nothing on the
// disk.
//
// Everything that Open returns is durable. If only the program has crashed,
// Open may read writes from the system's memory that never reached the disk. So
// it writes and syncs again what it cannot prove to be on the disk.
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
		return nil, raft.Stored{}, corrupt(name, 0, "there is this snapshot, but all segments of the log are missing")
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

// openExisting first reads and checks everything (replay.go), and only then
// repairs what is on the disk.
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

// repair makes durable what was read, removes what a crash has left, and
// prepares the log for the next append.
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
		func() error { return w.rewriteTail(e.unproven) },
		func() error { return w.removeTemps(temps) },
		func() error {
			if e.needsNewSegment {
				return w.roll()
			}
			return nil
		},
		func() error {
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

// syncDir makes the names of all files durable.
func (w *WAL) syncDir() error {
	if err := w.disk.SyncDir(); err != nil {
		return fmt.Errorf("wal: make the directory durable: %w", err)
	}
	return nil
}

// rewriteTail writes the bytes before the end of the log again, and syncs them. A
// sync alone is not enough: after a failed fsync, the system may believe that
// the bytes are on the disk when they are not.
func (w *WAL) rewriteTail(unproven []byte) error {
	t := &w.tail
	if len(unproven) > 0 {
		rewritesEnd.Hit()
		if _, err := t.file.WriteAt(unproven, t.loc.durable); err != nil {
			return fmt.Errorf("wal: make the log's end durable: %w", err)
		}
	}
	if err := t.file.Sync(); err != nil {
		return fmt.Errorf("wal: make the log's end durable: %w", err)
	}
	t.loc.durable = t.loc.offset
	return nil
}

// removeTemps removes files that were unfinished when the program crashed. They
// were never part of the log.
func (w *WAL) removeTemps(names []string) error {
	for _, n := range names {
		if err := w.disk.Remove(n); err != nil {
			return fmt.Errorf("wal: clear up: %w", err)
		}
		removesTemp.Hit()
		w.noteRepair(n, "removed an unfinished file")
	}
	return nil
}
