package check

import (
	"math"
	"net/netip"
	"slices"
	"time"

	"praetor/swim"
)

var (
	rulePeriod = NewRule("probes follow the protocol timing", "swim 3.1, lifeguard IV",
		"A probe sends a ping, sends ping-reqs after the timeout, and starts a suspicion at the end of the period; local health scales both durations.")
	rulePingResponse = NewRule("pings and ping-reqs get a response", "swim 3.1, lifeguard IV-A",
		"A member acks a ping addressed to its own name; on a ping-req it pings the target and either forwards the ack or sends a nack.")
	ruleTimeToRefute = NewRule("suspicion timeouts match the formula", "lifeguard IV-B",
		"The suspicion timeout is determined by the number of live members and of accusers, and is never restarted.")
)

// probeTimingChecker tracks every direct probe, indirect ping and suspicion, and checks their
// timing against the agent's configuration.
type probeTimingChecker struct {
	World
	agents perAgent[probeTiming]
}

// probeTiming is the state of one agent's failure detector. Times are on the agent's clock.
type probeTiming struct {
	stats      swim.Stats       // before the current event
	unacked    []swim.Statement // the pings of this period's probes that have no ack
	indirectAt time.Duration    // when ping-reqs are due; 0 once they are sent
	periodEnd  time.Duration    // when the protocol period ends

	receivedFrom netip.AddrPort
	received     swim.Statement // the ping, ack or ping-req just received
	relays       []relay
	suspicions   map[string]*suspicionTimer
	declaredDead map[string]swim.Incarnation // highest incarnation at which others declared each member dead
}

// relay is a ping on behalf of another member.
type relay struct {
	seq     uint32
	request pingID
	nackAt  time.Duration // when the nack is due
}

// suspicionTimer tracks one suspicion.
type suspicionTimer struct {
	incarnation    swim.Incarnation
	startedAt      time.Duration
	startedAtWorld time.Duration // start time on the world's clock
	accusedAt      time.Duration // when the last accusation arrived
	liveMembers    int           // when the suspicion started
}

// controlSection returns the ping, ack, nack or ping-req at the start of a message.
func controlSection(message []byte) swim.Statement {
	for s := range swim.Inspect(message) {
		if _, isClaim := claimedState(s); !isClaim {
			return s
		}
		break
	}
	return swim.Statement{}
}

// onMessage records a message that an agent is about to receive.
func (c *probeTimingChecker) onMessage(a Agent, cause Cause, from netip.AddrPort, message []byte) {
	p := c.agents.of(a)
	s := controlSection(message)
	if s.Kind == "ack" {
		p.unacked = slices.DeleteFunc(p.unacked, func(ping swim.Statement) bool { return ping.Seq == s.Seq })
	}
	if cause == Packet {
		p.receivedFrom, p.received = from, s
	}
	for s := range swim.InspectState(message) {
		p.recordAccusation(a, string(s.Name))
	}
	for s := range swim.Inspect(message) {
		p.recordAccusation(a, string(s.Name))
		if s.Kind == swim.Dead.String() {
			if p.declaredDead == nil {
				p.declaredDead = map[string]swim.Incarnation{}
			}
			p.declaredDead[string(s.Name)] = max(p.declaredDead[string(s.Name)], s.Incarnation)
		}
	}
}

// recordAccusation records that the member's suspicion, if any, may have just been
// shortened.
func (p *probeTiming) recordAccusation(a Agent, member string) {
	if timer := p.suspicions[member]; timer != nil {
		timer.accusedAt = a.Now()
	}
}

// sentControl is a ping, ack, nack or ping-req that an agent sends.
type sentControl struct {
	swim.Statement
	swim.Packet
}

// Gossiped checks the packets that an agent sends after an event.
func (c *probeTimingChecker) Gossiped(a Agent, packets []swim.Packet) {
	p := c.agents.of(a)
	received := p.received
	if p.received = (swim.Statement{}); a.Host().Leaving() || received.Kind == "" && !a.Ticks() {
		return
	}
	var out []sentControl
	for _, packet := range packets {
		out = append(out, sentControl{controlSection(packet.Data), packet})
	}
	if a.Ticks() {
		c.checkProbe(a, p, out)
		c.checkNacks(a, p, out)
	} else {
		c.checkResponse(a, p, received, out)
	}
}

func hasReply(out []sentControl, kind string, req pingID) bool {
	return slices.ContainsFunc(out, func(s sentControl) bool {
		return s.Kind == kind && s.To == req.from && s.Seq == req.seq
	})
}

// checkResponse checks how an agent responds to a ping, a ping-req or an ack.
func (c *probeTimingChecker) checkResponse(a Agent, p *probeTiming, received swim.Statement, out []sentControl) {
	self, req := a.Self(), pingID{p.receivedFrom, received.Seq}
	switch received.Kind {
	case "ping":
		if isTarget := string(received.Name) == self.Name; hasReply(out, "ack", req) != isTarget &&
			p.receivedFrom != self.Addr {
			c.Fail(rulePingResponse, hostNames(a.Host()),
				"%s receives a ping for %s and responds incorrectly (acked: %v)", self.Name, received.Name, !isTarget)
		}
	case "ping-req":
		i := slices.IndexFunc(out, func(s sentControl) bool {
			return s.Kind == "ping" && string(s.Name) == string(received.Name)
		})
		if i >= 0 {
			// The nack is due after four fifths of the probe timeout.
			timeout := min(a.Gossip().ProbeTimeout, a.Gossip().ProbeInterval-a.Gossip().ProbeTimeout)
			p.relays = append(p.relays, relay{out[i].Seq, req, a.Now() + timeout*4/5})
		} else if a.GossipStats().Dropped.Full == 0 {
			c.Fail(rulePingResponse, hostNames(a.Host()), "%s receives a ping-req for %s, but sends no ping",
				self.Name, received.Name)
		}
	case "ack":
		if i := slices.IndexFunc(p.relays, func(r relay) bool { return r.seq == received.Seq }); i >= 0 {
			if !hasReply(out, "ack", p.relays[i].request) {
				c.Fail(rulePingResponse, hostNames(a.Host()),
					"%s receives the ack that %v requested, but does not forward it",
					self.Name, p.relays[i].request.from)
			}
			p.relays = slices.Delete(p.relays, i, i+1)
		}
	}
}

// checkNacks checks that an agent sends the nacks that are due.
func (c *probeTimingChecker) checkNacks(a Agent, p *probeTiming, out []sentControl) {
	p.relays = slices.DeleteFunc(p.relays, func(r relay) bool {
		due := r.nackAt <= a.Now()
		if due && !hasReply(out, "nack", r.request) {
			c.Fail(rulePingResponse, hostNames(a.Host()), "%s has no ack to forward to %v, but sends no nack",
				a.Host().Name(), r.request.from)
		}
		return due
	})
}

// checkProbe checks the steps of the agent's own probes.
func (c *probeTimingChecker) checkProbe(a Agent, p *probeTiming, out []sentControl) {
	name, stats, prev := a.Host().Name(), a.GossipStats(), p.stats
	p.stats = stats
	timedOut := len(p.unacked) > 0 && p.indirectAt > 0 && a.Now() >= p.indirectAt
	if timedOut {
		p.indirectAt = 0
		for _, ping := range p.unacked {
			c.checkHelpers(a, p, ping, out)
		}
	}
	if (stats.Probes.Streams > prev.Probes.Streams) != timedOut {
		c.Fail(rulePeriod, hostNames(a.Host()), "%s sent a stream ping: %v, but its probe has just timed out: %v",
			name, !timedOut, timedOut)
	}
	shouldFail := len(p.unacked) > 0 && a.Now() >= p.periodEnd
	if (stats.Probes.Failed > prev.Probes.Failed) != shouldFail {
		c.Fail(rulePeriod, hostNames(a.Host()),
			"the probe by %s failed: %v, but its period ends at %v and the time is %v",
			name, !shouldFail, p.periodEnd, a.Now())
	}
	if shouldFail {
		for _, ping := range p.unacked {
			target := string(ping.Name)
			p.recordAccusation(a, target)
			if m, known := a.Member(target); known && m.State == swim.Alive {
				c.Fail(rulePeriod, []string{name, target}, "%s has no ack from %s, but does not suspect it",
					name, target)
			}
		}
		p.unacked = nil
	}
	if started := stats.Probes.Sent > prev.Probes.Sent; started && a.Now() < p.periodEnd {
		c.Fail(rulePeriod, hostNames(a.Host()), "%s starts a probe %v before its period ends",
			name, p.periodEnd-a.Now())
	} else if started {
		c.startProbe(a, p, out)
	} else if a.Now() >= p.periodEnd && p.periodEnd > 0 && a.LiveMembers() > 1 {
		c.Fail(rulePeriod, hostNames(a.Host()), "the period of %s has ended, but it starts no probe", name)
	} else if a.Now() >= p.periodEnd {
		p.periodEnd = 0 // no other members, so the next period's end is unknown
	}
}

// startProbe records the probes of a new period. A ping to a suspect must carry the suspicion
// (lifeguard IV-C).
func (c *probeTimingChecker) startProbe(a Agent, p *probeTiming, out []sentControl) {
	cfg, multiplier := a.Gossip(), time.Duration(p.stats.Health+1)
	p.indirectAt, p.periodEnd = a.Now()+multiplier*cfg.ProbeTimeout, a.Now()+multiplier*cfg.ProbeInterval
	for _, s := range out {
		if s.Kind != "ping" {
			continue
		}
		p.unacked = append(p.unacked, swim.Statement{Name: slices.Clone(s.Name), Seq: s.Seq})
		if m, _ := a.Member(string(s.Name)); s.To != m.Addr ||
			m.State == swim.Suspect && !containsUpdate(s.Data, swim.Suspect, m.Name) {
			c.Fail(rulePeriod, []string{a.Host().Name(), m.Name},
				"%s lists %+v, but its ping to %v has the wrong address or lacks the suspicion",
				a.Host().Name(), m, s.To)
		}
	}
}

// checkHelpers checks the members that an agent sends a ping-req to. They must be other
// live members, and there may be at most IndirectChecks of them.
func (c *probeTimingChecker) checkHelpers(a Agent, p *probeTiming, ping swim.Statement, out []sentControl) {
	target := string(ping.Name)
	var helpers []netip.AddrPort
	for _, s := range out {
		if s.Kind == "ping-req" && !slices.Contains(helpers, s.To) && string(s.Name) == target && s.Seq == ping.Seq {
			helpers = append(helpers, s.To)
		}
	}
	var eligible, chosen int
	for _, m := range a.Members() {
		// After a pause, one tick can send the ping-reqs and then fail the period's other
		// probes, so a helper may have become a suspect since it was chosen.
		timer, isHelper := p.suspicions[m.Name], slices.Contains(helpers, m.Addr)
		wasAlive := isHelper && timer != nil && timer.startedAt == a.Now()
		if (m.State == swim.Alive || wasAlive) && m.Name != target && m.Name != a.Host().Name() {
			eligible++
			if isHelper {
				chosen++
			}
		}
	}
	if want := min(eligible, a.Gossip().IndirectChecks); chosen != want || len(helpers) != want {
		c.Fail(rulePeriod, []string{a.Host().Name(), target},
			"%s has no ack from %s and sends ping-reqs to %v; %d members are eligible",
			a.Host().Name(), target, helpers, eligible)
	}
}

// traced checks the start and the end of a suspicion.
func (c *probeTimingChecker) traced(a Agent, e *swim.TraceEvent) {
	p := c.agents.of(a)
	m, _ := a.Member(e.Member)
	timer := p.suspicions[e.Member]
	switch e.Step {
	case swim.StepSuspected:
		if h := hostNamed(c, m.Name); timer != nil && timer.incarnation == m.Incarnation && string(h.ID()) == m.Name {
			c.Fail(ruleTimeToRefute, hostNames(a.Host(), h), "%s starts a second suspicion of %s at incarnation %d",
				a.Host().Name(), m.Name, m.Incarnation)
		}
		if p.suspicions == nil {
			p.suspicions = map[string]*suspicionTimer{}
		}
		p.suspicions[m.Name] = &suspicionTimer{m.Incarnation, a.Now(), c.Now(), a.Now(), a.LiveMembers()}
	case swim.StepFailed:
		delete(p.suspicions, m.Name)
		if timer != nil {
			c.checkTimeout(a, timer, e)
		}
	}
}

// News discards the timer of a member that is no longer suspected.
func (c *probeTimingChecker) News(a Agent, subject Host, e swim.Event) {
	if m, _ := a.Member(subject.Name()); m.State != swim.Suspect {
		delete(c.agents.of(a).suspicions, subject.Name())
	}
}

// checkTimeout compares the duration of a suspicion with the formula. If another member
// has declared the suspect dead, the timeout drops to nine tenths of the minimum.
func (c *probeTimingChecker) checkTimeout(a Agent, timer *suspicionTimer, e *swim.TraceEvent) {
	cfg := a.Gossip()
	minTimeout := time.Duration(float64(cfg.SuspicionMult) * max(1,
		math.Log10(float64(timer.liveMembers))) * float64(cfg.ProbeInterval))
	timeout := minTimeout
	if timer.liveMembers >= 5 { // smaller pools have too few members to confirm
		accusers := len(slices.DeleteFunc(slices.Clone(e.Accusers[:]), func(name string) bool { return name == "" }))
		maxTimeout := minTimeout * time.Duration(cfg.SuspicionMaxMult)
		// The logarithm has base 4 because four accusers (the first and three
		// confirmations) reduce the timeout to its minimum.
		timeout = maxTimeout - time.Duration(math.Log(float64(accusers))/math.Log(4)*float64(maxTimeout-minTimeout))
	}
	p, elapsed := c.agents.of(a), a.Now()-timer.startedAt
	probing := slices.ContainsFunc(p.unacked, func(ping swim.Statement) bool { return string(ping.Name) == e.Member })
	// A late accusation ends the suspicion immediately, or after a final warning to the
	// suspect.
	late := elapsed > max(timeout, timer.accusedAt-timer.startedAt+cfg.ProbeTimeout)+10*time.Millisecond &&
		!probing && a.Host().Well(timer.startedAtWorld)
	if dead, ok := p.declaredDead[e.Member]; ok && dead >= timer.incarnation {
		timeout = minTimeout * 9 / 10
	}
	if elapsed < timeout-time.Millisecond || late {
		c.Fail(ruleTimeToRefute, []string{a.Host().Name(), e.Member},
			"%s reports: %s; with %d live members the timeout should be %v",
			a.Host().Name(), e.What, timer.liveMembers, timeout)
	}
}
