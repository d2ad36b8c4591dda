package check

import (
	"math"
	"slices"
	"time"

	"praetor/swim"
)

var (
	ruleRetransmitLimit = NewRule("news is sent a bounded number of times", "swim 4.1",
		"An agent passes on that another member is alive lambda log n times for each incarnation, and then stops.")
	ruleShortened = NewRule("a confirmed suspicion ends sooner", "lifeguard IV-B",
		"Each independent accuser shortens a suspicion, and three besides the first bring it to its shortest time.")
)

// updates follows what agents hear and say of other members, by their packets.
type updates struct {
	World
	agents perAgent[map[string]*updateState] // by member
}

// updateState is what an agent has heard and said of one incarnation of a member.
type updateState struct {
	incarnation swim.Incarnation
	sent        int           // how often it said that the member is alive
	accusers    []string      // of which it has heard while it suspected the member
	since       time.Duration // when it heard the first of those, by its clock
	overdue     bool          // the suspicion should have ended before the last sample
}

// stateFor returns the rumour that a statement belongs to.
func (c *updates) stateFor(a Agent, s swim.Said) *updateState {
	all := c.agents.of(a)
	if *all == nil {
		*all = map[string]*updateState{}
	}
	r := (*all)[string(s.Name)]
	if r == nil || r.incarnation != s.Incarnation {
		r = &updateState{incarnation: s.Incarnation}
		(*all)[string(s.Name)] = r
	}
	return r
}

// News forgets a member that has ended or changed. Another machine may take its name,
// and use the same incarnations again.
func (c *updates) News(a Agent, subject Host, _ swim.Event) {
	delete(*c.agents.of(a), subject.Name())
}

// Gossiped counts how often an agent says that others are alive. Accusations do not
// count: an agent repeats them to the accused, and for each new accuser.
func (c *updates) Gossiped(a Agent, packets []swim.Packet) {
	for _, p := range packets {
		for s := range swim.Inspect(p.Data) {
			if s.Kind != swim.Alive.String() || string(s.Name) == a.Host().Name() {
				continue
			}
			r := c.stateFor(a, s)
			limit := swim.DefaultLAN().RetransmitMult * int(math.Ceil(math.Log10(float64(len(c.Hosts())+1))))
			if r.sent++; r.sent > 2*limit { // twice, so that a stray packet of another bug is left to that bug's rule
				c.Fail(ruleRetransmitLimit, hostNames(a.Host()), "%s has said %d times that %s is alive at incarnation %d", a.Host().Name(), r.sent, s.Name, s.Incarnation)
			}
		}
	}
}

// onMessage notes the accusers in a message that an agent is about to be given.
func (c *updates) onMessage(a Agent, message []byte) {
	for s := range swim.Inspect(message) {
		if s.Kind != swim.Suspect.String() {
			continue
		}
		if m, _ := a.Member(string(s.Name)); m.State != swim.Suspect || m.Incarnation != s.Incarnation {
			continue
		}
		r := c.stateFor(a, s)
		if len(r.accusers) == 0 {
			r.since = a.Now()
		}
		if !slices.Contains(r.accusers, string(s.Accuser)) {
			r.accusers = append(r.accusers, string(s.Accuser))
		}
	}
}

// Sampled looks for suspicions that were overdue at the last sample, and still run. The
// time in between is for the last warning to the suspect.
func (c *updates) Sampled(a Agent) {
	for _, h := range c.Hosts() {
		r := (*c.agents.of(a))[h.Name()]
		replaced := string(h.ID()) != h.Name() // then an accuser may mean the other machine
		if r == nil || len(r.accusers) < 2 || replaced {
			continue
		}
		m, _ := a.Member(h.Name())
		elapsed, limit := a.Now()-r.since, suspicionTimeout(len(c.Hosts()), len(r.accusers)-1)
		overdue := m.State == swim.Suspect && m.Incarnation == r.incarnation && elapsed > limit
		if overdue && r.overdue {
			c.Fail(ruleShortened, hostNames(a.Host(), h), "%s has suspected %s for %v; with the accusers %v it is %v at most", a.Host().Name(), h.Name(), elapsed, r.accusers, limit)
		}
		r.overdue = overdue
	}
}

// suspicionTimeout is how long a suspicion lasts in a group of n members, with so many
// confirmations (lifeguard IV-B).
func suspicionTimeout(n, confirmations int) time.Duration {
	const maxConfirmations = 3
	maxTimeout := longestSuspicion(n)
	minTimeout := maxTimeout / time.Duration(swim.DefaultLAN().SuspicionMaxMult)
	fraction := math.Log(float64(min(confirmations, maxConfirmations)+1)) / math.Log(maxConfirmations+1)
	return maxTimeout - time.Duration(fraction*float64(maxTimeout-minTimeout))
}
