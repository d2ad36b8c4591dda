package wal_test

import (
	"bytes"
	"slices"
	"testing"

	"praetor/raft"
	"praetor/sim/disk"
)

// A segment file is at most about twice as long as its records, so its midpoint is
// never in the preallocated zeros.
func TestSegmentIsAtLeastHalfFull(t *testing.T) {
	r := newRig(t, 100_000)
	r.open()
	growths := 0
	r.disk.Trace = func(op disk.Op) {
		if op.Kind == disk.OpPreallocate {
			growths++
		}
	}
	for i := raft.Index(1); len(segmentNames(r.files())) == 1; i++ {
		e := raft.Entry{Index: i, Term: 1, Data: bytes.Repeat([]byte("x"), 1+int(i)*37%300)}
		r.must(r.append(raft.Write{Entries: []raft.Entry{e}}))
		r.must(r.sync())
		b := r.files()[segmentNames(r.files())[0]]
		if used := usedLen(b); len(b) > 1024 && used <= len(b)/2 || len(b) > 100_000 {
			t.Fatalf("%d of %d bytes are used, want more than half and a file within the segment size", used, len(b))
		}
	}
	// The file grows to 2, 4, 8, 16, 32 and 64 KiB, then to 100,000 bytes. The next
	// segment's first 1 KiB is the eighth preallocation.
	if growths != 8 {
		t.Errorf("got %d preallocations, want 7 for growth and 1 for the next segment", growths)
	}
}

// A record larger than the segment size gets its own oversized segment.
func TestLargeRecordGetsOversizedSegment(t *testing.T) {
	r := newRig(t, 8192)
	r.open()
	large := raft.Entry{Index: 1, Term: 1, Data: bytes.Repeat([]byte("x"), 20_000)}
	r.must(r.append(raft.Write{Entries: entries(1, 1, 1)}))
	large.Index = 2
	r.must(r.append(raft.Write{Entries: []raft.Entry{large}}))
	r.must(r.append(raft.Write{Entries: entries(3, 1, 1)}))
	r.must(r.sync())
	var sizes []int
	for _, name := range segmentNames(r.files()) {
		sizes = append(sizes, len(r.files()[name]))
	}
	// The second segment holds 96 bytes of header and base record, the large record,
	// and the seal.
	if want := []int{1024, 96 + 20_064 + 64, 1024}; !slices.Equal(sizes, want) {
		t.Errorf("segment sizes = %v, want %v", sizes, want)
	}
	r.loseUnsynced()
	r.open()
	if n := len(r.wal.Repairs()); n > 0 {
		t.Errorf("got %d repairs, want 0", n)
	}
}
