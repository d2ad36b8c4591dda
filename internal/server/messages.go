package server

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"net/netip"

	"praetor/internal/lib/wire"
	"praetor/internal/state"
	"praetor/raft"
)

// PeerBody is what one server says to another over the server port. Exactly one
// of its fields is set.
type PeerBody struct {
	Raft    *raft.Message
	Forward *Forward
	Reply   *Reply
	Report  *Report
}

// PeerMessage is a message to another server. Addr is the last known address.
type PeerMessage struct {
	To   raft.NodeID
	Addr netip.AddrPort
	Body PeerBody
}

// The first byte of an encoded PeerBody.
const (
	peerRaft    = 1
	peerForward = 2
	peerReply   = 3
	peerReport  = 4
)

// MaxPeerMessage bounds an encoded PeerBody, in bytes.
const MaxPeerMessage = 8 << 20

// Each message begins with a checksum, because TCP's is weak: it has sixteen
// bits, and does not change when words are swapped (Stone and Partridge, "When
// the CRC and TCP Checksum Disagree", SIGCOMM 2000). A damaged message could
// become part of the log.
var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// errChecksum is the error for a message whose checksum is wrong.
var errChecksum = errors.New("server: message was damaged on its way")

// AppendPeer appends the encoded form of b. The sum is the CRC-32C of what
// follows it:
//
//	raft:    | sum u32 | 1 | raft message, as package raft writes it                    |
//	forward: | sum u32 | 2 | id uvarint | command                                       |
//	reply:   | sum u32 | 3 | id uvarint | code | index uvarint | ok | error str | data   |
//	report:  | sum u32 | 4 | cluster, term, last index, last term: uvarints | 3 flags   |
func AppendPeer(dst []byte, b PeerBody) []byte {
	start := len(dst)
	dst = appendBody(append(dst, 0, 0, 0, 0), b)
	binary.BigEndian.PutUint32(dst[start:], crc32.Checksum(dst[start+4:], castagnoli))
	return dst
}

func appendBody(dst []byte, b PeerBody) []byte {
	switch {
	case b.Raft != nil:
		return raft.AppendMessage(append(dst, peerRaft), *b.Raft)
	case b.Forward != nil:
		dst = wire.AppendUvarint(append(dst, peerForward), uint64(b.Forward.ID))
		return append(dst, b.Forward.Cmd...)
	case b.Reply != nil:
		r := b.Reply
		dst = wire.AppendUvarint(append(dst, peerReply), uint64(r.ID))
		dst = wire.AppendUvarint(append(dst, byte(r.Code)), r.Result.Index)
		dst = wire.AppendString(wire.AppendBool(dst, r.Result.OK), r.Result.Err)
		return wire.AppendBytes(dst, r.Result.Data)
	case b.Report != nil:
		return b.Report.append(append(dst, peerReport))
	}
	panic("server: encode a peer message without a body")
}

// DecodePeer is the inverse of AppendPeer. The result shares memory with b. The
// error wraps wire.ErrNewer if b is complete but has a kind that this server
// does not know. The caller skips such a message.
func DecodePeer(b []byte) (PeerBody, error) {
	if len(b) < 4 {
		return PeerBody{}, wire.ErrShort
	}
	sum, b := binary.BigEndian.Uint32(b), b[4:]
	if crc32.Checksum(b, castagnoli) != sum {
		return PeerBody{}, errChecksum
	}
	r := wire.NewReader(b)
	switch kind := r.Byte(); kind {
	case peerRaft:
		m, err := raft.DecodeMessage(b[1:])
		if err != nil {
			return PeerBody{}, err
		}
		return PeerBody{Raft: &m}, nil
	case peerForward:
		f := &Forward{ID: forwardID(r.Uvarint())}
		f.Cmd = r.Take(r.Len())
		return PeerBody{Forward: f}, r.Close()
	case peerReply:
		p := &Reply{ID: forwardID(r.Uvarint()), Code: replyCode(r.Byte())}
		p.Result = state.Result{Index: r.Uvarint(), OK: r.Bool(), Err: r.String(state.MaxErrText)}
		if data := r.Bytes(state.MaxResultData); len(data) > 0 {
			p.Result.Data = data
		}
		if p.Code >= codeEnd {
			r.Fail(fmt.Errorf("%w: code %d of a reply", wire.ErrNewer, p.Code))
		}
		return PeerBody{Reply: p}, r.Close()
	case peerReport:
		return PeerBody{Report: readReport(r)}, r.Close()
	default:
		r.Fail(fmt.Errorf("%w: message of kind %d", wire.ErrNewer, kind))
		return PeerBody{}, r.Err()
	}
}

// isOptional reports whether the receiver may be one that does not know the message.
func (b PeerBody) isOptional() bool {
	if b.Raft == nil {
		return b.Report != nil
	}
	_, isFork := b.Raft.Body.(raft.Fork)
	return isFork
}

// send addresses a message to another server.
func (s *Server) send(to raft.NodeID, b PeerBody) {
	if b.isOptional() && s.isOlder(to, state.FirstLevel+1) {
		return // the first release closes the connection on an unknown message
	}
	s.out.Peers = append(s.out.Peers, PeerMessage{To: to, Addr: s.addrOf(to), Body: b})
}
