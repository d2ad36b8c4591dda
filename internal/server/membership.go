package server

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"praetor/raft"
)

// changeConfig makes next the configuration, if checkQuorum allows it. This is the only
// way to change the members of a cluster, and it is used when
//
//   - a new server becomes a learner, or a learner that has caught up becomes a
//     voter;
//   - a server has moved to another address;
//   - a server leaves, by `praetor leave` or on a signal, and asks for it
//     itself;
//   - gossip says that a server has left which did not ask: because of `praetor
//     force-leave`, or because it was killed in between, or is of the first
//     release;
//   - a server has become a client, or belongs to another cluster;
//   - a server has failed, and the autopilot removes it;
//   - an operator says `praetor operator raft remove-peer`.
//
// The error is that of checkQuorum or of [raft.Raft.ChangeMembers]. The caller
// tries again later; since is the time of its first attempt.
func (s *Server) changeConfig(now time.Duration, next raft.Configuration, since time.Duration) (raft.Index, raft.Term, error) {
	if err := s.checkQuorum(now, next, since); err != nil {
		return 0, 0, err
	}
	return s.raft.ChangeMembers(now, next)
}

// errNoQuorum is wrapped by every error of checkQuorum.
var errNoQuorum = errors.New("no quorum")

// checkQuorum returns nil if the cluster can still act with next as its
// configuration. Those of its voters that have answered this leader after the
// change was first wanted, at since, must be a quorum. A leader uses a
// configuration as soon as it is in its log (thesis 4.1), so a wrong one cannot
// be taken back:
//
//	voters A B C, C has failed, B leaves
//	A appends {A C}, needs C from then on, and steps down
//	B comes back: its log is shorter than A's, and A needs C's vote. For ever.
//
// A server that fails within a round trip after it answered is not noticed, as
// in any cluster that has just become smaller.
func (s *Server) checkQuorum(now time.Duration, next raft.Configuration, since time.Duration) error {
	var silent []string
	for _, p := range next.Voters {
		if !s.isResponsive(now, p.ID, since) {
			silent = append(silent, s.nameOf(p.ID))
		}
	}
	n := len(next.Voters)
	responsive := n - len(silent)
	switch {
	case n == 0:
		return fmt.Errorf("%w: nobody would have a vote", errNoQuorum)
	case responsive > n/2 || sameVoters(next, s.raft.Config()):
		return nil
	}
	return fmt.Errorf("only %d of the %d voters left would answer, which is %w; %s must be started again, or be removed first", responsive, n, errNoQuorum, strings.Join(silent, " and "))
}

// isResponsive reports whether a server takes part now: it is this leader itself, or
// it has answered recently and accepts new entries. An answer that arrived
// within a heartbeat after since does not count, because the server may have
// failed after it sent the answer.
func (s *Server) isResponsive(now time.Duration, id raft.NodeID, since time.Duration) bool {
	if id == s.cfg.ID {
		return true
	}
	peers := s.raft.Peers()
	i := slices.IndexFunc(peers, func(p raft.PeerStatus) bool { return p.ID == id })
	return i >= 0 && peers[i].State == "replicate" && peers[i].Silent < min(now-since-s.heartbeatInterval(), responsiveHeartbeats*s.heartbeatInterval())
}

// responsiveHeartbeats is how many heartbeats after its last answer a server still
// counts as one that answers.
const responsiveHeartbeats = 4

func sameVoters(a, b raft.Configuration) bool {
	return len(a.Voters) == len(b.Voters) && !slices.ContainsFunc(a.Voters, func(p raft.Peer) bool { return !b.IsVoter(p.ID) })
}

// removePeer removes a server from the configuration, as an operator asked. The
// answer comes when the change has been applied. A leader that is to be removed
// hands over first, and the next leader removes it. A server that the others
// need now may be free to go in a moment, because a heartbeat was late. So the
// removal is refused only after an election timeout.
func (s *Server) removePeer(now time.Duration, w *write, a adminCommand) {
	c := s.raft.Config()
	p, ok := s.findPeer(c, a)
	if !ok {
		s.reject(w, "remove peer: no server in the Raft configuration has the %s; 'praetor operator raft list-peers' lists them", a.subject())
		return
	}
	name := s.nameOf(p.ID)
	if a.addr == ifFailed && !s.hasFailed(now, p.ID) {
		s.reject(w, "remove peer %s: it has not failed", name)
		return
	}
	deletePeer(&c.Voters, p.ID)
	deletePeer(&c.Learners, p.ID)
	if len(c.Voters) == 0 {
		s.reject(w, "remove peer %s: it is the only voter; let another server join first", name)
		return
	}
	since := w.deadline - s.cfg.HoldTimeout // when the command arrived
	if err := s.checkQuorum(now, c, since); err != nil {
		if now-since < s.electionTimeout() {
			s.hold(w)
			return
		}
		s.reject(w, "remove peer %s: %v", name, err)
		return
	}
	if p.ID == s.cfg.ID {
		if to, ok := s.successor(); ok {
			_ = s.raft.Transfer(now, to) // the next attempt shows whether it succeeded
		}
		s.hold(w)
		return
	}
	index, term, err := s.changeConfig(now, c, since)
	switch {
	case err == nil:
		requester, readdDelay := "the operator", s.cfg.ReconcileInterval
		if w.from == p.ID {
			requester, readdDelay = "it", leaveGracePeriod
		}
		s.trace(now, "cluster: %s is taken out, as %s asked", name, requester)
		if m, ok := s.memberOf(p.ID); ok && m.State.Live() { // a failed server that comes back is to be added again
			s.duties.removed[p.ID] = now + readdDelay
		}
		s.markProposed(w, index, term)
	case errors.Is(err, raft.ErrConfiguration):
		s.reject(w, "remove peer %s: %v", name, err)
	default:
		s.hold(w) // another change or a transfer is under way, or another server leads
	}
}

// hasFailed reports whether a server of the configuration has left, or has been
// lost by both gossip and this leader.
func (s *Server) hasFailed(now time.Duration, id raft.NodeID) bool {
	s.health(now) // updates duties.watched
	m, _ := s.memberOf(id)
	return m.State.Gone() || s.duties.healthRecords[id].deadSince > 0
}

// findPeer finds the server that an operator means: by its ID, or by the
// address that the configuration or gossip knows.
func (s *Server) findPeer(c raft.Configuration, a adminCommand) (raft.Peer, bool) {
	if a.id != "" {
		return c.Peer(a.id)
	}
	for _, p := range slices.Concat(c.Voters, c.Learners) {
		if p.Addr == a.addr || s.addrOf(p.ID).String() == a.addr {
			return p, true
		}
	}
	return raft.Peer{}, false
}

// subject names the server that an operator's command is about.
func (a adminCommand) subject() string {
	if a.id != "" {
		return fmt.Sprintf("ID %q", a.id)
	}
	return fmt.Sprintf("address %q", a.addr)
}

func containsPeer(list []raft.Peer, id raft.NodeID) bool {
	return slices.ContainsFunc(list, func(p raft.Peer) bool { return p.ID == id })
}

func deletePeer(list *[]raft.Peer, id raft.NodeID) {
	*list = slices.DeleteFunc(*list, func(p raft.Peer) bool { return p.ID == id })
}
