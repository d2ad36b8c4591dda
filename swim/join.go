package swim

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// maxJoins bounds the joins under way.
const maxJoins = 16

// A join has two exchanges, so that no member hears of a node that is refused:
//
//	joiner                          host
//	  | join: my name, ID, address   |
//	  |----------------------------->| is the name free for this node?
//	  |   members, or a refusal      |
//	  |<-----------------------------|
//	  | ping my name or my ID, if it is at another address
//	  | go above my old incarnation
//	  | members: all that I know     |
//	  |----------------------------->|
//	  |   members                    |
//	  |<-----------------------------|
//
// Because of the first answer a node can restart from incarnation 0. It learns
// what the group remembers of its earlier life, and continues above that
// incarnation. In a large group the first answer leaves out the other members.
// So when thousands of members start at once, the host sends each of them the
// list of all members once and not twice.
type join struct {
	addr      netip.AddrPort
	due       time.Duration // when to stop waiting for an ack of the duplicate; else Never
	seq       sequence      // the number of the ping to the duplicate
	duplicate ConflictError // the error if the duplicate answers
	members   []section     // the host's first answer, until it can be merged
	pushed    bool          // the second exchange is under way
}

var errLeaving = errors.New("this member is leaving")

// Join begins to join the group of the member at addr. Effects.Joins reports
// how it ended. The first node of a group need not join. A member of a group
// may join another group, which makes one group of both.
func (p *Pool) Join(now time.Duration, addr netip.AddrPort) {
	p.at(now)
	addr = netip.AddrPortFrom(addr.Addr().Unmap(), addr.Port())
	j := &join{addr: addr, due: Never}
	switch {
	case p.departure.begun:
		p.joinEnd(j, errLeaving)
	case len(p.joins) >= maxJoins:
		p.joinEnd(j, errBusy)
	default:
		p.joins = append(p.joins, j)
		p.joinExchange(j, appendSection(nil, kindJoin, appendNode(nil, p.self.Name, p.self.ID, p.self.Addr)))
	}
}

// joinExchange begins one of the two exchanges of a join.
func (p *Pool) joinExchange(j *join, body []byte) {
	x := exchange{purpose: forJoin, join: j, due: p.now + p.cfg.TCPTimeout}
	if !p.exchange(x, j.addr, body) {
		p.joinEnd(j, errBusy)
	}
}

// joinEnd ends a join and reports the result.
func (p *Pool) joinEnd(j *join, err error) {
	p.joins = slices.DeleteFunc(p.joins, func(k *join) bool { return k == j })
	var taken *ConflictError
	switch {
	case err == nil:
		p.trace(joins, j.addr, p.self.Incarnation)
	case errors.As(err, &taken):
		p.trace(isRefused, j.addr, taken.reason())
	default:
		p.trace(cannotJoin, j.addr, err)
		err = fmt.Errorf("swim: join through %v: %w", j.addr, err)
	}
	p.out.Joins = append(p.out.Joins, JoinResult{Addr: j.addr, Err: err})
}

// joinReply handles the reply to either exchange.
func (p *Pool) joinReply(j *join, sections []section, err error) {
	switch {
	case err != nil:
		p.joinEnd(j, err)
	case sections[0].kind == kindRefusal:
		n := &sections[0].node
		p.joinEnd(j, &ConflictError{Name: p.self.Name, ID: string(n.ID), Addr: n.Addr, Holder: string(n.Name)})
	case sections[0].kind != kindMembers:
		p.joinEnd(j, errAnswer)
	case j.pushed:
		p.merge(sections)
		p.joinEnd(j, nil)
	default:
		if err := p.strangers(sections[0].records); err != nil {
			p.joinEnd(j, err)
			return
		}
		j.members = sections
		p.checkDuplicate(j)
	}
}

// checkDuplicate looks for this node in the host's answer. The answer may say
// that a node with its name or ID is alive at another address. Then either
// this node has moved, or there are two of it, on copies of one disk. A ping
// to the other address tells which.
func (p *Pool) checkDuplicate(j *join) {
	r := j.elsewhere(p.self)
	if r == nil {
		p.joinPush(j)
		return
	}
	findsDuplicate.Hit()
	p.duplicates = 1
	j.duplicate = ConflictError{Name: p.self.Name, ID: p.self.ID, Addr: r.Addr, Holder: string(r.Name)}
	j.seq = p.nextSeq()
	j.due = p.now + p.cfg.ProbeTimeout
	p.send(r.Addr, appendPing(nil, j.seq, j.duplicate.Holder))
}

// elsewhere returns the record that says that this node is alive at another
// address, or nil. A record with the node's name comes before one with its ID.
func (j *join) elsewhere(self *member) *record {
	if r := j.find(func(r *record) bool { return string(r.Name) == self.Name }); r != nil && r.livesElsewhere(self) {
		return r
	}
	return j.find(func(r *record) bool { return string(r.ID) == self.ID && r.livesElsewhere(self) })
}

func (r *record) livesElsewhere(from *member) bool { return r.state.Live() && r.Addr != from.Addr }

// find returns the first record of the host's answer for which match holds, or
// nil.
func (j *join) find(match func(*record) bool) *record {
	for i := range j.members {
		for k := range j.members[i].records {
			if r := &j.members[i].records[k]; match(r) {
				return r
			}
		}
	}
	return nil
}

// duplicateAck ends a join because another process has this node's name or ID.
// It returns false if the ack belongs to no join.
func (p *Pool) duplicateAck(seq sequence) bool {
	j := p.joinOf(seq)
	if j == nil {
		return false
	}
	p.joinEnd(j, &j.duplicate)
	return true
}

// joinOf returns the join that has sent a ping with this sequence number to a
// duplicate and still waits for the ack, or nil.
func (p *Pool) joinOf(seq sequence) *join {
	for _, j := range p.joins {
		if j.due != Never && j.seq == seq {
			return j
		}
	}
	return nil
}

// tickJoins continues the joins whose duplicate did not answer in time.
func (p *Pool) tickJoins() {
	for _, j := range p.joins {
		if p.now >= j.due {
			j.due = Never
			p.joinPush(j)
			return // the list may have changed; the others are still due
		}
	}
}

// joinPush merges the state of the group and begins the second exchange, which
// tells the host of this member. Before that, this member goes above the
// incarnation that the group remembers of it.
func (p *Pool) joinPush(j *join) {
	r := j.find(func(r *record) bool { return string(r.Name) == p.self.Name })
	if r != nil && r.incarnation >= p.self.Incarnation && !(r.state == Alive && p.self.describedBy(r.claim)) {
		joinOutlives.Hit()
		p.self.Incarnation = r.incarnation + 1
		if !r.state.Live() {
			p.event(Returned, p.self)
		}
	}
	p.merge(j.members)
	j.members, j.pushed = nil, true
	p.announce()
	p.joinExchange(j, p.state())
}

// largeGroup is the size from which on a group sends a joining node all
// members only once.
const largeGroup = 100

// admission answers a node that asks to join. If its name is free, the answer
// contains the members; in a large group only those with the node's name or
// ID. Otherwise the answer is a refusal that names the member with that name.
func (p *Pool) admission(n claim) []byte {
	m := p.named(string(n.Name))
	if m == nil || p.nameIsFree(m, n) {
		if len(p.members.ring) <= largeGroup {
			return p.state()
		}
		var same []*member
		for _, m := range p.members.ring {
			if m.ID == string(n.ID) || m.Name == string(n.Name) {
				same = append(same, m)
			}
		}
		return p.stateOf(len(same), encodeRecords(same, p.now))
	}
	p.conflict(n, m)
	return appendSection(nil, kindRefusal, appendNode(nil, m.Name, m.ID, m.Addr))
}

// named returns the member with a name. If there is none, it returns a live
// member whose name differs only in upper and lower case, because people, DNS
// and the catalog do not tell such names apart.
func (p *Pool) named(name string) *member {
	if m := p.members.byName[name]; m != nil {
		return m
	}
	for _, m := range p.members.ring {
		if m.State.Live() && strings.EqualFold(m.Name, name) {
			return m
		}
	}
	return nil
}

// nameIsFree reports whether the node n may take the name of m.
func (p *Pool) nameIsFree(m *member, n claim) bool {
	switch {
	case m == p.self:
		return m.Addr == n.Addr // true if this member joins through itself
	case !m.conflictsWith(n):
		return true // m is the same node, which checks itself for a duplicate
	case m.State == Dead:
		return p.now-m.changed >= p.cfg.ReclaimAfter
	}
	return m.State.Gone()
}
