package server

import "time"

// shutdownState is the state of a server that is about to stop. It hands over the
// leadership, if it has it, and answers the open writes:
//
//	Resign -> transfer to the successor -> another leads, no write is left -> linger -> Effects.Resigned
//	             |                                                                          ^
//	             +-- nobody can take over; or the time is up -------------------------------+
//
// A leader that has handed over lingers for a heartbeat. Other servers may have
// sent it writes before they heard of the new leader, and it tells them so.
// Without that answer they could not know the outcome of those writes.
//
// So an orderly restart costs only the time of a transfer, which is a round
// trip and an fsync, and not an election timeout. Writes that arrive during the
// transfer wait (writes.go), and then go to the new leader.
type shutdownState struct {
	deadline      time.Duration // when it ends at the latest
	transferTried bool          // a transfer has been tried
	lingering     bool          // everything is done, and the server lingers until due
}

// PrepareShutdown prepares for a stop: the server hands over the leadership and answers
// its open writes. Effects.Resigned reports the end, whether that succeeded or
// not. It comes within two election timeouts: one for the transfer, and one for
// the writes. The server goes on working as long as it is driven.
func (s *Server) PrepareShutdown(now time.Duration) {
	if s.shutdown == nil {
		s.shutdown = &shutdownState{deadline: now + 2*s.electionTimeout()}
	}
}

// advanceShutdown continues a resignation.
func (s *Server) advanceShutdown(now time.Duration) {
	if s.shutdown == nil || now < s.shutdown.deadline && s.awaitHandover(now) {
		return
	}
	s.shutdown = nil
	s.out.ReadyToStop = true
}

// awaitHandover reports whether there is still something to wait for: a transfer,
// its outcome, or open writes.
func (s *Server) awaitHandover(now time.Duration) bool {
	r := s.shutdown
	if !s.isLeader() {
		if !r.transferTried {
			return s.writes.pending > 0
		}
		if !r.lingering && s.writes.pending == 0 && s.raft.Leader() != "" {
			lingeredAfterTransfer.Hit()
			r.lingering, r.deadline = true, min(r.deadline, now+s.heartbeatInterval())
		}
		return true
	}
	if r.transferTried {
		return s.raft.Status().Transfer != ""
	}
	r.transferTried = true
	to, ok := s.successor()
	if !ok {
		return false
	}
	if err := s.raft.Transfer(now, to); err != nil {
		s.trace(now, "cluster: cannot hand the leadership over: %v", err)
		return s.raft.Status().Transfer != ""
	}
	return true
}
