package wal

import "praetor/raft"

// Inspect returns what [Open] would, but repairs nothing and never writes, so it
// works on a read-only disk. The reader is that of the log's snapshot, or nil if
// there is none; the caller must close it.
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
