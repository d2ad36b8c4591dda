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
	p.setNow(now)
	addr = netip.AddrPortFrom(addr.Addr().Unmap(), addr.Port())
	j := &join{addr: addr, due: Never}
	switch {
	case p.departure.started:
		p.finishJoin(j, errLeaving)
	case len(p.joins) >= maxJoins:
		p.finishJoin(j, errBusy)
	default:
		p.joins = append(p.joins, j)
		p.startJoinExchange(j, appendSection(nil, kindJoin, appendNode(nil, p.self.Name, p.self.ID, p.self.Addr)))
	}
}

// startJoinExchange begins one of the two exchanges of a join.
func (p *Pool) startJoinExchange(j *join, body []byte) {
	x := exchange{purpose: forJoin, join: j, due: p.now + p.cfg.TCPTimeout}
	if !p.startExchange(x, j.addr, body) {
		p.finishJoin(j, errBusy)
	}
}

// finishJoin ends a join and reports the result.
func (p *Pool) finishJoin(j *join, err error) {
	p.joins = slices.DeleteFunc(p.joins, func(k *join) bool { return k == j })
	var conflictErr *ConflictError
	switch {
	case err == nil:
		p.trace(traceJoined, j.addr, p.self.Incarnation)
	case errors.As(err, &conflictErr):
		p.trace(traceJoinRejected, j.addr, conflictErr.reason())
	default:
		p.trace(traceJoinFailed, j.addr, err)
		err = fmt.Errorf("swim: join through %v: %w", j.addr, err)
	}
	p.out.Joins = append(p.out.Joins, JoinResult{Addr: j.addr, Err: err})
}

// handleJoinReply handles the reply to either exchange.
func (p *Pool) handleJoinReply(j *join, sections []section, err error) {
	switch {
	case err != nil:
		p.finishJoin(j, err)
	case sections[0].kind == kindRejection:
		n := &sections[0].node
		p.finishJoin(j, &ConflictError{Name: p.self.Name, ID: string(n.ID), Addr: n.Addr, Holder: string(n.Name)})
	case sections[0].kind != kindMembers:
		p.finishJoin(j, errUnexpectedReply)
	case j.pushed:
		p.merge(sections)
		p.finishJoin(j, nil)
	default:
		if err := p.checkAdmission(sections[0].records); err != nil {
			p.finishJoin(j, err)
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
	r := j.findDuplicate(p.self)
	if r == nil {
		p.pushJoinState(j)
		return
	}
	traceDuplicateFound.Hit()
	p.duplicates = 1
	j.duplicate = ConflictError{Name: p.self.Name, ID: p.self.ID, Addr: r.Addr, Holder: string(r.Name)}
	j.seq = p.nextSeq()
	j.due = p.now + p.cfg.ProbeTimeout
	p.send(r.Addr, appendPing(nil, j.seq, j.duplicate.Holder))
}

// findDuplicate returns the record that says that this node is alive at another
// address, or nil. A record with the node's name comes before one with its ID.
func (j *join) findDuplicate(self *member) *record {
	if r := j.find(func(r *record) bool { return string(r.Name) == self.Name }); r != nil && r.isLiveElsewhere(self) {
		return r
	}
	return j.find(func(r *record) bool { return string(r.ID) == self.ID && r.isLiveElsewhere(self) })
}

func (r *record) isLiveElsewhere(self *member) bool { return r.state.Live() && r.Addr != self.Addr }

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

// handleDuplicateAck ends a join because another process has this node's name or ID.
// It returns false if the ack belongs to no join.
func (p *Pool) handleDuplicateAck(seq sequence) bool {
	j := p.joinAwaitingAck(seq)
	if j == nil {
		return false
	}
	p.finishJoin(j, &j.duplicate)
	return true
}

// joinAwaitingAck returns the join that has sent a ping with this sequence number to a
// duplicate and still waits for the ack, or nil.
func (p *Pool) joinAwaitingAck(seq sequence) *join {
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
			p.pushJoinState(j)
			return // the list may have changed; the others are still due
		}
	}
}

// pushJoinState merges the state of the group and begins the second exchange, which
// tells the host of this member. Before that, this member goes above the
// incarnation that the group remembers of it.
func (p *Pool) pushJoinState(j *join) {
	r := j.find(func(r *record) bool { return string(r.Name) == p.self.Name })
	if r != nil && r.incarnation >= p.self.Incarnation && !(r.state == Alive && p.self.matchesClaim(r.claim)) {
		traceJoinRaisesIncarnation.Hit()
		p.self.Incarnation = r.incarnation + 1
		if !r.state.Live() {
			p.emitEvent(Returned, p.self)
		}
	}
	p.merge(j.members)
	j.members, j.pushed = nil, true
	p.announce()
	p.startJoinExchange(j, p.encodeState())
}

// largePoolSize is the size from which on a group sends a joining node all
// members only once.
const largePoolSize = 100

// handleJoinRequest answers a node that asks to join. If its name is free, the answer
// contains the members; in a large group only those with the node's name or
// ID. Otherwise the answer is a refusal that names the member with that name.
func (p *Pool) handleJoinRequest(n claim) []byte {
	m := p.findByName(string(n.Name))
	if m == nil || p.nameIsFree(m, n) {
		if len(p.members.ring) <= largePoolSize {
			return p.encodeState()
		}
		var matches []*member
		for _, m := range p.members.ring {
			if m.ID == string(n.ID) || m.Name == string(n.Name) {
				matches = append(matches, m)
			}
		}
		return p.encodeStateWith(len(matches), encodeRecords(matches, p.now))
	}
	p.reportConflict(n, m)
	return appendSection(nil, kindRejection, appendNode(nil, m.Name, m.ID, m.Addr))
}

// findByName returns the member with a name. If there is none, it returns a live
// member whose name differs only in upper and lower case, because people, DNS
// and the catalog do not tell such names apart.
func (p *Pool) findByName(name string) *member {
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
