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
	ruleSequenceNumber = NewRule("an answer has the number of its question", "swim 3.1",
		"Who pings in the place of another passes the ack on as the answer to what it was asked.")
	ruleHealth = NewRule("the health multiplier follows the probes", "lifeguard IV-A",
		"The local health multiplier rises with each probe that fails, nack that is missed and suspicion that is refuted, and falls with each ack.")
	ruleRoundRobin = NewRule("each member is probed in turn", "swim 4.3",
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
	seq           uint32 // the sequence number of its own last ping
	inFlight      bool   // that was neither answered nor given up yet
	acked         bool   // by what has just arrived
	nacks         int    // of the members that were asked to ping as well,
	priorPingReqs uint64 // which are the ping-reqs beyond so many
	prevStats     swim.Stats

	requests    [128]pingID // the latest pings and ping-reqs that came
	numRequests int         // how many came
	sinceProbed []int       // by host: probes since it was its turn
	suspects    []suspicion // by host
}

// pingID is a ping, or a ping-req, that somebody sent.
type pingID struct {
	from netip.AddrPort
	seq  uint32
}

// suspicion is since when a member is under one suspicion, by the agent's clock.
type suspicion struct {
	since       time.Duration
	incarnation swim.Incarnation
	active      bool
}

// onMessage notes a message of gossip that an agent is about to be given.
func (c *probes) onMessage(a Agent, from netip.AddrPort, message []byte) {
	for s := range swim.Inspect(message) {
		d := c.agents.of(a)
		switch s.Kind {
		case "ping", "ping-req":
			d.requests[d.numRequests%len(d.requests)] = pingID{from, s.Seq}
			d.numRequests++
		case "ack":
			if d.inFlight && s.Seq == d.seq {
				d.inFlight, d.acked = false, true
			}
		case "nack":
			if d.inFlight && s.Seq == d.seq {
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
	h, d, stats := a.Host(), c.agents.of(a), a.GossipStats()
	prev, acked := d.prevStats, d.acked
	d.prevStats, d.acked = stats, false
	if h.Leaving() {
		return // it probes nobody any more
	}
	c.checkReplies(a, d, packets)
	if stats.Places.Updates > prev.Places.Updates && !acked {
		c.Fail(ruleAck, hostNames(h), "%s measures a round trip, but has no ack for its probe %d", h.Name(), d.seq)
	}
	failed := stats.Probes.Failed > prev.Probes.Failed
	c.checkHealth(a, d, stats, prev, acked, failed)
	if failed {
		if !d.inFlight {
			c.Fail(ruleAck, hostNames(h), "the probe %d of %s has failed, which was answered", d.seq, h.Name())
		}
		d.inFlight = false
	}
	if stats.Probes.Sent == prev.Probes.Sent {
		return
	}
	if d.inFlight {
		c.Fail(ruleAck, hostNames(h), "%s has got no ack for its probe %d, which has not failed", h.Name(), d.seq)
	}
	d.inFlight, d.nacks = true, 0
	var target string
	for _, m := range packets {
		for s := range swim.Inspect(m.Data) {
			if s.Kind == "ping" {
				d.seq, target = s.Seq, string(s.Name)
			}
			break
		}
	}
	c.checkRoundRobin(a, d, target)
}

// checkReplies checks that an agent that sends an ack or a nack was asked for it, by that
// number. If it pings in the place of another, that is the other's number (swim 3.1).
func (c *probes) checkReplies(a Agent, d *detector, packets []swim.Packet) {
	for _, m := range packets {
		for s := range swim.Inspect(m.Data) {
			if (s.Kind == "ack" || s.Kind == "nack") && !slices.Contains(d.requests[:], pingID{m.To, s.Seq}) {
				c.Fail(ruleSequenceNumber, hostNames(a.Host()), "%s sends %v an %s for %d, for which that did not ask", a.Host().Name(), m.To, s.Kind, s.Seq)
			}
			break
		}
	}
}

// checkHealth checks the local health multiplier. It rises with each probe that fails, and
// again if the members that were asked for help did not even send a nack, and with each
// suspicion that had to be refuted; with each probe that is acked it falls (lifeguard
// IV-A).
func (c *probes) checkHealth(a Agent, d *detector, stats, prev swim.Stats, acked, failed bool) {
	change := int(stats.Refuted - prev.Refuted)
	switch {
	case acked && change > 0:
		return // which of them came first makes a difference at the bounds
	case acked:
		change--
	case failed:
		change++
		if uint64(d.nacks) < stats.Probes.Indirect-d.priorPingReqs {
			change++
		}
	}
	if stats.Probes.Sent > prev.Probes.Sent {
		d.priorPingReqs = stats.Probes.Indirect
	}
	if want := min(max(prev.Health+change, 0), swim.DefaultLAN().AwarenessMax); stats.Health != want {
		c.Fail(ruleHealth, hostNames(a.Host()),
			"the local health multiplier of %s went from %d to %d, and should be at %d: acked %v, failed %v, refuted %d", a.Host().Name(), prev.Health, stats.Health, want, acked, failed, stats.Refuted-prev.Refuted)
	}
}

// checkRoundRobin checks that each member is probed at least once in 2n-1 protocol periods (swim
// 4.3), of however many members the world has; and that a suspicion ends in its longest
// time (lifeguard IV-B).
func (c *probes) checkRoundRobin(a Agent, d *detector, target string) {
	hosts := c.Hosts()
	for len(d.sinceProbed) < len(hosts) {
		d.sinceProbed, d.suspects = append(d.sinceProbed, 0), append(d.suspects, suspicion{})
	}
	for i, h := range hosts {
		if h == a.Host() {
			continue
		}
		m, known := a.Member(h.Name())
		live := known && (m.State == swim.Alive || m.State == swim.Suspect)
		if d.sinceProbed[i]++; !live || h.Name() == target {
			d.sinceProbed[i] = 0
		}
		if n := len(hosts) - 1; d.sinceProbed[i] > 2*n-1 {
			c.Fail(ruleRoundRobin, hostNames(a.Host(), h), "%s has not probed %s for %d periods", a.Host().Name(), h.Name(), d.sinceProbed[i])
		}
		c.checkSuspicion(a, &d.suspects[i], h, m)
	}
}

// News notes that an agent does not have a member any more. When the member comes back
// it may have missed its turn of a pass.
func (c *probes) News(a Agent, subject Host, e swim.Event) {
	d, n := c.agents.of(a), subject.Num()
	if s := e.Member.State; s != swim.Alive && s != swim.Suspect && n < len(d.sinceProbed) {
		d.sinceProbed[n] = 0
	}
}

func (c *probes) checkSuspicion(a Agent, s *suspicion, h Host, m swim.Member) {
	now := a.Now()
	if m.State != swim.Suspect || !s.active || s.incarnation != m.Incarnation {
		*s = suspicion{now, m.Incarnation, m.State == swim.Suspect}
		return
	}
	if now-s.since > longestSuspicion(len(c.Hosts())) {
		c.Fail(ruleSuspicion, hostNames(a.Host(), h), "%s suspects %s at incarnation %d for %v", a.Host().Name(), h.Name(), m.Incarnation, now-s.since)
	}
}

// longestSuspicion is how long a suspicion lasts that nobody confirms, in a group of n
// members (lifeguard IV-B).
func longestSuspicion(n int) time.Duration {
	c := swim.DefaultLAN()
	scale := max(1, math.Log10(float64(n)))
	return time.Duration(float64(c.SuspicionMult*c.SuspicionMaxMult) * scale * float64(c.ProbeInterval))
}
