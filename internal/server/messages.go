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

// PeerBody is the payload of a message between servers on the server port. Exactly one
// of its fields is set.
type PeerBody struct {
	Raft    *raft.Message
	Forward *Forward
	Reply   *Reply
	Report  *Report

	Check      *CheckRequest
	CheckReply *CheckReply
}

// PeerMessage is a message to another server. Addr is the last known address.
type PeerMessage struct {
	To   raft.NodeID
	Addr netip.AddrPort
	Body PeerBody
}

// The first byte of an encoded PeerBody.
const (
	peerRaft       = 1
	peerForward    = 2
	peerReply      = 3
	peerReport     = 4
	peerCheck      = 5
	peerCheckReply = 6
)

// MaxPeerMessage is the maximum size of an encoded PeerBody, in bytes.
const MaxPeerMessage = 8 << 20

// Each message starts with a checksum, because TCP's checksum is weak: it has only 16
// bits and does not detect swapped words (Stone and Partridge, "When the CRC and TCP
// Checksum Disagree", SIGCOMM 2000). Without it, a corrupt message could end up in the
// log.
var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// errChecksum is returned for a message with an incorrect checksum.
var errChecksum = errors.New("server: message corrupted in transit: checksum mismatch")

// AppendPeer appends the encoding of b to dst. The sum field is the CRC-32C of the
// remaining bytes:
//
//	raft:    | sum u32 | 1 | raft message, as package raft writes it                    |
//	forward: | sum u32 | 2 | id uvarint | command                                       |
//	reply:   | sum u32 | 3 | id uvarint | code | index uvarint | ok | error str | data   |
//	report:  | sum u32 | 4 | cluster, term, last index, last term: uvarints | 3 flags   |
//	check:   | sum u32 | 5 | common | verdict | index uvarint | flag                     |
//	checked: | sum u32 | 6 | common | index, term, log sum: uvarints | 2 lists of IDs    |
//
// The common part of the last two is a version byte and nine uvarints: the fields of
// CheckHeader, LogRange and StateHash.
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
	case b.Check != nil:
		return b.Check.append(append(dst, peerCheck))
	case b.CheckReply != nil:
		return b.CheckReply.append(append(dst, peerCheckReply))
	}
	panic("server: cannot encode a peer message without a body")
}

// DecodePeer is the inverse of AppendPeer. The result shares memory with b. The error
// wraps wire.ErrNewer if b is intact but of a kind that this server does not support.
// The caller should skip such a message.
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
		f.Cmd = r.Next(r.Len())
		return PeerBody{Forward: f}, r.Close()
	case peerReply:
		p := &Reply{ID: forwardID(r.Uvarint()), Code: replyCode(r.Byte())}
		p.Result = state.Result{Index: r.Uvarint(), OK: r.Bool(), Err: r.String(state.MaxErrText)}
		if data := r.Bytes(state.MaxResultData); len(data) > 0 {
			p.Result.Data = data
		}
		if p.Code >= numCodes {
			r.Fail(fmt.Errorf("%w: reply code %d", wire.ErrNewer, p.Code))
		}
		return PeerBody{Reply: p}, r.Close()
	case peerReport:
		return PeerBody{Report: readReport(r)}, r.Close()
	case peerCheck:
		return PeerBody{Check: readCheckRequest(r)}, r.Close()
	case peerCheckReply:
		return PeerBody{CheckReply: readCheckReply(r)}, r.Close()
	default:
		r.Fail(fmt.Errorf("%w: message of kind %d", wire.ErrNewer, kind))
		return PeerBody{}, r.Err()
	}
}

// isOptional reports whether b is a kind of message that some releases do not support.
func (b PeerBody) isOptional() bool {
	if b.Raft == nil {
		return b.Report != nil
	}
	_, isFork := b.Raft.Body.(raft.Fork)
	return isFork
}

// send queues a message for another server.
func (s *Server) send(to raft.NodeID, b PeerBody) {
	if b.isOptional() && s.isBelowLevel(to, state.FirstLevel+1) {
		return // the first release closes the connection on an unknown message
	}
	if (b.Check != nil || b.CheckReply != nil) && s.cfg.Level < comparisonLevel {
		return
	}
	s.out.Peers = append(s.out.Peers, PeerMessage{To: to, Addr: s.addrOf(to), Body: b})
}
