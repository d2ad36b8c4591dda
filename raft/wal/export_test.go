package wal

import (
	"fmt"
	"slices"

	"praetor/raft"
)

// BlockSize is the size of the blocks of a snapshot.
const BlockSize = blockSize

// Exported for the external tests.
var (
	FixChecksums         = fixChecksums
	FixSnapshotChecksums = fixSnapshotChecksums
)

// CheckDerived compares what w keeps in memory with the result of replaying its disk.
func (w *WAL) CheckDerived() error {
	l, err := listFiles(w.disk)
	if err != nil {
		return err
	}
	r := &replay{disk: w.disk}
	end, _, err := r.readAll(l)
	if err != nil {
		return err
	}
	r.state.first, end.loc.durable = w.state.first, w.tail.loc.durable // the disk shows only bounds for these
	last := r.segments[len(r.segments)-1]
	want := tail{file: w.tail.file, name: last.name, seq: last.header.seq, size: last.header.size, onlyBase: w.tail.onlyBase, loc: end.loc}
	same := func(a, b segment) bool { return a.name == b.name && a.maxIndex == b.maxIndex }
	if w.state != r.state || w.tail != want || !slices.EqualFunc(w.segments, r.segments, same) || len(r.repairs) > 0 {
		return fmt.Errorf("memory has %+v, %+v, %+v\ndisk has %+v, %+v, %+v, %v",
			w.state, w.tail, w.segments, r.state, want, r.segments, r.repairs)
	}
	return nil
}

// CanRemoveSegment reports whether the oldest segment has a successor and no entry from before on.
func (w *WAL) CanRemoveSegment(before raft.Index) bool {
	return len(w.segments) > 1 && w.segments[0].maxIndex < before
}
