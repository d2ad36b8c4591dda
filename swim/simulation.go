package swim

import (
	"iter"
	"net/netip"
	"time"

	"praetor/internal/lib/wire"
)

// Statement is a decoded message section: a ping, ack, nack or ping-req, or a claim about a
// member's state. It is for programs that observe a pool from outside, such as
// simulators and packet analyzers.
type Statement struct {
	Kind        string // "ping", "ack", "nack", "ping-req", or the name of a State
	Seq         uint32 // sequence number of a ping, ack, nack or ping-req
	Name        []byte // the subject or target member; aliases the message
	Incarnation Incarnation
	Addr        netip.AddrPort // set for Alive and in push-pull records
	Accuser     []byte         // the member making the claim; unset for Alive
}

// Inspect returns the probe messages and membership claims in a datagram or stream
// frame. It ignores the label and the checksum, and stops at the first section that it
// cannot read. It omits user events and push-pull state.
func Inspect(b []byte) iter.Seq[Statement] {
	return func(yield func(Statement) bool) {
		for kind, section := range sectionsOf(b) {
			body := wire.NewReader(section)
			if s, ok := inspectSection(kind, body); ok && body.Err() == nil && !yield(s) {
				return
			}
		}
	}
}

// InspectState is like Inspect but returns the member records of a push-pull.
func InspectState(b []byte) iter.Seq[Statement] {
	return func(yield func(Statement) bool) {
		for kind, section := range sectionsOf(b) {
			if kind != kindMembers {
				continue
			}
			for _, r := range decodeRecords(wire.NewReader(section)) {
				if !yield(r.toStatement()) {
					return
				}
			}
		}
	}
}

// sectionsOf yields the kind and the body of each section of a message.
func sectionsOf(b []byte) iter.Seq2[sectionKind, []byte] {
	return func(yield func(sectionKind, []byte) bool) {
		r := wire.NewReader(b)
		if version := r.Byte(); version < MinProtocol || version > ProtocolVersion {
			return
		}
		r.Next(fixedHeaderSize - 1)
		r.Bytes(MaxLabel)
		for r.Err() == nil && r.Len() > 0 {
			kind, body := sectionKind(r.Byte()), r.Bytes(MaxStream)
			if r.Err() == nil && !yield(kind, body) {
				return
			}
		}
	}
}

func (c claim) toStatement() Statement {
	return Statement{Kind: c.state.String(), Name: c.Name, Incarnation: c.incarnation, Addr: c.Addr, Accuser: c.accuser}
}

// inspectSection decodes one section. ok is false unless it is a probe message or a
// claim.
func inspectSection(kind sectionKind, body *wire.Reader) (s Statement, ok bool) {
	switch kind {
	case kindPing, kindAck, kindNack, kindPingReq:
		p := decodeProbe(kind, body)
		return Statement{Kind: probeKindNames[kind], Seq: uint32(p.seq), Name: p.target}, true
	case kindAlive:
		return decodeAlive(body).toStatement(), true
	case kindSuspect, kindDead, kindLeft, kindPruned:
		return decodeAccusation(kind, body).toStatement(), true
	}
	return Statement{}, false
}

var probeKindNames = [...]string{kindPing: "ping", kindAck: "ack", kindNack: "nack", kindPingReq: "ping-req"}

// Learn adds the local member of each Pool in pools directly to p's member list, as if
// the gossip pool had converged long ago. It produces no events and no gossip. It is
// for simulations of large pools, where joining would dominate the running time.
func (p *Pool) Learn(now time.Duration, pools []*Pool) {
	p.setNow(now)
	s := &p.members
	byName := make(map[string]*member, len(pools))
	byName[p.self.Name] = p.self
	for _, m := range s.ring {
		byName[m.Name] = m
	}
	s.byName = byName
	added := make([]member, 0, len(pools)) // one allocation takes less memory than many
	for _, peer := range pools {
		if s.byName[peer.self.Name] != nil || len(s.byName) >= MaxMembers {
			continue
		}
		added = append(added, member{
			description: peer.self.description, Incarnation: peer.self.Incarnation, stateChangedAt: p.now,
		})
		m := &added[len(added)-1]
		s.byName[m.Name] = m
		s.ring = append(s.ring, m)
		s.live++
	}
	p.cfg.Rand.Shuffle(len(s.ring), func(i, j int) { s.ring[i], s.ring[j] = s.ring[j], s.ring[i] })
}
