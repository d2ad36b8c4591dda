package wal_test

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"praetor/internal/dev/testdepth"
	"praetor/raft"
	"praetor/raft/wal"
)

func snapshotFile(index raft.Index) string { return fmt.Sprintf("snap-%020d-%010d.snap", index, 1) }

// receiveAt commits a snapshot of term 1 without using it.
func (r *rig) receiveAt(index raft.Index) error {
	return r.receiveSnapshot(raft.SnapshotMeta{Index: index, Term: 1})
}

// snapshotFiles returns the names of the snapshots on the disk, oldest first.
func (r *rig) snapshotFiles() []string {
	names, err := r.disk.List()
	r.must(err)
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, "snap-") })
}

// After every step, the log's memory equals what a replay of its disk yields, Inspect returns
// the model's state, and Compact has removed exactly the segments that it may.
func TestMemoryMatchesDisk(t *testing.T) {
	for seed := range testdepth.Pick[uint64](4, 8, 16) {
		r, rng := newRig(t, 512<<(seed%4)), rand.New(rand.NewPCG(seed, 2))
		r.open()
		r.must(r.append(raft.Write{Entries: entries(1, 1, 0)}))
		for step := 0; step < 100 && lastIndex(r.model.current) < 50; step++ {
			r.must(r.randomStep(rng))
			if step%10 == 9 {
				r.open()
			}
			stored, snapshot, err := wal.Inspect(r.disk)
			r.must(errors.Join(err, r.wal.CheckDerived()))
			want := r.model.current
			if !sameState(stored, want) || (snapshot != nil) != (want.Snapshot.Index > 0) {
				t.Fatalf("Inspect() = %s, %v; want %s", describe(stored), snapshot, describe(want))
			}
			before := want.Snapshot.Index + 1 - min(want.Snapshot.Index, raft.Index(rng.IntN(4)))
			r.must(r.wal.Compact(before))
			compacted, _, err := wal.Inspect(r.disk)
			r.must(err)
			if lost := len(stored.Entries) - len(compacted.Entries); lost > 0 && stored.Entries[lost-1].Index >= before {
				t.Fatalf("Compact(%d) left %s of %s", before, describe(compacted), describe(stored))
			}
			if r.wal.CanRemoveSegment(before) || len(r.snapshotFiles()) > 2 {
				t.Fatalf("Compact(%d) left a segment or one of the snapshots %v", before, r.snapshotFiles())
			}
		}
	}
}

// A call that is just out of order changes nothing, and the one beside it is accepted.
func TestCallsOutOfOrderChangeNothing(t *testing.T) {
	meta := func(index raft.Index) *raft.SnapshotMeta { return &raft.SnapshotMeta{Index: index, Term: 1} }
	write := func(rw raft.Write) func(*wal.WAL) error {
		rw.Hard = &raft.HardState{Term: 9}
		return func(w *wal.WAL) error { return w.Append(rw) }
	}
	use := func(index raft.Index) func(*wal.WAL) error {
		return func(w *wal.WAL) error { return w.UseSnapshot(*meta(index)) }
	}
	vote := &raft.HardState{Vote: raft.NodeID(strings.Repeat("v", 1<<16))}
	for name, c := range map[string]struct { // the snapshot is at 3, and the log ends at 6
		call func(*wal.WAL) error
		want error
	}{
		"entry in the snapshot":      {write(raft.Write{Entries: entries(3, 2, 1)}), wal.ErrOrder},
		"entry after the snapshot":   {write(raft.Write{Entries: entries(4, 1, 1)}), nil},
		"gap before the entries":     {write(raft.Write{Entries: entries(8, 1, 1)}), wal.ErrOrder},
		"gap before the third entry": {write(raft.Write{Entries: append(entries(7, 2, 1), entries(10, 1, 1)...)}), wal.ErrOrder},
		"repeated entry":             {write(raft.Write{Entries: append(entries(7, 1, 1), entries(7, 1, 1)...)}), wal.ErrOrder},
		"install the same":           {write(raft.Write{Snapshot: meta(3)}), wal.ErrOrder},
		"install the next":           {write(raft.Write{Snapshot: meta(4)}), nil},
		"install with a gap":         {write(raft.Write{Snapshot: meta(4), Entries: entries(6, 1, 1)}), wal.ErrOrder},
		"install a missing one":      {write(raft.Write{Snapshot: meta(5)}), fs.ErrNotExist},
		"use the same":               {use(3), wal.ErrOrder},
		"use the next":               {use(4), nil},
		"use a missing one":          {use(5), fs.ErrNotExist},
		"use at the end":             {use(6), nil},
		"use past the end":           {use(7), wal.ErrOrder},
		"compact past the snapshot":  {func(w *wal.WAL) error { return w.Compact(5) }, wal.ErrOrder},
		"long vote":                  {func(w *wal.WAL) error { return w.Append(raft.Write{Hard: vote}) }, wal.ErrOrder},
	} {
		r, _ := newFlakyRig(t)
		r.must(r.append(raft.Write{Entries: entries(1, 6, 1)}))
		r.must(errors.Join(r.saveSnapshot(3), r.receiveSnapshot(*meta(4)), r.receiveSnapshot(*meta(6)), r.receiveSnapshot(*meta(7))))
		before := r.files()
		if err := c.call(r.wal); !errors.Is(err, c.want) || reflect.DeepEqual(r.files(), before) != (c.want != nil) {
			t.Errorf("%s: got %v, want %v and a change only on success", name, err, c.want)
		}
		r.must(errors.Join(r.wal.Sync(), r.wal.CheckDerived()))
	}
}

// The log retains the previous snapshot, and those that have been committed but not used yet.
func TestWhichSnapshotsAreRetained(t *testing.T) {
	r, _ := newFlakyRig(t)
	expect := func(err error, indexes ...raft.Index) {
		t.Helper()
		var want []string
		for _, index := range indexes {
			want = append(want, snapshotFile(index))
		}
		if got := r.snapshotFiles(); err != nil || !slices.Equal(got, want) {
			t.Fatalf("snapshots %v, error %v; want %v", got, err, want)
		}
	}
	r.must(r.append(raft.Write{Entries: entries(1, 6, 1)}))
	received := raft.SnapshotMeta{Index: 9, Term: 1}
	expect(errors.Join(r.receiveSnapshot(received), r.wal.RemoveOlderSnapshot()), 9)
	expect(errors.Join(r.saveSnapshot(1), r.saveSnapshot(2), r.saveSnapshot(3)), 2, 3, 9)
	expect(r.wal.RemoveOlderSnapshot(), 3, 9)
	expect(errors.Join(r.wal.RemoveOlderSnapshot(), r.saveSnapshot(4)), 3, 4, 9)
	expect(errors.Join(r.append(raft.Write{Snapshot: &received}), r.append(raft.Write{Hard: new(raft.HardState)}), r.sync()), 4, 9)

	s, err := r.wal.NewSnapshot(raft.SnapshotMeta{Index: 10, Term: 1})
	r.must(err)
	s.Abort()
	if _, err := io.WriteString(s, "late"); err == nil || s.Commit() == nil {
		t.Error("an aborted snapshot can be written or committed")
	}
	expect(errors.Join(r.receiveAt(10), r.receiveAt(11)), 4, 9, 10, 11)
	r.open()
	expect(nil, 4, 9)
}

// Open and Inspect fall back exactly if the previous snapshot is intact and the log has every
// entry after it.
func TestFallbackNeedsEveryLaterEntry(t *testing.T) {
	for _, c := range []struct {
		previous raft.Index // the log begins at 6
		corrupt  []raft.Index
		ok       bool
	}{{5, []raft.Index{8}, true}, {6, []raft.Index{8}, true}, {4, []raft.Index{8}, false}, {5, []raft.Index{5, 8}, false}} {
		r, _ := newFlakyRig(t)
		received := raft.SnapshotMeta{Index: 5, Term: 1}
		r.must(errors.Join(r.receiveAt(5), r.append(raft.Write{Snapshot: &received, Entries: entries(6, 4, 1)}), r.saveSnapshot(8)))
		if c.previous != 5 {
			r.must(errors.Join(r.wal.RemoveOlderSnapshot(), r.receiveAt(c.previous)))
		}
		files := r.files()
		for _, index := range c.corrupt {
			files[snapshotFile(index)][len(files[snapshotFile(index)])-20] ^= 1
		}
		d := diskOf(t, files)
		inspected, f, inspectErr := wal.Inspect(d)
		_, stored, err := openWAL(d, 512)
		if (err == nil) != c.ok || (inspectErr == nil) != c.ok || !sameState(inspected, stored) {
			t.Fatalf("%+v: Open() = %s, %v; Inspect() = %s, %v", c, describe(stored), err, describe(inspected), inspectErr)
		}
		if !c.ok {
			continue
		}
		body, _ := io.ReadAll(f)
		if stored.Snapshot.Index != c.previous || lastIndex(stored) != 9 || string(body) != snapshotBody(c.previous) {
			t.Errorf("%+v: recovered %s with the snapshot %q", c, describe(stored), body)
		}
	}
}

// Any change to a snapshot's file is corruption, also in a last block of one byte.
func TestChangedSnapshotIsReported(t *testing.T) {
	for _, index := range []raft.Index{3, 77} {
		r, _ := newFlakyRig(t)
		meta := raft.SnapshotMeta{Index: index, Term: 1}
		r.must(errors.Join(r.receiveSnapshot(meta), r.append(raft.Write{Snapshot: &meta}), r.receiveAt(99)))
		files := r.files()
		good := files[snapshotFile(index)]
		changes := [][]byte{files[snapshotFile(99)], slices.Insert(slices.Clone(good), len(good)-12, 0)} // before the trailer
		for i := range good {
			if index == 3 || i == len(good)-17 || i == wal.BlockSize+100 {
				flipped := slices.Clone(good)
				flipped[i] ^= 0x80
				changes = append(changes, flipped, good[:i])
			}
		}
		for i, changed := range changes {
			files[snapshotFile(index)] = changed
			d := &flakyDisk{Disk: diskOf(t, files)}
			if _, _, err := openWAL(d, 512); !errors.As(err, new(*wal.CorruptError)) || d.open != 0 {
				t.Errorf("snapshot %d, change %d: Open returned %v and left %d files open", index, i, err, d.open)
			}
		}
	}
}

// A segment's name repeats its contents, and files with other names are left alone.
func TestFileNamesMustMatchExactly(t *testing.T) {
	r, _ := newFlakyRig(t)
	r.must(r.append(raft.Write{Entries: entries(1, 1, 1)}))
	name := segmentNames(r.files())[0]
	segment := r.files()[name]
	for _, renamed := range []string{strings.Replace(name, "1-", "2-", 1), strings.Replace(name, "1.", "2.", 1)} {
		if _, _, err := reopen(t, map[string][]byte{renamed: segment}); !errors.As(err, new(*wal.CorruptError)) {
			t.Errorf("Open of %s returned %v, want corruption", renamed, err)
		}
	}
	files := map[string][]byte{name: segment, "log-2-2.wal": nil, "snap-1-1.snap": nil, "notes.tmp": nil, name + ".bak": nil}
	r.disk = diskOf(t, files)
	r.open()
	if got, want := slices.Sorted(maps.Keys(r.files())), slices.Sorted(maps.Keys(files)); !slices.Equal(got, want) {
		t.Errorf("the files are %v, want %v", got, want)
	}
}
