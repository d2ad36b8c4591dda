package check

import (
	"time"

	"praetor/swim"
)

var (
	ruleIncarnation = NewRule("only a member raises its incarnation", "swim 4.2",
		"Only a member itself increments its incarnation, so nobody hears of one that it never had.")
	ruleResurrection = NewRule("no member rises from the dead", "swim 4.2",
		"A member that was dead or had left comes back with a higher incarnation, and one that was forgotten only if it lives.")
)

// gossip judges what gossip tells an agent. News may be late, out of order, and wrong
// about who lives; but gossip never makes anything up.
type gossip struct {
	World
	highest []swim.Incarnation          // by host: that its agents ever had, as of the last look
	agents  perAgent[map[string]report] // by member
}

// report is the last that an agent was told of a member.
type report struct {
	id          string
	state       swim.State
	incarnation swim.Incarnation
	reaped      bool
	at          time.Duration
	member      swim.Member
}

// last returns the last report about a member, if there is one.
func (c *gossip) last(a Agent, member string) (report, bool) {
	r, known := (*c.agents.of(a))[member]
	return r, known
}

// incarnation returns the highest incarnation that the agents of a host ever had.
func (c *gossip) incarnation(h Host) swim.Incarnation {
	for len(c.highest) <= h.Num() {
		c.highest = append(c.highest, 0)
	}
	if a := h.Agent(); a != nil {
		c.highest[h.Num()] = max(c.highest[h.Num()], a.Self().Incarnation)
	}
	return c.highest[h.Num()]
}

// News judges what an agent is told of a member.
func (c *gossip) News(a Agent, subject Host, e swim.Event) {
	c.checkIncarnation(a, subject, e.Member)
	c.checkRejoin(a, subject, e)
}

// checkIncarnation checks that "the incarnation number of a member is only incremented by the
// member itself" (swim 4.2), so nobody hears of one that it never had.
func (c *gossip) checkIncarnation(a Agent, subject Host, m swim.Member) {
	if highest := c.incarnation(subject); m.Incarnation > highest {
		c.Fail(ruleIncarnation, hostNames(a.Host(), subject),
			"%s hears of %s at incarnation %d, which has come to %d", a.Host().Name(), subject.Name(), m.Incarnation, highest)
	}
}

// checkRejoin checks that a member that is dead or has left in one incarnation comes back
// in a higher one only (swim 4.2). One that was forgotten may come back in the same,
// but only if it lives: else somebody's old list has raised it.
func (c *gossip) checkRejoin(a Agent, subject Host, e swim.Event) {
	prev, known := c.last(a, subject.Name())
	if e.Kind != swim.Joined || !known || prev.id != e.Member.ID || prev.state != swim.Dead && prev.state != swim.Left {
		return
	}
	if m := e.Member; m.Incarnation <= prev.incarnation && !(prev.reaped && subject.Agent() != nil) {
		c.Fail(ruleResurrection, hostNames(a.Host(), subject),
			"%s had %s at incarnation %d for %v, and now for %v at incarnation %d", a.Host().Name(), subject.Name(), prev.incarnation, prev.state, m.State, m.Incarnation)
	}
}

// record takes the news in. It comes after all who compare it with the last report.
func (c *gossip) record(a Agent, e swim.Event) {
	reports := c.agents.of(a)
	if *reports == nil {
		*reports = map[string]report{}
	}
	(*reports)[e.Member.Name] = report{e.Member.ID, e.Member.State, e.Member.Incarnation, e.Kind == swim.Reaped, c.Now(), e.Member}
}
