package wal

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
)

// Record sizes and limits, in bytes.
const (
	sectorSize      = 512       // unit of atomic disk writes
	headerSize      = 32        // size of a record or segment header
	recordAlign     = 32        // record alignment; keeps headers from crossing a sector
	maxPayloadBytes = 256 << 20 // including the end mark
	endMark         = 0xA5      // last byte of a header or payload; zero means unwritten
)

// checksum is a CRC-32C (Castagnoli).
type checksum uint32

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// updateChecksum returns the result of adding b to the checksum seed.
func updateChecksum(seed checksum, b []byte) checksum {
	return checksum(crc32.Update(uint32(seed), castagnoli, b))
}

// kind identifies the type of a record's payload.
type kind uint8

const (
	kindBase  kind = 1 + iota // a base; the first record of every segment, and no other
	kindWrite                 // a change
	kindSeal                  // no payload: the log continues in the next segment
)

// location identifies where a record belongs in the log.
type location struct {
	seed    checksum // checksum of the segment header
	prev    checksum // checksum of the previous record
	offset  int64    // offset within the segment
	durable int64    // synced length of the segment when the record was written
}

// blankHeader is the empty header to which a payload is appended.
var blankHeader [headerSize]byte

// finishRecord turns b, a blank header followed by a payload, into a record by adding
// the end mark and padding and filling in the header. It returns the record and its
// checksum.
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

// padding returns the number of bytes from n to the next multiple of recordAlign.
func padding(n int) int { return -n & (recordAlign - 1) }

// verdict classifies the bytes at an offset where a record may start.
type verdict uint8

const (
	recordValid   verdict = iota // a valid record
	recordEmpty                  // zeros: nothing was written
	recordTorn                   // an incomplete write left by a crash
	recordForeign                // data that this log never wrote at this offset
	recordCorrupt                // a complete record that has since changed
)

// record is a parsed record.
type record struct {
	kind    kind
	loc     location
	crc     checksum
	payload []byte // without the end mark; shares memory with the segment
	end     int64  // offset after the end mark, where the padding begins
	next    int64  // offset after the padding
}

// hasDirtyPadding reports whether the part of the record's padding that lies within seg
// contains a nonzero byte.
func (rec record) hasDirtyPadding(seg []byte) bool {
	n := int64(len(seg))
	return !isZero(seg[min(rec.end, n):min(rec.next, n)])
}

// parseResult is a verdict, the reason for it, and the record if it is valid.
type parseResult struct {
	verdict
	reason string
	record record
}

// header is a decoded record header.
type header struct {
	length                int64
	kind                  uint32
	offset, durable       int64
	prev, payloadCRC, crc checksum
}

// parseHeader decodes and validates the header at offset. prev is the checksum of the
// previous record. Bytes past the end of seg were never written and are treated as
// zeros.
func parseHeader(seg []byte, seed, prev checksum, offset int64) (header, parseResult) {
	var b [headerSize]byte
	copy(b[:], seg[min(offset, int64(len(seg))):])
	switch {
	case b == blankHeader:
		return header{}, parseResult{verdict: recordEmpty}
	case b[31] == 0: // a torn write lacks the end mark
		return header{}, parseResult{verdict: recordTorn, reason: "record header is incomplete"}
	}
	field := func(i int) uint32 { return binary.BigEndian.Uint32(b[i:]) }
	h := header{
		length: int64(field(0)), kind: field(4),
		offset: int64(field(8)), durable: int64(field(12)),
		prev: checksum(field(16)), payloadCRC: checksum(field(20)), crc: checksum(field(24)),
	}
	checksumOK := b[31] == endMark && string(b[28:31]) == "rec" && h.crc == updateChecksum(seed, b[:24])
	switch {
	case !checksumOK && h.offset != offset && h.prev != prev:
		return header{}, parseResult{verdict: recordForeign, reason: "not a record of this log"}
	case !checksumOK:
		return header{}, parseResult{verdict: recordCorrupt, reason: "record header checksum mismatch"}
	case h.offset != offset:
		return header{}, parseResult{verdict: recordCorrupt, reason: "record belongs at a different offset"}
	case h.durable > offset:
		return header{}, parseResult{verdict: recordCorrupt, reason: "record's durable offset exceeds its own offset"}
	case h.length < 1 || h.length > maxPayloadBytes:
		return header{}, parseResult{verdict: recordCorrupt, reason: "record length is out of range"}
	}
	return h, parseResult{verdict: recordValid}
}

// parseRecord decodes and validates the record at offset. prev is the checksum of the
// previous record.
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
		return parseResult{verdict: recordTorn, reason: "record extends past the end of the file"}
	case updateChecksum(0, payload) != h.payloadCRC && isTorn(payload, start):
		return parseResult{verdict: recordTorn, reason: "record payload is incomplete"}
	case updateChecksum(0, payload) != h.payloadCRC:
		return parseResult{verdict: recordCorrupt, reason: "record payload checksum mismatch"}
	case payload[h.length-1] != endMark:
		return parseResult{verdict: recordCorrupt, reason: "record lacks its end mark"}
	case h.prev != prev:
		return parseResult{verdict: recordCorrupt, reason: "record does not follow the previous record"}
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

// isTorn reports whether the payload at offset start could be the result of an
// interrupted write over zeros, meaning that its last byte or an entire sector is still
// zero. The sector shared with the header is exempt, because the header did reach the
// disk.
func isTorn(payload []byte, start int64) bool {
	if payload[len(payload)-1] == 0 {
		return true
	}
	for i := (sectorSize - start%sectorSize) % sectorSize; i < int64(len(payload)); i += sectorSize {
		if isZero(payload[i:min(i+sectorSize, int64(len(payload)))]) {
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

// findDurabilityProof searches the segment after offset for a record that was written
// when the segment was already synced beyond offset, and returns that record's offset.
// Such a record proves that the data at offset was durable. A valid header is
// sufficient, because its checksum ties it to its location.
func findDurabilityProof(seg []byte, seed checksum, offset int64) (int64, bool) {
	for o := offset + recordAlign; o+headerSize <= int64(len(seg)); o += recordAlign {
		if seg[o+headerSize-1] != endMark {
			continue
		}
		// The previous record is unknown, so pass 0 as its checksum. A valid header is
		// accepted regardless.
		if h, res := parseHeader(seg, seed, 0, o); res.verdict == recordValid && h.durable > offset {
			return o, true
		}
	}
	return 0, false
}
