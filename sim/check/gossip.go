package check

import (
	"time"

	"praetor/swim"
)

var (
	ruleIncarnation = NewRule("only a member raises its incarnation", "swim 4.2",
		"Only a member itself increments its incarnation, so no agent sees an incarnation that the member never had.")
	ruleResurrection = NewRule("dead members are not resurrected", "swim 4.2",
		"A member that was dead or had left rejoins with a higher incarnation, and a reaped member reappears only if it is running.")
)

// gossipChecker checks the membership events that agents receive. Updates may be late, out of
// order, or wrong about which members are alive, but they are never fabricated.
type gossipChecker struct {
	World
	highest []swim.Incarnation                // by host number: highest incarnation observed
	agents  perAgent[map[string]memberReport] // by member name
}

// memberReport is the latest event that an agent received about a member.
type memberReport struct {
	id          string
	state       swim.State
	incarnation swim.Incarnation
	reaped      bool
	at          time.Duration
	member      swim.Member
}

// lastReport returns the last report about a member, if there is one.
func (c *gossipChecker) lastReport(a Agent, member string) (memberReport, bool) {
	r, known := (*c.agents.of(a))[member]
	return r, known
}

// highestIncarnation returns the highest incarnation that any agent on the host has had.
func (c *gossipChecker) highestIncarnation(h Host) swim.Incarnation {
	for len(c.highest) <= h.Num() {
		c.highest = append(c.highest, 0)
	}
	if a := h.Agent(); a != nil {
		c.highest[h.Num()] = max(c.highest[h.Num()], a.Self().Incarnation)
	}
	return c.highest[h.Num()]
}

// News checks a membership event.
func (c *gossipChecker) News(a Agent, subject Host, e swim.Event) {
	c.checkIncarnation(a, subject, e.Member)
	c.checkRejoin(a, subject, e)
}

// checkIncarnation checks that no agent sees an incarnation that the member never had:
// "the incarnation number of a member is only incremented by the member itself" (swim
// 4.2).
func (c *gossipChecker) checkIncarnation(a Agent, subject Host, m swim.Member) {
	if highest := c.highestIncarnation(subject); m.Incarnation > highest {
		c.Fail(ruleIncarnation, hostNames(a.Host(), subject),
			"%s sees %s at incarnation %d, but that member has only reached %d",
			a.Host().Name(), subject.Name(), m.Incarnation, highest)
	}
}

// checkRejoin checks that a member that died or left rejoins only with a higher
// incarnation (swim 4.2). A reaped member may rejoin with the same incarnation, but
// only if it is running; otherwise an outdated member list has resurrected it.
func (c *gossipChecker) checkRejoin(a Agent, subject Host, e swim.Event) {
	prev, known := c.lastReport(a, subject.Name())
	wasDown := prev.state == swim.Dead || prev.state == swim.Left
	if e.Kind != swim.Joined || !known || prev.id != e.Member.ID || !wasDown {
		return
	}
	if m := e.Member; m.Incarnation <= prev.incarnation && !(prev.reaped && subject.Agent() != nil) {
		c.Fail(ruleResurrection, hostNames(a.Host(), subject),
			"%s listed %s at incarnation %d as %v, and now as %v at incarnation %d",
			a.Host().Name(), subject.Name(), prev.incarnation, prev.state, m.State, m.Incarnation)
	}
}

// record stores an event as the latest report. It must run after all checkers that
// compare the event with the previous report.
func (c *gossipChecker) record(a Agent, e swim.Event) {
	reports := c.agents.of(a)
	if *reports == nil {
		*reports = map[string]memberReport{}
	}
	(*reports)[e.Member.Name] = memberReport{
		e.Member.ID, e.Member.State, e.Member.Incarnation, e.Kind == swim.Reaped, c.Now(), e.Member,
	}
}
