package check

import (
	"slices"
	"time"

	"praetor/internal/state"
	"praetor/raft"
	"praetor/sim/history"
)

var (
	rulePromptResponse = NewRule("a write is answered when it is applied", "raft figure 2",
		"A leader answers its own client as soon as it has applied the entry.")
	ruleStaleIsRecent = NewRule("a stale answer is young while nothing fails", "Consul, consistency modes",
		"A voter that hears its leader is current again and again, however many writes there are.")
	rulePromptSync = NewRule("a change reaches the catalog soon", "praetor, anti-entropy",
		"While nothing fails, an agent writes each change of its services and checks at once, and not only at its next comparison.")
)

// delays finds what is right in the end, but comes much later than it should. A timeout
// or a periodic repair hides such a bug from all other rules.
type delays struct {
	World
	writes  perAgent[[]directWrite]
	changes perAgent[syncProgress]
}

// directWrite is a write that a client gave directly to a leader.
type directWrite struct {
	op      *history.Op
	term    raft.Term
	applied bool // at the last sample
}

// syncProgress is what an agent had of services and checks at the last samples.
type syncProgress struct {
	samples  int      // in a row, while it was calm
	previous []string // at the last one
	unsynced []string // came or went before the last one, and the catalog did not know yet
}

// faultFree is Calm on a network without any fault.
func (c *delays) faultFree() bool { return c.Now()-c.Disturbed() > BoundCalm && c.Clear() && c.Calm() }

// Begun notes a write that is given to a leader.
func (c *delays) Begun(op *history.Op) {
	h := hostNamed(c, op.Via)
	if !op.Kind.Writes() || h == nil || h.Datacenter() != "" {
		return
	}
	if a := h.Agent(); a != nil && a.Server() != nil && a.Server().Status().Leading {
		list := c.writes.of(a)
		*list = append(*list, directWrite{op: op, term: a.Server().Status().Term})
	}
}

// Answered judges the age of a stale read.
func (c *delays) Answered(op *history.Op, a Agent) {
	if op.Kind.Writes() || op.Mode != state.Stale || !op.Known || op.Age <= boundCall {
		return
	}
	if h := a.Host(); c.faultFree() && h.Well(c.Now()-BoundCalm) && a.Server().Status().Config.IsVoter(h.ID()) {
		c.Fail(ruleStaleIsRecent, hostNames(h), "%v: it says that it is %v old", op, op.Age)
	}
}

// Sampled looks for what was due at the last sample, and is still not done.
func (c *delays) Sampled(a Agent) {
	c.checkResponses(a)
	c.checkSynced(a)
}

func (c *delays) checkResponses(a Agent) {
	list := c.writes.of(a)
	*list = slices.DeleteFunc(*list, func(w directWrite) bool {
		return w.op.Outcome != history.Pending || a.Server().Status().Term != w.term
	})
	for i, w := range *list {
		if w.applied {
			c.Fail(rulePromptResponse, hostNames(a.Host()), "%s was applied at index %d at least %v ago, and has no answer", w.op.Request(), raft.Index(w.op.At), sampleEvery)
		}
		(*list)[i].applied = w.op.At != 0 && w.op.At <= a.Server().View().ClientIndex()
	}
}

func (c *delays) checkSynced(a Agent) {
	h, prev := a.Host(), c.changes.of(a)
	all := servers(c)
	i := slices.IndexFunc(all, func(l Agent) bool { return l.Server().Status().Leading && l.Host().Group() == h.Group() })
	if i < 0 || h.Leaving() || !c.faultFree() {
		*prev = syncProgress{}
		return
	}
	inAgent, inCatalog := describeAgent(a), describeCatalog(all[i].Server().View().Catalog, h.Name())
	mismatched, changed := difference(inAgent, inCatalog), difference(inAgent, prev.previous)
	for _, text := range without(prev.unsynced, changed) {
		if slices.Contains(mismatched, text) && prev.samples > 1 {
			c.Fail(rulePromptSync, hostNames(h, all[i].Host()), "%s came or went at least %v ago; the agent has %s, the catalog %s", text, sampleEvery, formatList(inAgent), formatList(inCatalog))
		}
	}
	*prev = syncProgress{samples: prev.samples + 1, previous: inAgent, unsynced: without(changed, without(changed, mismatched))}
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
