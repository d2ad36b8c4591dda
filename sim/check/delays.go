package check

import (
	"slices"
	"time"

	"praetor/internal/state"
	"praetor/raft"
	"praetor/sim/history"
)

var (
	rulePrompt = NewRule("a write is answered when it is applied", "raft figure 2",
		"A leader answers its own client as soon as it has applied the entry.")
	ruleYoung = NewRule("a stale answer is young while nothing fails", "Consul, consistency modes",
		"A voter that hears its leader is current again and again, however many writes there are.")
	ruleReaches = NewRule("a change reaches the catalog soon", "praetor, anti-entropy",
		"While nothing fails, an agent writes each change of its services and checks at once, and not only at its next comparison.")
)

// delays finds what is right in the end, but comes much later than it should. A timeout
// or a periodic repair hides such a bug from all other rules.
type delays struct {
	World
	writes  perAgent[[]ownWrite]
	changes perAgent[changes]
}

// ownWrite is a write that a client gave directly to a leader.
type ownWrite struct {
	op      *history.Op
	term    raft.Term
	applied bool // at the last sample
}

// changes is what an agent had of services and checks at the last samples.
type changes struct {
	samples int      // in a row, while it was calm
	had     []string // at the last one
	awaited []string // came or went before the last one, and the catalog did not know yet
}

// calm is Calm on a network without any fault.
func (c *delays) calm() bool { return c.Now()-c.Disturbed() > BoundCalm && c.Clear() && c.Calm() }

// Begun notes a write that is given to a leader.
func (c *delays) Begun(op *history.Op) {
	h := hostNamed(c, op.Via)
	if !op.Kind.Writes() || h == nil || h.Datacenter() != "" {
		return
	}
	if a := h.Agent(); a != nil && a.Server() != nil && a.Server().Status().Leading {
		list := c.writes.of(a)
		*list = append(*list, ownWrite{op: op, term: a.Server().Status().Term})
	}
}

// Answered judges the age of a stale read.
func (c *delays) Answered(op *history.Op, a Agent) {
	if op.Kind.Writes() || op.Mode != state.Stale || !op.Known || op.Age <= boundCall {
		return
	}
	if h := a.Host(); c.calm() && h.Well(c.Now()-BoundCalm) && a.Server().Status().Config.IsVoter(h.ID()) {
		c.Fail(ruleYoung, on(h), "%v: it says that it is %v old", op, op.Age)
	}
}

// Sampled looks for what was due at the last sample, and is still not done.
func (c *delays) Sampled(a Agent) {
	c.unanswered(a)
	c.unwritten(a)
}

func (c *delays) unanswered(a Agent) {
	list := c.writes.of(a)
	*list = slices.DeleteFunc(*list, func(w ownWrite) bool {
		return w.op.Outcome != history.Pending || a.Server().Status().Term != w.term
	})
	for i, w := range *list {
		if w.applied {
			c.Fail(rulePrompt, on(a.Host()), "%s was applied at index %d at least %v ago, and has no answer", w.op.Request(), raft.Index(w.op.At), sampleEvery)
		}
		(*list)[i].applied = w.op.At != 0 && w.op.At <= a.Server().View().Shown()
	}
}

func (c *delays) unwritten(a Agent) {
	h, was := a.Host(), c.changes.of(a)
	all := servers(c)
	i := slices.IndexFunc(all, func(l Agent) bool { return l.Server().Status().Leading && l.Host().Group() == h.Group() })
	if i < 0 || h.Leaving() || !c.calm() {
		*was = changes{}
		return
	}
	has, copied := agentTexts(a), catalogTexts(all[i].Server().View().Catalog, h.Name())
	differ, changed := difference(has, copied), difference(has, was.had)
	for _, text := range without(was.awaited, changed) {
		if slices.Contains(differ, text) && was.samples > 1 {
			c.Fail(ruleReaches, on(h, all[i].Host()), "%s came or went at least %v ago; the agent has %s, the catalog %s", text, sampleEvery, listText(has), listText(copied))
		}
	}
	*was = changes{samples: was.samples + 1, had: has, awaited: without(changed, without(changed, differ))}
}

// difference returns the texts that only one of two lists has.
func difference(a, b []string) []string { return append(without(a, b), without(b, a)...) }

// sampleEvery is the least time between two samples of an agent. What was under way
// at one sample must be done at the next.
const sampleEvery time.Duration = boundCall

// without returns the texts of a that b lacks.
func without(a, b []string) []string {
	return slices.DeleteFunc(slices.Clone(a), func(s string) bool { return slices.Contains(b, s) })
}
