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
func (c *gossip) News(a Agent, about Host, e swim.Event) {
	c.raised(a, about, e.Member)
	c.returned(a, about, e)
}

// raised checks that "the incarnation number of a member is only incremented by the
// member itself" (swim 4.2), so nobody hears of one that it never had.
func (c *gossip) raised(a Agent, about Host, m swim.Member) {
	if highest := c.incarnation(about); m.Incarnation > highest {
		c.Fail(ruleIncarnation, on(a.Host(), about),
			"%s hears of %s at incarnation %d, which has come to %d", a.Host().Name(), about.Name(), m.Incarnation, highest)
	}
}

// returned checks that a member that is dead or has left in one incarnation comes back
// in a higher one only (swim 4.2). One that was forgotten may come back in the same,
// but only if it lives: else somebody's old list has raised it.
func (c *gossip) returned(a Agent, about Host, e swim.Event) {
	was, known := c.last(a, about.Name())
	if e.Kind != swim.Joined || !known || was.id != e.Member.ID || was.state != swim.Dead && was.state != swim.Left {
		return
	}
	if m := e.Member; m.Incarnation <= was.incarnation && !(was.reaped && about.Agent() != nil) {
		c.Fail(ruleResurrection, on(a.Host(), about),
			"%s had %s at incarnation %d for %v, and now for %v at incarnation %d", a.Host().Name(), about.Name(), was.incarnation, was.state, m.State, m.Incarnation)
	}
}

// remember takes the news in. It comes after all who compare it with the last report.
func (c *gossip) remember(a Agent, e swim.Event) {
	known := c.agents.of(a)
	if *known == nil {
		*known = map[string]report{}
	}
	(*known)[e.Member.Name] = report{e.Member.ID, e.Member.State, e.Member.Incarnation, e.Kind == swim.Reaped, c.Now(), e.Member}
}
