package server

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"praetor/internal/state"
	"praetor/raft"
)

// startTransfer starts a leadership transfer. finishTransfers responds when it ends.
func (s *Server) startTransfer(now time.Duration, w *write, to raft.NodeID) {
	if to == "" {
		var ok bool
		if to, ok = s.successor(); !ok {
			s.reject(w, "transfer leadership: no other voter is responding to %s; run 'praetor operator autopilot health' to see which servers are down",
				s.nameOf(s.cfg.ID))
			return
		}
	}
	err := s.raft.Transfer(now, to)
	switch {
	case err == nil && to == s.cfg.ID:
		s.finish(w, state.Result{OK: true}, nil) // this server is already the leader
	case err == nil:
		w.stage, w.to = stageTransferring, to
		s.writes.transfers = append(s.writes.transfers, w)
	case errors.Is(err, raft.ErrNotVoter):
		s.reject(w, "transfer leadership: no voter has the ID %q; run 'praetor operator raft list-peers' to list the voters", to)
	case errors.Is(err, raft.ErrTransferring):
		s.reject(w, "transfer leadership to %s: a transfer to %s is in progress; try again in a second",
			s.nameOf(to), s.nameOf(s.raft.Status().Transfer))
	default:
		s.queueForRetry(w) // no longer the leader; retry on the next one
	}
}

// finishTransfers responds to the transfer commands that have succeeded or failed.
func (s *Server) finishTransfers() {
	leader := s.raft.Leader()
	s.writes.transfers = slices.DeleteFunc(s.writes.transfers, func(w *write) bool {
		switch {
		case w.stage == stageDone: // expireWrites has already responded
		case leader == w.to:
			s.finish(w, state.Result{OK: true}, nil)
		case s.isLeader() && s.raft.Status().Transfer == "":
			s.reject(w, "transfer leadership to %s: it did not take over within an election timeout, so %s remains the leader; run 'praetor operator autopilot health' to check the target server",
				s.nameOf(w.to), s.nameOf(leader))
		case leader != "" && !s.isLeader():
			s.reject(w, "transfer leadership to %s: %s was elected instead", s.nameOf(w.to), s.nameOf(leader))
		default:
			return false
		}
		return true
	})
}

// successor returns the voter that can take over soonest, which is the responsive voter
// with the longest log. An unresponsive server cannot take over, however long its log
// is.
func (s *Server) successor() (raft.NodeID, bool) {
	var best raft.PeerStatus
	voters := s.raft.Config().Voters
	for _, p := range s.raft.Status().Peers {
		if p.Silent < s.electionTimeout() && containsPeer(voters, p.ID) && (best.ID == "" || p.Match > best.Match) {
			best = p
		}
	}
	return best.ID, best.ID != ""
}

// electionTimeout returns the maximum election timeout, which is the longest that a
// healthy server may be silent.
func (s *Server) electionTimeout() time.Duration {
	c := s.cfg.Raft
	return cmp.Or(c.ElectionTimeoutMax, 2*c.ElectionTimeoutMin, 500*time.Millisecond)
}
