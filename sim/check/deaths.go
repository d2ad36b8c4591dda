package check

import (
	"slices"
	"time"

	"praetor/swim"
)

var (
	ruleFailureDetected = NewRule("a failure is found, not heard of", "swim 4.2, memberlist",
		"A member that lives is taken for failed when a suspicion ends, not because another says so, and not because it leaves.")
	ruleFailureGossiped = NewRule("who finds a death tells of it", "swim 3.2",
		"The failure of a member is disseminated to the group.")
	ruleAccuser = NewRule("no accuser counts twice", "lifeguard IV-B",
		"Only independent suspicions shorten the time in which a member may refute.")
	ruleNoFalsePositive = NewRule("nobody who is well is declared dead", "swim 4.2, lifeguard IV",
		"An agent takes one for dead that runs only if either of the two was in trouble a short while ago, be it cut off, stopped, slow or just started: never for the trouble of others.")
)

// deaths judges how agents come to take others for dead, and what they do then.
type deaths struct {
	World
	gossip     *gossip
	causes     perAgent[Cause]             // of the event under way
	unreported perAgent[[]detectedFailure] // deaths that an agent has found, and not told of yet
}

// Cause is what an agent acts on in gossip.
type Cause uint8

// The causes.
const (
	Other    Cause = iota
	Time           // a deadline has come
	Packet         // a datagram
	Exchange       // an exchange of all state, as either side
)

// detectedFailure is a death that an agent has found by itself.
type detectedFailure struct {
	name        string
	incarnation swim.Incarnation
	packets     int // that the agent may still send without telling of it
}

// gossipWithinPackets is in how many packets the news of a death must be: what was told least
// goes first, and a packet has room for more than what one event brings.
const gossipWithinPackets = 10

// News judges a failure: it is found when a suspicion ends. What others say of a member
// that lives, in gossip or in an exchange of state, only raises a suspicion, so that
// the member gets its time to refute; and one that left in good order has not failed.
func (c *deaths) News(a Agent, subject Host, e swim.Event) {
	if e.Kind != swim.Failed {
		return
	}
	prev, known := c.gossip.last(a, subject.Name())
	switch *c.causes.of(a) {
	case Time:
		// An agent that joins learns of the dead that way, too, and has no news in them.
		if known && prev.state == swim.Alive {
			unreported := c.unreported.of(a)
			*unreported = append(*unreported, detectedFailure{e.Member.Name, e.Member.Incarnation, gossipWithinPackets})
		}
	case Packet, Exchange:
		if known && !prev.reaped && prev.state == swim.Alive {
			c.Fail(ruleFailureDetected, hostNames(a.Host(), subject), "%s takes %s for failed, which was alive, because another one says so", a.Host().Name(), subject.Name())
		}
	}
	if e.Member.ID == string(subject.ID()) { // else it is the machine that had the name before
		c.checkFalsePositive(a, subject)
	}
}

// falsePositiveWindow is how long after its trouble a member may still be taken for dead, or take
// others for dead: it has its time to refute, but what it and the others say of each
// other is late or lost.
const falsePositiveWindow = 15 * time.Second

// checkFalsePositive judges that an agent takes one for dead that runs. There are excuses for it,
// but none of them is the trouble of a third: either of the two must have been in
// trouble a short while ago, or the network must be worse than random runs make it. A
// node that the leader's agent takes for dead loses its sessions.
func (c *deaths) checkFalsePositive(a Agent, subject Host) {
	if subject.Agent() == nil {
		return
	}
	since := max(subject.TroubledAt(), a.Host().TroubledAt())
	if c.Now()-since > falsePositiveWindow && c.Fair() {
		c.Fail(ruleNoFalsePositive, hostNames(a.Host(), subject),
			"%s takes %s for dead, which runs since %.6fs; neither of them was in trouble since %.6fs", a.Host().Name(), subject.Name(), subject.Changed().Seconds(), since.Seconds())
	}
}

// Gossiped checks that "the failure detector ... notifies the dissemination component
// of the failure" (swim 3.2): an agent that finds a member dead tells the others.
func (c *deaths) Gossiped(a Agent, packets []swim.Packet) {
	unreported := c.unreported.of(a)
	if len(*unreported) == 0 {
		return
	}
	for _, m := range packets {
		*unreported = slices.DeleteFunc(*unreported, func(n detectedFailure) bool { return containsUpdate(m.Data, swim.Dead, n.name) })
		for i := range *unreported {
			(*unreported)[i].packets--
		}
	}
	*unreported = slices.DeleteFunc(*unreported, func(n detectedFailure) bool {
		m, _ := a.Member(n.name)
		stillDead := m.State == swim.Dead && m.Incarnation == n.incarnation
		if stillDead && n.packets <= 0 {
			c.Fail(ruleFailureGossiped, []string{a.Host().Name(), n.name}, "%s has found %s dead, and sent %d packets that do not say so", a.Host().Name(), n.name, gossipWithinPackets)
		}
		return !stillDead
	})
}

// containsUpdate reports whether a message says that a member is in a state.
func containsUpdate(message []byte, state swim.State, name string) bool {
	for s := range swim.Inspect(message) {
		if s.Kind == state.String() && string(s.Name) == name {
			return true
		}
	}
	return false
}

// traced checks that "only independent suspicions" shorten the time to refute (lifeguard
// IV-B): an agent that gives a member up says who accused it, and no accuser counts twice.
func (c *deaths) traced(h Host, e *swim.TraceEvent) {
	for i, name := range e.Accusers {
		if name != "" && slices.Contains(e.Accusers[:i], name) {
			c.Fail(ruleAccuser, hostNames(h), "%s says: %s", h.Name(), e.What)
		}
	}
}
