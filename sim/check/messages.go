package check

import (
	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/raft"
)

var (
	ruleMessagesMatchLog = NewRule("a server's messages match its log", "raft figure 2",
		"A candidate reports its actual last entry, a leader sends its own entries and commit index, and a follower acknowledges only the part of the leader's log that it has.")
	ruleInvariants = NewRule("Raft's own invariants hold", "package raft",
		"A server's internal log, configuration and peer state are consistent with each other.")
	ruleOneVote = NewRule("term and vote only move forward", "raft 5.1, 5.2",
		"A server's term never decreases, its vote never changes within a term, and after losing its disk it votes only once it has recovered the log.")
)

// messageChecker compares servers' messages and disk writes with their logs. Incorrect
// messages are common long before one causes visible harm.
type messageChecker struct {
	World
	disks         *diskChecker
	log           *logChecker
	commitAtStart perAgent[map[raft.ClusterID]raft.Index] // each cluster's commit index when the server started
	hardStates    perAgent[raft.HardState]                // last written by each server
	lastChecked   perAgent[[2]uint64]                     // term and configuration index at the last check
	heldPreVote   perAgent[raft.Term]                     // term of the last pre-vote that may have waited for the disk
}

// Started records how much of the log a server that lost its disk must recover before
// it may vote.
func (c *messageChecker) Started(a Agent, _ raft.Stored, _ *state.View) {
	commitIndexes := map[raft.ClusterID]raft.Index{}
	for id, log := range c.log.clusters {
		commitIndexes[id] = raft.Index(len(*log))
	}
	*c.commitAtStart.of(a) = commitIndexes
}

// After runs Raft's self-check whenever the term or the configuration has changed. It
// also records pre-votes that may be sent late, after the log has changed.
func (c *messageChecker) After(a Agent, st *server.Status) {
	if st.Role == raft.PreCandidate && len(c.disks.forAgent(a).pending) > 0 {
		*c.heldPreVote.of(a) = st.Term + 1
	}
	if current, lastChecked := [2]uint64{uint64(st.Term), uint64(st.ConfigIndex)},
		c.lastChecked.of(a); current != *lastChecked {
		*lastChecked = current
		c.Sampled(a)
	}
}

// Sampled runs Raft's self-check.
func (c *messageChecker) Sampled(a Agent) {
	if s := a.Server(); s != nil {
		if err := s.Check(); err != nil {
			c.Fail(ruleInvariants, hostNames(a.Host()), "%v", err)
		}
	}
}

// Writes checks a new term or vote. A server that has lost its disk does not know how
// it voted, so it must recover the committed log before it may vote again.
func (c *messageChecker) Writes(a Agent, w raft.Write) {
	if w.Hard == nil {
		return
	}
	prev, next := *c.hardStates.of(a), *w.Hard
	*c.hardStates.of(a) = next
	voteChanged := next.Term == prev.Term && prev.Vote != "" && next.Vote != prev.Vote &&
		!prev.Newcomer() && !next.Newcomer()
	if last := c.disks.forAgent(a).written.Last(); prev.Newcomer() && next.Vote == "" &&
		last < (*c.commitAtStart.of(a))[next.Cluster] {
		c.Fail(ruleOneVote, hostNames(a.Host()),
			"%s lost its disk and is allowed to vote again, but its log ends at %d and lacks committed entries", a.Host().Name(), last)
	}
	if next.Term < prev.Term || voteChanged {
		c.Fail(ruleOneVote, hostNames(a.Host()),
			"%s had term %d and a vote for %q, but writes term %d and a vote for %q",
			a.Host().Name(), prev.Term, prev.Vote, next.Term, next.Vote)
	}
}

// Sends checks a message against the sender's log. It skips messages that were waiting
// for the disk while the server's term or role changed.
func (c *messageChecker) Sends(a Agent, m server.PeerMessage) {
	if m.Body.Raft == nil {
		return
	}
	if b, ok := m.Body.Raft.Body.(raft.VoteRequest); ok && b.Pre && m.Body.Raft.Term == *c.heldPreVote.of(a) {
		return
	}
	st, disk := a.Server().Status(), c.disks.forAgent(a)
	if !c.matchesLog(st, disk, m.Body.Raft) {
		c.Fail(ruleMessagesMatchLog, []string{a.Host().Name(), string(m.To)},
			"%s sends %.120s; its log ends at index %d in term %d, and its commit index is %d",
			a.Host().Name(), m.Body.Raft, disk.written.Last(), disk.written.lastTerm(), st.Commit)
	}
}

func (c *messageChecker) matchesLog(st *server.Status, disk *expectedDisk, m *raft.Message) bool {
	log, current := &disk.written, m.Term == st.Term
	switch b := m.Body.(type) {
	case raft.VoteRequest:
		seeksPreVotes := b.Pre && st.Role == raft.PreCandidate && m.Term == st.Term+1 && len(disk.pending) == 0
		seeksVotes := !b.Pre && st.Role == raft.Candidate && current
		campaigning := seeksPreVotes || seeksVotes
		return !campaigning || b.LastIndex == log.Last() && b.LastTerm == log.lastTerm()
	case raft.AppendRequest:
		inLog := b.PrevIndex == 0 || log.contains(raft.Entry{Index: b.PrevIndex, Term: b.PrevTerm})
		for i, e := range b.Entries {
			inLog = inLog && e.Index == b.PrevIndex+raft.Index(i+1) && log.contains(e)
		}
		return !current || inLog && b.Commit <= st.Commit
	case raft.Heartbeat:
		return !current || b.Commit <= st.Commit
	}
	return true
}
