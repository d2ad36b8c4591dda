package check

import (
	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/raft"
)

var (
	ruleMessagesMatchLog = NewRule("a server's messages describe its log", "raft figure 2",
		"A candidate names its last entry, a leader sends its own entries and commit index, and a follower matches only what it has of the leader's log.")
	ruleInvariants = NewRule("Raft's own invariants hold", "package raft",
		"What a server keeps of its log, its members and its peers fits together.")
	ruleOneVote = NewRule("term and vote only move forward", "raft 5.1, 5.2",
		"A server's term never decreases, within a term it never changes its vote, and after it has lost its disk it votes only once it has the log again.")
)

// messages compares what servers say and write with their logs. A false message is
// common long before it does harm.
type messages struct {
	World
	disks         *disks
	log           *log
	commitAtStart perAgent[map[raft.ClusterID]raft.Index] // how far each log was committed when the server started
	hard          perAgent[raft.HardState]                // that each server wrote last
	seen          perAgent[[2]uint64]                     // term and index of the configuration, at the last look
}

// Started notes what a server without a log must get back before it may vote.
func (c *messages) Started(a Agent, _ raft.Stored, _ *state.View) {
	commitIndexes := map[raft.ClusterID]raft.Index{}
	for id, log := range c.log.clusters {
		commitIndexes[id] = raft.Index(len(*log))
	}
	*c.commitAtStart.of(a) = commitIndexes
}

// After lets Raft check itself whenever the term or the members have changed.
func (c *messages) After(a Agent, st *server.Status) {
	if current, seen := [2]uint64{uint64(st.Term), uint64(st.ConfigIndex)}, c.seen.of(a); current != *seen {
		*seen = current
		c.Sampled(a)
	}
}

// Sampled lets Raft check itself.
func (c *messages) Sampled(a Agent) {
	if s := a.Server(); s != nil {
		if err := s.Check(); err != nil {
			c.Fail(ruleInvariants, hostNames(a.Host()), "%v", err)
		}
	}
}

// Writes judges a new term or vote. A server that has lost its log does not know its vote.
func (c *messages) Writes(a Agent, w raft.Write) {
	if w.Hard == nil {
		return
	}
	prev, next := *c.hard.of(a), *w.Hard
	*c.hard.of(a) = next
	voteChanged := next.Term == prev.Term && prev.Vote != "" && next.Vote != prev.Vote && !prev.Newcomer() && !next.Newcomer()
	if last := c.disks.agent(a).written.Last(); prev.Newcomer() && next.Vote == "" && last < (*c.commitAtStart.of(a))[next.Cluster] {
		c.Fail(ruleOneVote, hostNames(a.Host()), "%s has lost its disk, and may vote again with a log up to %d, which lacks committed entries", a.Host().Name(), last)
	}
	if next.Term < prev.Term || voteChanged {
		c.Fail(ruleOneVote, hostNames(a.Host()), "%s had term %d and a vote for %q, and writes term %d and a vote for %q", a.Host().Name(), prev.Term, prev.Vote, next.Term, next.Vote)
	}
}

// Sends judges a message. One that has waited for the disk while the server's term or
// role changed is left alone.
func (c *messages) Sends(a Agent, m server.PeerMessage) {
	if m.Body.Raft == nil {
		return
	}
	st, disk := a.Server().Status(), c.disks.agent(a)
	if !c.matchesLog(st, disk, m.Body.Raft) {
		c.Fail(ruleMessagesMatchLog, []string{a.Host().Name(), string(m.To)}, "%s sends %.120s; its log ends at %d of term %d, and is committed up to %d",
			a.Host().Name(), m.Body.Raft, disk.written.Last(), disk.written.lastTerm(), st.Commit)
	}
}

func (c *messages) matchesLog(st *server.Status, disk *diskLog, m *raft.Message) bool {
	log, current := &disk.written, m.Term == st.Term
	switch b := m.Body.(type) {
	case raft.VoteRequest:
		campaigning := b.Pre && st.Role == raft.PreCandidate && m.Term == st.Term+1 && len(disk.pending) == 0 || !b.Pre && st.Role == raft.Candidate && current
		return !campaigning || b.LastIndex == log.Last() && b.LastTerm == log.lastTerm()
	case raft.AppendRequest:
		inLog := b.PrevIndex == 0 || log.holds(raft.Entry{Index: b.PrevIndex, Term: b.PrevTerm})
		for i, e := range b.Entries {
			inLog = inLog && e.Index == b.PrevIndex+raft.Index(i+1) && log.holds(e)
		}
		return !current || inLog && b.Commit <= st.Commit
	case raft.Heartbeat:
		return !current || b.Commit <= st.Commit
	case raft.AppendAccept:
		leader := c.disks.host(hostByID(c, m.To))
		if !current || leader == nil || leader.written.Hard.Term != m.Term {
			return true
		}
		e, known := leader.written.entry(b.Match)
		return !known || disk.durable.holds(e)
	}
	return true
}
