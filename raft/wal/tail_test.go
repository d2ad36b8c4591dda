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

// segmentFixture is a log of one segment, and its content after each record.
type segmentFixture struct {
	files  map[string][]byte
	name   string
	ends   []int // offset after the end mark of each record
	states []raft.Stored
}

// newSegmentFixture makes a segment that has grown once. All its records but the last
// one are synced.
func newSegmentFixture(t *testing.T) segmentFixture {
	r := newRig(t, 1<<20)
	r.open()
	var s segmentFixture
	recordState := func() {
		s.files = r.files()
		s.name = segments(s.files)[0]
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
		t.Fatalf("the segment has %d bytes", n)
	}
	return s
}

// aligned returns where the next record begins after an offset.
func aligned(offset int) int { return (offset + 31) &^ 31 }

// open opens the log with another content of the segment, and appends to it.
func (s segmentFixture) open(t *testing.T, content []byte) (raft.Stored, []wal.Repair, error) {
	t.Helper()
	files := map[string][]byte{s.name: content}
	w, stored, err := reopen(t, files)
	if err != nil {
		return stored, nil, err
	}
	r := &rig{t: t, disk: diskOf(t, files), size: 1 << 20}
	r.model.recoverable = []raft.Stored{stored}
	r.open()
	r.checkAppendable()
	return stored, w.Repairs(), nil
}

// The last segment may be cut anywhere: Open returns every record that is still
// complete, and reports the cut. Only the head must be complete, because a
// segment gets its name after that.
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
			t.Fatalf("cut to %d bytes: got %s, %v; want %s", n, describe(got), err, describe(s.states[lastComplete]))
		}
		// A file that ends where a record filled it looks as before its growth.
		want := 1
		if n == 4096 && aligned(s.ends[lastComplete]) == n {
			want = 0
		}
		if len(repairs) != want || want == 1 && repairs[0].File != s.name {
			t.Fatalf("cut to %d bytes: repairs %v", n, repairs)
		}
	}
}

// Open cuts off and reports garbage after the last record, anywhere in the file
// and after its end. No record is lost.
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
		for _, offset := range []int{end, aligned(end), aligned(end) + 1, aligned(end) + 64, 8191, 8192} {
			for _, n := range []int{1, 31, 32, 37, 64, 100, len(pattern)} {
				garbage := pattern[:n]
				atEnd := slices.Concat(original[:offset], garbage) // the file ends with it
				within := slices.Clone(original)
				copy(within[offset:], garbage)
				for placement, content := range map[string][]byte{"at the end of the file": atEnd, "within the file": within} {
					if bytes.Equal(content, original) {
						continue // nothing of it fits there
					}
					got, repairs, err := s.open(t, content)
					if err != nil || !sameState(got, last) || len(repairs) != 1 {
						t.Errorf("%d bytes of garbage (%.4x…) at %d (of %d), %s: got %s, %v, repairs %v", n, garbage, offset, end, placement, describe(got), err, repairs)
					}
				}
			}
		}
	}
}

// The padding between records must be zero. Anything else is damage, in the
// last segment and in a sealed one, although no record has changed.
func TestChangedPaddingBetweenRecordsIsReported(t *testing.T) {
	s := newSegmentFixture(t)
	sealed := populatedLog(t)
	files := sealed.files()
	first := segments(files)[0]
	records := 0
	for _, c := range []struct {
		name  string
		files map[string][]byte
		end   int // of what counts
	}{
		{s.name, s.files, s.ends[len(s.ends)-2]}, // all but the last record's
		{first, files, aligned(usedLen(files[first])) - sealSize},
	} {
		data := c.files[c.name]
		for _, from := range recordEnds(data) {
			if from >= c.end {
				break
			}
			records++
			for offset := from; offset < aligned(from); offset++ {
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
		t.Errorf("only %d records", records)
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
		at = aligned(at + 32 + n)
	}
	return out
}

// Open notices anything that overwrites a part of the log that was durable when
// the newest record was written: zeros, garbage, or bytes from elsewhere in the
// log.
func TestOverwrittenPartsAreReported(t *testing.T) {
	s := newSegmentFixture(t)
	original := s.files[s.name]
	newest := aligned(s.ends[len(s.ends)-2])
	rng := rand.New(rand.NewPCG(2, 2))
	for range 2000 {
		n := 1 + rng.IntN(1<<rng.IntN(10))
		offset := rng.IntN(newest - n)
		if rng.IntN(2) == 0 { // where records begin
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
			t.Fatalf("%d bytes at %d are different: got %s", n, offset, describe(got))
		}
		checkCorrupt(t, err, s.name, int64(offset+n-1))
	}
}

// A header with a wrong checksum is a damaged record, and not garbage, if its
// offset or its prev crc is still right.
func TestCorruptHeaderIsNotMistakenForGarbage(t *testing.T) {
	s := newSegmentFixture(t)
	newest, durable := aligned(s.ends[len(s.ends)-2]), aligned(s.ends[len(s.ends)-3])
	for _, c := range []struct {
		name        string
		offset      int
		changed     [][2]int // parts of the header
		wantCorrupt bool
	}{
		{"only the offset fits", newest, [][2]int{{0, 8}, {12, 32}}, true},
		{"only the prev crc fits", newest, [][2]int{{0, 16}, {20, 32}}, true},
		{"neither fits", newest, [][2]int{{8, 12}, {16, 20}}, false},
		{"none of it fits", newest, [][2]int{{0, 32}}, false},
		{"none fits, but a later record says that it was durable", durable, [][2]int{{0, 32}}, true},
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

// A crash may come at any moment of a repair. The next start repeats or
// continues the repair, and finds the same records.
func TestAnInterruptedRepairIsRepeated(t *testing.T) {
	testdepth.SkipIfShort(t, "it recovers from every crash state")
	s := newSegmentFixture(t)
	original := s.files[s.name]
	end, last := s.ends[len(s.ends)-1], s.states[len(s.states)-1]
	for name, content := range map[string][]byte{
		"zeros are cut off":          original[:8000],
		"padding is cut off":         original[:end+1],
		"all padding is cut off":     original[:end],
		"garbage in the padding":     slices.Concat(original[:end], []byte("G"), make([]byte, 8192-end-1)),
		"garbage from there on":      slices.Concat(original[:end], bytes.Repeat([]byte("G"), 600)),
		"garbage behind the padding": slices.Concat(original[:aligned(end)], bytes.Repeat([]byte("G"), 600)),
	} {
		d := diskOf(t, map[string][]byte{s.name: content})
		states := 0
		d.Fault = func(disk.Op) disk.Fault {
			for crashed := range d.CrashStates() {
				states++
				r := &rig{t: t, disk: crashed, size: 1 << 20}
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
