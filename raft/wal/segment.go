package wal

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"praetor/raft"
)

const (
	segmentMagic    = "PRWL"
	snapshotMagic   = "PRSN"
	formatVersion   = 1
	tempSuffix      = ".tmp"
	maxSegmentSize  = 1 << 30 // so that all offsets fit into 32 bits, even after an oversized record
	initialFileSize = 1 << 10 // preallocated for a new segment; the first start of a server fills half of it
)

// segmentHeader is the start of a segment file. It says where the previous
// segment ends. What follows there, for example a torn record that a repair has
// cut off, is not part of the log.
type segmentHeader struct {
	seq     uint64   // 1, 2, 3, …
	size    int64    // limit for the size of the file; only a single large record may exceed it
	prevEnd int64    // where the previous segment ends; 0 if there was none
	prevCRC checksum // of the last record of the previous segment
}

// append appends the encoded header, and also returns its checksum. This is the
// seed for the checksums of the records, which binds them to the segment.
func (h segmentHeader) append(dst []byte) ([]byte, checksum) {
	n := len(dst)
	dst = append(dst, segmentMagic...)
	dst = binary.BigEndian.AppendUint32(dst, formatVersion)
	dst = binary.BigEndian.AppendUint64(dst, h.seq)
	dst = binary.BigEndian.AppendUint32(dst, uint32(h.size))
	dst = binary.BigEndian.AppendUint32(dst, uint32(h.prevEnd))
	dst = binary.BigEndian.AppendUint32(dst, uint32(h.prevCRC))
	crc := updateChecksum(0, dst[n:])
	return binary.BigEndian.AppendUint32(dst, uint32(crc)), crc
}

// decodeSegmentHeader reads a header and returns it with the seed for the
// segment's records. The caller must add the file's name to the error.
func decodeSegmentHeader(b []byte) (segmentHeader, checksum, error) {
	if len(b) < headerSize {
		return segmentHeader{}, 0, fmt.Errorf("segment of %d bytes has no room for its header", len(b))
	}
	field := func(i int) uint32 { return binary.BigEndian.Uint32(b[i:]) }
	crc := updateChecksum(0, b[:headerSize-4])
	switch {
	case string(b[:4]) != segmentMagic:
		return segmentHeader{}, 0, fmt.Errorf("not a segment of a log: it begins with %q, not %q", b[:4], segmentMagic)
	case checksum(field(28)) != crc:
		return segmentHeader{}, 0, fmt.Errorf("checksum of the segment's header is wrong")
	case field(4) != formatVersion:
		return segmentHeader{}, 0, fmt.Errorf("%w: format version %d, this program reads version %d", ErrNewer, field(4), formatVersion)
	case field(16) > maxSegmentSize:
		return segmentHeader{}, 0, fmt.Errorf("size of the segment is out of bounds")
	}
	return segmentHeader{
		seq:     binary.BigEndian.Uint64(b[8:]),
		size:    int64(field(16)),
		prevEnd: int64(field(20)),
		prevCRC: checksum(field(24)),
	}, crc, nil
}

// segmentName returns the name of a segment. next is the index of the next
// entry when the segment was created. It is in the name to help people who look
// at the directory.
func segmentName(seq uint64, next raft.Index) string {
	return fmt.Sprintf("log-%010d-%020d.wal", seq, next)
}

func parseSegmentName(name string) (seq uint64, next raft.Index, ok bool) {
	a, b, ok := parseNumberPair(name, "log-", ".wal")
	return a, raft.Index(b), ok && name == segmentName(a, raft.Index(b))
}

// parseNumberPair parses a name that consists of a prefix, a number, "-", a number
// and a suffix.
func parseNumberPair(name, prefix, suffix string) (a, b uint64, ok bool) {
	name, hasPrefix := strings.CutPrefix(name, prefix)
	name, hasSuffix := strings.CutSuffix(name, suffix)
	first, second, hasDash := strings.Cut(name, "-")
	a, errA := strconv.ParseUint(first, 10, 64)
	b, errB := strconv.ParseUint(second, 10, 64)
	return a, b, hasPrefix && hasSuffix && hasDash && errA == nil && errB == nil
}

// snapshotName returns the name of a snapshot's file.
func snapshotName(p position) string { return fmt.Sprintf("snap-%020d-%010d.snap", p.Index, p.Term) }

func parseSnapshotName(name string) (p position, ok bool) {
	a, b, ok := parseNumberPair(name, "snap-", ".snap")
	p = position{raft.Index(a), raft.Term(b)}
	return p, ok && name == snapshotName(p)
}

// listing is the content of the directory, sorted. The log ignores files with
// other names.
type listing struct {
	segments  []string   // oldest first
	snapshots []position // oldest first
	temps     []string   // left over from a crash
}

func listFiles(d Disk) (listing, error) {
	names, err := d.List()
	if err != nil {
		return listing{}, fmt.Errorf("wal: %w", err)
	}
	var l listing
	for _, n := range names {
		final, isTemp := strings.CutSuffix(n, tempSuffix)
		_, _, isSegment := parseSegmentName(final)
		p, isSnapshot := parseSnapshotName(final)
		switch {
		case isTemp && (isSegment || isSnapshot):
			l.temps = append(l.temps, n)
		case isSegment:
			l.segments = append(l.segments, n)
		case isSnapshot:
			l.snapshots = append(l.snapshots, p)
		}
	}
	slices.SortFunc(l.segments, func(a, b string) int {
		x, _, _ := parseSegmentName(a)
		y, _, _ := parseSegmentName(b)
		return cmp.Compare(x, y)
	})
	slices.SortFunc(l.snapshots, func(a, b position) int {
		return cmp.Or(cmp.Compare(a.Index, b.Index), cmp.Compare(a.Term, b.Term))
	})
	return l, nil
}

// tail is the segment to which the log is written, and the place of the next
// record.
type tail struct {
	file  File
	name  string
	seq   uint64
	size  int64 // see segmentHeader
	fresh bool  // has only its base record
	loc   location
}

// fileSizeFor returns the length of a segment's file whose last record ends at end:
// initialFileSize, doubled until the record fits, but not more than the segment's
// size, unless the record itself needs more. So at most about half of the file
// is zeros, and the records determine its length.
func fileSizeFor(end, size int64) int64 {
	fileSize := int64(initialFileSize)
	for fileSize < end {
		fileSize *= 2
	}
	return max(end, min(fileSize, size))
}

// write writes a finished record at the tail's place, and first makes the file
// longer if necessary. The next Sync makes both the record and the new size
// durable.
func (t *tail) write(rec []byte) error {
	fileSize := fileSizeFor(t.loc.offset+int64(len(rec)), t.size)
	if fileSize > fileSizeFor(t.loc.offset, t.size) {
		if err := t.file.Preallocate(fileSize); err != nil {
			return err
		}
	}
	_, err := t.file.WriteAt(rec, t.loc.offset)
	return err
}

// createSegment creates a segment with its header and its base record, and
// returns when it is durable. It first uses a temporary name, so that a segment
// with its final name always has both.
func createSegment(d Disk, h segmentHeader, b base) (tail, error) {
	name := segmentName(h.seq, b.next)
	temp := name + tempSuffix
	f, err := d.Create(temp)
	if err != nil {
		return tail{}, fmt.Errorf("wal: begin a segment: %w", err)
	}
	buf, seed := h.append(nil)
	rec, crc := finishRecord(b.append(slices.Clone(blankHeader[:])), kindBase, location{seed: seed, offset: headerSize, durable: headerSize})
	buf = append(buf, rec...)
	end := int64(len(buf))
	err = runSteps(
		func() error { return f.Preallocate(fileSizeFor(end, h.size)) },
		func() error { _, err := f.WriteAt(buf, 0); return err },
		f.Sync,
		func() error { return d.Rename(temp, name) },
		d.SyncDir,
	)
	if err != nil {
		f.Close()
		return tail{}, fmt.Errorf("wal: begin a segment: %w", err)
	}
	return tail{file: f, name: name, seq: h.seq, size: h.size, fresh: true,
		loc: location{seed: seed, prev: crc, offset: end, durable: end}}, nil
}

// runSteps runs the steps in order and returns the first error.
func runSteps(steps ...func() error) error {
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// readFile reads at most limit bytes of a file.
func readFile(d Disk, name string, limit int64) ([]byte, error) {
	f, err := d.Open(name)
	if err != nil {
		return nil, fmt.Errorf("wal: read a segment: %w", err)
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return nil, fmt.Errorf("wal: read a segment: %w", err)
	}
	b := make([]byte, min(size, limit))
	if n, err := f.ReadAt(b, 0); n < len(b) {
		if err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		return nil, fmt.Errorf("wal: read a segment: %w", err)
	}
	return b, nil
}
