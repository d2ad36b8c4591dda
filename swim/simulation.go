package swim

import (
	"iter"
	"net/netip"
	"time"

	"praetor/internal/lib/wire"
)

// Said is one statement in a message. It is for programs that watch a group
// from outside, such as a simulator or a packet analyser.
type Said struct {
	Kind        string // "ping", "ack", "nack", "ping-req", or the name of a State
	Seq         uint32 // only in the first four: connects an answer with its ping
	Name        []byte // the member that it is about or meant for; shares memory with the message
	Incarnation Incarnation
	Addr        netip.AddrPort // with Alive, and in an exchange of state
	Accuser     []byte         // with a State other than Alive: the member that says so
}

// Inspect returns the statements in a datagram or in a frame of a stream. It
// ignores the group's label and the checksum, and stops at the first part that
// it cannot read. It leaves out user events and exchanges of state.
func Inspect(b []byte) iter.Seq[Said] {
	return func(yield func(Said) bool) {
		for kind, section := range sectionsOf(b) {
			body := wire.NewReader(section)
			if s, ok := inspect(kind, body); ok && body.Err() == nil && !yield(s) {
				return
			}
		}
	}
}

// InspectState is Inspect for the members in an exchange of state.
func InspectState(b []byte) iter.Seq[Said] {
	return func(yield func(Said) bool) {
		for kind, section := range sectionsOf(b) {
			if kind != kindMembers {
				continue
			}
			for _, r := range decodeRecords(wire.NewReader(section)) {
				if !yield(r.toSaid()) {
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
		r.Take(fixedHeaderSize - 1)
		r.Bytes(MaxLabel)
		for r.Err() == nil && r.Len() > 0 {
			kind, body := sectionKind(r.Byte()), r.Bytes(MaxStream)
			if r.Err() == nil && !yield(kind, body) {
				return
			}
		}
	}
}

func (c *claim) toSaid() Said {
	return Said{Kind: c.state.String(), Name: c.Name, Incarnation: c.incarnation, Addr: c.Addr, Accuser: c.accuser}
}

// inspect reads one section. ok is false if the section is of another kind.
func inspect(kind sectionKind, body *wire.Reader) (s Said, ok bool) {
	var c claim
	switch kind {
	case kindPing, kindAck, kindNack, kindPingReq:
		p := decodeProbe(kind, body)
		return Said{Kind: probeKindNames[kind], Seq: uint32(p.seq), Name: p.target}, true
	case kindAlive:
		c = decodeAlive(body)
	case kindSuspect, kindDead, kindLeft, kindPruned:
		c = decodeAccusation(kind, body)
	default:
		return Said{}, false
	}
	return c.toSaid(), true
}

var probeKindNames = [...]string{kindPing: "ping", kindAck: "ack", kindNack: "nack", kindPingReq: "ping-req"}

// Learn makes this Pool know the members of all the others at once, as if the
// group had existed for a long time. It causes no events and no gossip. It is
// for simulations of large groups, in which joining would take most of the
// time.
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
	for _, q := range pools {
		if s.byName[q.self.Name] != nil || len(s.byName) >= MaxMembers {
			continue
		}
		added = append(added, member{description: q.self.description, Incarnation: q.self.Incarnation, changed: p.now})
		m := &added[len(added)-1]
		s.byName[m.Name] = m
		s.ring = append(s.ring, m)
		s.live++
	}
	p.cfg.Rand.Shuffle(len(s.ring), func(i, j int) { s.ring[i], s.ring[j] = s.ring[j], s.ring[i] })
}
