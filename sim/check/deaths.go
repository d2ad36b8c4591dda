package check

import (
	"slices"
	"time"

	"praetor/swim"
)

var (
	ruleFound = NewRule("a failure is found, not heard of", "swim 4.2, memberlist",
		"A member that lives is taken for failed when a suspicion ends, not because another says so, and not because it leaves.")
	ruleTells = NewRule("who finds a death tells of it", "swim 3.2",
		"The failure of a member is disseminated to the group.")
	ruleAccuser = NewRule("no accuser counts twice", "lifeguard IV-B",
		"Only independent suspicions shorten the time in which a member may refute.")
	ruleWell = NewRule("nobody who is well is declared dead", "swim 4.2, lifeguard IV",
		"An agent takes one for dead that runs only if either of the two was in trouble a short while ago, be it cut off, stopped, slow or just started: never for the trouble of others.")
)

// deaths judges how agents come to take others for dead, and what they do then.
type deaths struct {
	World
	gossip *gossip
	causes perAgent[Cause]  // of the event under way
	untold perAgent[[]news] // deaths that an agent has found, and not told of yet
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

// news is a death that an agent has found by itself.
type news struct {
	name        string
	incarnation swim.Incarnation
	packets     int // that the agent may still send without telling of it
}

// tellWithin is in how many packets the news of a death must be: what was told least
// goes first, and a packet has room for more than what one event brings.
const tellWithin = 10

// News judges a failure: it is found when a suspicion ends. What others say of a member
// that lives, in gossip or in an exchange of state, only raises a suspicion, so that
// the member gets its time to refute; and one that left in good order has not failed.
func (c *deaths) News(a Agent, about Host, e swim.Event) {
	if e.Kind != swim.Failed {
		return
	}
	was, known := c.gossip.last(a, about.Name())
	switch *c.causes.of(a) {
	case Time:
		// An agent that joins learns of the dead that way, too, and has no news in them.
		if known && was.state == swim.Alive {
			untold := c.untold.of(a)
			*untold = append(*untold, news{e.Member.Name, e.Member.Incarnation, tellWithin})
		}
	case Packet, Exchange:
		if known && !was.reaped && was.state == swim.Alive {
			c.Fail(ruleFound, on(a.Host(), about), "%s takes %s for failed, which was alive, because another one says so", a.Host().Name(), about.Name())
		}
	}
	if e.Member.ID == string(about.ID()) { // else it is the machine that had the name before
		c.excused(a, about)
	}
}

// excuse is how long after its trouble a member may still be taken for dead, or take
// others for dead: it has its time to refute, but what it and the others say of each
// other is late or lost.
const excuse = 15 * time.Second

// excused judges that an agent takes one for dead that runs. There are excuses for it,
// but none of them is the trouble of a third: either of the two must have been in
// trouble a short while ago, or the network must be worse than random runs make it. A
// node that the leader's agent takes for dead loses its sessions.
func (c *deaths) excused(a Agent, about Host) {
	if about.Agent() == nil {
		return
	}
	since := max(about.TroubledAt(), a.Host().TroubledAt())
	if c.Now()-since > excuse && c.Fair() {
		c.Fail(ruleWell, on(a.Host(), about),
			"%s takes %s for dead, which runs since %.6fs; neither of them was in trouble since %.6fs", a.Host().Name(), about.Name(), about.Changed().Seconds(), since.Seconds())
	}
}

// Gossiped checks that "the failure detector ... notifies the dissemination component
// of the failure" (swim 3.2): an agent that finds a member dead tells the others.
func (c *deaths) Gossiped(a Agent, packets []swim.Packet) {
	untold := c.untold.of(a)
	if len(*untold) == 0 {
		return
	}
	for _, m := range packets {
		*untold = slices.DeleteFunc(*untold, func(n news) bool { return tells(m.Data, swim.Dead, n.name) })
		for i := range *untold {
			(*untold)[i].packets--
		}
	}
	*untold = slices.DeleteFunc(*untold, func(n news) bool {
		m, _ := a.Member(n.name)
		still := m.State == swim.Dead && m.Incarnation == n.incarnation
		if still && n.packets <= 0 {
			c.Fail(ruleTells, []string{a.Host().Name(), n.name}, "%s has found %s dead, and sent %d packets that do not say so", a.Host().Name(), n.name, tellWithin)
		}
		return !still
	})
}

// tells reports whether a message says that a member is in a state.
func tells(b []byte, state swim.State, name string) bool {
	for s := range swim.Inspect(b) {
		if s.Kind == state.String() && string(s.Name) == name {
			return true
		}
	}
	return false
}

// traced checks that "only independent suspicions" shorten the time to refute (lifeguard
// IV-B): an agent that gives a member up says who accused it, and no accuser counts twice.
func (c *deaths) traced(by Host, e *swim.TraceEvent) {
	for i, name := range e.Accusers {
		if name != "" && slices.Contains(e.Accusers[:i], name) {
			c.Fail(ruleAccuser, on(by), "%s says: %s", by.Name(), e.What)
		}
	}
}
