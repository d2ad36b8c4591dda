package wal

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
)

// The sizes and limits of records, in bytes.
const (
	sector     = 512       // a disk writes a sector as a whole or not at all
	headerSize = 32        // of a record and of a segment
	align      = 32        // records begin at multiples of it, so that no header crosses a sector
	maxPayload = 256 << 20 // including the end mark
	endMark    = 0xA5      // last byte of a header and of a payload; zero would mean "not written"
)

// checksum is a CRC-32C (Castagnoli).
type checksum uint32

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// updateChecksum continues the checksum seed over b.
func updateChecksum(seed checksum, b []byte) checksum {
	return checksum(crc32.Update(uint32(seed), castagnoli, b))
}

// kind says what a record's payload is.
type kind uint8

const (
	kindBase  kind = 1 + iota // a base; always and only the first record of a segment
	kindWrite                 // a change
	kindSeal                  // no payload: the log continues in the next segment
)

// location says where a record is in the log.
type location struct {
	seed    checksum // of the segment
	prev    checksum // of the record before it
	offset  int64    // in the segment
	durable int64    // the segment had been synced up to here when the record was written
}

// blankHeader is the empty header to which a payload is appended.
var blankHeader [headerSize]byte

// finishRecord makes a record of b, which is a blank header and a payload: it
// adds the end mark and the padding, and fills in the header. It returns the
// record and its checksum.
func finishRecord(b []byte, k kind, loc location) ([]byte, checksum) {
	b = append(b, endMark)
	length := len(b) - headerSize
	b = append(b, blankHeader[:padding(len(b))]...)
	h := b[:headerSize]
	binary.BigEndian.PutUint32(h[0:], uint32(length))
	binary.BigEndian.PutUint32(h[4:], uint32(k))
	binary.BigEndian.PutUint32(h[8:], uint32(loc.offset))
	binary.BigEndian.PutUint32(h[12:], uint32(loc.durable))
	binary.BigEndian.PutUint32(h[16:], uint32(loc.prev))
	binary.BigEndian.PutUint32(h[20:], uint32(updateChecksum(0, b[headerSize:headerSize+length])))
	crc := updateChecksum(loc.seed, h[:24])
	binary.BigEndian.PutUint32(h[24:], uint32(crc))
	copy(h[28:], "rec")
	h[31] = endMark
	return b, crc
}

// recordSize returns the size of a record with a payload of n bytes.
func recordSize(n int) int64 {
	n += headerSize + 1 // the end mark
	return int64(n + padding(n))
}

// padding returns the number of bytes from n to the next multiple of align.
func padding(n int) int { return -n & (align - 1) }

// verdict says what is at a place where a record may begin.
type verdict uint8

const (
	recordValid   verdict = iota // a valid record
	recordEmpty                  // zeros: nothing was written
	recordTorn                   // an unfinished write, as a crash can leave it
	recordForeign                // something that this log has never written there
	recordCorrupt                // a record that was complete and has changed
)

// record is a record that was read.
type record struct {
	kind    kind
	loc     location
	crc     checksum
	payload []byte // without the end mark; shares memory with the segment
	end     int64  // offset after the end mark, where the padding begins
	next    int64  // offset after the padding
}

// hasDirtyPadding reports whether the record's padding, as far as the file has it, is not
// zero.
func (rec record) hasDirtyPadding(seg []byte) bool {
	n := int64(len(seg))
	return !isZero(seg[min(rec.end, n):min(rec.next, n)])
}

// parseResult is a verdict with its reason, and the record if the verdict is whole.
type parseResult struct {
	verdict
	reason string
	record record
}

// header is a record's header, decoded.
type header struct {
	length                int64
	kind                  uint32
	offset, durable       int64
	prev, payloadCRC, crc checksum
}

// parseHeader reads and judges the header at the offset. prev is the checksum
// of the previous record. Bytes after the end of seg count as zeros, because
// they were never written.
func parseHeader(seg []byte, seed, prev checksum, offset int64) (header, parseResult) {
	var b [headerSize]byte
	copy(b[:], seg[min(offset, int64(len(seg))):])
	switch {
	case b == blankHeader:
		return header{}, parseResult{verdict: recordEmpty}
	case b[31] == 0: // a torn write lacks the end mark
		return header{}, parseResult{verdict: recordTorn, reason: "header of a record is not finished"}
	}
	field := func(i int) uint32 { return binary.BigEndian.Uint32(b[i:]) }
	h := header{
		length: int64(field(0)), kind: field(4),
		offset: int64(field(8)), durable: int64(field(12)),
		prev: checksum(field(16)), payloadCRC: checksum(field(20)), crc: checksum(field(24)),
	}
	valid := b[31] == endMark && string(b[28:31]) == "rec" && h.crc == updateChecksum(seed, b[:24])
	switch {
	case !valid && h.offset != offset && h.prev != prev:
		return header{}, parseResult{verdict: recordForeign, reason: "it never was a record of this log"}
	case !valid:
		return header{}, parseResult{verdict: recordCorrupt, reason: "checksum of a record's header is wrong"}
	case h.offset != offset:
		return header{}, parseResult{verdict: recordCorrupt, reason: "record belongs to another place"}
	case h.durable > offset:
		return header{}, parseResult{verdict: recordCorrupt, reason: "record says that more is durable than was written"}
	case h.length < 1 || h.length > maxPayload:
		return header{}, parseResult{verdict: recordCorrupt, reason: "length of a record is out of bounds"}
	}
	return h, parseResult{verdict: recordValid}
}

// parseRecord reads and judges the record at the offset. prev is the checksum
// of the previous record.
func parseRecord(seg []byte, seed, prev checksum, offset int64) parseResult {
	h, res := parseHeader(seg, seed, prev, offset)
	if res.verdict != recordValid {
		return res
	}
	start := offset + headerSize
	end := start + h.length
	payload := seg[min(start, int64(len(seg))):min(end, int64(len(seg)))]
	switch {
	case int64(len(payload)) < h.length:
		return parseResult{verdict: recordTorn, reason: "record is cut short by the end of the file"}
	case updateChecksum(0, payload) != h.payloadCRC && isTorn(payload, start):
		return parseResult{verdict: recordTorn, reason: "payload of a record is not finished"}
	case updateChecksum(0, payload) != h.payloadCRC:
		return parseResult{verdict: recordCorrupt, reason: "checksum of a record's payload is wrong"}
	case payload[h.length-1] != endMark:
		return parseResult{verdict: recordCorrupt, reason: "record lacks its end mark"}
	case h.prev != prev:
		return parseResult{verdict: recordCorrupt, reason: "record does not follow the one before it"}
	}
	return parseResult{verdict: recordValid, record: record{
		kind:    kind(min(h.kind, 255)),
		loc:     location{seed: seed, prev: prev, offset: offset, durable: h.durable},
		crc:     h.crc,
		payload: payload[:h.length-1],
		end:     end,
		next:    end + int64(padding(int(h.length))),
	}}
}

// isTorn reports whether an interrupted write to zeros can have left this
// payload, which begins at the offset start: its end or a whole sector of it is
// still zero. The sector that it shares with its header must be on the disk,
// because the header is.
func isTorn(payload []byte, start int64) bool {
	if payload[len(payload)-1] == 0 {
		return true
	}
	for i := (sector - start%sector) % sector; i < int64(len(payload)); i += sector {
		if isZero(payload[i:min(i+sector, int64(len(payload)))]) {
			return true
		}
	}
	return false
}

var zeros [4096]byte

// isZero reports whether all of b is zero.
func isZero(b []byte) bool {
	for len(b) > len(zeros) {
		if !bytes.Equal(b[:len(zeros)], zeros[:]) {
			return false
		}
		b = b[len(zeros):]
	}
	return bytes.Equal(b, zeros[:len(b)])
}

// findDurabilityProof searches the segment after the offset for a record that was
// written when the segment was already durable beyond the offset, and returns
// where that record is. Such a record proves that something was durable at the
// offset. Its header is enough, because the checksum binds the header to its
// place.
func findDurabilityProof(seg []byte, seed checksum, offset int64) (int64, bool) {
	for o := offset + align; o+headerSize <= int64(len(seg)); o += align {
		if seg[o+headerSize-1] != endMark {
			continue
		}
		if h, res := parseHeader(seg, seed, 0, o); res.verdict == recordValid && h.durable > offset {
			return o, true
		}
	}
	return 0, false
}
