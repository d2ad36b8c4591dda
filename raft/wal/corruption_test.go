package wal_test

import (
	"bytes"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"praetor/internal/dev/testdepth"
	"praetor/raft"
	"praetor/raft/wal"
	"praetor/sim/disk"
)

// populatedLog returns a log with two snapshots and three segments. The first two
// segments are sealed; the last has synced records but was not closed. The log can be
// recovered from either snapshot.
func populatedLog(t testing.TB) *rig {
	r := newRig(t, 512)
	r.open()
	hard := raft.HardState{Cluster: 9, Term: 4, Vote: "n1"}
	r.must(r.append(raft.Write{Hard: &hard, Entries: entries(1, 4, 4)}))
	r.must(r.sync())
	r.must(r.saveSnapshot(2))
	for i := raft.Index(5); i < 17; i++ {
		r.must(r.append(raft.Write{Entries: entries(i, 1, 4)}))
		r.must(r.sync())
	}
	r.must(r.saveSnapshot(12))
	r.must(r.append(raft.Write{Entries: entries(17, 2, 4)}))
	r.must(r.sync())
	return r
}

// latestSnapshot is the file name of the newer snapshot in populatedLog.
const latestSnapshot = "snap-00000000000000000012-0000000004.snap"

// reopen opens the log stored in files. It checks that a failed Open leaves the disk
// unchanged.
func reopen(t testing.TB, files map[string][]byte) (*wal.WAL, raft.Stored, error) {
	t.Helper()
	d := diskOf(t, files)
	diskOps := 0
	d.Trace = func(disk.Op) { diskOps++ }
	w, stored, err := wal.Open(d, wal.Options{SegmentSize: 512})
	if err != nil && diskOps > 0 {
		t.Errorf("Open failed after making %d changes to the disk: %v", diskOps, err)
	}
	return w, stored, err
}

// checkCorrupt checks that err is a *CorruptError for file, at or before offset.
func checkCorrupt(t testing.TB, err error, file string, offset int64) {
	t.Helper()
	var c *wal.CorruptError
	if !errors.As(err, &c) || c.File != file || c.Offset > offset {
		t.Errorf("corruption in %s at offset %d: error = %v, want a matching CorruptError", file, offset, err)
	}
}

// usedLen returns the length of b without its trailing zeros.
func usedLen(b []byte) int { return len(bytes.TrimRight(b, "\x00")) }

// Flip every bit of every file, one at a time. No synced data may be lost or changed:
// either Open reports the corruption, or the flip is harmless because the bit is unused
// or the log can rebuild the data.
func TestBitFlipIsNeverMistakenForTornWrite(t *testing.T) {
	testdepth.SkipIfShort(t, "it flips every bit of the log")
	r := populatedLog(t)
	files := r.files()
	reported, harmless := 0, make(map[string]int)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		for i := range files[name][:usedLen(files[name])] {
			for bit := range 8 {
				files[name][i] ^= 1 << bit
				_, stored, err := reopen(t, files)
				files[name][i] ^= 1 << bit
				if err != nil {
					checkCorrupt(t, err, name, int64(i))
					reported++
					continue
				}
				harmless[name[:4]]++
				if !sameState(stored, r.model.current) && !sameWithOlderSnapshot(stored, r.model.current) {
					t.Fatalf("bit %d of byte %d of %s: recovered\n%s\nwant\n%s", bit, i, name, describe(stored), describe(r.model.current))
				}
			}
		}
	}
	t.Logf("%d flips reported, harmless: %v", reported, harmless)
}

// sameWithOlderSnapshot reports whether got equals want, except that it has the older
// snapshot and all entries after it.
func sameWithOlderSnapshot(got, want raft.Stored) bool {
	if got.Snapshot.Index != 2 {
		return false
	}
	got.Snapshot = want.Snapshot
	return sameState(got, want) && got.Entries[0].Index <= 3
}

// Open either discards or reports a flipped bit after the end of the log.
func TestBitFlipAfterEndLosesNothing(t *testing.T) {
	r := populatedLog(t)
	files := r.files()
	name := segmentNames(files)[len(segmentNames(files))-1]
	for i := usedLen(files[name]); i < len(files[name]); i++ {
		files[name][i] ^= 4
		_, stored, err := reopen(t, files)
		files[name][i] ^= 4
		if err != nil {
			checkCorrupt(t, err, name, int64(i))
		} else if !sameState(stored, r.model.current) {
			t.Fatalf("byte %d: recovered %s", i, describe(stored))
		}
	}
}

// segmentNames returns the names of the segments, oldest first.
func segmentNames(files map[string][]byte) []string {
	var out []string
	for name := range files {
		if strings.HasSuffix(name, ".wal") {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return out
}

// Open reports a truncated snapshot. It also reports a sealed segment that is shorter
// than the length recorded in the next segment's header. For the last segment, see
// TestTruncatedLastSegmentKeepsCompleteRecords.
func TestTruncatedFileIsReported(t *testing.T) {
	r := populatedLog(t)
	files := r.files()
	names := segmentNames(files)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if name == names[len(names)-1] {
			continue
		}
		original := files[name]
		for n := range original {
			files[name] = original[:n]
			_, stored, err := reopen(t, files)
			mustFail := strings.HasSuffix(name, ".wal") && n < alignUp(usedLen(original))-sealSize
			switch {
			case err != nil:
				checkCorrupt(t, err, name, int64(n))
			case mustFail || !sameState(stored, r.model.current) && !sameWithOlderSnapshot(stored, r.model.current):
				t.Fatalf("%s truncated to %d bytes: recovered %s", name, n, describe(stored))
			}
		}
		files[name] = original
	}
}

// sealSize is the size of the record that ends a sealed segment.
const sealSize = 64

func TestMissingFileIsReported(t *testing.T) {
	r := populatedLog(t)
	names := segmentNames(r.files())
	if len(names) < 3 {
		t.Fatalf("got %d segments, want at least 3", len(names))
	}
	newest := len(names) - 1
	for _, c := range []struct {
		missing  []string
		wantFile string
		reason   string
	}{
		{names[:newest], names[newest], "log begins at index"},
		{names[1:2], names[2], "preceding segment 2 is missing"},
		{names[newest:], names[newest-1], "which is missing"},
		{[]string{latestSnapshot}, latestSnapshot, "the log's snapshot is missing"},
	} {
		files := r.files()
		for _, name := range c.missing {
			delete(files, name)
		}
		_, _, err := reopen(t, files)
		// An offset of 1<<30 accepts corruption anywhere in the file.
		checkCorrupt(t, err, c.wantFile, 1<<30)
		if err == nil || !strings.Contains(err.Error(), c.reason) {
			t.Errorf("without %s: got %v, want %q", c.missing, err, c.reason)
		}
	}
}

func TestSnapshotsWithoutLogAreRejected(t *testing.T) {
	files := populatedLog(t).files()
	for _, name := range segmentNames(files) {
		delete(files, name)
	}
	_, _, err := reopen(t, files)
	checkCorrupt(t, err, latestSnapshot, 0)
}

// Zeroing the latest synced batch is indistinguishable from a crash; see the discussion
// after rule 5 in the package comment. Once anything has been written after the batch,
// Open reports corruption.
func TestZeroedRecordIsReportedUnlessNewest(t *testing.T) {
	openZeroed := func(r *rig, offset, n int) (raft.Stored, error) {
		files := r.files()
		names := segmentNames(files)
		b := files[names[len(names)-1]]
		copy(b[offset:offset+n], make([]byte, n))
		w, stored, err := reopen(t, files)
		if err == nil && len(w.Repairs()) == 0 {
			t.Error("Open discarded data without reporting a repair")
		}
		return stored, err
	}
	setup := func() (*rig, int) { // also returns the offset of the latest record
		r := newRig(t, 4096)
		r.open()
		r.must(r.append(raft.Write{Entries: entries(1, 3, 1)}))
		r.must(r.sync())
		offset := r.endOffset()
		r.must(r.append(raft.Write{Entries: entries(4, 3, 1)}))
		r.must(r.sync())
		return r, offset
	}
	r, offset := setup()
	stored, err := openZeroed(r, offset+64, 64) // zero only the end of the record
	if err != nil || lastIndex(stored) != 3 {
		t.Errorf("newest batch: got %s, %v; want it discarded", describe(stored), err)
	}
	r, offset = setup()
	r.must(r.append(raft.Write{Entries: entries(7, 1, 1)})) // not even synced
	_, err = openZeroed(r, offset, 96)
	var c *wal.CorruptError
	if !errors.As(err, &c) || c.Offset != int64(offset) || !strings.Contains(c.Reason, "shows that it was durable") {
		t.Errorf("batch before the newest: error = %v, want a CorruptError for the missing record", err)
	}
	r, offset = setup()
	r.must(r.wal.Close())
	if _, err = openZeroed(r, offset, 96); !errors.As(err, &c) {
		t.Errorf("newest batch of a closed log: error = %v, want a CorruptError", err)
	}
}

// endOffset returns the offset at which the last segment's records end.
func (r *rig) endOffset() int {
	files := r.files()
	names := segmentNames(files)
	return alignUp(usedLen(files[names[len(names)-1]]))
}

func TestCorruptSnapshotFallsBackToPrevious(t *testing.T) {
	r := populatedLog(t)
	files := r.files()
	// Flip a bit near the end of the snapshot's body.
	files[latestSnapshot][len(files[latestSnapshot])-20] ^= 1
	r.disk = diskOf(t, files)
	w, stored, err := wal.Open(r.disk, wal.Options{SegmentSize: 512})
	if err != nil || !sameWithOlderSnapshot(stored, r.model.current) {
		t.Fatal(describe(stored), err)
	}
	if repairs := w.Repairs(); len(repairs) != 2 || repairs[0].File != latestSnapshot ||
		!strings.Contains(repairs[0].What, "fell back to the snapshot up to 2") {
		t.Errorf("Repairs() = %v, want two, starting with the fallback to snapshot 2", repairs)
	}
	// The fallback is permanent, and a new snapshot may reuse the index of the corrupt
	// one.
	r.model.current.Snapshot = stored.Snapshot
	r.model.markDurable()
	r.loseUnsynced()
	r.open()
	r.must(r.saveSnapshot(12))
	r.loseUnsynced()
	r.open()
}

func TestCorruptSnapshotWithoutFallbackIsReported(t *testing.T) {
	r := populatedLog(t)
	r.must(r.wal.Compact(13)) // removes entries needed by the older snapshot at 2
	files := r.files()
	files[latestSnapshot][len(files[latestSnapshot])-20] ^= 1
	_, _, err := reopen(t, files)
	checkCorrupt(t, err, latestSnapshot, int64(len(files[latestSnapshot])-20))
}

// A segment's base record summarizes the earlier segments. Open checks that they agree,
// although corruption is unlikely to pass the checksums.
func TestInconsistentBaseIsRejected(t *testing.T) {
	r := newRig(t, 512)
	r.open()
	for i := raft.Index(1); i < 3; i++ {
		r.must(r.append(raft.Write{Entries: benchEntries(i, 1)}))
	}
	files := r.files()
	names := segmentNames(files)
	if len(names) != 2 {
		t.Fatalf("got %d segments, want 2", len(names))
	}
	files[names[1]][64] = 5 // the cluster ID
	wal.FixChecksums(files[names[1]])
	_, _, err := reopen(t, files)
	checkCorrupt(t, err, names[1], 32)
}

// A segment restored from a backup may have the right sequence number and size, and
// contain only valid records, yet not match its successor.
func TestSegmentFromAnotherLogIsRejected(t *testing.T) {
	buildLog := func(term raft.Term) map[string][]byte {
		r := newRig(t, 512)
		r.open()
		for i := raft.Index(1); i < 9; i++ {
			r.must(r.append(raft.Write{Entries: entries(i, 1, term)}))
		}
		return r.files()
	}
	files, other := buildLog(1), buildLog(2)
	names := segmentNames(files)
	files[names[0]] = other[names[0]]
	_, _, err := reopen(t, files)
	checkCorrupt(t, err, names[1], 0)
}

func TestOversizedSegmentHeaderIsRejected(t *testing.T) {
	files := populatedLog(t).files()
	name := segmentNames(files)[0]
	files[name][16] = 0x7f // the first byte of its size
	wal.FixChecksums(files[name])
	_, _, err := reopen(t, files)
	checkCorrupt(t, err, name, 0)
}

func TestEmptySegmentIsRejectedAndTempSegmentIsRemoved(t *testing.T) {
	r := populatedLog(t)
	files := r.files()
	files["log-0000000009-00000000000000000019.wal.tmp"] = nil
	w, stored, err := reopen(t, files)
	if err != nil || !sameState(stored, r.model.current) || len(w.Repairs()) != 1 {
		t.Errorf("unfinished: got %s, %v, repairs %v", describe(stored), err, w.Repairs())
	}
	// A segment gets its final name only after its header is written, so an empty one
	// is corrupt.
	names := segmentNames(files)
	files[names[len(names)-1]] = nil
	_, _, err = reopen(t, files)
	checkCorrupt(t, err, names[len(names)-1], 0)
}

// An operator who downgrades must not be told that the log is corrupt or should be
// wiped.
func TestNewerFormatIsNotReportedAsCorrupt(t *testing.T) {
	for name, change := range map[string]func(files map[string][]byte){
		"a segment": func(files map[string][]byte) {
			name := segmentNames(files)[0]
			files[name] = withVersion(files[name], 2)
		},
		"a record kind": func(files map[string][]byte) {
			b := files[segmentNames(files)[0]]
			b[32+64+7] = 99 // kind of the second record
			wal.FixChecksums(b)
		},
		"a snapshot": func(files map[string][]byte) {
			for name, b := range files {
				if strings.HasSuffix(name, ".snap") {
					b[7] = 2
					wal.FixSnapshotChecksums(b)
				}
			}
		},
	} {
		r := newRig(t, 4096)
		r.open()
		r.must(r.append(raft.Write{Entries: entries(1, 4, 4)}))
		r.must(r.saveSnapshot(2))
		files := r.files()
		change(files)
		_, _, err := reopen(t, files)
		if !errors.Is(err, wal.ErrNewer) || strings.Contains(err.Error(), "wipe") {
			t.Errorf("%s: error = %v, want ErrNewer without advice to wipe", name, err)
		}
	}
}
