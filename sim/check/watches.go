package check

import (
	"praetor/internal/state"
	"praetor/sim/history"
)

var (
	ruleWakes = NewRule("watches see every change", "Consul, blocking queries",
		"A read that waits is woken by every change of what it reads, as soon as its server has applied it.")
	ruleNoSpuriousWake = NewRule("watches sleep through other writes", "praetor, blocking queries",
		"A read that waits is woken by a change of what it reads, and by nothing else.")
	ruleIndex = NewRule("an index never goes back", "Consul, blocking queries",
		"The index of an answer is never 0, and not below one that was told for the same keys before.")
)

// watches checks reads that wait for a change, which are blocking queries: what is
// waited for must wake the waiter at once, and nothing else may.
type watches struct {
	World
	log    *log
	writes *writes
}

// Applied looks whether each read that waits for one of the keys that changed has been
// woken.
func (c *watches) Applied(a Agent, v *state.View) {
	a.Watches(func(op *history.Op, seen uint64) {
		for _, l := range c.writes.keys(a).read(op) {
			current := l.at(v.ClientIndex())
			if !current.exists && !l.at(seen).exists {
				continue // written and deleted in one batch: nobody could see it there
			}
			if current.index > max(op.Past, seen) {
				c.Fail(ruleWakes, hostNames(a.Host()), "%v: %s changed at index %d, and it was not woken", op, l.key, current.index)
			}
		}
	})
}

// Wakes judges the moment of a wake-up: a reader that looks at once sees what woke it.
func (c *watches) Wakes(op *history.Op, a Agent, seen uint64) {
	if view := a.Server().View().ClientIndex(); view <= seen {
		c.Fail(ruleWakes, hostNames(a.Host()), "%v: woken at index %d, but what woke it cannot be seen", op, view)
	}
}

// Woken judges the cause of a wake-up: something that the read had seen has changed
// since, or all of the state was replaced by a snapshot of the leader.
func (c *watches) Woken(op *history.Op, a Agent, seen uint64) {
	if c.log.disks.cluster(a) == 0 || c.log.agents.of(a).replacedAt > seen {
		return
	}
	view := a.Server().View().ClientIndex()
	for _, l := range c.writes.keys(a).read(op) {
		if v := l.at(view); v.index > seen {
			return
		}
	}
	c.Fail(ruleNoSpuriousWake, hostNames(a.Host()), "%v: woken at index %d, but what it read has not changed since %d", op, view, seen)
}

// Answered judges the index of an answer. A client that asks with the index that it
// was given is told a newer one, or the same when its time is over; and the index is
// never 0, which would not wait.
func (c *watches) Answered(op *history.Op, a Agent) {
	if op.Kind.Writes() {
		return
	}
	if applied := c.log.applied(a); op.Index == 0 || op.Index < op.Past && op.Past <= min(op.Newest(), applied) {
		c.Fail(ruleIndex, []string{op.Via}, "%v, though the server has applied %d", op, applied)
	}
}
