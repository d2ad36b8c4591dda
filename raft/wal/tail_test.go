package wal_test

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"praetor/internal/dev/testdepth"
	"praetor/raft"
	"praetor/raft/wal"
	"praetor/sim/disk"
)

// segmentFixture is a single-segment log, together with its state after each record.
type segmentFixture struct {
	files  map[string][]byte
	name   string
	ends   []int // offset after the end mark of each record
	states []raft.Stored
}

// newSegmentFixture builds a segment that has grown once. All records except the last
// are synced.
func newSegmentFixture(t *testing.T) segmentFixture {
	r := newRig(t, 1<<20)
	r.open()
	var s segmentFixture
	recordState := func() {
		s.files = r.files()
		s.name = segmentNames(s.files)[0]
		s.ends = append(s.ends, usedLen(s.files[s.name]))
		s.states = append(s.states, r.model.current)
	}
	recordState()
	add := func(w raft.Write) { r.must(r.sync()); r.must(r.append(w)); recordState() }
	add(raft.Write{Hard: &raft.HardState{Cluster: 9, Term: 4, Vote: "n1"}, Entries: entries(1, 4, 4)})
	add(raft.Write{Entries: []raft.Entry{{Index: 5, Term: 4, Data: bytes.Repeat([]byte("x"), 3700)}}})
	for i := raft.Index(6); i < 12; i++ {
		add(raft.Write{Entries: entries(i, 1, 4)})
	}
	if n := len(s.files[s.name]); n != 8192 {
		t.Fatalf("segment size = %d, want 8192", n)
	}
	return s
}

// alignUp rounds offset up to the next record boundary.
func alignUp(offset int) int { return (offset + 31) &^ 31 }

// open opens the log with the segment replaced by content, and checks that it can be
// appended to.
func (s segmentFixture) open(t *testing.T, content []byte) (raft.Stored, []wal.Repair, error) {
	t.Helper()
	files := map[string][]byte{s.name: content}
	w, stored, err := reopen(t, files)
	if err != nil {
		return stored, nil, err
	}
	r := &rig{t: t, disk: diskOf(t, files), segmentSize: 1 << 20}
	r.model.recoverable = []raft.Stored{stored}
	r.open()
	r.checkAppendable()
	return stored, w.Repairs(), nil
}

// Wherever the last segment is truncated, Open returns every complete record and
// reports the truncation. Only the header and base record must be intact, because a
// segment gets its final name after they are written.
func TestTruncatedLastSegmentKeepsCompleteRecords(t *testing.T) {
	testdepth.SkipUnlessFull(t, "it truncates the file at every byte")
	s := newSegmentFixture(t)
	for n := range s.files[s.name] {
		got, repairs, err := s.open(t, s.files[s.name][:n])
		if n < s.ends[0] {
			checkCorrupt(t, err, s.name, int64(n))
			continue
		}
		lastComplete := 0
		for lastComplete+1 < len(s.ends) && s.ends[lastComplete+1] <= n {
			lastComplete++
		}
		if err != nil || !sameState(got, s.states[lastComplete]) {
			t.Fatalf("truncated to %d bytes: got %s, %v; want %s", n, describe(got), err, describe(s.states[lastComplete]))
		}
		// If a record exactly filled the file's previous size, truncating to that size
		// looks as if the file never grew.
		want := 1
		if n == 4096 && alignUp(s.ends[lastComplete]) == n {
			want = 0
		}
		if len(repairs) != want || want == 1 && repairs[0].File != s.name {
			t.Fatalf("truncated to %d bytes: unexpected repairs %v", n, repairs)
		}
	}
}

// Open discards and reports garbage after the last record, whether it is inside the
// file or extends it. No record is lost.
func TestGarbageAfterLastRecordIsDiscarded(t *testing.T) {
	s := newSegmentFixture(t)
	original := s.files[s.name]
	end, last := s.ends[len(s.ends)-1], s.states[len(s.states)-1]
	rng := rand.New(rand.NewPCG(1, 1))
	random := make([]byte, 5000)
	for i := range random {
		random[i] = byte(1 + rng.IntN(255))
	}
	for _, pattern := range [][]byte{random, bytes.Repeat([]byte{0xa5}, 5000), bytes.Repeat([]byte{0xff}, 5000), original[:4200]} {
		for _, offset := range []int{end, alignUp(end), alignUp(end) + 1, alignUp(end) + 64, 8191, 8192} {
			for _, n := range []int{1, 31, 32, 37, 64, 100, len(pattern)} {
				garbage := pattern[:n]
				atEnd := slices.Concat(original[:offset], garbage) // the file ends with the garbage
				within := slices.Clone(original)
				copy(within[offset:], garbage)
				for placement, content := range map[string][]byte{"at the end of the file": atEnd, "within the file": within} {
					if bytes.Equal(content, original) {
						continue // none of the garbage fit
					}
					got, repairs, err := s.open(t, content)
					if err != nil || !sameState(got, last) || len(repairs) != 1 {
						t.Errorf("%d bytes of garbage (%.4x…) at %d (of %d), %s: got %s, %v, repairs %v",
							n, garbage, offset, end, placement, describe(got), err, repairs)
					}
				}
			}
		}
	}
}

// Padding between records must be zero. Nonzero padding is corruption in both sealed
// and unsealed segments, even though no record has changed.
func TestChangedPaddingBetweenRecordsIsReported(t *testing.T) {
	s := newSegmentFixture(t)
	sealed := populatedLog(t)
	files := sealed.files()
	first := segmentNames(files)[0]
	records := 0
	for _, c := range []struct {
		name  string
		files map[string][]byte
		end   int // check records that end before this offset
	}{
		{s.name, s.files, s.ends[len(s.ends)-2]}, // all but the last record
		{first, files, alignUp(usedLen(files[first])) - sealSize},
	} {
		data := c.files[c.name]
		for _, from := range recordEnds(data) {
			if from >= c.end {
				break
			}
			records++
			for offset := from; offset < alignUp(from); offset++ {
				data[offset] = 1
				_, _, err := reopen(t, c.files)
				data[offset] = 0
				checkCorrupt(t, err, c.name, int64(offset))
				if err != nil && !strings.Contains(err.Error(), "between this record and the next") {
					t.Errorf("padding at %d: %v", offset, err)
				}
			}
		}
	}
	if records < 10 {
		t.Errorf("checked %d records, want at least 10", records)
	}
}

// recordEnds returns the offsets after the end marks of a segment's records.
func recordEnds(segment []byte) (out []int) {
	for at := 32; at+32 <= len(segment); {
		n := int(binary.BigEndian.Uint32(segment[at:]))
		if n == 0 {
			break
		}
		out = append(out, at+32+n)
		at = alignUp(at + 32 + n)
	}
	return out
}

// Open detects any overwrite of data that was durable when the latest record was
// written, whether by zeros, garbage, or bytes from elsewhere in the log.
func TestOverwrittenDataIsReported(t *testing.T) {
	s := newSegmentFixture(t)
	original := s.files[s.name]
	newest := alignUp(s.ends[len(s.ends)-2])
	rng := rand.New(rand.NewPCG(2, 2))
	for range 2000 {
		n := 1 + rng.IntN(1<<rng.IntN(10))
		offset := rng.IntN(newest - n)
		if rng.IntN(2) == 0 { // align to a possible record start
			offset = offset &^ 31
		}
		b := slices.Clone(original)
		switch part := b[offset : offset+n]; rng.IntN(3) {
		case 0:
			clear(part)
		case 1:
			for i := range part {
				part[i] = byte(rng.Uint32())
			}
		case 2:
			copy(part, original[rng.IntN(newest-n):])
		}
		if bytes.Equal(b, original) {
			continue
		}
		got, _, err := s.open(t, b)
		if err == nil {
			t.Fatalf("overwrote %d bytes at %d: Open() = %s, want error", n, offset, describe(got))
		}
		checkCorrupt(t, err, s.name, int64(offset+n-1))
	}
}

// A header with a bad checksum is a corrupt record, not garbage, if either its offset
// or its prev crc is still correct.
func TestCorruptHeaderIsNotMistakenForGarbage(t *testing.T) {
	s := newSegmentFixture(t)
	newest, durable := alignUp(s.ends[len(s.ends)-2]), alignUp(s.ends[len(s.ends)-3])
	for _, c := range []struct {
		name        string
		offset      int
		changed     [][2]int // byte ranges within the header
		wantCorrupt bool
	}{
		{"only the offset matches", newest, [][2]int{{0, 8}, {12, 32}}, true},
		{"only the prev crc matches", newest, [][2]int{{0, 16}, {20, 32}}, true},
		{"neither matches", newest, [][2]int{{8, 12}, {16, 20}}, false},
		{"nothing matches", newest, [][2]int{{0, 32}}, false},
		{"nothing matches, but a later record shows that it was durable", durable, [][2]int{{0, 32}}, true},
	} {
		b := slices.Clone(s.files[s.name])
		for _, part := range c.changed {
			for i := c.offset + part[0]; i < c.offset+part[1]; i++ {
				b[i] ^= 0x5a
			}
		}
		got, repairs, err := s.open(t, b)
		if c.wantCorrupt {
			checkCorrupt(t, err, s.name, int64(c.offset))
		} else if err != nil || !sameState(got, s.states[len(s.states)-2]) || len(repairs) != 1 {
			t.Errorf("%s: got %s, %v, repairs %v", c.name, describe(got), err, repairs)
		}
	}
}

// A crash may interrupt a repair at any point. The next Open repeats or resumes the
// repair and returns the same records.
func TestInterruptedRepairIsRepeated(t *testing.T) {
	testdepth.SkipIfShort(t, "it recovers from every crash state")
	s := newSegmentFixture(t)
	original := s.files[s.name]
	end, last := s.ends[len(s.ends)-1], s.states[len(s.states)-1]
	for name, content := range map[string][]byte{
		"zeros are truncated":           original[:8000],
		"padding is truncated":          original[:end+1],
		"all padding is truncated":      original[:end],
		"garbage in the padding":        slices.Concat(original[:end], []byte("G"), make([]byte, 8192-end-1)),
		"garbage after the last record": slices.Concat(original[:end], bytes.Repeat([]byte("G"), 600)),
		"garbage after the padding":     slices.Concat(original[:alignUp(end)], bytes.Repeat([]byte("G"), 600)),
	} {
		d := diskOf(t, map[string][]byte{s.name: content})
		states := 0
		d.Fault = func(disk.Op) disk.Fault {
			for crashed := range d.CrashStates() {
				states++
				r := &rig{t: t, disk: crashed, segmentSize: 1 << 20}
				r.model.recoverable = []raft.Stored{last}
				r.open()
				r.checkAppendable()
			}
			return disk.Fault{}
		}
		if _, _, err := openWAL(d, 1<<20); err != nil || states < 100 {
			t.Errorf("%s: %d crash states, %v", name, states, err)
		}
	}
}
