package swim

import (
	"errors"
	"net/netip"
	"time"
)

// applyUpdate handles a claim about a member. If the claim is news, it is passed on.
func (p *Pool) applyUpdate(c claim) {
	m := p.members.byName[string(c.Name)]
	switch {
	case c.state == Alive && !p.sharesProtocol(c):
		p.stats.Dropped.Version++
	case p.rejectsMember(c): // counted there
	case m == p.self:
		if c.isAbout(m) {
			p.applySelfClaim(c)
		}
	case m == nil:
		if c.state == Alive { // of an unknown member, only Alive is news
			p.addMember(c)
		}
	case !c.isAbout(m):
		// The claim is about another node that has or had the same name.
	case c.state == Alive && m.State.Live() && m.conflictsWith(c):
		if c.incarnation >= m.Incarnation { // else it is old news of a node that had the name before
			traceNameConflict.Hit()
			p.reportConflict(c, m)
		}
	case c.state == Alive && !m.State.Live() && m.ID != string(c.ID) && p.nameIsFree(m, c):
		traceNameReclaimed.Hit()
		p.acceptClaim(m, c) // the name is free; incarnations of two nodes cannot be compared
	case c.state == Dead && m.State.Live():
		p.applyDeadClaim(m, c)
	case supersedes(c.versionedState, m.versionedState()):
		p.acceptClaim(m, c)
	case c.state == Suspect && c.versionedState == m.versionedState():
		p.confirmSuspicion(m, string(c.accuser))
	}
}

// applyDeadClaim handles the claim that m is dead while m is live here. The
// member that says so may be wrong: perhaps it was cut off, or it waits for
// less time. So this member only suspects m, and m can refute. The suspicion
// is a short one, because the other member has already waited for
// confirmations.
func (p *Pool) applyDeadClaim(m *member, c claim) {
	switch {
	case c.incarnation < m.Incarnation:
		return // m has said since then that it is alive
	case c.incarnation > m.Incarnation || m.State == Alive:
		p.markSuspect(m, c.incarnation, string(c.accuser))
	default:
		p.confirmSuspicion(m, string(c.accuser))
	}
	traceDeadClaim.Hit()
	m.suspicion.declared = true
	p.suspects.refresh()
}

// acceptClaim applies a claim that supersedes what was known of m.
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

// sharesProtocol reports whether this member and the subject of an Alive have a
// protocol version in common. Without one the other member could not ack a
// ping, and would seem dead.
func (p *Pool) sharesProtocol(c claim) bool {
	_, ok := p.self.Protocols.Common(c.Protocols)
	return ok
}

// addMember adds a member that was not known.
func (p *Pool) addMember(c claim) *member {
	if len(p.members.byName) >= MaxMembers {
		p.stats.Dropped.Full++
		return nil
	}
	m := &member{description: newDescription(c), State: c.state, Incarnation: c.incarnation, changed: p.now}
	p.members.insert(m, p.cfg.Rand)
	if m.State.Live() {
		p.trace(traceMemberJoined, m, m.Addr)
		p.emitEvent(Joined, m)
		p.broadcast(m, "")
	}
	return m
}

// conflictsWith reports whether an Alive comes from another node that wants
// the name of m. A node with a new ID at the same address is no conflict. Two
// processes cannot share an address, so the old node is gone: its disk was
// wiped.
func (m *member) conflictsWith(c claim) bool { return m.Addr != c.Addr && m.ID != string(c.ID) }

// isAbout reports whether a claim is about m, and not about another node with
// the same name. It is true for every Alive: those are for conflictsWith to
// judge.
func (c *claim) isAbout(m *member) bool {
	switch {
	case c.state == Alive:
		return true
	case c.ID != nil:
		return string(c.ID) == m.ID
	}
	return c.idHash == hashID(m.ID)
}

// markAlive applies an Alive. It comes from a member that joins, refutes or
// changes its tags.
func (p *Pool) markAlive(m *member, c claim) {
	prev := m.State
	p.setState(m, c.versionedState)
	changed := !m.equals(c)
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

// markSuspect begins a suspicion of m.
func (p *Pool) markSuspect(m *member, incarnation Incarnation, accuser string) {
	p.stats.Suspicions++
	p.setState(m, versionedState{Suspect, incarnation})
	m.suspicion = p.newSuspicion(accuser)
	p.suspects.add(m)
	p.trace(StepSuspected, m, accuser, incarnation)
	p.broadcast(m, accuser)
}

// confirmSuspicion adds an accuser to the suspicion of m. If the confirmation counts,
// it is passed on, so that it counts at other members too (lifeguard IV-B).
func (p *Pool) confirmSuspicion(m *member, accuser string) {
	if m.suspicion.confirm(accuser) {
		traceSuspicionConfirmed.Hit()
		p.suspects.refresh()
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

// setState changes the standing of m. It ends the suspicion of m, if there is one,
// and sets the time at which a member that has ended is forgotten.
func (p *Pool) setState(m *member, st versionedState) {
	if m.suspicion != nil {
		p.suspects.remove(m)
		m.suspicion = nil
	}
	p.members.set(m, st, p.now)
	if !st.state.Live() {
		p.scheduleReap(m)
	}
}

// broadcast queues news of m for gossip. accuser is the member that says so.
func (p *Pool) broadcast(m *member, accuser string) {
	if !p.queue.put(m.Name, appendClaim(nil, m, accuser)) {
		p.stats.Dropped.Full++
	}
	p.scheduleGossip()
}

// announce queues this member's own description for gossip.
func (p *Pool) announce() { p.broadcast(p.self, p.self.Name) }

// applySelfClaim handles a claim about this member. Only this member may raise its
// incarnation, and it does so to refute (swim 4.2).
func (p *Pool) applySelfClaim(c claim) {
	if p.departure.started {
		return // the Left that is being sent answers all claims
	}
	p.accused = p.accused || c.state != Alive
	switch {
	case c.state == Alive && c.incarnation >= p.self.Incarnation && p.self.conflictsWith(c):
		p.reportConflict(c, p.self)
	case c.incarnation < p.self.Incarnation:
		// The sender missed the newer news. Send it again, unless it is still queued.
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

// matchesClaim reports whether an Alive says exactly what this member says.
func (m *member) matchesClaim(c claim) bool {
	return m.Incarnation == c.incarnation && m.equals(c)
}

// applyFormerSelfClaim handles an Alive of this node that this process did not
// send. There are two explanations:
//
//   - It comes from the process that ran here before a restart. That process
//     cannot answer, so a higher incarnation settles the matter.
//   - Two processes share one identity, for example on two copies of a disk.
//     They would raise their incarnations against each other for ever.
//
// So a process reports a conflict when it hears of the other one a second
// time, although it has gone above the first incarnation. A process that joins
// has already heard of the other once (see checkDuplicate). So the newcomer is
// the one that gives way.
func (p *Pool) applyFormerSelfClaim(c claim) {
	if c.Addr != p.self.Addr {
		p.duplicates++
	}
	if p.duplicates > 1 {
		p.reportConflict(c, p.self)
		return
	}
	p.trace(traceSupersedeFormerSelf, c.incarnation, c.Addr)
	p.raiseIncarnation(c.incarnation)
}

// raiseIncarnation raises this member's incarnation above one that others
// know.
func (p *Pool) raiseIncarnation(known Incarnation) {
	p.self.Incarnation = known + 1
	p.announce()
}

// conflictReportInterval is how long a conflict is not reported again, and
// maxConflicts is how many conflicts are remembered for that.
const (
	conflictReportInterval = time.Minute
	maxConflicts           = 64
)

// A conflict is a claim to a taken name that was reported.
type conflict struct {
	name, id string
	addr     netip.AddrPort
	until    time.Duration // when it may be reported again
}

// reportConflict reports that the node in the claim wants the name that owner has.
func (p *Pool) reportConflict(c claim, owner *member) {
	p.stats.Conflicts++
	key := conflict{name: string(c.Name), id: string(c.ID), addr: c.Addr}
	kept := p.conflicts[:0]
	for _, k := range p.conflicts {
		if k.until > p.now {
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
	key.until = p.now + conflictReportInterval
	p.conflicts = append(p.conflicts, key)
	p.trace(traceConflict, owner.Name, owner.ID, owner.Addr, key.id, key.addr)
	p.out.Events = append(p.out.Events, Event{Kind: Conflict, Member: c.toMember(), Other: owner.toMember()})
}

// count counts a dropped message by its reason.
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
