package check

import (
	"slices"

	"praetor/internal/server"
	"praetor/raft"
)

var (
	ruleAckVerified = NewRule("a follower acknowledges only what it was sent", "raft figure 2",
		"Each acknowledgment responds to a request of the same term, and covers no more than that request verified, apart from committed entries.")
	ruleDurableIndex = NewRule("the durable index matches the disk", "thesis 10.2.1",
		"A server counts an entry as durable only if the write of that entry has completed, not the write of one that it replaced.")
	ruleMatchIndex = NewRule("match indexes come from the current term", "raft figure 2, volatile state on leaders",
		"A leader's match index for a follower never exceeds what that follower has acknowledged in the leader's term.")
)

// ackChecker checks both ends of an acknowledgment: what the follower claims, and what
// the leader concludes. A false claim loses data only if the leader relies on it and
// then fails, which takes a rare schedule.
type ackChecker struct {
	World
	disks   *diskChecker
	leaders *leaderChecker
	agents  perAgent[ackState]
}

// ackState holds the messages that entitle a server to send or count acknowledgments.
type ackState struct {
	unanswered []appendEnd                  // appends that end past the commit index
	heartbeats map[raft.Term]raft.Heartbeat // the highest round and send time received
	snapshots  map[appendEnd]uint64         // contiguous bytes received
	matches    map[peerTerm]raft.Index      // the highest index acknowledged
}

// appendEnd is the last index that a request from the leader of a term covers.
type appendEnd struct {
	term  raft.Term
	index raft.Index
}

// peerTerm identifies the messages that one server sends in one term.
type peerTerm struct {
	from raft.NodeID
	term raft.Term
}

func (c *ackChecker) stateOf(a Agent) *ackState {
	s := c.agents.of(a)
	if s.matches == nil {
		s.heartbeats = map[raft.Term]raft.Heartbeat{}
		s.snapshots = map[appendEnd]uint64{}
		s.matches = map[peerTerm]raft.Index{}
	}
	return s
}

// Received records a leader's requests and its followers' acknowledgments.
func (c *ackChecker) Received(a Agent, _ Host, body server.PeerBody) {
	m := body.Raft
	if m == nil {
		return
	}
	s := c.stateOf(a)
	switch b := m.Body.(type) {
	case raft.AppendRequest:
		commit := a.Server().Status().Commit
		s.unanswered = slices.DeleteFunc(s.unanswered, func(e appendEnd) bool { return e.index <= commit })
		s.unanswered = append(s.unanswered, appendEnd{m.Term, b.PrevIndex + raft.Index(len(b.Entries))})
	case raft.SnapshotPart:
		if end := (appendEnd{m.Term, b.Meta.Index}); b.Offset <= s.snapshots[end] {
			s.snapshots[end] = max(s.snapshots[end], b.Offset+uint64(len(b.Data)))
		}
	case raft.Heartbeat:
		old := s.heartbeats[m.Term]
		s.heartbeats[m.Term] = raft.Heartbeat{Round: max(old.Round, b.Round), SentAt: max(old.SentAt, b.SentAt)}
	case raft.AppendAccept:
		peer := peerTerm{m.From, m.Term}
		s.matches[peer] = max(s.matches[peer], b.Match)
	}
}

// Sends checks that an acknowledgment responds to a request. A server commits a
// snapshot when it accepts it, so that acknowledgment is within the commit index.
func (c *ackChecker) Sends(a Agent, m server.PeerMessage) {
	msg := m.Body.Raft
	if msg == nil {
		return
	}
	s, requested := c.stateOf(a), true
	switch b := msg.Body.(type) {
	case raft.AppendAccept:
		c.checkAgainstLeader(a, msg, b.Match)
		if i := slices.Index(s.unanswered, appendEnd{msg.Term, b.Match}); i >= 0 {
			s.unanswered = slices.Delete(s.unanswered, i, i+1)
		} else {
			requested = b.Match <= a.Server().Status().Commit
		}
	case raft.HeartbeatAck:
		latest, ok := s.heartbeats[msg.Term]
		requested = ok && b.Round <= latest.Round && b.SentAt <= latest.SentAt
	case raft.SnapshotAck:
		requested = b.Received <= s.snapshots[appendEnd{msg.Term, b.Index}]
	}
	if !requested {
		c.Fail(ruleAckVerified, []string{a.Host().Name(), string(m.To)},
			"%s sends %v, but no request of term %d covers that", a.Host().Name(), msg, msg.Term)
	}
}

// checkAgainstLeader checks that the sender's disk has the entry that the leader of the
// message's term had at index match, even if that leader has since been deposed. By log
// matching, the two logs then agree on all earlier entries (raft 5.3).
func (c *ackChecker) checkAgainstLeader(a Agent, m *raft.Message, match raft.Index) {
	durable := &c.disks.forAgent(a).durable
	if durable.Hard.Term > m.Term {
		return // a later leader may have replaced the entry in the same sync
	}
	if e, known := c.leaders.entryOf(m.Cluster, m.Term, match); known && !durable.contains(e) {
		c.Fail(ruleMessagesMatchLog, []string{a.Host().Name(), string(m.To)},
			"%s sends %v, but its disk lacks the leader's entry from term %d at index %d",
			a.Host().Name(), m, e.Term, match)
	}
}

// After checks the indexes that a leader counts to commit entries: its own durable
// index, which a follower must also keep correct, and its followers' match indexes.
func (c *ackChecker) After(a Agent, st *server.Status) {
	s, ok := a.Server().(inspectedServer)
	if !ok {
		return
	}
	h, disk, stable := a.Host(), c.disks.forAgent(a), s.Raft().Stable()
	if !disk.isDurable(stable) {
		c.Fail(ruleDurableIndex, hostNames(h),
			"%s counts its log as durable up to %d, but its disk lacks that entry", h.Name(), stable)
	}
	for _, p := range s.Raft().Peers() {
		if acked := c.stateOf(a).matches[peerTerm{p.ID, st.Term}]; p.Match > acked {
			c.Fail(ruleMatchIndex, []string{h.Name(), string(p.ID)},
				"%s has match index %d for %s, which has acknowledged only %d in term %d",
				h.Name(), p.Match, p.ID, acked, st.Term)
		}
	}
}
