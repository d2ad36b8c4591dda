package swim

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"net/netip"

	"praetor/internal/lib/wire"
	"praetor/swim/coordinate"
)

// sectionKind identifies the contents of a message section. Receivers skip unknown
// kinds, so newer versions can add kinds.
type sectionKind uint8

const (
	kindPing    sectionKind = 1
	kindAck     sectionKind = 2
	kindNack    sectionKind = 3
	kindPingReq sectionKind = 4

	kindAlive   sectionKind = 16
	kindSuspect sectionKind = 17
	kindDead    sectionKind = 18
	kindLeft    sectionKind = 19
	kindPruned  sectionKind = 20

	kindEvent sectionKind = 24

	kindJoin      sectionKind = 32
	kindMembers   sectionKind = 33
	kindRejection sectionKind = 34
	kindClock     sectionKind = 35
)

// Errors that cause a message to be dropped before its sections are decoded.
var (
	errVersion  = errors.New("unsupported message version")
	errLabel    = errors.New("message has another pool's label")
	errChecksum = errors.New("message checksum mismatch")
)

// fixedHeaderSize is the size of a message header, excluding the label.
const fixedHeaderSize = 1 + 4

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// appendHeader appends a message header with the given pool label. It uses the oldest
// version that this member supports, so that every member can decode the message. The
// checksum is left zero for setChecksum to fill in.
func appendHeader(dst []byte, label string) []byte {
	dst = append(dst, MinProtocol, 0, 0, 0, 0)
	return wire.AppendString(dst, label)
}

// setChecksum fills in the checksum of the message that starts at b[0].
func setChecksum(b []byte) []byte {
	binary.BigEndian.PutUint32(b[1:], checksum(b))
	return b
}

// checksum computes a message's checksum over all bytes except the checksum field. It
// includes the version, because corruption can turn one valid version into another.
func checksum(b []byte) uint32 {
	return crc32.Update(crc32.Checksum(b[:1], castagnoli), castagnoli, b[fixedHeaderSize:])
}

// openMessage checks the header of a message and returns a reader for its
// sections.
func openMessage(b []byte, label string) (*wire.Reader, error) {
	r := wire.NewReader(b)
	if version := r.Byte(); r.Err() == nil && (version < MinProtocol || version > ProtocolVersion) {
		return nil, fmt.Errorf("%w: %d, this member supports %d to %d",
			errVersion, version, MinProtocol, ProtocolVersion)
	}
	sum := r.Next(4)
	if r.Err() != nil {
		return nil, r.Err()
	}
	if binary.BigEndian.Uint32(sum) != checksum(b) {
		return nil, errChecksum
	}
	if got := r.Bytes(MaxLabel); r.Err() == nil && string(got) != label {
		return nil, fmt.Errorf("%w: %q", errLabel, got)
	}
	return r, r.Err()
}

// appendSection appends one section.
func appendSection(dst []byte, kind sectionKind, body []byte) []byte {
	return wire.AppendBytes(append(dst, byte(kind)), body)
}

// A section is one decoded part of a message. Its byte slices alias the message.
type section struct {
	kind    sectionKind
	probe   probeBody // ping, ack, nack, ping-req
	claim   claim     // alive, suspect, dead, left, pruned
	node    claim     // join, rejection: only Name, ID and Addr
	records []record  // members
	event   *UserEvent
	clock   LamportTime
}

// decodeSections decodes the sections in r, appends them to dst, and returns the
// extended slice. It skips sections of unknown kinds and returns their number in
// unknown. If it returns an error, the whole message is invalid and none of its
// sections may be used.
func decodeSections(dst []section, r *wire.Reader) (sections []section, unknown int, err error) {
	for r.Len() > 0 && r.Err() == nil {
		kind := sectionKind(r.Byte())
		body := wire.NewReader(r.Bytes(MaxStream))
		if r.Err() != nil {
			break
		}
		s := section{kind: kind}
		switch kind {
		case kindPing, kindAck, kindNack, kindPingReq:
			s.probe = decodeProbe(kind, body)
		case kindAlive:
			s.claim = decodeAlive(body)
		case kindSuspect, kindDead, kindLeft, kindPruned:
			s.claim = decodeAccusation(kind, body)
		case kindEvent:
			s.event = new(decodeEvent(body))
		case kindClock:
			s.clock = decodeLamport(body)
		case kindJoin, kindRejection:
			s.node = decodeNode(body)
		case kindMembers:
			s.records = decodeRecords(body)
		default:
			unknown++
			continue
		}
		if err := body.Close(); err != nil {
			return dst, unknown, fmt.Errorf("section of kind %d: %w", kind, err)
		}
		dst = append(dst, s)
	}
	return dst, unknown, r.Err()
}

// A sequence number matches an ack to its ping. The first number is random, so that an
// ack meant for an earlier process at this address matches no ping.
type sequence uint32

// probeBody is the body of a ping, an ack, a nack or a ping-req.
type probeBody struct {
	seq        sequence
	target     []byte         // ping, ping-req: the target's name
	addr       netip.AddrPort // ping-req: the target's address
	wantNack   bool           // ping-req: send a nack if the target does not ack
	coordinate []byte         // ack: the sender's encoded coordinate, if any
}

func appendPing(dst []byte, seq sequence, target string) []byte {
	body := wire.AppendString(wire.AppendUvarint(nil, uint64(seq)), target)
	return appendSection(dst, kindPing, body)
}

// appendAck appends an ack or a nack. coord is the sender's encoded coordinate and may
// be nil.
func appendAck(dst []byte, kind sectionKind, seq sequence, coord []byte) []byte {
	return appendSection(dst, kind, append(wire.AppendUvarint(nil, uint64(seq)), coord...))
}

func appendPingReq(dst []byte, seq sequence, m *member, wantNack bool) []byte {
	body := wire.AppendString(wire.AppendUvarint(nil, uint64(seq)), m.Name)
	body = wire.AppendBool(appendAddr(body, m.Addr), wantNack)
	return appendSection(dst, kindPingReq, body)
}

func decodeProbe(kind sectionKind, r *wire.Reader) probeBody {
	b := probeBody{seq: sequence(decodeNumber(r, "sequence number", 1<<32-1))}
	if kind == kindPing || kind == kindPingReq {
		b.target = decodeName(r)
	}
	if kind == kindPingReq {
		b.addr = decodeAddr(r)
		b.wantNack = r.Bool()
	}
	if kind == kindAck {
		// Not decoded here: an ack counts even if its coordinate is invalid.
		b.coordinate = r.Next(min(r.Len(), coordinate.Size))
	}
	return b
}

// appendAddr appends an address: the length of the IP, its bytes, the port.
func appendAddr(dst []byte, a netip.AddrPort) []byte {
	ip := a.Addr().Unmap()
	dst = append(dst, byte(ip.BitLen()/8))
	if ip.Is4() {
		b := ip.As4()
		dst = append(dst, b[:]...)
	} else {
		b := ip.As16()
		dst = append(dst, b[:]...)
	}
	return binary.BigEndian.AppendUint16(dst, a.Port())
}

func decodeAddr(r *wire.Reader) netip.AddrPort {
	n := int(r.Byte())
	if n != 4 && n != 16 {
		r.Fail(fmt.Errorf("%w: %d-byte IP address", wire.ErrValue, n))
	}
	ip, ok := netip.AddrFromSlice(r.Next(n))
	port := r.Next(2)
	if r.Err() != nil {
		return netip.AddrPort{}
	}
	if !ok || ip.Is4In6() || ip.IsUnspecified() || port[0]|port[1] == 0 {
		r.Fail(fmt.Errorf("%w: unreachable address", wire.ErrValue))
	}
	return netip.AddrPortFrom(ip, binary.BigEndian.Uint16(port))
}

// decodeNumber reads a number of at most limit. what names it in the error.
func decodeNumber(r *wire.Reader, what string, limit uint64) uint64 {
	n := r.Uvarint()
	if n > limit {
		r.Fail(fmt.Errorf("%w: %s %d", wire.ErrValue, what, n))
	}
	return n
}

// decodeName reads a member's name, which is never empty.
func decodeName(r *wire.Reader) []byte {
	name := r.Bytes(MaxName)
	if len(name) == 0 {
		r.Fail(fmt.Errorf("%w: empty name", wire.ErrValue))
	}
	return name
}
