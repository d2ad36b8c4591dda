package raft

import (
	"fmt"
	"math"
	"time"

	"praetor/internal/lib/wire"
)

// codecVersion is the first byte of an encoded message or configuration.
const codecVersion = 1

// Size limits enforced by DecodeMessage. No server sends a message longer than
// MaxMessageBytes.
const (
	MaxEntryBytes   = 8 << 20 // the data of one entry
	MaxSnapshotPart = 4 << 20 // the data of one SnapshotPart
	MaxMessageBytes = MaxEntryBytes + 1<<20
)

// Body kinds, stored in the second byte of a message.
const (
	kindVoteRequest = iota + 1
	kindVoteResponse
	kindAppendRequest
	kindAppendAccept
	kindAppendReject
	kindHeartbeat
	kindHeartbeatAck
	kindSnapshotPart
	kindSnapshotAck
	kindTimeoutNow
	kindReadRequest
	kindReadResponse
	kindStaleTerm
	kindFork
)

// AppendMessage appends the encoding of m to dst. See the package comment for the
// format. It panics if m.Body is not one of this package's types.
func AppendMessage(dst []byte, m Message) []byte {
	dst = append(dst, codecVersion, 0)
	kindOffset := len(dst) - 1
	dst = wire.AppendString(dst, string(m.From))
	dst = wire.AppendString(dst, string(m.To))
	dst = wire.AppendUvarint(dst, uint64(m.Cluster))
	dst = wire.AppendUvarint(dst, uint64(m.Term))
	switch b := m.Body.(type) {
	case VoteRequest:
		dst[kindOffset] = kindVoteRequest
		dst = appendUvarints(dst, uint64(b.LastIndex), uint64(b.LastTerm))
		dst = wire.AppendBool(wire.AppendBool(dst, b.Pre), b.Transfer)
	case VoteResponse:
		dst[kindOffset] = kindVoteResponse
		dst = wire.AppendBool(wire.AppendBool(dst, b.Pre), b.Granted)
	case AppendRequest:
		dst[kindOffset] = kindAppendRequest
		dst = appendAppendRequest(dst, b)
	case AppendAccept:
		dst[kindOffset] = kindAppendAccept
		dst = appendUvarints(dst, uint64(b.Match))
	case AppendReject:
		dst[kindOffset] = kindAppendReject
		dst = appendUvarints(dst, uint64(b.PrevIndex), uint64(b.HintTerm), uint64(b.HintIndex))
	case Heartbeat:
		dst[kindOffset] = kindHeartbeat
		dst = appendUvarints(dst, b.Round, uint64(b.SentAt), uint64(b.Commit))
	case HeartbeatAck:
		dst[kindOffset] = kindHeartbeatAck
		dst = appendUvarints(dst, b.Round, uint64(b.SentAt))
	case SnapshotPart:
		dst[kindOffset] = kindSnapshotPart
		dst = AppendSnapshotMeta(dst, b.Meta)
		dst = wire.AppendBool(appendUvarints(dst, b.Offset), b.Last)
		dst = wire.AppendBytes(dst, b.Data)
	case SnapshotAck:
		dst[kindOffset] = kindSnapshotAck
		dst = appendUvarints(dst, uint64(b.Index), b.Received)
	case TimeoutNow:
		dst[kindOffset] = kindTimeoutNow
	case ReadRequest:
		dst[kindOffset] = kindReadRequest
		dst = appendUvarints(dst, b.Seq, uint64(b.Mode))
	case ReadResponse:
		dst[kindOffset] = kindReadResponse
		dst = wire.AppendBool(appendUvarints(dst, b.Seq, uint64(b.Index)), b.OK)
	case StaleTerm:
		dst[kindOffset] = kindStaleTerm
	case Fork:
		dst[kindOffset] = kindFork
		dst = appendUvarints(dst, uint64(b.Last.Index), uint64(b.Last.Term))
	default:
		panic(fmt.Sprintf("raft: encode message: unknown body %T", m.Body))
	}
	return dst
}

func appendUvarints(dst []byte, vs ...uint64) []byte {
	for _, v := range vs {
		dst = wire.AppendUvarint(dst, v)
	}
	return dst
}

// DecodeMessage decodes a message encoded by AppendMessage. It returns an error for a
// message that no correct server would send. The data of entries and snapshot chunks
// aliases b, so the caller must not modify b afterward.
func DecodeMessage(b []byte) (Message, error) {
	r := wire.NewReader(b)
	readVersion(r)
	kind := r.Byte()
	m := Message{From: NodeID(r.String(maxIDBytes)), To: NodeID(r.String(maxIDBytes))}
	m.Cluster, m.Term = ClusterID(r.Uvarint()), Term(r.Uvarint())
	m.Body = readBody(r, kind, m.Term)
	if err := r.Close(); err != nil {
		return Message{}, fmt.Errorf("raft: decode message of kind %d: %w", kind, err)
	}
	return m, nil
}

func readBody(r *wire.Reader, kind byte, term Term) Body {
	switch kind {
	case kindVoteRequest:
		return VoteRequest{LastIndex: readIndex(r), LastTerm: readTerm(r), Pre: r.Bool(), Transfer: r.Bool()}
	case kindVoteResponse:
		return VoteResponse{Pre: r.Bool(), Granted: r.Bool()}
	case kindAppendRequest:
		return readAppendRequest(r, term)
	case kindAppendAccept:
		return AppendAccept{Match: readIndex(r)}
	case kindAppendReject:
		return AppendReject{PrevIndex: readIndex(r), HintTerm: readTerm(r), HintIndex: readIndex(r)}
	case kindHeartbeat:
		return Heartbeat{Round: r.Uvarint(), SentAt: readTime(r), Commit: readIndex(r)}
	case kindHeartbeatAck:
		return HeartbeatAck{Round: r.Uvarint(), SentAt: readTime(r)}
	case kindSnapshotPart:
		b := SnapshotPart{
			Meta: ReadSnapshotMeta(r), Offset: r.Uvarint(), Last: r.Bool(), Data: r.Bytes(MaxSnapshotPart),
		}
		if b.Meta.Term > term {
			r.Fail(fmt.Errorf("%w: snapshot of term %d in term %d", wire.ErrValue, b.Meta.Term, term))
		}
		return b
	case kindSnapshotAck:
		return SnapshotAck{Index: readIndex(r), Received: r.Uvarint()}
	case kindTimeoutNow:
		return TimeoutNow{}
	case kindReadRequest:
		// min keeps a large value from wrapping around to a valid mode.
		b := ReadRequest{Seq: r.Uvarint(), Mode: ReadMode(min(r.Uvarint(), math.MaxUint8))}
		if b.Mode > ReadLease {
			r.Fail(fmt.Errorf("%w: read mode %d", wire.ErrValue, b.Mode))
		}
		return b
	case kindReadResponse:
		return ReadResponse{Seq: r.Uvarint(), Index: readIndex(r), OK: r.Bool()}
	case kindStaleTerm:
		return StaleTerm{}
	case kindFork:
		return Fork{Position{readIndex(r), readTerm(r)}}
	}
	r.Fail(fmt.Errorf("%w: unknown message kind", wire.ErrNewer))
	return nil
}

// appendAppendRequest encodes b without the fields that the receiver can derive: entry
// indexes follow from PrevIndex, and each term is written as the difference from the
// previous term.
func appendAppendRequest(dst []byte, b AppendRequest) []byte {
	dst = appendUvarints(dst, uint64(b.PrevIndex), uint64(b.PrevTerm), uint64(b.Commit), uint64(len(b.Entries)))
	term := b.PrevTerm
	for _, e := range b.Entries {
		dst = append(dst, byte(e.Kind))
		dst = wire.AppendUvarint(dst, uint64(e.Term-term))
		dst = wire.AppendBytes(dst, e.Data)
		term = e.Term
	}
	return dst
}

func readAppendRequest(r *wire.Reader, messageTerm Term) AppendRequest {
	b := AppendRequest{PrevIndex: readIndex(r), PrevTerm: readTerm(r), Commit: readIndex(r)}
	// An entry takes at least 3 bytes: kind, term delta and data length.
	n := r.Count(3)
	if n == 0 || r.Err() != nil {
		return b
	}
	b.Entries = make([]Entry, n)
	term := b.PrevTerm
	for i := range b.Entries {
		kind := EntryKind(r.Byte())
		term += readTerm(r)
		e := Entry{Index: b.PrevIndex + 1 + Index(i), Term: term, Kind: kind, Data: r.Bytes(MaxEntryBytes)}
		if e.Term > messageTerm {
			r.Fail(fmt.Errorf("%w: entry of term %d in term %d", wire.ErrValue, e.Term, messageTerm))
		}
		checkEntry(r, e)
		if r.Err() != nil {
			break
		}
		b.Entries[i] = e
	}
	return b
}

// checkEntry records an error in r if e is not a valid log entry.
func checkEntry(r *wire.Reader, e Entry) {
	noopWithData := e.Kind == EntryNoop && len(e.Data) > 0
	switch {
	case r.Err() != nil:
	case e.Kind > EntryConfig || e.Index == 0 || e.Term == 0 || noopWithData:
		r.Fail(fmt.Errorf("%w: entry %d/%d of kind %d", wire.ErrValue, e.Index, e.Term, e.Kind))
	case e.Kind == EntryConfig:
		if _, err := DecodeConfiguration(e.Data); err != nil {
			r.Fail(err)
		}
	}
}

// AppendSnapshotMeta appends the encoding of m:
//
//	+-----------+-----------+------------------------------+
//	| index uv  | term uv   | configuration: length, bytes |
//	+-----------+-----------+------------------------------+
func AppendSnapshotMeta(dst []byte, m SnapshotMeta) []byte {
	dst = appendUvarints(dst, uint64(m.Index), uint64(m.Term))
	return wire.AppendBytes(dst, AppendConfiguration(nil, m.Config))
}

// ReadSnapshotMeta decodes metadata encoded by AppendSnapshotMeta. It records an error
// in r if the values are invalid.
func ReadSnapshotMeta(r *wire.Reader) SnapshotMeta {
	m := SnapshotMeta{Index: readIndex(r), Term: readTerm(r)}
	// A peer takes at most its ID, its address and two 2-byte lengths.
	config := r.Bytes(maxPeers * (maxIDBytes + maxAddrBytes + 4))
	if r.Err() != nil {
		return SnapshotMeta{}
	}
	var err error
	if m.Config, err = DecodeConfiguration(config); err != nil {
		r.Fail(err)
	}
	if m.Index == 0 || m.Term == 0 {
		r.Fail(fmt.Errorf("%w: snapshot %d/%d", wire.ErrValue, m.Index, m.Term))
	}
	return m
}

func readVersion(r *wire.Reader) {
	if v := r.Byte(); v != codecVersion {
		r.Fail(fmt.Errorf("%w: version %d", wire.ErrNewer, v))
	}
}

// Indexes, terms and times are limited to 63 bits so that adding a length cannot
// overflow.
func readIndex(r *wire.Reader) Index        { return Index(readUint63(r)) }
func readTerm(r *wire.Reader) Term          { return Term(readUint63(r)) }
func readTime(r *wire.Reader) time.Duration { return time.Duration(readUint63(r)) }

func readUint63(r *wire.Reader) uint64 {
	v := r.Uvarint()
	if v > math.MaxInt64 {
		r.Fail(fmt.Errorf("%w: number %d", wire.ErrValue, v))
		return 0
	}
	return v
}
