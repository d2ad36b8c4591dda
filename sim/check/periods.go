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
	ruleHelps = NewRule("a ping and a ping-req are answered", "swim 3.1, lifeguard IV-A",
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
	stats  swim.Stats // before the event under way
	target string     // of the probe that has no ack yet, or ""
	seq    uint32
	half   time.Duration // when it must ask others; 0: it has
	end    time.Duration // of the protocol period

	from       netip.AddrPort
	heard      swim.Said // the ping, ack or ping-req that has just come from there
	relays     []relay
	suspicions map[string]*doubt
	declared   map[string]swim.Incarnation // the highest at which others have said that a member is dead
}

// relay is a ping on behalf of another member.
type relay struct {
	own   uint32
	asker question
	nack  time.Duration // when the nack is due
}

// doubt is one suspicion.
type doubt struct {
	incarnation swim.Incarnation
	since       time.Duration
	at          time.Duration // by the clock of the world
	accused     time.Duration // when the last accusation came
	live        int           // members at that time
}

// control returns the ping, ack, nack or ping-req with which a message begins.
func control(message []byte) swim.Said {
	for s := range swim.Inspect(message) {
		if _, isClaim := claimed(s); !isClaim {
			return s
		}
		break
	}
	return swim.Said{}
}

// hears notes a message that an agent is about to be given.
func (c *periods) hears(a Agent, cause Cause, from netip.AddrPort, message []byte) {
	p := c.agents.of(a)
	s := control(message)
	if s.Kind == "ack" && s.Seq == p.seq {
		p.target = ""
	}
	if cause == Packet {
		p.from, p.heard = from, s
	}
	for s := range swim.InspectState(message) {
		p.accuses(a, string(s.Name))
	}
	for s := range swim.Inspect(message) {
		p.accuses(a, string(s.Name))
		if s.Kind == swim.Dead.String() {
			if p.declared == nil {
				p.declared = map[string]swim.Incarnation{}
			}
			p.declared[string(s.Name)] = max(p.declared[string(s.Name)], s.Incarnation)
		}
	}
}

// accuses notes that the suspicion of a member, if there is one, may become shorter now.
func (p *period) accuses(a Agent, member string) {
	if d := p.suspicions[member]; d != nil {
		d.accused = a.Now()
	}
}

// sent is a ping, ack, nack or ping-req that an agent sends.
type sent struct {
	swim.Said
	swim.Packet
}

// Gossiped judges the packets that an agent sends after an event.
func (c *periods) Gossiped(a Agent, packets []swim.Packet) {
	p := c.agents.of(a)
	heard := p.heard
	if p.heard = (swim.Said{}); a.Host().Leaving() || heard.Kind == "" && !a.Ticks() {
		return
	}
	var out []sent
	for _, packet := range packets {
		out = append(out, sent{control(packet.Data), packet})
	}
	if a.Ticks() {
		c.probe(a, p, out)
		c.nacks(a, p, out)
	} else {
		c.answer(a, p, heard, out)
	}
}

func find(out []sent, kind string, q question) bool {
	return slices.ContainsFunc(out, func(s sent) bool { return s.Kind == kind && s.To == q.from && s.Seq == q.seq })
}

// answer judges what an agent makes of a ping, a ping-req or an ack.
func (c *periods) answer(a Agent, p *period, heard swim.Said, out []sent) {
	self, q := a.Self(), question{p.from, heard.Seq}
	switch heard.Kind {
	case "ping":
		if mine := string(heard.Name) == self.Name; find(out, "ack", q) != mine && p.from != self.Addr {
			c.Fail(ruleHelps, on(a.Host()), "%s gets a ping for %s, and whether it acks is %v", self.Name, heard.Name, !mine)
		}
	case "ping-req":
		i := slices.IndexFunc(out, func(s sent) bool { return s.Kind == "ping" && string(s.Name) == string(heard.Name) })
		if i >= 0 {
			p.relays = append(p.relays, relay{out[i].Seq, q, a.Now() + a.Gossip().ProbeTimeout*4/5})
		} else if a.GossipStats().Dropped.Full == 0 {
			c.Fail(ruleHelps, on(a.Host()), "%s is asked to ping %s, and does not", self.Name, heard.Name)
		}
	case "ack":
		if i := slices.IndexFunc(p.relays, func(r relay) bool { return r.own == heard.Seq }); i >= 0 {
			if !find(out, "ack", p.relays[i].asker) {
				c.Fail(ruleHelps, on(a.Host()), "%s gets the ack for which %v has asked, and does not pass it on", self.Name, p.relays[i].asker.from)
			}
			p.relays = slices.Delete(p.relays, i, i+1)
		}
	}
}

// nacks checks that an agent sends the nacks that are due.
func (c *periods) nacks(a Agent, p *period, out []sent) {
	p.relays = slices.DeleteFunc(p.relays, func(r relay) bool {
		due := r.nack <= a.Now()
		if due && !find(out, "nack", r.asker) {
			c.Fail(ruleHelps, on(a.Host()), "%s has no ack for %v, and sends no nack", a.Host().Name(), r.asker.from)
		}
		return due
	})
}

// probe judges the steps of the agent's own probe.
func (c *periods) probe(a Agent, p *period, out []sent) {
	name, now, was := a.Host().Name(), a.GossipStats(), p.stats
	p.stats = now
	var helpers []netip.AddrPort
	for _, s := range out {
		if s.Kind == "ping-req" && !slices.Contains(helpers, s.To) && string(s.Name) == p.target && s.Seq == p.seq {
			helpers = append(helpers, s.To)
		}
	}
	asks := p.target != "" && p.half > 0 && a.Now() >= p.half
	if asks {
		p.half = 0
		c.checkHelpers(a, p, helpers)
	}
	if (now.Probes.Streams > was.Probes.Streams) != asks {
		c.Fail(rulePeriod, on(a.Host()), "%s pings over a stream: %v; the timeout of its probe has just passed: %v", name, !asks, asks)
	}
	fails := p.target != "" && a.Now() >= p.end
	if (now.Probes.Failed > was.Probes.Failed) != fails {
		c.Fail(rulePeriod, on(a.Host()), "the probe of %s fails: %v; its period ends at %v, and it is %v", name, !fails, p.end, a.Now())
	}
	if fails {
		p.accuses(a, p.target)
		if m, known := a.Member(p.target); known && m.State == swim.Alive {
			c.Fail(rulePeriod, []string{name, p.target}, "%s has no ack of %s, and does not suspect it", name, p.target)
		}
		p.target = ""
	}
	if begins := now.Probes.Sent > was.Probes.Sent; begins && a.Now() < p.end {
		c.Fail(rulePeriod, on(a.Host()), "%s begins a probe %v before its period is over", name, p.end-a.Now())
	} else if begins {
		c.begins(a, p, out)
	} else if a.Now() >= p.end && p.end > 0 && a.LiveMembers() > 1 {
		c.Fail(rulePeriod, on(a.Host()), "the period of %s is over, and it begins no probe", name)
	} else if a.Now() >= p.end {
		p.end = 0 // it is alone, so it is not known when the next period ends
	}
}

// begins notes a new probe. A ping to a suspect tells it of the suspicion (lifeguard IV-C).
func (c *periods) begins(a Agent, p *period, out []sent) {
	cfg, stretch := a.Gossip(), time.Duration(p.stats.Health+1)
	p.half, p.end = a.Now()+stretch*cfg.ProbeTimeout, a.Now()+stretch*cfg.ProbeInterval
	for _, s := range out {
		if s.Kind != "ping" {
			continue
		}
		p.target, p.seq = string(s.Name), s.Seq
		if m, _ := a.Member(p.target); s.To != m.Addr || m.State == swim.Suspect && !tells(s.Data, swim.Suspect, m.Name) {
			c.Fail(rulePeriod, []string{a.Host().Name(), m.Name}, "%s has %+v, and its ping goes to %v or lacks the suspicion", a.Host().Name(), m, s.To)
		}
	}
}

// checkHelpers checks the members that an agent sends a ping-req to. They must be other
// live members, and there may be at most IndirectChecks of them.
func (c *periods) checkHelpers(a Agent, p *period, helpers []netip.AddrPort) {
	able := slices.DeleteFunc(a.Members(), func(m swim.Member) bool {
		return m.State != swim.Alive || m.Name == p.target || m.Name == a.Host().Name()
	})
	asked := slices.DeleteFunc(slices.Clone(able), func(m swim.Member) bool { return !slices.Contains(helpers, m.Addr) })
	if want := min(len(able), a.Gossip().IndirectChecks); len(asked) != want || len(helpers) != want {
		c.Fail(rulePeriod, []string{a.Host().Name(), p.target}, "%s has no ack of %s, and asks %v for help; %d members could", a.Host().Name(), p.target, helpers, len(able))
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
			c.Fail(ruleTimeToRefute, on(a.Host(), h), "%s begins a second suspicion of %s at incarnation %d", a.Host().Name(), m.Name, m.Incarnation)
		}
		if p.suspicions == nil {
			p.suspicions = map[string]*doubt{}
		}
		p.suspicions[m.Name] = &doubt{m.Incarnation, a.Now(), c.Now(), a.Now(), a.LiveMembers()}
	case swim.StepFailed:
		delete(p.suspicions, m.Name)
		if d != nil {
			c.ends(a, d, e)
		}
	}
}

// News forgets the suspicion of a member that has ended.
func (c *periods) News(a Agent, about Host, e swim.Event) {
	if m, _ := a.Member(about.Name()); m.State != swim.Suspect {
		delete(c.agents.of(a).suspicions, about.Name())
	}
}

// ends compares the length of a suspicion with the formula. The news that another member
// has declared the suspect dead cuts it to nine tenths of the shortest time.
func (c *periods) ends(a Agent, d *doubt, e *swim.TraceEvent) {
	cfg := a.Gossip()
	least := time.Duration(float64(cfg.SuspicionMult) * max(1, math.Log10(float64(d.live))) * float64(cfg.ProbeInterval))
	due := least
	if d.live >= 5 { // else too few can confirm
		accusers := len(slices.DeleteFunc(slices.Clone(e.Accusers[:]), func(name string) bool { return name == "" }))
		most := least * time.Duration(cfg.SuspicionMaxMult)
		due = most - time.Duration(math.Log(float64(accusers))/math.Log(4)*float64(most-least))
	}
	p, lasted := c.agents.of(a), a.Now()-d.since
	// An accusation that comes late ends it at once, or after a last warning to the suspect.
	late := lasted > max(due, d.accused-d.since+cfg.ProbeTimeout)+10*time.Millisecond && p.target != e.Member && a.Host().Well(d.at)
	if dead, heard := p.declared[e.Member]; heard && dead >= d.incarnation {
		due = least * 9 / 10
	}
	if lasted < due-time.Millisecond || late {
		c.Fail(ruleTimeToRefute, []string{a.Host().Name(), e.Member}, "%s says: %s; among %d live members that is %v", a.Host().Name(), e.What, d.live, due)
	}
}
