package swim

import (
	"fmt"
	"net/netip"
	"slices"
	"time"
)

// A probe is the failure detector's check of one member during one protocol period
// (swim 3.1):
//
//	start          indirectAt         end
//	  | ping            | ping-req x k |
//	  |---------------->| stream ping  |
//	  |  ProbeTimeout   |              | no ack: suspect
//	  |<-------- ProbeInterval ------->|
//
// An ack over any path completes the probe. A member that appears to be slow scales up
// both durations (lifeguard IV-A); see awareness.
type probe struct {
	target     *member
	seq        sequence
	sentAt     time.Duration // when the direct ping was sent
	indirectAt time.Duration // when to send ping-reqs; Never once they are sent
	pingReqs   int           // number of ping-reqs sent
	nacks      int           // number of nacks received
}

// maxProbes limits the number of probes in one protocol period.
const maxProbes = 8

// findProbe returns the unacked probe with that sequence number, or nil.
func (p *Pool) findProbe(seq sequence) *probe {
	for _, pr := range p.probes {
		if pr.seq == seq {
			return pr
		}
	}
	return nil
}

// nextSeq returns a sequence number for a new ping.
func (p *Pool) nextSeq() sequence {
	p.seq++
	return p.seq
}

// adjustHealth changes the local health multiplier, unless that is disabled.
func (p *Pool) adjustHealth(delta int) {
	if !p.cfg.Disable.Health {
		p.health.add(delta)
	}
}

// tickProbe advances the current probes or starts the next protocol period, if either is
// due.
func (p *Pool) tickProbe() {
	for _, pr := range p.probes {
		if p.now >= pr.indirectAt {
			pr.indirectAt = Never
			p.probeIndirectly(pr)
		}
	}
	if p.now < p.timers.probe {
		return
	}
	count := p.endPeriod()
	p.timers.probe = p.now + p.health.scale(p.cfg.ProbeInterval)
	for range count {
		p.startProbe()
	}
}

// endPeriod fails the unacked probes and returns the number of probes for the next
// period. SWIM always has one. A healthy member adds one for each probe that a nack
// showed to be spent on an unreachable target. When many members fail, the survivors
// thus take over their share of the probing, and each still receives about one direct
// ping per period.
func (p *Pool) endPeriod() (count int) {
	count = 1
	for _, pr := range p.probes {
		p.probeFailed(pr)
		if pr.nacks > 0 {
			count++
		}
	}
	p.probes = nil
	if p.health.score > 0 {
		return 1
	}
	return min(count, maxProbes)
}

// startProbe pings the next member.
func (p *Pool) startProbe() {
	if p.departure.started {
		return
	}
	m := p.members.nextProbeTarget(p.cfg.Rand)
	if m == nil {
		return
	}
	p.stats.Probes.Sent++
	pr := &probe{target: m, seq: p.nextSeq(), sentAt: p.now, indirectAt: p.now + p.health.scale(p.cfg.ProbeTimeout)}
	p.probes = append(p.probes, pr)
	p.sendPing(m, pr.seq)
}

// sendPing pings m. If m is a suspect, the ping carries the suspicion so that m can
// refute without waiting for gossip (the buddy system, lifeguard IV-C).
func (p *Pool) sendPing(m *member, seq sequence) {
	control := appendPing(nil, seq, m.Name)
	if m.State == Suspect && !p.cfg.Disable.Buddy {
		traceBuddyPing.Hit()
		p.sendExcept(m.Addr, appendClaim(control, m, p.self.Name), m.Name)
		return
	}
	p.send(m.Addr, control)
}

// probeIndirectly asks k other members to ping the target. It also pings the
// target over a stream, which works where only datagrams are lost.
func (p *Pool) probeIndirectly(pr *probe) {
	helpers := p.pickHelpers(pr.target)
	for _, m := range helpers {
		p.stats.Probes.Indirect++
		p.send(m.Addr, appendPingReq(nil, pr.seq, pr.target, !p.cfg.Disable.Health))
	}
	pr.pingReqs = len(helpers)
	if !p.cfg.Disable.StreamProbe {
		p.stats.Probes.Streams++
		x := exchange{purpose: forProbe, seq: pr.seq, deadline: p.timers.probe}
		p.startExchange(x, pr.target.Addr, appendPing(nil, pr.seq, pr.target.Name))
	}
}

// pickHelpers returns k random members to ping target. The sender of the latest datagram
// is among them if possible. After a mass failure, most members that are listed as alive
// are dead, and their missing nacks would make this member appear slow.
func (p *Pool) pickHelpers(target *member) []*member {
	eligible := func(m *member) bool { return m.State == Alive && m != target }
	helpers := p.members.pickRandom(p.cfg.Rand, p.cfg.IndirectChecks, eligible)
	i := slices.IndexFunc(p.members.ring, func(m *member) bool { return m.Addr == p.lastSender && eligible(m) })
	if i >= 0 && len(helpers) > 0 && !slices.Contains(helpers, p.members.ring[i]) && !p.cfg.Disable.Health {
		helpers[0] = p.members.ring[i]
	}
	return helpers
}

// probeFailed handles a probe that ended without an ack.
func (p *Pool) probeFailed(pr *probe) {
	p.stats.Probes.Failed++
	p.isolated = p.isolated || p.lastContact < pr.sentAt
	switch {
	case pr.nacks > 0: // one round trip in time is proof; the silent helpers may be dead too
		p.adjustHealth(-1)
	case pr.pingReqs > 0:
		traceMissingNacks.Hit()
		p.adjustHealth(+2)
	default:
		p.adjustHealth(+1)
	}
	switch m := pr.target; m.State {
	case Alive:
		p.markSuspect(m, m.Incarnation, p.self.Name)
	case Suspect:
		p.confirmSuspicion(m, p.self.Name)
		traceProbeConfirms.Hit()
	}
}

// Ping immediately pings a member, in any state, to test whether datagrams reach it. If
// the member responds, the returned ID appears in Effects.Acks. Ping does not affect
// the member's state. If the member is unknown, the error wraps ErrNoMember.
func (p *Pool) Ping(now time.Duration, name string) (PingID, error) {
	p.setNow(now)
	m := p.findByName(name)
	if m == nil {
		return 0, fmt.Errorf("swim: ping %q: %w", name, ErrNoMember)
	}
	seq := p.nextSeq()
	p.send(m.Addr, appendPing(nil, seq, m.Name))
	return PingID(seq), nil
}

// handlePing acks a ping that is addressed to this member. A ping for another name was
// meant for a previous owner of this address.
func (p *Pool) handlePing(from netip.AddrPort, ping *probeBody) {
	if string(ping.target) != p.self.Name {
		p.stats.Dropped.Misdirected++
		return
	}
	if p.joinAwaitingAck(ping.seq) != nil {
		return // our own ping, looped back through our former address; see checkDuplicate
	}
	p.send(from, p.appendClaimAboutPinger(appendAck(nil, kindAck, ping.seq, p.encodedCoordinate()), from))
}

// appendClaimAboutPinger appends a claim to an ack if this member believes that the
// pinger has failed or left, so that the pinger can refute immediately. Departed
// members receive no gossip, so the pinger would otherwise find out much later.
func (p *Pool) appendClaimAboutPinger(control []byte, from netip.AddrPort) []byte {
	// live counts this member and the ring does not.
	if p.members.live > len(p.members.ring) {
		return control // fast path: all members are live
	}
	for _, m := range p.members.ring {
		if m.Addr == from && !m.State.Live() {
			traceAccusationInAck.Hit()
			return appendClaim(control, m, p.self.Name)
		}
	}
	return control
}

// handleAck matches an ack to its ping by sequence number. The ping may belong to a
// current probe, a relay for another member, or a join's duplicate check.
func (p *Pool) handleAck(seq sequence) {
	if pr := p.findProbe(seq); pr != nil {
		p.probes = slices.DeleteFunc(p.probes, func(other *probe) bool { return other == pr })
		p.adjustHealth(-1)
		return
	}
	if p.relayAck(seq) {
		return
	}
	if !p.handleDuplicateAck(seq) {
		traceUnmatchedAck.Hit()
		p.stats.Dropped.Unmatched++
		p.out.Acks = append(p.out.Acks, PingID(seq))
	}
}

// handleNack records a nack, in which a member that was sent a ping-req reports that
// the target did not ack. Receiving a nack shows that this member's own network is
// working.
func (p *Pool) handleNack(seq sequence) {
	p.stats.Probes.Nacks++
	if pr := p.findProbe(seq); pr != nil {
		traceNackReceived.Hit()
		pr.nacks++
	}
}

// maxRelays limits the number of pings in flight on behalf of other members.
const maxRelays = 256

// A relay is a ping sent on behalf of another member (ping-req, swim 3.1). If the
// target acks, the ack is forwarded to the requester. If the target does not ack
// promptly, the requester gets a nack (lifeguard IV-A), which may still be followed by
// an ack.
type relay struct {
	seq         sequence // sequence number of this member's ping
	originSeq   sequence // sequence number of the requester's probe
	requester   netip.AddrPort
	nackPending bool          // whether the requester wants a nack and has not been sent one
	deadline    time.Duration // when to send the nack or, after that, to drop the relay
}

// handlePingReq pings the target of a ping-req.
func (p *Pool) handlePingReq(requester netip.AddrPort, req *probeBody) {
	if len(p.relays) >= maxRelays {
		p.stats.Dropped.Full++
		return
	}
	r := relay{
		seq: p.nextSeq(), originSeq: req.seq, requester: requester, nackPending: req.wantNack,
		deadline: p.now + p.cfg.ProbeInterval,
	}
	if r.nackPending {
		// Send the nack early enough to reach the requester before its period ends. The
		// requester has already spent one timeout, which in a WAN pool is most of the period.
		r.deadline = p.now + min(p.cfg.ProbeTimeout, p.cfg.ProbeInterval-p.cfg.ProbeTimeout)*4/5
	}
	p.relays = append(p.relays, r)
	p.stats.Probes.Relayed++
	p.send(req.addr, appendPing(nil, r.seq, string(req.target)))
}

// relayAck forwards an ack to the member that requested the ping. It returns false if
// the ack matches no relay.
func (p *Pool) relayAck(seq sequence) bool {
	i := slices.IndexFunc(p.relays, func(r relay) bool { return r.seq == seq })
	if i < 0 {
		return false
	}
	r := p.relays[i]
	p.relays = slices.Delete(p.relays, i, i+1)
	traceAckRelayed.Hit()
	p.send(r.requester, appendAck(nil, kindAck, r.originSeq, nil))
	return true
}

// tickRelays sends the nacks that are due and drops expired relays.
func (p *Pool) tickRelays() {
	kept := p.relays[:0]
	for _, r := range p.relays {
		if p.now >= r.deadline {
			if !r.nackPending {
				continue
			}
			traceNackSent.Hit()
			p.send(r.requester, appendAck(nil, kindNack, r.originSeq, nil))
			r.nackPending = false
			r.deadline = p.now + p.cfg.ProbeInterval
		}
		kept = append(kept, r)
	}
	p.relays = kept
}

// An awareness is the local health multiplier (lifeguard IV-A), a member's estimate
// of its own slowness. Zero means healthy. The more often a member gets no response,
// the longer it waits before suspecting others:
//
//	probe got an ack or a nack         -1
//	probe failed, and had no helpers   +1
//	probe failed, and no helper nacked +2
//	refuted a suspicion                +1
//
// Without the multiplier, a slow member would accuse healthy ones. The paper adds a point
// for every failed probe, which also slows down a healthy member whose targets are dead.
type awareness struct {
	score int // 0..max
	max   int
}

// add adjusts the score by delta, clamping it to 0..max.
func (a *awareness) add(delta int) { a.score = min(max(a.score+delta, 0), a.max) }

// scale returns d multiplied by score+1.
func (a *awareness) scale(d time.Duration) time.Duration {
	return d * time.Duration(a.score+1)
}
