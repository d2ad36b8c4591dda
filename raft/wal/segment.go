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
	maxSegmentSize  = 1 << 30 // keeps offsets within 32 bits, even after an oversized record
	initialFileSize = 1 << 10 // a new server's first records fill about half of this
)

// segmentHeader is the header of a segment file. It records where the previous segment
// ends. Any bytes after that point, such as a torn record discarded by a repair, are
// not part of the log.
type segmentHeader struct {
	seq     uint64   // 1, 2, 3, …
	size    int64    // file size limit; only a single oversized record may exceed it
	prevEnd int64    // end offset of the previous segment, or 0 if none
	prevCRC checksum // checksum of the previous segment's last record
}

// append appends the encoded header to dst and also returns its checksum, which seeds
// the record checksums and so ties each record to the segment.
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

// decodeSegmentHeader decodes a header and returns it with the seed for the segment's
// record checksums. The caller must add the file name to any error.
func decodeSegmentHeader(b []byte) (segmentHeader, checksum, error) {
	if len(b) < headerSize {
		return segmentHeader{}, 0, fmt.Errorf("segment of %d bytes is too short for a header", len(b))
	}
	field := func(i int) uint32 { return binary.BigEndian.Uint32(b[i:]) }
	crc := updateChecksum(0, b[:headerSize-4])
	switch {
	case string(b[:4]) != segmentMagic:
		return segmentHeader{}, 0, fmt.Errorf("not a log segment: magic number is %q, want %q", b[:4], segmentMagic)
	case checksum(field(28)) != crc:
		return segmentHeader{}, 0, fmt.Errorf("segment header checksum mismatch")
	case field(4) != formatVersion:
		return segmentHeader{}, 0, fmt.Errorf("%w: format version %d, this program reads version %d",
			ErrNewer, field(4), formatVersion)
	case field(16) > maxSegmentSize:
		return segmentHeader{}, 0, fmt.Errorf("segment size is out of range")
	}
	return segmentHeader{
		seq:     binary.BigEndian.Uint64(b[8:]),
		size:    int64(field(16)),
		prevEnd: int64(field(20)),
		prevCRC: checksum(field(24)),
	}, crc, nil
}

// segmentName returns a segment's file name. next is the index of the next entry at the
// time the segment was created; it is included for operators who inspect the directory.
func segmentName(seq uint64, next raft.Index) string {
	return fmt.Sprintf("log-%010d-%020d.wal", seq, next)
}

func parseSegmentName(name string) (seq uint64, next raft.Index, ok bool) {
	a, b, ok := parseNumberPair(name, "log-", ".wal")
	return a, raft.Index(b), ok && name == segmentName(a, raft.Index(b))
}

// parseNumberPair parses a name of the form prefix, number, "-", number, suffix.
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

// listing is the sorted contents of the directory. Files with unrecognized names are
// ignored.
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

// tail is the segment being written and the location of its next record.
type tail struct {
	file     File
	name     string
	seq      uint64
	size     int64 // see segmentHeader
	onlyBase bool  // contains only its base record
	loc      location
}

// fileSizeFor returns the file length of a segment whose last record ends at end. The
// length is initialFileSize, doubled until the record fits and capped at size unless
// the record itself needs more. At most about half of the file is therefore zeros, and
// its records determine its length.
func fileSizeFor(end, size int64) int64 {
	fileSize := int64(initialFileSize)
	for fileSize < end {
		fileSize *= 2
	}
	return max(end, min(fileSize, size))
}

// write writes a finished record at the tail's location, extending the file first if
// necessary. The next Sync makes both the record and the new size durable.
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

// createSegment durably creates a segment containing a header and a base record. It
// writes under a temporary name, so a segment with its final name always has both.
func createSegment(d Disk, h segmentHeader, b base) (tail, error) {
	name := segmentName(h.seq, b.next)
	temp := name + tempSuffix
	f, err := d.Create(temp)
	if err != nil {
		return tail{}, fmt.Errorf("wal: create a segment: %w", err)
	}
	buf, seed := h.append(nil)
	rec, crc := finishRecord(b.append(slices.Clone(blankHeader[:])), kindBase,
		location{seed: seed, offset: headerSize, durable: headerSize})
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
		return tail{}, fmt.Errorf("wal: create a segment: %w", err)
	}
	return tail{file: f, name: name, seq: h.seq, size: h.size, onlyBase: true,
		loc: location{seed: seed, prev: crc, offset: end, durable: end}}, nil
}

// runSteps runs the steps in order, stopping at the first error.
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
