package wal

import "praetor/raft"

// Inspect returns the same state as [Open] but never repairs or writes, so it works on
// a read-only disk. It also returns a reader for the log's snapshot, or nil if there is
// none. The caller must close the reader.
func Inspect(d Disk) (raft.Stored, *SnapshotReader, error) {
	l, err := listFiles(d)
	if err != nil || len(l.segments) == 0 {
		return raft.Stored{}, nil, err
	}
	r := &replay{disk: d}
	_, meta, err := r.readAll(l)
	var snapshot *SnapshotReader
	if err == nil && meta.Index > 0 {
		_, snapshot, err = openSnapshot(d, position{meta.Index, meta.Term})
	}
	if err != nil {
		return raft.Stored{}, nil, err
	}
	return raft.Stored{Hard: r.state.hard, Snapshot: meta, Entries: r.entries}, snapshot, nil
}
