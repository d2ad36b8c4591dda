package swim

import (
	"fmt"
	"net/netip"
	"slices"
	"time"
)

// A probe is how the failure detector checks one member in one protocol period
// (swim 3.1):
//
//	start            half            end
//	  | ping            | ping-req x k |
//	  |---------------->| stream ping  |
//	  |  ProbeTimeout   |              | no ack: suspect
//	  |<-------- ProbeInterval ------->|
//
// An ack ends the probe, whichever way it came. A member that seems to be slow
// itself multiplies both times (lifeguard IV-A): see awareness.
type probe struct {
	target     *member
	seq        sequence
	sent       time.Duration // when the direct ping went out
	indirectAt time.Duration // when to ask other members to ping; Never once they were asked
	end        time.Duration
	pingReqs   int // how many members were asked to ping
	nacks      int // how many of them answered that they got no ack either
}

func (b *probe) deadline() time.Duration { return min(b.indirectAt, b.end) }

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

// tickProbe does the next step of the current probe, or begins the next
// period, when it is time.
func (p *Pool) tickProbe() {
	if b := p.probe; b != nil && p.now >= b.indirectAt {
		b.indirectAt = Never
		p.probeIndirectly(b)
	}
	if b := p.probe; b != nil && p.now >= b.end {
		p.probe = nil
		p.probeFailed(b)
	}
	if p.now >= p.timers.probe {
		p.startProbe()
	}
}

// startProbe begins a protocol period and pings the next member.
func (p *Pool) startProbe() {
	period := p.health.scale(p.cfg.ProbeInterval)
	p.timers.probe = p.now + period
	if p.departure.started {
		return
	}
	m := p.members.advance(p.cfg.Rand)
	if m == nil {
		return
	}
	p.stats.Probes.Sent++
	p.probe = &probe{
		target: m, seq: p.nextSeq(), sent: p.now,
		indirectAt: p.now + p.health.scale(p.cfg.ProbeTimeout),
		end:        p.now + period,
	}
	p.sendPing(m, p.probe.seq)
}

// sendPing pings m. If m is suspected, the ping says so. So m can refute
// before the news reaches it by gossip (the buddy system, lifeguard IV-C).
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
func (p *Pool) probeIndirectly(b *probe) {
	helpers := p.members.pick(p.cfg.Rand, p.cfg.IndirectChecks, func(m *member) bool {
		return m.State == Alive && m != b.target
	})
	for _, m := range helpers {
		p.stats.Probes.Indirect++
		p.send(m.Addr, appendPingReq(nil, b.seq, b.target, !p.cfg.Disable.Health))
	}
	b.pingReqs = len(helpers)
	if !p.cfg.Disable.StreamProbe {
		p.stats.Probes.Streams++
		p.startExchange(exchange{purpose: forProbe, seq: b.seq, due: b.end}, b.target.Addr, appendPing(nil, b.seq, b.target.Name))
	}
}

// probeFailed handles a period that ended without an ack.
func (p *Pool) probeFailed(b *probe) {
	p.stats.Probes.Failed++
	p.isolated = p.isolated || p.lastContact < b.sent
	delta := 1
	if b.nacks < b.pingReqs {
		delta++ // some helpers did not answer either: this member may be the slow one
		traceMissingNacks.Hit()
	}
	p.adjustHealth(delta)
	switch m := b.target; m.State {
	case Alive:
		p.markSuspect(m, m.Incarnation, p.self.Name)
	case Suspect:
		p.confirmSuspicion(m, p.self.Name)
		traceProbeConfirms.Hit()
	}
}

// Ping pings a member at once, whatever its state, to find out whether datagrams
// reach it. If it answers, Effects.Acks has the ID. Its state stays as it is. If the
// member is unknown, the error wraps ErrNoMember.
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

// handlePing acks a ping that is meant for this member. A ping for another
// name was meant for a member that had this address before.
func (p *Pool) handlePing(from netip.AddrPort, b *probeBody) {
	if string(b.target) != p.self.Name {
		p.stats.Dropped.Misdirected++
		return
	}
	if p.joinAwaitingAck(b.seq) != nil {
		return // this member's own ping: its former address still leads here, see checkDuplicate
	}
	p.send(from, p.appendAccusation(appendAck(nil, kindAck, b.seq, p.encodedCoordinate()), from))
}

// appendAccusation adds news to an ack. If this member believes that the pinger is
// dead or gone, the ack says so, and the pinger can refute at once. Nobody
// gossips to members that are gone, so the pinger would otherwise learn of it
// much later.
func (p *Pool) appendAccusation(control []byte, from netip.AddrPort) []byte {
	if p.members.live > len(p.members.ring) {
		return control // the usual case: this member and all in the ring are live
	}
	for _, m := range p.members.ring {
		if m.Addr == from && !m.State.Live() {
			traceAccusationInAck.Hit()
			return appendClaim(control, m, p.self.Name)
		}
	}
	return control
}

// handleAck finds the ping that an ack belongs to, by its sequence number. It is the
// ping of the current probe, a ping on behalf of another member, or the ping
// of a join that looks for a duplicate of this node.
func (p *Pool) handleAck(seq sequence) {
	if p.probe != nil && p.probe.seq == seq {
		p.probe = nil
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

// handleNack notes that a member that was asked to ping the target has answered,
// though the target has not. So the network of this member works.
func (p *Pool) handleNack(seq sequence) {
	p.stats.Probes.Nacks++
	if p.probe != nil && p.probe.seq == seq {
		traceNackReceived.Hit()
		p.probe.nacks++
	}
}

// maxRelays bounds the pings under way on behalf of other members.
const maxRelays = 256

// A relay is a ping on behalf of another member (the ping-req of swim 3.1). If
// the target answers, the ack is passed on to the member that asked. If it
// does not answer soon, that member gets a nack (lifeguard IV-A). An ack may
// still follow the nack.
type relay struct {
	seq         sequence // the number of the ping that this member sends
	originSeq   sequence // the number of the asker's probe
	requester   netip.AddrPort
	nackPending bool          // the asker wants a nack and has not got one yet
	due         time.Duration // when to send the nack, and after that when to forget the relay
}

// handlePingReq pings the target of a ping-req.
func (p *Pool) handlePingReq(requester netip.AddrPort, b *probeBody) {
	if len(p.relays) >= maxRelays {
		p.stats.Dropped.Full++
		return
	}
	r := relay{seq: p.nextSeq(), originSeq: b.seq, requester: requester, nackPending: b.nack, due: p.now + p.cfg.ProbeInterval}
	if r.nackPending {
		// Early enough to reach the asker before its period ends.
		r.due = p.now + p.cfg.ProbeTimeout*4/5
	}
	p.relays = append(p.relays, r)
	p.stats.Probes.Relayed++
	p.send(b.addr, appendPing(nil, r.seq, string(b.target)))
}

// relayAck passes an ack on to the member that asked for the ping. It returns
// false if the ack belongs to no relay.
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

// tickRelays sends the nacks that are due and forgets old relays.
func (p *Pool) tickRelays() {
	kept := p.relays[:0]
	for _, r := range p.relays {
		if p.now >= r.due {
			if !r.nackPending {
				continue
			}
			traceNackSent.Hit()
			p.send(r.requester, appendAck(nil, kindNack, r.originSeq, nil))
			r.nackPending = false
			r.due = p.now + p.cfg.ProbeInterval
		}
		kept = append(kept, r)
	}
	p.relays = kept
}

// An awareness is the local health multiplier (lifeguard IV-A): a member's
// estimate of how slow it is itself. Zero is healthy. The more often its
// probes fail, the longer it waits before it suspects others:
//
//	a probe was acked              -1
//	a probe failed                 +1
//	a probe missed a nack          +1
//	it had to refute a suspicion   +1
//
// Without it, a slow member would accuse healthy ones. Lifeguard was made to
// prevent these false positives.
type awareness struct {
	score int // 0..max
	max   int
}

// add changes the score by delta, within its bounds.
func (a *awareness) add(delta int) { a.score = min(max(a.score+delta, 0), a.max) }

// scale returns d, multiplied by the score plus one.
func (a *awareness) scale(d time.Duration) time.Duration {
	return d * time.Duration(a.score+1)
}
