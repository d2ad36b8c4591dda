package check

import (
	"praetor/internal/state"
	"praetor/sim/history"
)

var (
	ruleWatchSeesChange = NewRule("watches see every change", "Consul, blocking queries",
		"A blocking query is woken by every change to the data it reads, as soon as its server has applied the change.")
	ruleNoSpuriousWake = NewRule("watches ignore unrelated writes", "praetor, blocking queries",
		"A blocking query is woken only by a change to the data it reads.")
	ruleIndexMonotonic = NewRule("response indexes never decrease", "Consul, blocking queries",
		"The index in a response is never 0, and never lower than an index previously returned for the same keys.")
)

// watchChecker checks blocking queries. A change to the watched data must wake the query
// immediately, and nothing else may wake it.
type watchChecker struct {
	World
	log    *logChecker
	writes *writeChecker
}

// Applied checks that every blocking query on a changed key has been woken.
func (c *watchChecker) Applied(a Agent, v *state.View) {
	a.Watches(func(op *history.Op, seen uint64) {
		for _, t := range c.writes.versionsOf(a).readBy(op) {
			current := t.at(v.ClientIndex())
			if !current.exists && !t.at(seen).exists {
				continue // created and deleted in one batch, so never visible
			}
			if current.index > max(op.Past, seen) {
				c.Fail(ruleWatchSeesChange, hostNames(a.Host()),
					"%v: %s changed at index %d, but the query was not woken", op, t.key, current.index)
			}
		}
	})
}

// Wakes is called when a blocking query is being woken. It checks that the change that
// caused the wakeup is already visible.
func (c *watchChecker) Wakes(op *history.Op, a Agent, seen uint64) {
	if index := a.Server().View().ClientIndex(); index <= seen {
		c.Fail(ruleWatchSeesChange, hostNames(a.Host()), "%v: woken at index %d, before the change is visible",
			op, index)
	}
}

// Woken checks the cause of a wakeup: either the data that the query read has changed,
// or a snapshot from the leader has replaced the whole state.
func (c *watchChecker) Woken(op *history.Op, a Agent, seen uint64) {
	if c.log.disks.clusterOf(a) == 0 || c.log.agents.of(a).replacedAt > seen {
		return
	}
	index := a.Server().View().ClientIndex()
	for _, t := range c.writes.versionsOf(a).readBy(op) {
		if v := t.at(index); v.index > seen {
			return
		}
	}
	c.Fail(ruleNoSpuriousWake, hostNames(a.Host()),
		"%v: woken at index %d, but its data has not changed since index %d", op, index, seen)
}

// Answered checks the index in a response. A client that passes its previous index must
// get a higher one, or the same one on timeout. The index is never 0, because a query
// with index 0 would not block.
func (c *watchChecker) Answered(op *history.Op, a Agent) {
	if op.Kind.Writes() {
		return
	}
	if applied := c.log.applied(a); op.Index == 0 || op.Index < op.Past && op.Past <= min(op.Newest(), applied) {
		c.Fail(ruleIndexMonotonic, []string{op.Via}, "%v, although the server has applied index %d", op, applied)
	}
}
