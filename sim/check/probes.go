package check

import (
	"math"
	"net/netip"
	"slices"
	"time"

	"praetor/swim"
)

var (
	ruleAck = NewRule("only a matching ack completes a probe", "swim 3.1",
		"A probe succeeds if and only if it receives an ack with its own sequence number.")
	ruleSequenceNumber = NewRule("acks carry the requester's sequence number", "swim 3.1",
		"A member that pings on behalf of another forwards the ack with the sequence number of the ping-req.")
	ruleHealth = NewRule("local health tracks probe results", "lifeguard IV-A",
		"The local health multiplier decreases with each probe that gets an ack or a nack, and increases with each other probe and each refuted suspicion.")
	ruleRoundRobin = NewRule("members are probed round-robin", "swim 4.3",
		"Members are probed in the order of a shuffled list, so each is probed within 2n-1 protocol periods.")
	ruleSuspicion = NewRule("every suspicion expires", "swim 4.2, lifeguard IV-B",
		"A suspect that does not refute is declared dead within the maximum suspicion timeout.")
)

// probeChecker observes the agents' failure detectors from outside, through their packets and
// counters.
type probeChecker struct {
	World
	deaths *deathChecker
	agents perAgent[detectorState]
}

// detectorState is the observed state of one agent's failure detector.
type detectorState struct {
	probes    []sentProbe // the probes that have neither succeeded nor failed
	acked     bool        // the current message acked one
	prevStats swim.Stats

	requests          [128]pingID // ring buffer of received pings and ping-reqs
	numRequests       int         // total number received
	periodsSinceProbe []int       // by host number: periods since it was last probed
	suspects          []suspicion // by host number
}

// sentProbe is a probe that is waiting for its ack.
type sentProbe struct {
	seq        uint32
	hasHelpers bool
	nacked     bool
}

// probe returns the index in d.probes of the probe with that sequence number, or -1.
func (d *detectorState) probe(seq uint32) int {
	return slices.IndexFunc(d.probes, func(p sentProbe) bool { return p.seq == seq })
}

// pingID identifies a ping or a ping-req.
type pingID struct {
	from netip.AddrPort
	seq  uint32
}

// suspicion records when a member's current suspicion started, on the agent's clock.
type suspicion struct {
	since       time.Duration
	incarnation swim.Incarnation
	active      bool
}

// onMessage records a gossip message that an agent is about to receive.
func (c *probeChecker) onMessage(a Agent, from netip.AddrPort, message []byte) {
	for s := range swim.Inspect(message) {
		d := c.agents.of(a)
		switch s.Kind {
		case "ping", "ping-req":
			d.requests[d.numRequests%len(d.requests)] = pingID{from, s.Seq}
			d.numRequests++
		case "ack":
			if i := d.probe(s.Seq); i >= 0 {
				d.probes, d.acked = slices.Delete(d.probes, i, i+1), true
			}
		case "nack":
			if i := d.probe(s.Seq); i >= 0 {
				d.probes[i].nacked = true
			}
		}
		return // a message has at most one such section, at its start
	}
}

// Gossiped checks how an agent's failure detector handled an event.
func (c *probeChecker) Gossiped(a Agent, packets []swim.Packet) {
	if *c.deaths.causes.of(a) == Other {
		return
	}
	h, d, stats := a.Host(), c.agents.of(a), a.GossipStats()
	prev, acked := d.prevStats, d.acked
	d.prevStats, d.acked = stats, false
	if h.Leaving() {
		return // a leaving agent stops probing
	}
	c.checkReplies(a, d, packets)
	if stats.Places.Updates > prev.Places.Updates && !acked {
		c.Fail(ruleAck, hostNames(h), "%s records a round-trip time, but has no ack for a probe", h.Name())
	}
	if stats.Probes.Indirect > prev.Probes.Indirect {
		for _, p := range packets {
			if s := controlSection(p.Data); s.Kind == "ping-req" && d.probe(s.Seq) >= 0 {
				d.probes[d.probe(s.Seq)].hasHelpers = true
			}
		}
	}
	var failed []sentProbe
	numFailed, started := int(stats.Probes.Failed-prev.Probes.Failed), stats.Probes.Sent > prev.Probes.Sent
	if numFailed > 0 || started { // the period has ended
		failed, d.probes = d.probes, nil
	}
	if numFailed != len(failed) {
		c.Fail(ruleAck, hostNames(h), "%d probes by %s failed, but %d had no ack", numFailed, h.Name(), len(failed))
	}
	c.checkHealth(a, stats, prev, acked, failed)
	if !started {
		return
	}
	for _, p := range packets {
		if s := controlSection(p.Data); s.Kind == "ping" {
			d.probes = append(d.probes, sentProbe{seq: s.Seq})
			c.checkRoundRobin(a, d, string(s.Name))
		}
	}
}

// checkReplies checks that every ack or nack that an agent sends carries the sequence
// number of a request from its recipient. For an indirect ping, that is the number in
// the ping-req (swim 3.1).
func (c *probeChecker) checkReplies(a Agent, d *detectorState, packets []swim.Packet) {
	for _, p := range packets {
		for s := range swim.Inspect(p.Data) {
			if (s.Kind == "ack" || s.Kind == "nack") && !slices.Contains(d.requests[:], pingID{p.To, s.Seq}) {
				c.Fail(ruleSequenceNumber, hostNames(a.Host()), "%s sends %v an unsolicited %s with sequence number %d",
					a.Host().Name(), p.To, s.Kind, s.Seq)
			}
			break
		}
	}
}

// checkHealth checks the local health multiplier (lifeguard IV-A). It decreases with
// each probe that gets an ack or a nack. It increases with each other probe, once more
// if that probe had helpers, and with each refuted suspicion.
func (c *probeChecker) checkHealth(a Agent, stats, prev swim.Stats, acked bool, failed []sentProbe) {
	want, refuted := prev.Health, int(stats.Refuted-prev.Refuted)
	add := func(change int) { want = min(max(want+change, 0), swim.DefaultLAN().AwarenessMax) }
	if acked && refuted > 0 {
		return // at the limits, the result depends on which came first
	}
	add(refuted)
	if acked {
		add(-1)
	}
	for _, p := range failed {
		switch {
		case p.nacked:
			add(-1)
		case p.hasHelpers:
			add(+2)
		default:
			add(+1)
		}
	}
	if stats.Health != want {
		c.Fail(ruleHealth, hostNames(a.Host()),
			"the local health multiplier of %s went from %d to %d, want %d (acked %v, failed %d, refuted %d)",
			a.Host().Name(), prev.Health, stats.Health, want, acked, len(failed), refuted)
	}
}

// checkRoundRobin checks that each member is probed at least once in 2n-1 protocol
// periods (swim 4.3), where n is the number of other hosts in the simulation. It also
// checks that each suspicion ends within the maximum timeout (lifeguard IV-B).
func (c *probeChecker) checkRoundRobin(a Agent, d *detectorState, target string) {
	hosts := c.Hosts()
	for len(d.periodsSinceProbe) < len(hosts) {
		d.periodsSinceProbe, d.suspects = append(d.periodsSinceProbe, 0), append(d.suspects, suspicion{})
	}
	for i, h := range hosts {
		if h == a.Host() {
			continue
		}
		m, known := a.Member(h.Name())
		live := known && (m.State == swim.Alive || m.State == swim.Suspect)
		if d.periodsSinceProbe[i]++; !live || h.Name() == target {
			d.periodsSinceProbe[i] = 0
		}
		if n := len(hosts) - 1; d.periodsSinceProbe[i] > 2*n-1 {
			c.Fail(ruleRoundRobin, hostNames(a.Host(), h), "%s has not probed %s for %d periods",
				a.Host().Name(), h.Name(), d.periodsSinceProbe[i])
		}
		c.checkSuspicion(a, &d.suspects[i], h, m)
	}
}

// News resets the probe counter of a member that is no longer live. If the member comes
// back, it may have missed its turn in the current pass.
func (c *probeChecker) News(a Agent, subject Host, e swim.Event) {
	d, n := c.agents.of(a), subject.Num()
	if s := e.Member.State; s != swim.Alive && s != swim.Suspect && n < len(d.periodsSinceProbe) {
		d.periodsSinceProbe[n] = 0
	}
}

func (c *probeChecker) checkSuspicion(a Agent, s *suspicion, h Host, m swim.Member) {
	now := a.Now()
	if m.State != swim.Suspect || !s.active || s.incarnation != m.Incarnation {
		*s = suspicion{now, m.Incarnation, m.State == swim.Suspect}
		return
	}
	if now-s.since > maxSuspicionTimeout(len(c.Hosts())) {
		c.Fail(ruleSuspicion, hostNames(a.Host(), h), "%s has suspected %s at incarnation %d for %v",
			a.Host().Name(), h.Name(), m.Incarnation, now-s.since)
	}
}

// maxSuspicionTimeout returns the timeout of an unconfirmed suspicion in a pool of n
// members (lifeguard IV-B).
func maxSuspicionTimeout(n int) time.Duration {
	c := swim.DefaultLAN()
	scale := max(1, math.Log10(float64(n)))
	return time.Duration(float64(c.SuspicionMult*c.SuspicionMaxMult) * scale * float64(c.ProbeInterval))
}
