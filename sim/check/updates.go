package check

import (
	"math"
	"slices"
	"time"

	"praetor/swim"
)

var (
	ruleRetransmitLimit = NewRule("updates are retransmitted a bounded number of times", "swim 4.1",
		"An agent gossips that another member is alive lambda log n times per incarnation, and then stops.")
	ruleShortened = NewRule("confirmations shorten a suspicion", "lifeguard IV-B",
		"Each independent accuser shortens a suspicion, and three confirmations reduce it to the minimum timeout.")
)

// updateChecker inspects packets to track the gossip that agents receive and send about other
// members.
type updateChecker struct {
	World
	agents perAgent[map[string]*updateState] // by member name
}

// updateState tracks the gossip that an agent has received and sent about one
// incarnation of a member.
type updateState struct {
	incarnation    swim.Incarnation
	sent           int           // alive updates sent
	accusers       []string      // received while it suspected the member
	firstAccusedAt time.Duration // arrival of the first accusation, on the agent's clock
	overdue        bool          // the suspicion was overdue at the previous sample
}

// stateFor returns the updateState for the member and incarnation in s.
func (c *updateChecker) stateFor(a Agent, s swim.Statement) *updateState {
	all := c.agents.of(a)
	if *all == nil {
		*all = map[string]*updateState{}
	}
	u := (*all)[string(s.Name)]
	if u == nil || u.incarnation != s.Incarnation {
		u = &updateState{incarnation: s.Incarnation}
		(*all)[string(s.Name)] = u
	}
	return u
}

// News discards the state of a member that has departed or changed. Another machine may
// take its name and reuse the same incarnations.
func (c *updateChecker) News(a Agent, subject Host, _ swim.Event) {
	delete(*c.agents.of(a), subject.Name())
}

// Gossiped counts the alive updates that an agent sends about other members.
// Accusations are not counted, because an agent repeats them to the accused member and
// for each new accuser.
func (c *updateChecker) Gossiped(a Agent, packets []swim.Packet) {
	for _, p := range packets {
		for s := range swim.Inspect(p.Data) {
			if s.Kind != swim.Alive.String() || string(s.Name) == a.Host().Name() {
				continue
			}
			u := c.stateFor(a, s)
			limit := swim.DefaultLAN().RetransmitMult * int(math.Ceil(math.Log10(float64(len(c.Hosts())+1))))
			if u.sent++; u.sent > 2*limit { // doubled, so that other bugs trip their own invariants first
				c.Fail(ruleRetransmitLimit, hostNames(a.Host()),
					"%s has sent %d updates saying that %s is alive at incarnation %d",
					a.Host().Name(), u.sent, s.Name, s.Incarnation)
			}
		}
	}
}

// onMessage records the accusers in a message that an agent is about to receive.
func (c *updateChecker) onMessage(a Agent, message []byte) {
	for s := range swim.Inspect(message) {
		if s.Kind != swim.Suspect.String() {
			continue
		}
		if m, _ := a.Member(string(s.Name)); m.State != swim.Suspect || m.Incarnation != s.Incarnation {
			continue
		}
		u := c.stateFor(a, s)
		if len(u.accusers) == 0 {
			u.firstAccusedAt = a.Now()
		}
		if !slices.Contains(u.accusers, string(s.Accuser)) {
			u.accusers = append(u.accusers, string(s.Accuser))
		}
	}
}

// Sampled checks for suspicions that were overdue at the previous sample and are still
// active. The interval between samples leaves time for the final warning to the
// suspect.
func (c *updateChecker) Sampled(a Agent) {
	for _, h := range c.Hosts() {
		u := (*c.agents.of(a))[h.Name()]
		replaced := string(h.ID()) != h.Name() // an accusation may refer to the previous machine
		if u == nil || len(u.accusers) < 2 || replaced {
			continue
		}
		m, _ := a.Member(h.Name())
		elapsed, limit := a.Now()-u.firstAccusedAt, suspicionTimeout(len(c.Hosts()), len(u.accusers)-1)
		overdue := m.State == swim.Suspect && m.Incarnation == u.incarnation && elapsed > limit
		if overdue && u.overdue {
			c.Fail(ruleShortened, hostNames(a.Host(), h),
				"%s has suspected %s for %v; with accusers %v, the limit is %v",
				a.Host().Name(), h.Name(), elapsed, u.accusers, limit)
		}
		u.overdue = overdue
	}
}

// suspicionTimeout returns the suspicion timeout in a pool of n members after the given
// number of confirmations (lifeguard IV-B).
func suspicionTimeout(n, confirmations int) time.Duration {
	const maxConfirmations = 3
	maxTimeout := maxSuspicionTimeout(n)
	minTimeout := maxTimeout / time.Duration(swim.DefaultLAN().SuspicionMaxMult)
	fraction := math.Log(float64(min(confirmations, maxConfirmations)+1)) / math.Log(maxConfirmations+1)
	return maxTimeout - time.Duration(fraction*float64(maxTimeout-minTimeout))
}
