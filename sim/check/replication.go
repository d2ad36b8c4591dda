package check

import (
	"praetor/internal/server"
	"praetor/raft"
)

var (
	ruleOverwrite = NewRule("only conflicting entries are truncated", "raft figure 2, AppendEntries 3",
		"A follower truncates its log only where an existing entry conflicts with a new one.")
	ruleTransfer = NewRule("a transfer target has the whole log", "thesis 3.10",
		"A leader brings the target of a leadership transfer up to date before telling it to campaign.")
)

// truncationChecker checks that a follower truncates its log only on a conflict: "if an
// existing entry conflicts with a new one (same index but different terms), delete the
// existing entry and all that follow it" (raft figure 2). Truncating without a conflict
// is unsafe: the append request may have been delayed, and the leader may be relying on
// later entries that the follower has already acknowledged.
type truncationChecker struct {
	World
	disks *diskChecker
}

// Writes checks a write before it is applied to the disk image.
func (c *truncationChecker) Writes(a Agent, w raft.Write) {
	if len(w.Entries) == 0 {
		return
	}
	first, log := w.Entries[0], &c.disks.forAgent(a).written
	if old, ok := log.entry(first.Index); ok && old.Term == first.Term {
		c.Fail(ruleOverwrite, hostNames(a.Host()),
			"%s overwrites its log from index %d, although it has the same entry from term %d there, followed by %d more",
			a.Host().Name(), first.Index, old.Term, log.Last()-first.Index)
	}
}

// transferChecker checks that a leader transferring leadership "sends the log entries
// to the target server, until the target's log matches its own" (thesis 3.10), and only
// then tells it to campaign. A target with missing entries would lose the election, and
// the leader would have stopped serving for nothing.
type transferChecker struct {
	World
	disks     *diskChecker
	lastIndex perAgent[raft.Index] // last index of each log before the current event
}

// After records the last log index. The target need not have entries that the leader
// appends in the same event in which it sends TimeoutNow.
func (c *transferChecker) After(a Agent, _ *server.Status) {
	*c.lastIndex.of(a) = c.disks.forAgent(a).written.Last()
}

// Sends checks that the recipient of a TimeoutNow message is up to date.
func (c *transferChecker) Sends(a Agent, m server.PeerMessage) {
	if m.Body.Raft == nil {
		return
	}
	st := a.Server().Status()
	if _, ok := m.Body.Raft.Body.(raft.TimeoutNow); !ok || !st.Leading {
		return // a leader removed from the configuration picks the most up-to-date server
	}
	h := hostByID(c, m.Body.Raft.To)
	if h == nil {
		return
	}
	if to := h.Agent(); to != nil && to.Server() != nil && to.Server().Status().Term > st.Term {
		return // the leader is deposed but does not know it; the target follows its successor
	}
	last, ok := c.disks.forAgent(a).written.entry(*c.lastIndex.of(a))
	if target := c.disks.forHost(h); ok && target != nil && !target.durable.contains(last) {
		c.Fail(ruleTransfer, hostNames(a.Host(), h),
			"%s has entries up to %d and tells %s to campaign, which has entries only up to %d",
			a.Host().Name(), last.Index, h.Name(), target.durable.Last())
	}
}
