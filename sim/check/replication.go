package check

import (
	"praetor/internal/server"
	"praetor/raft"
)

var (
	ruleOverwrite = NewRule("only what conflicts is deleted", "raft figure 2, AppendEntries 3",
		"A follower deletes entries only where an existing one conflicts with a new one.")
	ruleTransfer = NewRule("who is told to campaign has the whole log", "thesis 3.10",
		"A leader brings the target of a transfer up to date before it tells it to campaign.")
)

// overwrites checks what a follower deletes: "if an existing entry conflicts with a
// new one (same index but different terms), delete the existing entry and all that
// follow it" (raft figure 2), and in no other case. What follows may have been
// acknowledged to the leader, which counts on it, and this request may be an old one.
type overwrites struct {
	World
	disks *disks
}

// Writes judges a write before the disk's image has it.
func (c *overwrites) Writes(a Agent, w raft.Write) {
	if len(w.Entries) == 0 {
		return
	}
	first, log := w.Entries[0], &c.disks.agent(a).written
	if old, ok := log.entry(first.Index); ok && old.Term == first.Term {
		c.Fail(ruleOverwrite, hostNames(a.Host()),
			"%s overwrites the log from %d on, where it has the same entry of term %d already, and %d more", a.Host().Name(), first.Index, old.Term, log.Last()-first.Index)
	}
}

// transfers checks that a leader that hands over "sends the log entries to the
// target server, until the target's log matches its own" (thesis 3.10), and only
// then tells it to campaign. A target that lacks something would lose the election,
// for which the leader has just stopped to work.
type transfers struct {
	World
	disks     *disks
	lastIndex perAgent[raft.Index] // of each log, before the event under way
}

// After notes where the log ends. What the leader appends in the event in which it
// tells the target to campaign comes after that.
func (c *transfers) After(a Agent, _ *server.Status) {
	*c.lastIndex.of(a) = c.disks.agent(a).written.Last()
}

// Sends judges a message.
func (c *transfers) Sends(a Agent, m server.PeerMessage) {
	if m.Body.Raft == nil {
		return
	}
	st := a.Server().Status()
	if _, ok := m.Body.Raft.Body.(raft.TimeoutNow); !ok || !st.Leading {
		return // a leader that has left the configuration tells the server that is nearest
	}
	h := hostByID(c, m.Body.Raft.To)
	if h == nil {
		return
	}
	if to := h.Agent(); to != nil && to.Server() != nil && to.Server().Status().Term > st.Term {
		return // the leader was deposed and does not know it yet; the log has gone on with its successor
	}
	last, ok := c.disks.agent(a).written.entry(*c.lastIndex.of(a))
	if target := c.disks.host(h); ok && target != nil && !target.durable.holds(last) {
		c.Fail(ruleTransfer, hostNames(a.Host(), h),
			"%s has the log up to %d and tells %s to campaign, which has it up to %d", a.Host().Name(), last.Index, h.Name(), target.durable.Last())
	}
}
