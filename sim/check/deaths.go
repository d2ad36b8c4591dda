package check

import (
	"slices"
	"time"

	"praetor/swim"
)

var (
	ruleFailureDetected = NewRule("only an expired suspicion marks a member failed", "swim 4.2, memberlist",
		"An agent marks a live member failed when its own suspicion expires, not because another member says so or because the member leaves.")
	ruleFailureGossiped = NewRule("detected failures are gossiped", "swim 3.2",
		"A member's failure is disseminated to the pool.")
	ruleAccuser = NewRule("no accuser counts twice", "lifeguard IV-B",
		"Only independent suspicions shorten the time that a member has to refute.")
	ruleNoFalsePositive = NewRule("no healthy member is declared dead", "swim 4.2, lifeguard IV",
		"An agent declares a running member dead only if one of the two was recently partitioned, paused, slow or just started, and never because of a third member's faults.")
)

// deathChecker checks when agents declare members dead and whether they then gossip it.
type deathChecker struct {
	World
	gossip     *gossipChecker
	causes     perAgent[Cause]             // trigger of the current event
	unreported perAgent[[]detectedFailure] // detected but not yet gossiped
	lastSent   perAgent[[]swim.Packet]     // the packets of the current event
}

// Cause is the trigger of a gossip event.
type Cause uint8

// Values of Cause.
const (
	Other    Cause = iota // neither a timer nor a message
	Time                  // a timer expired
	Packet                // a datagram
	Exchange              // either side of a push/pull exchange
)

// detectedFailure is a failure that an agent detected itself.
type detectedFailure struct {
	name        string
	incarnation swim.Incarnation
	packetsLeft int // packets that the agent may still send before it must gossip the failure
}

// gossipWithinPackets is the number of packets within which a failure must be gossiped.
// The least transmitted updates go first, and a packet has room for more updates than
// one event produces.
const gossipWithinPackets = 10

// News checks that an agent marks a member failed only when a suspicion expires.
// Another member's report, by gossip or push/pull, only starts a suspicion, which gives
// the member time to refute. A member that left gracefully has not failed.
func (c *deathChecker) News(a Agent, subject Host, e swim.Event) {
	if e.Kind != swim.Failed {
		return
	}
	prev, known := c.gossip.lastReport(a, subject.Name())
	switch *c.causes.of(a) {
	case Time:
		// Count only members that were last known to be alive. A joining agent also
		// reports members that were already dead, and need not gossip those.
		// The tick that detects a failure may already use up the update's transmissions.
		reports := func(m swim.Packet) bool { return containsUpdate(m.Data, swim.Dead, e.Member.Name) }
		if known && prev.state == swim.Alive && !slices.ContainsFunc(*c.lastSent.of(a), reports) {
			unreported := c.unreported.of(a)
			*unreported = append(*unreported, detectedFailure{e.Member.Name, e.Member.Incarnation, gossipWithinPackets})
		}
	case Packet, Exchange:
		if known && !prev.reaped && prev.state == swim.Alive {
			c.Fail(ruleFailureDetected, hostNames(a.Host(), subject),
				"%s marks the live member %s failed based only on another member's report",
				a.Host().Name(), subject.Name())
		}
	}
	if e.Member.ID == string(subject.ID()) { // otherwise the event is about an earlier machine with that name
		c.checkFalsePositive(a, subject)
	}
}

// falsePositiveWindow is how long after its fault ends a member may still be wrongly
// declared dead, or wrongly declare others dead. A suspicion that began during the fault
// can still expire if the refutation is late or lost.
const falsePositiveWindow = 15 * time.Second

// checkFalsePositive checks that an agent declares a running member dead only if one of
// the two recently had a fault, or the network is worse than gossip is designed to
// tolerate. A third member's faults are no justification. False positives matter because
// a node that the leader declares dead loses its sessions.
func (c *deathChecker) checkFalsePositive(a Agent, subject Host) {
	if subject.Agent() == nil {
		return
	}
	since := max(subject.TroubledAt(), a.Host().TroubledAt())
	if c.Now()-since > falsePositiveWindow && c.Fair() {
		c.Fail(ruleNoFalsePositive, hostNames(a.Host(), subject),
			"%s declares %s dead, but it has been running since %.6fs and both have been healthy since %.6fs",
			a.Host().Name(), subject.Name(), subject.Changed().Seconds(), since.Seconds())
	}
}

// Gossiped checks that an agent gossips the failures that it detects: "the failure
// detector ... notifies the dissemination component of the failure" (swim 3.2).
func (c *deathChecker) Gossiped(a Agent, packets []swim.Packet) {
	*c.lastSent.of(a) = packets
	unreported := c.unreported.of(a)
	if len(*unreported) == 0 {
		return
	}
	for _, m := range packets {
		*unreported = slices.DeleteFunc(*unreported, func(f detectedFailure) bool {
			return containsUpdate(m.Data, swim.Dead, f.name)
		})
		for i := range *unreported {
			(*unreported)[i].packetsLeft--
		}
	}
	*unreported = slices.DeleteFunc(*unreported, func(f detectedFailure) bool {
		m, _ := a.Member(f.name)
		stillDead := m.State == swim.Dead && m.Incarnation == f.incarnation
		if stillDead && f.packetsLeft <= 0 {
			c.Fail(ruleFailureGossiped, []string{a.Host().Name(), f.name},
				"%s declared %s dead, then sent %d packets without that update",
				a.Host().Name(), f.name, gossipWithinPackets)
		}
		return !stillDead
	})
}

// containsUpdate reports whether a message says that the named member is in the given
// state.
func containsUpdate(message []byte, state swim.State, name string) bool {
	for s := range swim.Inspect(message) {
		if s.Kind == state.String() && string(s.Name) == name {
			return true
		}
	}
	return false
}

// checkAccusers checks that "only independent suspicions" shorten the time to refute
// (lifeguard IV-B). The trace event for a failed member lists its accusers, which must
// be distinct.
func (c *deathChecker) checkAccusers(h Host, e *swim.TraceEvent) {
	for i, name := range e.Accusers {
		if name != "" && slices.Contains(e.Accusers[:i], name) {
			c.Fail(ruleAccuser, hostNames(h), "%s reports: %s", h.Name(), e.What)
		}
	}
}
