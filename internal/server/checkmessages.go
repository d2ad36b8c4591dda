package server

import (
	"fmt"

	"praetor/internal/lib/wire"
	"praetor/internal/state"
	"praetor/raft"
)

// comparisonLevel is the first command level whose servers compare their logs and states.
const comparisonLevel state.Level = 6

// checkVersion identifies the functions logTail.sum and View.Hash. Servers with
// different versions do not compare anything.
const checkVersion = state.HashVersion

// A CheckHeader starts a CheckRequest or a CheckReply.
type CheckHeader struct {
	Version uint8
	Cluster raft.ClusterID
	Term    raft.Term // the leader's term
}

// A StateHash is a server's result in one round of comparing states.
type StateHash struct {
	Round uint64        // counts a leader's rounds, starting at 1
	At    raft.Position // the last applied entry
	Sum   uint64        // View.Hash, or 0 if it is not known yet
}

func (h StateHash) sameRound(o StateHash) bool { return h.Round == o.Round && h.At == o.At }

// A CheckRequest asks a leader for a checksum of its log, and reports the follower's
// results so far.
type CheckRequest struct {
	CheckHeader
	Log   LogRange
	State StateHash

	Verdict      verdict
	DiffersAt    raft.Index // where the log or the state differs from the leader's, or 0
	WantsCompare bool       // the follower needs a round of comparing states
}

// A CheckReply is the response to a CheckRequest. A leader also sends one, with a zero
// Asked, when it starts a round of comparing states and when it has its own hash.
type CheckReply struct {
	CheckHeader
	Requested raft.Position // the end of the request's range
	Log       LogRange
	LogSum    uint64
	State     StateHash

	// The voters that are known to have the leader's log, and the leader's hash in this
	// round. They are listed only for a follower that differs.
	SameLog, SameState []raft.NodeID
}

// maxCheckVoters limits each list of voters in a decoded CheckReply.
const maxCheckVoters = maxHealthServers

// appendCheck appends the fields that both messages start with.
func appendCheck(dst []byte, h CheckHeader, l LogRange, s StateHash) []byte {
	return wire.AppendUvarints(append(dst, h.Version), uint64(h.Cluster), uint64(h.Term),
		uint64(l.From), uint64(l.To.Index), uint64(l.To.Term), s.Round, uint64(s.At.Index), uint64(s.At.Term), s.Sum)
}

func readCheck(r *wire.Reader) (CheckHeader, LogRange, StateHash) {
	return CheckHeader{r.Byte(), raft.ClusterID(r.Uvarint()), raft.Term(r.Uvarint())},
		LogRange{raft.Index(r.Uvarint()), readPosition(r)},
		StateHash{r.Uvarint(), readPosition(r), r.Uvarint()}
}

func readPosition(r *wire.Reader) raft.Position {
	return raft.Position{Index: raft.Index(r.Uvarint()), Term: raft.Term(r.Uvarint())}
}

func (m *CheckRequest) append(dst []byte) []byte {
	dst = append(appendCheck(dst, m.CheckHeader, m.Log, m.State), byte(m.Verdict))
	return wire.AppendBool(wire.AppendUvarint(dst, uint64(m.DiffersAt)), m.WantsCompare)
}

func readCheckRequest(r *wire.Reader) *CheckRequest {
	m := new(CheckRequest)
	m.CheckHeader, m.Log, m.State = readCheck(r)
	m.Verdict, m.DiffersAt, m.WantsCompare = verdict(r.Byte()), raft.Index(r.Uvarint()), r.Bool()
	if m.Verdict >= numVerdicts {
		r.Fail(fmt.Errorf("%w: verdict %d", wire.ErrNewer, m.Verdict))
	}
	return m
}

func (m *CheckReply) append(dst []byte) []byte {
	dst = appendCheck(dst, m.CheckHeader, m.Log, m.State)
	dst = wire.AppendUvarints(dst, uint64(m.Requested.Index), uint64(m.Requested.Term), m.LogSum)
	for _, ids := range [][]raft.NodeID{m.SameLog, m.SameState} {
		dst = wire.AppendUvarint(dst, uint64(len(ids)))
		for _, id := range ids {
			dst = wire.AppendString(dst, string(id))
		}
	}
	return dst
}

func readCheckReply(r *wire.Reader) *CheckReply {
	m := new(CheckReply)
	m.CheckHeader, m.Log, m.State = readCheck(r)
	m.Requested, m.LogSum = readPosition(r), r.Uvarint()
	for _, ids := range []*[]raft.NodeID{&m.SameLog, &m.SameState} {
		for range r.CountUpTo(1, maxCheckVoters, "voters") {
			*ids = append(*ids, raft.NodeID(r.String(maxHealthStringLen)))
		}
	}
	return m
}
