package swim

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// maxJoins limits the number of concurrent joins.
const maxJoins = 16

// A join tracks one call to Join, which contacts an existing member (the host). It uses
// two stream exchanges, so that no member learns of a node that is rejected:
//
//	joiner                          host
//	  | join: my name, ID, address   |
//	  |----------------------------->| is the name free for this node?
//	  |   members, or a rejection    |
//	  |<-----------------------------|
//	  | if my name or ID is at another address, ping that address
//	  | exceed my previous incarnation
//	  | members: my full state       |
//	  |----------------------------->|
//	  |   members                    |
//	  |<-----------------------------|
//
// The first response lets a node restart at incarnation 0: the node learns the
// incarnation that the pool has on record for it and continues above that. In a large
// pool the first response omits the other members, so that when thousands of members
// start concurrently, the host sends each of them the full list only once.
type join struct {
	addr          netip.AddrPort
	ackDeadline   time.Duration // when the ping to a possible duplicate times out, or Never
	seq           sequence      // sequence number of the ping to the duplicate
	duplicate     ConflictError // the error to report if the duplicate acks
	firstResponse []section     // the host's first response, held until it can be merged
	statePushed   bool          // whether the second exchange has started
}

var errLeaving = errors.New("this member is leaving")

// Join starts joining the pool of the member at addr. The result is reported in
// Effects.Joins. The first node of a pool does not need to join. If a member of one
// pool joins another, the two pools merge.
func (p *Pool) Join(now time.Duration, addr netip.AddrPort) {
	p.setNow(now)
	addr = netip.AddrPortFrom(addr.Addr().Unmap(), addr.Port())
	j := &join{addr: addr, ackDeadline: Never}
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

// startJoinExchange starts one of the two exchanges of a join.
func (p *Pool) startJoinExchange(j *join, body []byte) {
	x := exchange{purpose: forJoin, join: j, deadline: p.now + p.cfg.TCPTimeout}
	if !p.startExchange(x, j.addr, body) {
		p.finishJoin(j, errBusy)
	}
}

// finishJoin removes j and reports its result.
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

// handleJoinReply handles the reply to either exchange of a join.
func (p *Pool) handleJoinReply(j *join, sections []section, err error) {
	switch {
	case err != nil:
		p.finishJoin(j, err)
	case sections[0].kind == kindRejection:
		n := &sections[0].node
		p.finishJoin(j, &ConflictError{Name: p.self.Name, ID: string(n.ID), Addr: n.Addr, Holder: string(n.Name)})
	case sections[0].kind != kindMembers:
		p.finishJoin(j, errUnexpectedReply)
	case j.statePushed:
		p.merge(sections)
		p.finishJoin(j, nil)
	default:
		if err := p.checkAdmission(sections[0].records); err != nil {
			p.finishJoin(j, err)
			return
		}
		j.firstResponse = sections
		p.checkDuplicate(j)
	}
}

// checkDuplicate looks for this node in the host's response. If a node with the same
// name or ID is alive at another address, then either this node has moved or a
// duplicate is running on a cloned disk. A ping to the other address distinguishes the
// two cases.
func (p *Pool) checkDuplicate(j *join) {
	r := j.findDuplicate(p.self)
	if r == nil {
		p.pushJoinState(j)
		return
	}
	traceDuplicateFound.Hit()
	// This counts as the first sighting of the other process; see applyFormerSelfClaim.
	p.duplicateSightings = 1
	j.duplicate = ConflictError{Name: p.self.Name, ID: p.self.ID, Addr: r.Addr, Holder: string(r.Name)}
	j.seq = p.nextSeq()
	j.ackDeadline = p.now + p.cfg.ProbeTimeout
	p.send(r.Addr, appendPing(nil, j.seq, j.duplicate.Holder))
}

// findDuplicate returns the record that lists this node as alive at another address, or
// nil if there is none. A match by name takes precedence over a match by ID.
func (j *join) findDuplicate(self *member) *record {
	hasOwnName := func(r *record) bool { return string(r.Name) == self.Name }
	if r := j.findRecord(hasOwnName); r != nil && r.isLiveElsewhere(self) {
		return r
	}
	return j.findRecord(func(r *record) bool { return string(r.ID) == self.ID && r.isLiveElsewhere(self) })
}

func (r *record) isLiveElsewhere(self *member) bool { return r.state.Live() && r.Addr != self.Addr }

// findRecord returns the first record in the host's response that satisfies match, or
// nil if there is none.
func (j *join) findRecord(match func(*record) bool) *record {
	for i := range j.firstResponse {
		for k := range j.firstResponse[i].records {
			if r := &j.firstResponse[i].records[k]; match(r) {
				return r
			}
		}
	}
	return nil
}

// handleDuplicateAck fails the join that is waiting for this ack, which shows that
// another process has this node's name or ID. It returns false if no join is waiting
// for the ack.
func (p *Pool) handleDuplicateAck(seq sequence) bool {
	j := p.joinAwaitingAck(seq)
	if j == nil {
		return false
	}
	p.finishJoin(j, &j.duplicate)
	return true
}

// joinAwaitingAck returns the join that is waiting for a possible duplicate to ack the
// ping seq, or nil if there is none.
func (p *Pool) joinAwaitingAck(seq sequence) *join {
	for _, j := range p.joins {
		if j.ackDeadline != Never && j.seq == seq {
			return j
		}
	}
	return nil
}

// tickJoins resumes a join whose ping to a possible duplicate has timed out.
func (p *Pool) tickJoins() {
	for _, j := range p.joins {
		if p.now >= j.ackDeadline {
			j.ackDeadline = Never
			p.pushJoinState(j)
			return // p.joins may have changed; the next Tick handles any others
		}
	}
}

// pushJoinState merges the pool's state and starts the second exchange, which announces
// this member to the host. It first raises this member's incarnation above the one that
// the pool has on record.
func (p *Pool) pushJoinState(j *join) {
	r := j.findRecord(func(r *record) bool { return string(r.Name) == p.self.Name })
	// The incarnation can stay as it is if it is already higher than the recorded one,
	// or if the record describes this member exactly.
	if r != nil && r.incarnation >= p.self.Incarnation && !(r.state == Alive && p.self.matchesClaim(r.claim)) {
		traceJoinRaisesIncarnation.Hit()
		p.self.Incarnation = r.incarnation + 1
		if !r.state.Live() {
			p.emitEvent(Returned, p.self)
		}
	}
	p.merge(j.firstResponse)
	j.firstResponse, j.statePushed = nil, true
	p.announce()
	p.startJoinExchange(j, p.encodeState())
}

// largePoolSize is the number of peers above which the first response of a join omits
// the full member list; see join.
const largePoolSize = 100

// handleJoinRequest returns the response to a join request from node n. If the name is
// free, the response lists the members; in a large pool, only those with n's name or
// ID. Otherwise the response is a rejection that identifies the holder of the name.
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

// findByName returns the member with the given name. If there is no exact match, it
// falls back to a case-insensitive match among live members, because users, DNS and the
// catalog treat such names as equal.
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
		return m.Addr == n.Addr // true if this member is joining itself
	case !m.conflictsWith(n):
		return true // same node; the joiner runs its own duplicate check
	case m.State == Dead:
		return p.now-m.stateChangedAt >= p.cfg.ReclaimAfter
	}
	return m.State.Gone()
}
