package check

import (
	"reflect"
	"slices"
	"time"

	"praetor/swim"
)

var (
	ruleEventOnce = NewRule("a user event is taken in once", "Consul, user events",
		"As long as an agent runs it takes in a user event at most once, however often it hears of it.")
	ruleEventReaches = NewRule("a user event reaches everybody", "swim 5",
		"While nothing fails, gossip brings a user event to all members in a few rounds.")
)

// userEvents follows the user events of a run.
type userEvents struct {
	World
	fired     []firedEvent
	delivered perAgent[[]swim.EventID]
}

// firedEvent is a user event that somebody has fired.
type firedEvent struct {
	swim.UserEvent
	by Host
	to []Host // those with whom that host's agent knew each other
	at time.Duration
}

// Fired notes that an agent has fired a user event.
func (c *userEvents) Fired(a Agent, e swim.UserEvent) {
	f := firedEvent{UserEvent: e, by: a.Host(), at: c.Now()}
	for _, to := range agents(c) {
		if to.Host() == a.Host() || knows(a, to) && knows(to, a) {
			f.to = append(f.to, to.Host())
		}
	}
	c.fired = append(c.fired, f)
	c.At(f.at+boundEvent+a.Gossip().PushPullInterval, func() { c.checkDelivered(f) })
}

// knows reports whether an agent takes another for what it is now.
func knows(a, other Agent) bool {
	m, ok := a.Member(other.Host().Name())
	self := other.Self()
	return ok && m.ID == self.ID && m.State == swim.Alive && m.Incarnation == self.Incarnation
}

// Took judges the user events that an agent takes in: it has had none of them before,
// as long as it runs.
func (c *userEvents) Took(a Agent, events []swim.UserEvent) {
	delivered := c.delivered.of(a)
	for _, e := range events {
		if slices.Contains(*delivered, e.ID) {
			c.Fail(ruleEventOnce, hostNames(a.Host()), "%s takes in %s once more", a.Host().Name(), e.Name)
		}
		*delivered = append(*delivered, e.ID)
		if !slices.ContainsFunc(c.fired, func(f firedEvent) bool { return reflect.DeepEqual(f.UserEvent, e) }) {
			c.Fail(ruleEventOnce, hostNames(a.Host()), "%s takes in %+v, which nobody has fired", a.Host().Name(), e)
		}
	}
}

// boundEvent is within which time a user event reaches everybody while nothing goes
// wrong: in a few rounds of gossip, whose number grows with the logarithm of the
// group's size (swim 5).
const boundEvent = 10 * time.Second

// Quiet judges the events whose time for an exchange of state has not come yet.
func (c *userEvents) Quiet() {
	for _, f := range c.fired {
		if c.Now()-f.at >= boundEvent {
			c.checkDelivered(f)
		}
	}
}

// checkDelivered checks that what was fired when nothing went wrong any more has come to all
// that the sender knew and that knew it, if they still run. Others may hold the event
// for older than they are: its time is what the sender knew of the clock.
func (c *userEvents) checkDelivered(f firedEvent) {
	if c.Disturbed() > f.at || !c.Clear() || f.by.Agent() == nil || f.by.Changed() > f.at || f.by.Leaving() {
		return
	}
	for _, h := range f.to {
		if a := h.Agent(); a != nil && h.Changed() < f.at && !h.Leaving() && !slices.Contains(*c.delivered.of(a), f.ID) {
			c.Fail(ruleEventReaches, hostNames(f.by, h), "%s, fired by %s at %.6fs, has not come to %s", f.Name, f.by.Name(), f.at.Seconds(), h.Name())
		}
	}
}
