package check

import (
	"math"
	"net/netip"
	"slices"
	"time"

	"praetor/swim"
)

var (
	rulePeriod = NewRule("a probe takes its steps in time", "swim 3.1, lifeguard IV",
		"A probe pings, asks other members after the timeout, and raises a suspicion at the end of the period; local health stretches both times.")
	rulePingResponse = NewRule("a ping and a ping-req are answered", "swim 3.1, lifeguard IV-A",
		"A member acks a ping for its own name; asked to ping another, it does so, and passes on the ack or else sends a nack.")
	ruleTimeToRefute = NewRule("a suspicion lasts as long as the formula says", "lifeguard IV-B",
		"The length of a suspicion follows from the number of live members and of accusers, and nothing begins it anew.")
)

// periods follows each probe, each ping for another member, and each suspicion, and
// compares their times with the agent's configuration.
type periods struct {
	World
	agents perAgent[period]
}

// period is what one agent's failure detector is doing. Times are by its clock.
type period struct {
	stats      swim.Stats // before the event under way
	target     string     // of the probe that has no ack yet, or ""
	seq        uint32
	indirectAt time.Duration // when it must ask others; 0: it has
	end        time.Duration // of the protocol period

	from         netip.AddrPort
	received     swim.Said // the ping, ack or ping-req that has just come from there
	relays       []relay
	suspicions   map[string]*suspicionTimer
	declaredDead map[string]swim.Incarnation // the highest at which others have said that a member is dead
}

// relay is a ping on behalf of another member.
type relay struct {
	seq     uint32
	request pingID
	nackAt  time.Duration // when the nack is due
}

// suspicionTimer is one suspicion.
type suspicionTimer struct {
	incarnation swim.Incarnation
	since       time.Duration
	at          time.Duration // by the clock of the world
	accusedAt   time.Duration // when the last accusation came
	live        int           // members at that time
}

// controlSection returns the ping, ack, nack or ping-req with which a message begins.
func controlSection(message []byte) swim.Said {
	for s := range swim.Inspect(message) {
		if _, isClaim := claimedState(s); !isClaim {
			return s
		}
		break
	}
	return swim.Said{}
}

// onMessage notes a message that an agent is about to be given.
func (c *periods) onMessage(a Agent, cause Cause, from netip.AddrPort, message []byte) {
	p := c.agents.of(a)
	s := controlSection(message)
	if s.Kind == "ack" && s.Seq == p.seq {
		p.target = ""
	}
	if cause == Packet {
		p.from, p.received = from, s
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

// recordAccusation notes that the suspicion of a member, if there is one, may become shorter now.
func (p *period) recordAccusation(a Agent, member string) {
	if d := p.suspicions[member]; d != nil {
		d.accusedAt = a.Now()
	}
}

// sentControl is a ping, ack, nack or ping-req that an agent sends.
type sentControl struct {
	swim.Said
	swim.Packet
}

// Gossiped judges the packets that an agent sends after an event.
func (c *periods) Gossiped(a Agent, packets []swim.Packet) {
	p := c.agents.of(a)
	received := p.received
	if p.received = (swim.Said{}); a.Host().Leaving() || received.Kind == "" && !a.Ticks() {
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
	return slices.ContainsFunc(out, func(s sentControl) bool { return s.Kind == kind && s.To == req.from && s.Seq == req.seq })
}

// checkResponse judges what an agent makes of a ping, a ping-req or an ack.
func (c *periods) checkResponse(a Agent, p *period, received swim.Said, out []sentControl) {
	self, req := a.Self(), pingID{p.from, received.Seq}
	switch received.Kind {
	case "ping":
		if isTarget := string(received.Name) == self.Name; hasReply(out, "ack", req) != isTarget && p.from != self.Addr {
			c.Fail(rulePingResponse, hostNames(a.Host()), "%s gets a ping for %s, and whether it acks is %v", self.Name, received.Name, !isTarget)
		}
	case "ping-req":
		i := slices.IndexFunc(out, func(s sentControl) bool { return s.Kind == "ping" && string(s.Name) == string(received.Name) })
		if i >= 0 {
			p.relays = append(p.relays, relay{out[i].Seq, req, a.Now() + a.Gossip().ProbeTimeout*4/5})
		} else if a.GossipStats().Dropped.Full == 0 {
			c.Fail(rulePingResponse, hostNames(a.Host()), "%s is asked to ping %s, and does not", self.Name, received.Name)
		}
	case "ack":
		if i := slices.IndexFunc(p.relays, func(r relay) bool { return r.seq == received.Seq }); i >= 0 {
			if !hasReply(out, "ack", p.relays[i].request) {
				c.Fail(rulePingResponse, hostNames(a.Host()), "%s gets the ack for which %v has asked, and does not pass it on", self.Name, p.relays[i].request.from)
			}
			p.relays = slices.Delete(p.relays, i, i+1)
		}
	}
}

// checkNacks checks that an agent sends the nacks that are due.
func (c *periods) checkNacks(a Agent, p *period, out []sentControl) {
	p.relays = slices.DeleteFunc(p.relays, func(r relay) bool {
		due := r.nackAt <= a.Now()
		if due && !hasReply(out, "nack", r.request) {
			c.Fail(rulePingResponse, hostNames(a.Host()), "%s has no ack for %v, and sends no nack", a.Host().Name(), r.request.from)
		}
		return due
	})
}

// checkProbe judges the steps of the agent's own probe.
func (c *periods) checkProbe(a Agent, p *period, out []sentControl) {
	name, stats, prev := a.Host().Name(), a.GossipStats(), p.stats
	p.stats = stats
	var helpers []netip.AddrPort
	for _, s := range out {
		if s.Kind == "ping-req" && !slices.Contains(helpers, s.To) && string(s.Name) == p.target && s.Seq == p.seq {
			helpers = append(helpers, s.To)
		}
	}
	timedOut := p.target != "" && p.indirectAt > 0 && a.Now() >= p.indirectAt
	if timedOut {
		p.indirectAt = 0
		c.checkHelpers(a, p, helpers)
	}
	if (stats.Probes.Streams > prev.Probes.Streams) != timedOut {
		c.Fail(rulePeriod, hostNames(a.Host()), "%s pings over a stream: %v; the timeout of its probe has just passed: %v", name, !timedOut, timedOut)
	}
	shouldFail := p.target != "" && a.Now() >= p.end
	if (stats.Probes.Failed > prev.Probes.Failed) != shouldFail {
		c.Fail(rulePeriod, hostNames(a.Host()), "the probe of %s fails: %v; its period ends at %v, and it is %v", name, !shouldFail, p.end, a.Now())
	}
	if shouldFail {
		p.recordAccusation(a, p.target)
		if m, known := a.Member(p.target); known && m.State == swim.Alive {
			c.Fail(rulePeriod, []string{name, p.target}, "%s has no ack of %s, and does not suspect it", name, p.target)
		}
		p.target = ""
	}
	if started := stats.Probes.Sent > prev.Probes.Sent; started && a.Now() < p.end {
		c.Fail(rulePeriod, hostNames(a.Host()), "%s begins a probe %v before its period is over", name, p.end-a.Now())
	} else if started {
		c.startProbe(a, p, out)
	} else if a.Now() >= p.end && p.end > 0 && a.LiveMembers() > 1 {
		c.Fail(rulePeriod, hostNames(a.Host()), "the period of %s is over, and it begins no probe", name)
	} else if a.Now() >= p.end {
		p.end = 0 // it is alone, so it is not known when the next period ends
	}
}

// startProbe notes a new probe. A ping to a suspect tells it of the suspicion (lifeguard IV-C).
func (c *periods) startProbe(a Agent, p *period, out []sentControl) {
	cfg, multiplier := a.Gossip(), time.Duration(p.stats.Health+1)
	p.indirectAt, p.end = a.Now()+multiplier*cfg.ProbeTimeout, a.Now()+multiplier*cfg.ProbeInterval
	for _, s := range out {
		if s.Kind != "ping" {
			continue
		}
		p.target, p.seq = string(s.Name), s.Seq
		if m, _ := a.Member(p.target); s.To != m.Addr || m.State == swim.Suspect && !containsUpdate(s.Data, swim.Suspect, m.Name) {
			c.Fail(rulePeriod, []string{a.Host().Name(), m.Name}, "%s has %+v, and its ping goes to %v or lacks the suspicion", a.Host().Name(), m, s.To)
		}
	}
}

// checkHelpers checks the members that an agent sends a ping-req to. They must be other
// live members, and there may be at most IndirectChecks of them.
func (c *periods) checkHelpers(a Agent, p *period, helpers []netip.AddrPort) {
	eligible := slices.DeleteFunc(a.Members(), func(m swim.Member) bool {
		return m.State != swim.Alive || m.Name == p.target || m.Name == a.Host().Name()
	})
	chosen := slices.DeleteFunc(slices.Clone(eligible), func(m swim.Member) bool { return !slices.Contains(helpers, m.Addr) })
	if want := min(len(eligible), a.Gossip().IndirectChecks); len(chosen) != want || len(helpers) != want {
		c.Fail(rulePeriod, []string{a.Host().Name(), p.target}, "%s has no ack of %s, and asks %v for help; %d members could", a.Host().Name(), p.target, helpers, len(eligible))
	}
}

// traced judges the beginning and the end of a suspicion.
func (c *periods) traced(a Agent, e *swim.TraceEvent) {
	p := c.agents.of(a)
	m, _ := a.Member(e.Member)
	d := p.suspicions[e.Member]
	switch e.Step {
	case swim.StepSuspected:
		if h := hostNamed(c, m.Name); d != nil && d.incarnation == m.Incarnation && string(h.ID()) == m.Name {
			c.Fail(ruleTimeToRefute, hostNames(a.Host(), h), "%s begins a second suspicion of %s at incarnation %d", a.Host().Name(), m.Name, m.Incarnation)
		}
		if p.suspicions == nil {
			p.suspicions = map[string]*suspicionTimer{}
		}
		p.suspicions[m.Name] = &suspicionTimer{m.Incarnation, a.Now(), c.Now(), a.Now(), a.LiveMembers()}
	case swim.StepFailed:
		delete(p.suspicions, m.Name)
		if d != nil {
			c.checkTimeout(a, d, e)
		}
	}
}

// News forgets the suspicion of a member that has ended.
func (c *periods) News(a Agent, subject Host, e swim.Event) {
	if m, _ := a.Member(subject.Name()); m.State != swim.Suspect {
		delete(c.agents.of(a).suspicions, subject.Name())
	}
}

// checkTimeout compares the length of a suspicion with the formula. The news that another member
// has declared the suspect dead cuts it to nine tenths of the shortest time.
func (c *periods) checkTimeout(a Agent, d *suspicionTimer, e *swim.TraceEvent) {
	cfg := a.Gossip()
	minTimeout := time.Duration(float64(cfg.SuspicionMult) * max(1, math.Log10(float64(d.live))) * float64(cfg.ProbeInterval))
	timeout := minTimeout
	if d.live >= 5 { // else too few can confirm
		accusers := len(slices.DeleteFunc(slices.Clone(e.Accusers[:]), func(name string) bool { return name == "" }))
		maxTimeout := minTimeout * time.Duration(cfg.SuspicionMaxMult)
		timeout = maxTimeout - time.Duration(math.Log(float64(accusers))/math.Log(4)*float64(maxTimeout-minTimeout))
	}
	p, elapsed := c.agents.of(a), a.Now()-d.since
	// An accusation that comes late ends it at once, or after a last warning to the suspect.
	late := elapsed > max(timeout, d.accusedAt-d.since+cfg.ProbeTimeout)+10*time.Millisecond && p.target != e.Member && a.Host().Well(d.at)
	if dead, ok := p.declaredDead[e.Member]; ok && dead >= d.incarnation {
		timeout = minTimeout * 9 / 10
	}
	if elapsed < timeout-time.Millisecond || late {
		c.Fail(ruleTimeToRefute, []string{a.Host().Name(), e.Member}, "%s says: %s; among %d live members that is %v", a.Host().Name(), e.What, d.live, timeout)
	}
}
