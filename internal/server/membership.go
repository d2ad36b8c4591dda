package server

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"praetor/raft"
)

// changeConfig proposes next as the Raft configuration, if checkQuorum allows it. All
// membership changes go through this method. It is called when:
//
//   - a new server is added as a learner, or a learner that has caught up is promoted;
//   - a server's address has changed;
//   - a server requests its own removal, because of `praetor leave` or a signal;
//   - gossip reports that a server has left without requesting removal, because of
//     `praetor force-leave`, because it was killed while leaving, or because it runs
//     the first release;
//   - a server has become a client or belongs to another cluster;
//   - the autopilot removes a failed server;
//   - an operator runs `praetor operator raft remove-peer`.
//
// Errors come from checkQuorum or [raft.Raft.ChangeMembers]. The caller retries later,
// passing the time of its first attempt as since.
func (s *Server) changeConfig(
	now time.Duration, next raft.Configuration, since time.Duration,
) (raft.Index, raft.Term, error) {
	if err := s.checkQuorum(now, next, since); err != nil {
		return 0, 0, err
	}
	return s.raft.ChangeMembers(now, next)
}

// errNoQuorum is wrapped by every error that checkQuorum returns.
var errNoQuorum = errors.New("no quorum")

// checkQuorum returns nil if the cluster would still have a quorum under the
// configuration next. Unless the voters stay the same, a quorum of the voters in next
// must have responded to this leader after since, the time when the change was first
// requested. A leader uses a configuration as soon as it appends it to its log (thesis
// 4.1), so a bad change cannot be undone:
//
//	voters A B C, C has failed, B leaves
//	A appends {A C}, needs C from then on, and steps down
//	B returns, but its log is shorter than A's and A needs C's vote: no leader can be elected
//
// The check cannot detect a server that fails within one round trip after responding.
// Any cluster that has just shrunk runs that risk.
func (s *Server) checkQuorum(now time.Duration, next raft.Configuration, since time.Duration) error {
	var unresponsive []string
	for _, p := range next.Voters {
		if !s.isResponsive(now, p.ID, since) {
			unresponsive = append(unresponsive, s.nameOf(p.ID))
		}
	}
	n := len(next.Voters)
	responsive := n - len(unresponsive)
	switch {
	case n == 0:
		return fmt.Errorf("%w: no voters would remain", errNoQuorum)
	case responsive > n/2 || sameVoters(next, s.raft.Config()):
		return nil
	}
	return fmt.Errorf("only %d of the %d remaining voters would be reachable (%w); restart or remove %s first",
		responsive, n, errNoQuorum, strings.Join(unresponsive, " and "))
}

// isResponsive reports whether a server is this leader itself, or has responded
// recently and is accepting new entries. A response that arrived less than a heartbeat
// interval after since does not count, because the server may have failed after sending
// it.
func (s *Server) isResponsive(now time.Duration, id raft.NodeID, since time.Duration) bool {
	if id == s.cfg.ID {
		return true
	}
	peers := s.raft.Peers()
	i := slices.IndexFunc(peers, func(p raft.PeerStatus) bool { return p.ID == id })
	return i >= 0 && peers[i].State == "replicate" &&
		peers[i].Silent < min(now-since-s.heartbeatInterval(), responsiveHeartbeats*s.heartbeatInterval())
}

// responsiveHeartbeats is how many heartbeat intervals a server counts as responsive
// after its last response.
const responsiveHeartbeats = 4

func sameVoters(a, b raft.Configuration) bool {
	return len(a.Voters) == len(b.Voters) && !slices.ContainsFunc(a.Voters, func(p raft.Peer) bool {
		return !b.IsVoter(p.ID)
	})
}

// removePeer executes an operator's command to remove a server from the configuration,
// and responds once the change has been applied. A leader that is asked to remove
// itself transfers leadership first, and the next leader removes it. The quorum check
// can fail briefly because of a late heartbeat, so the command is rejected only after
// an election timeout.
func (s *Server) removePeer(now time.Duration, w *write, a adminCommand) {
	c := s.raft.Config()
	p, ok := s.findPeer(c, a)
	if !ok {
		s.reject(w, "remove peer: no server in the Raft configuration has the %s; run 'praetor operator raft list-peers' to list the servers",
			a.describeTarget())
		return
	}
	name := s.nameOf(p.ID)
	if a.addr == addrIfFailed && !s.hasFailed(now, p.ID) {
		s.reject(w, "remove peer %s: the server has not failed", name)
		return
	}
	deletePeer(&c.Voters, p.ID)
	deletePeer(&c.Learners, p.ID)
	if len(c.Voters) == 0 {
		s.reject(w, "remove peer %s: it is the only voter; add another server first", name)
		return
	}
	since := w.deadline - s.cfg.HoldTimeout // when the command arrived
	if err := s.checkQuorum(now, c, since); err != nil {
		if now-since < s.electionTimeout() {
			s.queueForRetry(w)
			return
		}
		s.reject(w, "remove peer %s: %v", name, err)
		return
	}
	if p.ID == s.cfg.ID {
		if to, ok := s.successor(); ok {
			_ = s.raft.Transfer(now, to) // the next attempt shows whether it succeeded
		}
		s.queueForRetry(w)
		return
	}
	index, term, err := s.changeConfig(now, c, since)
	switch {
	case err == nil:
		requester, readdDelay := "the operator", s.cfg.ReconcileInterval
		if w.from == p.ID {
			requester, readdDelay = "the server itself", leaveGracePeriod
		}
		s.trace(now, "cluster: removing %s at the request of %s", name, requester)
		if m, ok := s.memberOf(p.ID); ok && m.State.Live() { // a failed server is added again as soon as it returns
			s.tasks.readdAfter[p.ID] = now + readdDelay
		}
		s.markProposed(w, index, term)
	case errors.Is(err, raft.ErrConfiguration):
		s.reject(w, "remove peer %s: %v", name, err)
	default:
		s.queueForRetry(w) // a change or transfer is in progress, or leadership was lost
	}
}

// hasFailed reports whether a server in the configuration has left, or is unreachable
// over both gossip and Raft.
func (s *Server) hasFailed(now time.Duration, id raft.NodeID) bool {
	s.health(now) // updates tasks.healthRecords
	m, _ := s.memberOf(id)
	return m.State.Gone() || s.tasks.healthRecords[id].deadSince > 0
}

// findPeer returns the server that an admin command refers to, either by ID or by its
// address in the configuration or in gossip.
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

// describeTarget describes the command's target server for use in error messages.
func (a adminCommand) describeTarget() string {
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
