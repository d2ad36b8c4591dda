package check

import (
	"praetor/internal/state"
	"praetor/sim/history"
)

var (
	ruleWakes = NewRule("watches see every change", "Consul, blocking queries",
		"A blocking query is woken by every change to the data it reads, as soon as its server has applied the change.")
	ruleNoSpuriousWake = NewRule("watches ignore unrelated writes", "praetor, blocking queries",
		"A blocking query is woken only by a change to the data it reads.")
	ruleIndex = NewRule("response indexes never decrease", "Consul, blocking queries",
		"The index in a response is never 0, and never lower than an index previously returned for the same keys.")
)

// watches checks blocking queries. A change to the watched data must wake the query
// immediately, and nothing else may wake it.
type watches struct {
	World
	log    *log
	writes *writes
}

// Applied checks that every blocking query on a changed key has been woken.
func (c *watches) Applied(a Agent, v *state.View) {
	a.Watches(func(op *history.Op, seen uint64) {
		for _, l := range c.writes.keys(a).read(op) {
			current := l.at(v.ClientIndex())
			if !current.exists && !l.at(seen).exists {
				continue // created and deleted in one batch, so never visible
			}
			if current.index > max(op.Past, seen) {
				c.Fail(ruleWakes, hostNames(a.Host()), "%v: %s changed at index %d, but the query was not woken", op, l.key, current.index)
			}
		}
	})
}

// Wakes checks the timing of a wakeup: the change that caused it must already be
// visible.
func (c *watches) Wakes(op *history.Op, a Agent, seen uint64) {
	if view := a.Server().View().ClientIndex(); view <= seen {
		c.Fail(ruleWakes, hostNames(a.Host()), "%v: woken at index %d, before the change is visible", op, view)
	}
}

// Woken checks the cause of a wakeup: either the data that the query read has changed,
// or a snapshot from the leader has replaced the whole state.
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
	c.Fail(ruleNoSpuriousWake, hostNames(a.Host()), "%v: woken at index %d, but its data has not changed since index %d", op, view, seen)
}

// Answered checks the index in a response. A client that passes its previous index must
// get a higher one, or the same one on timeout. The index is never 0, because a query
// with index 0 would not block.
func (c *watches) Answered(op *history.Op, a Agent) {
	if op.Kind.Writes() {
		return
	}
	if applied := c.log.applied(a); op.Index == 0 || op.Index < op.Past && op.Past <= min(op.Newest(), applied) {
		c.Fail(ruleIndex, []string{op.Via}, "%v, although the server has applied index %d", op, applied)
	}
}
