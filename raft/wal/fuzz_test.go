package wal_test

import (
	"encoding/binary"
	"errors"
	"io"
	"maps"
	"slices"
	"testing"

	"praetor/raft"
	"praetor/raft/wal"
)

// withVersion returns a copy of a segment with the given format version and valid
// checksums.
func withVersion(b []byte, version uint32) []byte {
	b = slices.Clone(b)
	binary.BigEndian.PutUint32(b[4:], version)
	wal.FixChecksums(b)
	return b
}

// FuzzSegment opens a log whose only segment is arbitrary data, optionally with
// corrected checksums. Open must not panic, and any log it accepts must be usable.
func FuzzSegment(f *testing.F) {
	const name = "log-0000000001-00000000000000000001.wal"
	r := newRig(f, 512)
	r.open()
	f.Add(r.files()[name], false)
	hard := raft.HardState{Cluster: 9, Term: 4, Vote: "n1"}
	r.must(r.append(raft.Write{Hard: &hard, Entries: entries(1, 4, 4)}))
	r.must(r.sync())
	f.Add(r.files()[name], true)
	r.must(r.append(raft.Write{Entries: entries(5, 1, 4)}))
	f.Add(r.files()[name], true)
	f.Fuzz(func(t *testing.T, b []byte, fix bool) {
		b = slices.Clone(b)
		if fix {
			wal.FixChecksums(b)
		}
		r := &rig{t: t, disk: diskOf(t, map[string][]byte{name: b}), segmentSize: 512}
		w, stored, err := wal.Open(r.disk, wal.Options{SegmentSize: 512})
		var c *wal.CorruptError
		switch {
		case errors.As(err, &c), errors.Is(err, wal.ErrNewer):
			return
		case err != nil:
			t.Fatal(err)
		}
		r.wal, r.model.current = w, stored
		r.checkAppendable()
	})
}

// FuzzSnapshot opens a log whose only snapshot is arbitrary data, optionally with
// corrected header and trailer checksums. Open must not panic, and any snapshot it
// accepts must be fully readable.
func FuzzSnapshot(f *testing.F) {
	r := newRig(f, 4096)
	r.open()
	r.must(r.append(raft.Write{Entries: entries(1, 4, 4)}))
	r.must(r.saveSnapshot(2))
	files := r.files()
	const name = "snap-00000000000000000002-0000000004.snap"
	f.Add(files[name], false)
	f.Fuzz(func(t *testing.T, b []byte, fix bool) {
		b = slices.Clone(b)
		if fix {
			wal.FixSnapshotChecksums(b)
		}
		files := maps.Clone(files)
		files[name] = b
		w, _, err := reopen(t, files)
		var c *wal.CorruptError
		switch {
		case errors.As(err, &c), errors.Is(err, wal.ErrNewer):
			return
		case err != nil:
			t.Fatal(err)
		}
		meta, s, err := w.OpenSnapshot()
		if err != nil || meta.Index != 2 {
			t.Fatal(meta, err)
		}
		if n, err := io.Copy(io.Discard, s); err != nil || n != s.Size() {
			t.Fatalf("read %d of %d bytes: %v", n, s.Size(), err)
		}
	})
}
