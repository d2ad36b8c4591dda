package check

import (
	"reflect"
	"slices"
	"time"

	"praetor/swim"
)

var (
	ruleEventOnce = NewRule("a user event is delivered at most once", "Consul, user events",
		"A running agent delivers a user event at most once, however many times it receives it.")
	ruleEventReaches = NewRule("a user event reaches every member", "swim 5",
		"Without faults, gossip spreads a user event to all members within a few rounds.")
)

// userEventChecker tracks the user events of a run.
type userEventChecker struct {
	World
	fired     []firedEvent
	delivered perAgent[[]swim.EventID]
}

// firedEvent is a user event that an agent has fired.
type firedEvent struct {
	swim.UserEvent
	sender     Host
	recipients []Host // hosts that knew the sender and were known to it
	at         time.Duration
}

// Fired records that an agent has fired a user event.
func (c *userEventChecker) Fired(a Agent, e swim.UserEvent) {
	f := firedEvent{UserEvent: e, sender: a.Host(), at: c.Now()}
	for _, other := range runningAgents(c) {
		if other.Host() == a.Host() || knows(a, other) && knows(other, a) {
			f.recipients = append(f.recipients, other.Host())
		}
	}
	c.fired = append(c.fired, f)
	c.At(f.at+boundEvent+a.Gossip().PushPullInterval, func() { c.checkDelivered(f) })
}

// knows reports whether a lists other as alive at its current incarnation.
func knows(a, other Agent) bool {
	m, ok := a.Member(other.Host().Name())
	self := other.Self()
	return ok && m.ID == self.ID && m.State == swim.Alive && m.Incarnation == self.Incarnation
}

// Took checks the user events that an agent delivers. Each must have been fired, and
// must not have been delivered since the agent started.
func (c *userEventChecker) Took(a Agent, events []swim.UserEvent) {
	delivered := c.delivered.of(a)
	for _, e := range events {
		if slices.Contains(*delivered, e.ID) {
			c.Fail(ruleEventOnce, hostNames(a.Host()), "%s delivers %s twice", a.Host().Name(), e.Name)
		}
		*delivered = append(*delivered, e.ID)
		if !slices.ContainsFunc(c.fired, func(f firedEvent) bool { return reflect.DeepEqual(f.UserEvent, e) }) {
			c.Fail(ruleEventOnce, hostNames(a.Host()), "%s delivers %+v, which was never fired", a.Host().Name(), e)
		}
	}
}

// boundEvent limits how long a user event takes to reach every member without faults.
// That is a few gossip rounds, logarithmic in the pool size (swim 5).
const boundEvent = 10 * time.Second

// Quiet checks the delivery of all events that are at least boundEvent old, because the
// run may end before the check that Fired scheduled.
func (c *userEventChecker) Quiet() {
	for _, f := range c.fired {
		if c.Now()-f.at >= boundEvent {
			c.checkDelivered(f)
		}
	}
}

// checkDelivered checks that an event fired after the last fault has reached every
// running member that knew the sender and was known to it. Other members are exempt:
// the event's Lamport time comes from the sender, so they may discard the event as
// older than their join.
func (c *userEventChecker) checkDelivered(f firedEvent) {
	if c.Disturbed() > f.at || !c.Clear() || f.sender.Agent() == nil ||
		f.sender.Changed() > f.at || f.sender.Leaving() {
		return
	}
	for _, h := range f.recipients {
		if a := h.Agent(); a != nil && h.Changed() < f.at && !h.Leaving() &&
			!slices.Contains(*c.delivered.of(a), f.ID) {
			c.Fail(ruleEventReaches, hostNames(f.sender, h), "%s, fired by %s at %.6fs, has not reached %s",
				f.Name, f.sender.Name(), f.at.Seconds(), h.Name())
		}
	}
}
