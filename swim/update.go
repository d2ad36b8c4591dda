package swim

import (
	"errors"
	"net/netip"
	"time"
)

// applyUpdate applies a claim about a member, and gossips the claim if it contains new
// information.
func (p *Pool) applyUpdate(c claim) {
	m := p.members.byName[string(c.Name)]
	switch {
	case c.state == Alive && !p.sharesProtocol(c):
		p.stats.Dropped.Version++
	case p.rejectsMember(c): // rejectsMember counts the drop
	case m == p.self:
		if c.isAbout(m) {
			p.applySelfClaim(c)
		}
	case m == nil:
		if c.state == Alive { // only an Alive claim can add a member
			p.addMember(c)
		}
	case !c.isAbout(m):
		// The claim is about another node that has or had the same name.
	case c.state == Alive && m.State.Live() && m.conflictsWith(c):
		if c.incarnation >= m.Incarnation { // a lower incarnation is a stale claim from a previous holder of the name
			traceNameConflict.Hit()
			p.reportConflict(c, m)
		}
	case c.state == Alive && !m.State.Live() && m.ID != string(c.ID) && p.nameIsFree(m, c):
		traceNameReclaimed.Hit()
		p.acceptClaim(m, c) // the name is free; incarnations of different nodes are not comparable
	case c.state == Dead && m.State.Live():
		p.applyDeadClaim(m, c)
	case supersedes(c.versionedState, m.versionedState()):
		p.acceptClaim(m, c)
	case c.state == Suspect && c.versionedState == m.versionedState():
		p.confirmSuspicion(m, string(c.accuser))
	case c.state == Alive && c.versionedState == m.versionedState() && m.ID != string(c.ID):
		// A node was reinstalled, and has reached its predecessor's incarnation. Neither claim
		// supersedes the other, so show ours to the process at that address, which raises its own.
		p.send(m.Addr, appendClaim(nil, m, ""))
	}
}

// applyDeadClaim handles a claim that m is dead when m is live locally. The accuser may
// be wrong, for example because it was partitioned or uses a shorter timeout, so this
// member only suspects m and gives it a chance to refute. The suspicion is short
// because the accuser has already waited for confirmations.
func (p *Pool) applyDeadClaim(m *member, c claim) {
	switch {
	case c.incarnation < m.Incarnation:
		return // m has since announced that it is alive
	case c.incarnation > m.Incarnation || m.State == Alive:
		p.markSuspect(m, c.incarnation, string(c.accuser))
	default:
		p.confirmSuspicion(m, string(c.accuser))
	}
	traceDeadClaim.Hit()
	m.suspicion.declaredDead = true
	p.suspects.updateNextAction()
}

// acceptClaim applies a claim that supersedes the known state of m.
func (p *Pool) acceptClaim(m *member, c claim) {
	switch c.state {
	case Alive:
		p.markAlive(m, c)
	case Suspect:
		p.markSuspect(m, c.incarnation, string(c.accuser))
	default:
		p.markDeadOrLeft(m, c.versionedState, string(c.accuser))
	}
}

// sharesProtocol reports whether this member and the subject of an Alive claim have a
// protocol version in common. Without one, the other member could not ack pings and
// would appear dead.
func (p *Pool) sharesProtocol(c claim) bool {
	_, ok := p.self.Protocols.Common(c.Protocols)
	return ok
}

// addMember adds a previously unknown member. It returns nil if the pool is full of live
// members.
func (p *Pool) addMember(c claim) *member {
	if p.members.live >= MaxMembers {
		p.stats.Dropped.Full++
		return nil
	}
	if len(p.members.byName) >= MaxMembers {
		p.evictOldest()
	}
	m := &member{description: newDescription(c), State: c.state, Incarnation: c.incarnation, stateChangedAt: p.now}
	p.members.insert(m, p.cfg.Rand)
	if m.State.Live() {
		p.trace(traceMemberJoined, m, m.Addr)
		p.emitEvent(Joined, m)
		p.broadcast(m, "")
	}
	return m
}

// conflictsWith reports whether the Alive claim c comes from a different node that uses
// m's name. A new ID at the same address is not a conflict: two processes cannot share
// an address, so the old node is gone and its disk has been wiped.
func (m *member) conflictsWith(c claim) bool { return m.Addr != c.Addr && m.ID != string(c.ID) }

// isAbout reports whether c refers to m rather than to another node with the same name.
// It returns true for all Alive claims, which conflictsWith checks instead.
func (c *claim) isAbout(m *member) bool {
	switch {
	case c.state == Alive:
		return true
	case c.ID != nil:
		return string(c.ID) == m.ID
	}
	return c.idHash == hashID(m.ID)
}

// markAlive applies an Alive claim from a member that has joined, refuted an accusation
// or changed its tags.
func (p *Pool) markAlive(m *member, c claim) {
	prev := m.State
	p.setState(m, c.versionedState)
	changed := !m.matchesDescription(c)
	if changed {
		m.description = newDescription(c)
	}
	switch {
	case !prev.Live():
		p.trace(traceMemberRejoined, m, m.Addr, prev)
		p.emitEvent(Joined, m)
	case changed:
		p.emitEvent(Updated, m)
	}
	if prev == Suspect {
		p.trace(traceMemberRefuted, m, m.Incarnation)
	}
	p.broadcast(m, "")
}

// markSuspect starts a suspicion of m.
func (p *Pool) markSuspect(m *member, incarnation Incarnation, accuser string) {
	p.stats.Suspicions++
	p.setState(m, versionedState{Suspect, incarnation})
	m.suspicion = p.newSuspicion(accuser)
	p.suspects.add(m)
	p.trace(StepSuspected, m, accuser, incarnation)
	p.broadcast(m, accuser)
}

// confirmSuspicion adds an accuser to the suspicion of m. A confirmation that counts is
// gossiped so that other members count it too (lifeguard IV-B).
func (p *Pool) confirmSuspicion(m *member, accuser string) {
	if m.suspicion.confirm(accuser) {
		traceSuspicionConfirmed.Hit()
		p.suspects.updateNextAction()
		p.broadcast(m, accuser)
	}
}

// markDeadOrLeft records that m has failed or left.
func (p *Pool) markDeadOrLeft(m *member, st versionedState, accuser string) {
	prev := m.State
	p.setState(m, st)
	switch {
	case st.state == Dead && prev != Dead:
		p.stats.Failed++
		if accuser != p.self.Name {
			p.trace(traceMemberFailed, m, st.incarnation, accuser)
		}
		p.emitEvent(Failed, m)
	case st.state.Gone() && prev != st.state:
		p.trace(traceMemberLeft, m, st.state, st.incarnation, accuser)
		p.emitEvent(Departed, m)
	}
	p.broadcast(m, accuser)
}

// setState changes the state and incarnation of m and cancels any suspicion of it. If m
// is no longer live, setState schedules it to be reaped.
func (p *Pool) setState(m *member, st versionedState) {
	if m.suspicion != nil {
		p.suspects.remove(m)
		m.suspicion = nil
	}
	p.members.setState(m, st, p.now)
	if !st.state.Live() {
		p.scheduleReap(m)
	}
}

// broadcast queues the state of m for gossip. accuser is the member making the claim.
func (p *Pool) broadcast(m *member, accuser string) {
	if !p.queue.put(m.Name, appendClaim(nil, m, accuser)) {
		p.stats.Dropped.Full++
	}
	p.scheduleGossip()
}

// announce queues this member's own description for gossip.
func (p *Pool) announce() { p.broadcast(p.self, p.self.Name) }

// applySelfClaim handles a claim about this member. Only this member may raise its
// incarnation, which it does to refute the claim (swim 4.2).
func (p *Pool) applySelfClaim(c claim) {
	if p.departure.started {
		return // a leaving member does not refute claims
	}
	p.selfAccused = p.selfAccused || c.state != Alive
	switch {
	case c.state == Alive && c.incarnation >= p.self.Incarnation && p.self.conflictsWith(c):
		p.reportConflict(c, p.self)
	case c.incarnation < p.self.Incarnation:
		// The sender missed our latest update. Resend it unless it is still queued.
		if c.state != Alive && !p.queue.has(p.self.Name) {
			traceRefutationResent.Hit()
			p.announce()
		}
	case c.state != Alive:
		p.stats.Refuted++
		p.adjustHealth(+1)
		p.trace(traceRefute, c.state, c.incarnation)
		p.raiseIncarnation(c.incarnation)
		if !c.state.Live() {
			p.emitEvent(Returned, p.self)
		}
	case !p.self.matchesClaim(c):
		p.applyFormerSelfClaim(c)
	}
}

// matchesClaim reports whether an Alive claim has the same incarnation and description
// as m.
func (m *member) matchesClaim(c claim) bool {
	return m.Incarnation == c.incarnation && m.matchesDescription(c)
}

// applyFormerSelfClaim handles an Alive claim about this node that this process did not
// send. There are two possible sources:
//
//   - The process that ran here before a restart. It cannot respond, so raising the
//     incarnation resolves the mismatch.
//   - A second process with the same identity, for example from a cloned disk. Each
//     process would keep raising its incarnation above the other's forever.
//
// A process therefore raises its incarnation only the first time that it sees such a
// claim from another address. The second time, it reports a conflict. A joining process
// has already seen the other process once (see checkDuplicate), so the joining process
// is the one that reports the conflict.
func (p *Pool) applyFormerSelfClaim(c claim) {
	if c.Addr != p.self.Addr {
		p.duplicateSightings++
	}
	if p.duplicateSightings > 1 {
		p.reportConflict(c, p.self)
		return
	}
	p.trace(traceSupersedeFormerSelf, c.incarnation, c.Addr)
	p.raiseIncarnation(c.incarnation)
}

// raiseIncarnation sets this member's incarnation to known+1 and announces it.
func (p *Pool) raiseIncarnation(known Incarnation) {
	p.self.Incarnation = known + 1
	p.announce()
}

// conflictReportInterval is the minimum time between reports of the same conflict.
// maxConflicts is the number of conflicts that are tracked for this purpose.
const (
	conflictReportInterval = time.Minute
	maxConflicts           = 64
)

// A conflict records a name conflict that has been reported.
type conflict struct {
	name, id      string
	addr          netip.AddrPort
	suppressUntil time.Duration // when it may be reported again
}

// reportConflict reports that the node in c claims the name that owner holds.
func (p *Pool) reportConflict(c claim, owner *member) {
	p.stats.Conflicts++
	key := conflict{name: string(c.Name), id: string(c.ID), addr: c.Addr}
	kept := p.conflicts[:0]
	for _, k := range p.conflicts {
		if k.suppressUntil > p.now {
			kept = append(kept, k)
		}
	}
	p.conflicts = kept
	for _, k := range p.conflicts {
		if k.name == key.name && k.id == key.id && k.addr == key.addr {
			return
		}
	}
	if len(p.conflicts) >= maxConflicts {
		p.conflicts = p.conflicts[1:]
	}
	key.suppressUntil = p.now + conflictReportInterval
	p.conflicts = append(p.conflicts, key)
	p.trace(traceConflict, owner.Name, owner.ID, owner.Addr, key.id, key.addr)
	p.out.Events = append(p.out.Events, Event{Kind: Conflict, Member: c.toMember(), Other: owner.toMember()})
}

// count increments the counter for a message that was dropped because of err.
func (d *Dropped) count(err error) {
	switch {
	case errors.Is(err, errVersion):
		d.Version++
	case errors.Is(err, errLabel):
		d.Label++
	default:
		d.Malformed++
	}
}
