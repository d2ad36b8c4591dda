package check

import (
	"math"
	"net/netip"
	"slices"
	"time"

	"praetor/swim"
)

var (
	ruleAck = NewRule("an ack counts for the ping that it answers", "swim 3.1",
		"A probe ends well by an ack with its own sequence number, and by nothing else.")
	ruleNumber = NewRule("an answer has the number of its question", "swim 3.1",
		"Who pings in the place of another passes the ack on as the answer to what it was asked.")
	ruleHealth = NewRule("the health multiplier follows the probes", "lifeguard IV-A",
		"The local health multiplier rises with each probe that fails, nack that is missed and suspicion that is refuted, and falls with each ack.")
	ruleTurn = NewRule("each member is probed in turn", "swim 4.3",
		"Members are probed in the order of a shuffled list, so each has its turn in 2n-1 protocol periods.")
	ruleSuspicion = NewRule("a suspicion ends", "swim 4.2, lifeguard IV-B",
		"A suspect that does not refute is declared dead when its suspicion has lasted for its longest time.")
)

// probes follows the failure detectors of the agents from outside: by the packets that
// come and go, and by their counters.
type probes struct {
	World
	deaths *deaths
	agents perAgent[detector]
}

// detector is what is known of one agent's failure detector.
type detector struct {
	own    uint32 // the sequence number of its own last ping
	open   bool   // that was neither answered nor given up yet
	acked  bool   // by what has just arrived
	nacks  int    // of the members that were asked to ping as well,
	asks   uint64 // which are the ping-reqs beyond so many
	before swim.Stats

	asked    [128]question // the latest pings and ping-reqs that came
	arrived  int           // how many came
	turns    []int         // by host: probes since it was its turn
	suspects []suspicion   // by host
}

// question is a ping, or a ping-req, that somebody sent.
type question struct {
	from netip.AddrPort
	seq  uint32
}

// suspicion is since when a member is under one suspicion, by the agent's clock.
type suspicion struct {
	since       time.Duration
	incarnation swim.Incarnation
	is          bool
}

// hears notes a message of gossip that an agent is about to be given.
func (c *probes) hears(a Agent, from netip.AddrPort, b []byte) {
	for s := range swim.Inspect(b) {
		d := c.agents.of(a)
		switch s.Kind {
		case "ping", "ping-req":
			d.asked[d.arrived%len(d.asked)] = question{from, s.Seq}
			d.arrived++
		case "ack":
			if d.open && s.Seq == d.own {
				d.open, d.acked = false, true
			}
		case "nack":
			if d.open && s.Seq == d.own {
				d.nacks++
			}
		}
		return // such a section comes first, and alone
	}
}

// Gossiped judges what the failure detector of an agent made of an event.
func (c *probes) Gossiped(a Agent, packets []swim.Packet) {
	if *c.deaths.causes.of(a) == Other {
		return
	}
	h, d, now := a.Host(), c.agents.of(a), a.GossipStats()
	was, acked := d.before, d.acked
	d.before, d.acked = now, false
	if h.Leaving() {
		return // it probes nobody any more
	}
	c.answers(a, d, packets)
	if now.Places.Updates > was.Places.Updates && !acked {
		c.Fail(ruleAck, on(h), "%s measures a round trip, but has no ack for its probe %d", h.Name(), d.own)
	}
	failed := now.Probes.Failed > was.Probes.Failed
	c.health(a, d, now, was, acked, failed)
	if failed {
		if !d.open {
			c.Fail(ruleAck, on(h), "the probe %d of %s has failed, which was answered", d.own, h.Name())
		}
		d.open = false
	}
	if now.Probes.Sent == was.Probes.Sent {
		return
	}
	if d.open {
		c.Fail(ruleAck, on(h), "%s has got no ack for its probe %d, which has not failed", h.Name(), d.own)
	}
	d.open, d.nacks = true, 0
	var target string
	for _, m := range packets {
		for s := range swim.Inspect(m.Data) {
			if s.Kind == "ping" {
				d.own, target = s.Seq, string(s.Name)
			}
			break
		}
	}
	c.turns(a, d, target)
}

// answers checks that an agent that sends an ack or a nack was asked for it, by that
// number. If it pings in the place of another, that is the other's number (swim 3.1).
func (c *probes) answers(a Agent, d *detector, packets []swim.Packet) {
	for _, m := range packets {
		for s := range swim.Inspect(m.Data) {
			if (s.Kind == "ack" || s.Kind == "nack") && !slices.Contains(d.asked[:], question{m.To, s.Seq}) {
				c.Fail(ruleNumber, on(a.Host()), "%s sends %v an %s for %d, for which that did not ask", a.Host().Name(), m.To, s.Kind, s.Seq)
			}
			break
		}
	}
}

// health checks the local health multiplier. It rises with each probe that fails, and
// again if the members that were asked for help did not even send a nack, and with each
// suspicion that had to be refuted; with each probe that is acked it falls (lifeguard
// IV-A).
func (c *probes) health(a Agent, d *detector, now, was swim.Stats, acked, failed bool) {
	change := int(now.Refuted - was.Refuted)
	switch {
	case acked && change > 0:
		return // which of them came first makes a difference at the bounds
	case acked:
		change--
	case failed:
		change++
		if uint64(d.nacks) < now.Probes.Indirect-d.asks {
			change++
		}
	}
	if now.Probes.Sent > was.Probes.Sent {
		d.asks = now.Probes.Indirect
	}
	if want := min(max(was.Health+change, 0), swim.DefaultLAN().AwarenessMax); now.Health != want {
		c.Fail(ruleHealth, on(a.Host()),
			"the local health multiplier of %s went from %d to %d, and should be at %d: acked %v, failed %v, refuted %d", a.Host().Name(), was.Health, now.Health, want, acked, failed, now.Refuted-was.Refuted)
	}
}

// turns checks that each member is probed at least once in 2n-1 protocol periods (swim
// 4.3), of however many members the world has; and that a suspicion ends in its longest
// time (lifeguard IV-B).
func (c *probes) turns(a Agent, d *detector, target string) {
	hosts := c.Hosts()
	for len(d.turns) < len(hosts) {
		d.turns, d.suspects = append(d.turns, 0), append(d.suspects, suspicion{})
	}
	for i, h := range hosts {
		if h == a.Host() {
			continue
		}
		m, known := a.Member(h.Name())
		live := known && (m.State == swim.Alive || m.State == swim.Suspect)
		if d.turns[i]++; !live || h.Name() == target {
			d.turns[i] = 0
		}
		if n := len(hosts) - 1; d.turns[i] > 2*n-1 {
			c.Fail(ruleTurn, on(a.Host(), h), "%s has not probed %s for %d periods", a.Host().Name(), h.Name(), d.turns[i])
		}
		c.suspicion(a, &d.suspects[i], h, m)
	}
}

// News notes that an agent does not have a member any more. When the member comes back
// it may have missed its turn of a pass.
func (c *probes) News(a Agent, about Host, e swim.Event) {
	d, n := c.agents.of(a), about.Num()
	if s := e.Member.State; s != swim.Alive && s != swim.Suspect && n < len(d.turns) {
		d.turns[n] = 0
	}
}

func (c *probes) suspicion(a Agent, s *suspicion, h Host, m swim.Member) {
	now := a.Now()
	if m.State != swim.Suspect || !s.is || s.incarnation != m.Incarnation {
		*s = suspicion{now, m.Incarnation, m.State == swim.Suspect}
		return
	}
	if now-s.since > longestSuspicion(len(c.Hosts())) {
		c.Fail(ruleSuspicion, on(a.Host(), h), "%s suspects %s at incarnation %d for %v", a.Host().Name(), h.Name(), m.Incarnation, now-s.since)
	}
}

// longestSuspicion is how long a suspicion lasts that nobody confirms, in a group of n
// members (lifeguard IV-B).
func longestSuspicion(n int) time.Duration {
	c := swim.DefaultLAN()
	scale := max(1, math.Log10(float64(n)))
	return time.Duration(float64(c.SuspicionMult*c.SuspicionMaxMult) * scale * float64(c.ProbeInterval))
}
