package wal

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"praetor/raft"
)

func TestChangeRoundTrip(t *testing.T) {
	for _, c := range []change{
		{},
		{hard: &raft.HardState{Cluster: 1, Term: 1 << 63, Vote: "n1"}},
		{snap: &snapshotChange{snap: position{7, 2}, keepEntries: true}},
		{entries: []raft.Entry{{Index: 5, Term: 1, Kind: raft.EntryNoop}, {Index: 6, Term: 2, Kind: raft.EntryConfig, Data: []byte("x")}}},
		{hard: &raft.HardState{}, snap: &snapshotChange{}, entries: []raft.Entry{{Index: 1}}},
	} {
		got, err := decodeChange(c.append(nil))
		if err != nil || !reflect.DeepEqual(got, c) {
			t.Errorf("got %+v, %v; want %+v", got, err, c)
		}
	}
}

// A configuration that raft accepts but a snapshot cannot hold would prevent log
// compaction.
func TestSnapshotHoldsEveryValidPeer(t *testing.T) {
	for n := 1; n <= 1024; n++ {
		long := string(make([]byte, n))
		for _, p := range []raft.Peer{{ID: raft.NodeID(long), Addr: "a"}, {ID: "n1", Addr: long}} {
			meta := raft.SnapshotMeta{Index: 1, Term: 1, Config: raft.Configuration{Voters: []raft.Peer{p}}}
			_, _, writeErr := appendSnapshotHeader(nil, meta)
			_, readErr := decodeMeta(appendMeta(nil, meta))
			if valid := meta.Config.Validate() == nil; valid != (writeErr == nil) || valid != (readErr == nil) {
				t.Fatalf("%d-byte ID, %d-byte address: valid = %v, but write = %v and read = %v",
					len(p.ID), len(p.Addr), valid, writeErr, readErr)
			}
		}
	}
}

// tornOracle is a slow reference implementation of isTorn. It reports whether payload
// could result from writing only some sectors of a record over zeros, with one sector
// possibly written in part. All that is known about the intended payload is its end
// mark.
func tornOracle(payload []byte, start int64) bool {
	missing := func(from, to int) bool { return len(bytes.Trim(payload[from:to], "\x00")) == 0 }
	if payload[len(payload)-1] == 0 {
		return true
	}
	for i := 0; i < len(payload); {
		next := min(i+int(sectorSize-(start+int64(i))%sectorSize), len(payload))
		ownSector := (start+int64(i))/sectorSize != (start-1)/sectorSize
		if ownSector && missing(i, next) {
			return true
		}
		i = next
	}
	return false
}

func TestIsTornMatchesReference(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	torn := 0
	for range 5000 {
		start := int64(recordAlign * (1 + rng.IntN(40)))
		payload := bytes.Repeat([]byte{1}, 1+rng.IntN(2000))
		for range rng.IntN(3) {
			from := rng.IntN(len(payload))
			clear(payload[from:min(from+rng.IntN(1200), len(payload))])
		}
		want := tornOracle(payload, start)
		if got := isTorn(payload, start); got != want {
			t.Fatalf("isTorn(%d bytes at %d) = %v, want %v", len(payload), start, got, want)
		}
		if want {
			torn++
		}
	}
	if torn < 500 || torn > 4500 {
		t.Errorf("%d of 5000 payloads were torn, want between 500 and 4500 for useful coverage", torn)
	}
}

// A prefix of a record is classified as torn, never as corrupt or valid.
func TestRecordPrefixIsTorn(t *testing.T) {
	c := change{entries: []raft.Entry{{Index: 1, Term: 1, Data: bytes.Repeat([]byte("data"), 300)}}}
	b, _ := finishRecord(c.append(append([]byte(nil), blankHeader[:]...)), kindWrite, location{seed: 1, prev: 2, offset: 96})
	segment := make([]byte, 4096)
	size := len(bytes.TrimRight(b, "\x00"))
	for n := 1; n < size; n++ {
		clear(segment)
		copy(segment[96:], b[:n])
		want := recordTorn
		if isZero(b[:n]) {
			want = recordEmpty
		}
		if res := parseRecord(segment, 1, 2, 96); res.verdict != want {
			t.Fatalf("%d of %d bytes: verdict %d (%s)", n, size, res.verdict, res.reason)
		}
	}
	copy(segment[96:], b)
	if res := parseRecord(segment, 1, 2, 96); res.verdict != recordValid || res.record.next != 96+int64(len(b)) {
		t.Errorf("complete record: verdict %d (%s)", res.verdict, res.reason)
	}
}

func TestMisplacedRecordIsCorrupt(t *testing.T) {
	b, _ := finishRecord(change{}.append(append([]byte(nil), blankHeader[:]...)), kindWrite, location{seed: 1, prev: 2, offset: 96})
	segment := make([]byte, 512)
	copy(segment[96:], b)
	copy(segment[256:], b)
	for _, c := range []struct {
		name       string
		seed, prev checksum
		offset     int64
	}{
		{"another offset", 1, 2, 256},
		{"another segment", 9, 2, 96},
		{"after another record", 1, 9, 96},
	} {
		if res := parseRecord(segment, c.seed, c.prev, c.offset); res.verdict != recordCorrupt {
			t.Errorf("%s: verdict = %d, want recordCorrupt", c.name, res.verdict)
		}
	}
}

func TestOversizedWriteChangesNothing(t *testing.T) {
	d, err := OSDisk(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	w, _, err := Open(d, Options{SegmentSize: 4096})
	if err != nil {
		t.Fatal(err)
	}
	before := w.state
	huge := make([]byte, maxPayloadBytes/2)
	if err := w.Append(raft.Write{Entries: []raft.Entry{{Index: 1, Data: huge}, {Index: 2, Data: huge}}}); err == nil || w.err != nil {
		t.Errorf("Append() = %v, w.err = %v; want an error that leaves the WAL usable", err, w.err)
	}
	if w.state != before {
		t.Errorf("state = %+v, want %+v", w.state, before)
	}
	if err := w.Append(raft.Write{Entries: []raft.Entry{{Index: 1}}}); err != nil {
		t.Error(err)
	}
}

func TestChangeMaxSizeIsUpperBound(t *testing.T) {
	largest := raft.Entry{Index: math.MaxUint64 - 1, Term: math.MaxUint64, Kind: 255, Data: make([]byte, 1<<14)}
	c := change{
		hard:    &raft.HardState{Cluster: math.MaxUint64, Term: math.MaxUint64, Vote: raft.NodeID(make([]byte, maxIDBytes))},
		snap:    &snapshotChange{snap: position{math.MaxUint64, math.MaxUint64}},
		entries: []raft.Entry{largest, largest},
	}
	if n := len(c.append(nil)); n > c.maxSize() {
		t.Errorf("encoded size = %d, want at most %d", n, c.maxSize())
	}
}

func FuzzRecord(f *testing.F) {
	c := change{hard: &raft.HardState{Vote: "n1"}, snap: &snapshotChange{}, entries: []raft.Entry{{Index: 1, Data: []byte("x")}}}
	f.Add(c.append(nil))
	f.Add(base{next: 1}.append(nil))
	f.Add(appendMeta(nil, raft.SnapshotMeta{Index: 1, Config: raft.Configuration{Voters: []raft.Peer{{ID: "a", Addr: "b"}}}}))
	rec, _ := finishRecord(c.append(append([]byte(nil), blankHeader[:]...)), kindWrite, location{})
	f.Add(rec)
	f.Fuzz(func(t *testing.T, b []byte) {
		if c, err := decodeChange(b); err == nil {
			decoded, err := decodeChange(c.append(nil))
			if err != nil || !reflect.DeepEqual(decoded, c) {
				t.Fatalf("round trip of %+v = %+v, %v", c, decoded, err)
			}
		}
		decodeBase(b)
		decodeMeta(b)
		decodeSegmentHeader(b)
		for _, seed := range []checksum{0, 1} {
			if r := parseRecord(b, seed, 0, 0); r.verdict == recordValid && r.record.next <= 0 {
				t.Fatalf("record ends at %d", r.record.next)
			}
			findDurabilityProof(b, seed, 0)
		}
	})
}

// fixChecksums recomputes the checksums of a segment's header and records so that
// fuzzed input gets past them.
func fixChecksums(b []byte) {
	if len(b) < headerSize {
		return
	}
	seed := updateChecksum(0, b[:28])
	binary.BigEndian.PutUint32(b[28:], uint32(seed))
	prev := checksum(0)
	for o := headerSize; o+headerSize < len(b); {
		h := b[o:]
		n := int(binary.BigEndian.Uint32(h))
		if n < 1 || n > len(h)-headerSize {
			return
		}
		binary.BigEndian.PutUint32(h[16:], uint32(prev))
		binary.BigEndian.PutUint32(h[20:], uint32(updateChecksum(0, h[headerSize:headerSize+n])))
		prev = updateChecksum(seed, h[:24])
		binary.BigEndian.PutUint32(h[24:], uint32(prev))
		o += headerSize + n + padding(n)
	}
}

// fixSnapshotChecksums recomputes the checksums of a snapshot's header and trailer.
func fixSnapshotChecksums(b []byte) {
	if len(b) < snapshotHeaderSize+checksumSize+snapshotTrailerSize {
		return
	}
	n := int(binary.BigEndian.Uint32(b[8:]))
	trailer := b[len(b)-snapshotTrailerSize:]
	if n < 0 || n > len(b)-snapshotHeaderSize-checksumSize-snapshotTrailerSize {
		return
	}
	seed := updateChecksum(0, b[:snapshotHeaderSize+n])
	binary.BigEndian.PutUint32(b[snapshotHeaderSize+n:], uint32(seed))
	binary.BigEndian.PutUint32(trailer[8:], uint32(updateChecksum(seed, trailer[:8])))
}

// writeZeros preallocates on file systems without fallocate.
func TestWriteZerosExtendsExactly(t *testing.T) {
	for _, n := range []int{0, 1, len(zeros), 2*len(zeros) + 1} {
		f, err := os.Create(filepath.Join(t.TempDir(), "f"))
		if err != nil {
			t.Fatal(err)
		}
		f.WriteString("abc")
		err = writeZeros(f, 3, int64(n))
		f.Close()
		if b, _ := os.ReadFile(f.Name()); err != nil || string(b) != "abc"+string(make([]byte, n)) {
			t.Errorf("%d zeros: the file has %d bytes, %v", n, len(b), err)
		}
	}
}
