package check

import (
	"slices"
	"time"

	"praetor/internal/state"
	"praetor/raft"
	"praetor/sim/history"
)

var (
	rulePromptResponse = NewRule("a write is acknowledged as soon as it is applied", "raft figure 2",
		"A leader responds to its own client as soon as it has applied the entry.")
	ruleStaleIsRecent = NewRule("stale reads are recent in a healthy cluster", "Consul, consistency modes",
		"A voter that is in contact with its leader catches up regularly, however high the write load.")
	rulePromptSync = NewRule("local changes reach the catalog promptly", "praetor, anti-entropy",
		"In a healthy cluster, an agent syncs each change to its services and checks immediately, without waiting for its next full sync.")
)

// latencyChecker detects results that are eventually correct but arrive much too late.
// The other invariants miss such bugs, because a timeout or a periodic repair
// eventually produces the correct result.
type latencyChecker struct {
	World
	writes perAgent[[]directWrite]
	syncs  perAgent[syncProgress]
}

// directWrite is a write that a client sent directly to a leader.
type directWrite struct {
	op      *history.Op
	term    raft.Term
	applied bool // as of the previous sample
}

// syncProgress tracks an agent's services and checks across samples.
type syncProgress struct {
	samples  int      // consecutive samples without faults
	previous []string // services and checks at the previous sample
	unsynced []string // changes that the catalog lacked at the previous sample
}

// faultFree is like Calm, but also requires a network without any faults.
func (c *latencyChecker) faultFree() bool {
	return c.Now()-c.Disturbed() > BoundStable && c.Clear() && c.Calm()
}

// Begun records a write that is sent directly to a leader.
func (c *latencyChecker) Begun(op *history.Op) {
	h := hostNamed(c, op.Via)
	if !op.Kind.Writes() || h == nil || h.Datacenter() != "" {
		return
	}
	if a := h.Agent(); a != nil && a.Server() != nil && a.Server().Status().Leading {
		list := c.writes.of(a)
		*list = append(*list, directWrite{op: op, term: a.Server().Status().Term})
	}
}

// Answered checks the staleness that a stale read reports.
func (c *latencyChecker) Answered(op *history.Op, a Agent) {
	if op.Kind.Writes() || op.Mode != state.Stale || !op.Known || op.Age <= boundPropagation {
		return
	}
	if h := a.Host(); c.faultFree() && h.Well(c.Now()-BoundStable) && a.Server().Status().Config.IsVoter(h.ID()) {
		c.Fail(ruleStaleIsRecent, hostNames(h), "%v: reports a staleness of %v", op, op.Age)
	}
}

// Sampled checks for work that was due at the previous sample and is still not done.
func (c *latencyChecker) Sampled(a Agent) {
	c.checkResponses(a)
	c.checkSynced(a)
}

func (c *latencyChecker) checkResponses(a Agent) {
	list := c.writes.of(a)
	*list = slices.DeleteFunc(*list, func(w directWrite) bool {
		return w.op.Outcome != history.Pending || a.Server().Status().Term != w.term
	})
	for i, w := range *list {
		if w.applied {
			c.Fail(rulePromptResponse, hostNames(a.Host()),
				"%s was applied at index %d at least %v ago, but has no response",
				w.op.Request(), raft.Index(w.op.At), sampleInterval)
		}
		(*list)[i].applied = w.op.At != 0 && w.op.At <= a.Server().View().ClientIndex()
	}
}

func (c *latencyChecker) checkSynced(a Agent) {
	h, prev := a.Host(), c.syncs.of(a)
	servers := runningServers(c)
	i := slices.IndexFunc(servers, func(l Agent) bool {
		return l.Server().Status().Leading && l.Host().Group() == h.Group()
	})
	if i < 0 || h.Leaving() || !c.faultFree() {
		*prev = syncProgress{}
		return
	}
	inAgent, inCatalog := describeAgent(a), describeCatalog(servers[i].Server().View().Catalog, h.Name())
	mismatched, changed := difference(inAgent, inCatalog), difference(inAgent, prev.previous)
	for _, desc := range without(prev.unsynced, changed) {
		if slices.Contains(mismatched, desc) && prev.samples > 1 {
			c.Fail(rulePromptSync, hostNames(h, servers[i].Host()),
				"%s was added or removed at least %v ago; the agent has %s, the catalog has %s",
				desc, sampleInterval, formatList(inAgent), formatList(inCatalog))
		}
	}
	// The nested calls to without compute the intersection of changed and mismatched.
	*prev = syncProgress{
		samples: prev.samples + 1, previous: inAgent, unsynced: without(changed, without(changed, mismatched)),
	}
}

// difference returns the strings that are in exactly one of a and b.
func difference(a, b []string) []string { return append(without(a, b), without(b, a)...) }

// sampleInterval is the minimum interval between two samples of an agent. Work in progress
// at one sample must be done by the next.
const sampleInterval time.Duration = boundPropagation

// without returns the strings in a that are not in b.
func without(a, b []string) []string {
	return slices.DeleteFunc(slices.Clone(a), func(s string) bool { return slices.Contains(b, s) })
}
