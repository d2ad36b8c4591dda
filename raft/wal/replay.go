package wal

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"praetor/raft"
)

// replay reads and validates a log without modifying the disk. It records the repairs
// that are needed, and WAL.repair performs them.
type replay struct {
	disk     Disk
	state    state
	entries  []raft.Entry // from state.first to state.last
	segments []segment    // oldest first
	repairs  []Repair
}

// segment is one file of the log.
type segment struct {
	name     string
	header   segmentHeader
	seed     checksum
	maxIndex raft.Index // highest entry index in the segment
}

// logEnd describes where the log ends in the last segment.
type logEnd struct {
	loc             location // location of the next record
	needsNewSegment bool     // the rest of the file is not part of the log
	maybeUnsynced   []byte   // trailing bytes that may exist only in the page cache
}

// corruptError returns a *CorruptError with a formatted reason.
func corruptError(file string, offset int64, format string, args ...any) error {
	return &CorruptError{File: file, Offset: offset, Reason: fmt.Sprintf(format, args...)}
}

// decodeError returns the error for data that could not be decoded: a *CorruptError,
// unless reason is ErrNewer.
func decodeError(file string, offset int64, reason error) error {
	if errors.Is(reason, ErrNewer) {
		return fmt.Errorf("%w (in %s at offset %d)", reason, file, offset)
	}
	return corruptError(file, offset, "%v", reason)
}

// readHeaders reads the headers of all segments, and checks that no segment is
// missing.
func (r *replay) readHeaders(names []string) error {
	for i, name := range names {
		b, err := readFile(r.disk, name, headerSize)
		if err != nil {
			return err
		}
		h, seed, err := decodeSegmentHeader(b)
		if err != nil {
			return decodeError(name, 0, err)
		}
		seq, _, _ := parseSegmentName(name)
		switch {
		case h.seq != seq:
			return corruptError(name, 0, "header has sequence number %d, but the file name has %d", h.seq, seq)
		case i > 0 && seq != r.segments[i-1].header.seq+1:
			return corruptError(name, 0, "preceding segment %d is missing", seq-1)
		}
		r.segments = append(r.segments, segment{name: name, header: h, seed: seed})
	}
	return nil
}

// readSegments reads the records of all segments, and returns the end of the
// log.
func (r *replay) readSegments() (logEnd, error) {
	var e logEnd
	for i := range r.segments {
		s := &r.segments[i]
		data, err := readFile(r.disk, s.name, maxSegmentSize+maxPayloadBytes+2*headerSize)
		if err != nil {
			return logEnd{}, err
		}
		if i+1 < len(r.segments) {
			err = r.readSealed(s, data, r.segments[i+1])
		} else {
			e, err = r.readLast(s, data)
		}
		if err != nil {
			return logEnd{}, err
		}
	}
	return e, nil
}

// readSealed reads a segment that has a successor. The successor was created after this
// segment was fully durable, so any invalid record is corruption.
func (r *replay) readSealed(s *segment, data []byte, next segment) error {
	if int64(len(data)) < next.header.prevEnd {
		return corruptError(s.name, int64(len(data)), "file is truncated: according to %s, it extends to offset %d",
			next.name, next.header.prevEnd)
	}
	loc := location{seed: s.seed, offset: headerSize}
	for loc.offset < next.header.prevEnd {
		res := parseRecord(data, loc.seed, loc.prev, loc.offset)
		switch res.verdict {
		case recordEmpty:
			return corruptError(s.name, loc.offset,
				"records are missing: according to %s, the segment extends to offset %d",
				next.name, next.header.prevEnd)
		case recordTorn, recordForeign, recordCorrupt:
			return corruptError(s.name, loc.offset, "%s", res.reason)
		}
		if res.record.hasDirtyPadding(data) {
			return paddingError(s, res.record)
		}
		if err := r.apply(s, res.record); err != nil {
			return err
		}
		loc = res.record.nextLocation()
	}
	if loc.offset != next.header.prevEnd || loc.prev != next.header.prevCRC {
		return corruptError(next.name, 0, "segment does not follow %s, which ends at offset %d", s.name, loc.offset)
	}
	return nil
}

// readLast reads the last segment. Its final record may be followed by torn writes or
// garbage, which checkTail classifies.
func (r *replay) readLast(s *segment, data []byte) (logEnd, error) {
	last := record{loc: location{seed: s.seed}, end: headerSize, next: headerSize} // the segment's header
	for {
		loc := last.nextLocation()
		res := parseRecord(data, loc.seed, loc.prev, loc.offset)
		if res.verdict != recordValid {
			return r.checkTail(s, data, last, res)
		}
		if last.hasDirtyPadding(data) {
			return logEnd{}, paddingError(s, last)
		}
		if res.record.kind == kindSeal {
			return logEnd{}, corruptError(s.name, loc.offset, "the log continues in segment %d, which is missing",
				s.header.seq+1)
		}
		if err := r.apply(s, res.record); err != nil {
			return logEnd{}, err
		}
		last = res.record
	}
}

// paddingError returns the error for a record whose padding is not zero.
func paddingError(s *segment, rec record) error {
	return corruptError(s.name, rec.loc.offset, "bytes between this record and the next, at offset %d, are not zero",
		rec.next)
}

// nextLocation returns the location after rec. Data that was durable when rec was
// written is still durable.
func (rec record) nextLocation() location {
	return location{seed: rec.loc.seed, prev: rec.crc, offset: rec.next, durable: rec.loc.durable}
}

// checkTail classifies the bytes after the final record of the last segment as the end
// of the log, data to discard, or corruption. See the package comment for the rules.
func (r *replay) checkTail(s *segment, data []byte, last record, res parseResult) (logEnd, error) {
	loc := last.nextLocation()
	if res.verdict == recordCorrupt {
		return logEnd{}, corruptError(s.name, loc.offset, "%s", res.reason)
	}
	if loc.offset == headerSize {
		return logEnd{}, corruptError(s.name, loc.offset, "the first record of the segment is missing")
	}
	if proof, ok := findDurabilityProof(data, loc.seed, loc.offset); ok {
		return logEnd{}, corruptError(s.name, loc.offset,
			"record is missing, although the record at offset %d shows that it was durable", proof)
	}
	return r.endAfter(s, data, last, res), nil
}

// endAfter ends the log after the last record. If nonzero bytes follow, or the file is
// shorter than its preallocated size, the log continues in a new segment. The old
// segment must then be valid as a sealed segment, so the last record's padding is
// zeroed and rewritten as part of logEnd.maybeUnsynced.
func (r *replay) endAfter(s *segment, data []byte, last record, res parseResult) logEnd {
	loc, size, dirty := last.nextLocation(), int64(len(data)), last.hasDirtyPadding(data)
	if size < loc.offset {
		data = append(data, make([]byte, loc.offset-size)...)
	}
	clear(data[last.end:last.next])
	e := logEnd{loc: loc, maybeUnsynced: data[loc.durable:loc.offset]}
	switch wantSize := fileSizeFor(max(size, loc.offset), s.header.size); {
	case dirty:
		e.needsNewSegment = true
		r.noteRepair(s.name, last.end, "discarded garbage (directly after the last record)")
	case res.verdict == recordForeign:
		e.needsNewSegment = true
		discardsGarbage.Hit()
		r.noteRepair(s.name, loc.offset, "discarded garbage (%s)", res.reason)
	case !isZero(data[loc.offset:]):
		discardsTornTail.Hit()
		e.needsNewSegment = true
		reason := cmp.Or(res.reason, "only later writes reached the disk")
		r.noteRepair(s.name, loc.offset, "discarded a torn write (%s)", reason)
	case size < wantSize:
		e.needsNewSegment = true
		findsShortSegment.Hit()
		r.noteRepair(s.name, size, "file ends before the %d bytes that were preallocated; the log ends at offset %d",
			wantSize, loc.offset)
	}
	return e
}

// noteRepair records a repair to be reported by WAL.Repairs.
func (r *replay) noteRepair(file string, offset int64, format string, args ...any) {
	r.repairs = append(r.repairs, Repair{File: file, Offset: offset, What: fmt.Sprintf(format, args...)})
}

// apply applies a record to the replayed state.
func (r *replay) apply(s *segment, rec record) error {
	isFirst := rec.loc.offset == headerSize
	var err error
	switch {
	case isFirst != (rec.kind == kindBase):
		err = fmt.Errorf("record of kind %d does not belong here", rec.kind)
	case rec.kind == kindBase:
		err = r.applyBase(s, rec.payload)
	case rec.kind == kindWrite:
		err = r.applyWrite(s, rec.payload)
	case rec.kind == kindSeal:
		err = fmt.Errorf("segment is sealed before the end recorded in its successor")
	default:
		err = fmt.Errorf("%w: unknown record kind %d", ErrNewer, rec.kind)
	}
	if err != nil {
		return decodeError(s.name, rec.loc.offset, err)
	}
	return nil
}

func (r *replay) applyBase(s *segment, payload []byte) error {
	b, err := decodeBase(payload)
	switch {
	case err != nil:
		return err
	case s.name != segmentName(s.header.seq, b.next):
		return fmt.Errorf("segment begins at index %d, which does not match its file name", b.next)
	case s == &r.segments[0]:
		r.state = stateAfter(b)
	case b != r.state.base():
		return fmt.Errorf("segment begins with %+v, but the previous segment ends with %+v", b, r.state.base())
	}
	return nil
}

func (r *replay) applyWrite(s *segment, payload []byte) error {
	c, err := decodeChange(payload)
	if err != nil {
		return err
	}
	next, err := r.state.next(c)
	if err != nil {
		return err
	}
	if c.snap != nil && !c.snap.keepEntries {
		r.entries = nil
	}
	if len(c.entries) > 0 {
		r.entries = append(r.entries[:c.entries[0].Index-next.first], c.entries...)
		s.maxIndex = max(s.maxIndex, next.last)
	}
	r.state = next
	return nil
}

// chooseSnapshot returns the log's current snapshot. If that snapshot is corrupt, it
// falls back to the previous one, provided that the log has all the entries after it.
func (r *replay) chooseSnapshot(available []position) (raft.SnapshotMeta, error) {
	snap, first := r.state.snap, r.state.first
	if first > snap.Index+1 {
		return raft.SnapshotMeta{}, corruptError(r.segments[0].name, 0,
			"log begins at index %d, but the snapshot ends at %d", first, snap.Index)
	}
	if snap == (position{}) {
		return raft.SnapshotMeta{}, nil
	}
	if !slices.Contains(available, snap) {
		return raft.SnapshotMeta{}, corruptError(snapshotName(snap), 0, "the log's snapshot is missing")
	}
	meta, err := verifySnapshot(r.disk, snap)
	if i := slices.Index(available, snap) - 1; err != nil && i >= 0 && available[i].Index+1 >= first {
		older, olderErr := verifySnapshot(r.disk, available[i])
		if olderErr == nil {
			usesOlderSnapshot.Hit()
			r.noteRepair(snapshotName(snap), 0, "fell back to the snapshot up to %d and the entries after it (%v)",
				available[i].Index, err)
			return older, nil
		}
	}
	return meta, err
}

// readAll reads all segments, and returns the end of the log and its snapshot.
func (r *replay) readAll(l listing) (e logEnd, meta raft.SnapshotMeta, err error) {
	if err = r.readHeaders(l.segments); err == nil {
		e, err = r.readSegments()
	}
	if err == nil {
		meta, err = r.chooseSnapshot(l.snapshots)
	}
	return e, meta, err
}
