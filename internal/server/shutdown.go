package server

import "time"

// shutdownState is the state of a server that is preparing to stop. The server
// transfers leadership, if it is the leader, and completes its pending writes:
//
//	PrepareShutdown -> transfer -> new leader, no pending writes -> linger -> Effects.ReadyToStop
//	                      |                                                          ^
//	                      +-- no successor, or timeout ------------------------------+
//
// After the transfer, the former leader lingers for one heartbeat interval. Other
// servers may have forwarded writes to it before they learned of the new leader. It
// replies to those writes that it is no longer the leader. Without that reply, their
// outcome would be unknown.
//
// A graceful restart therefore costs only a transfer (one round trip and an fsync)
// rather than an election timeout. Writes that arrive during the transfer wait (see
// writes.go) and then go to the new leader.
type shutdownState struct {
	deadline      time.Duration // when to stop waiting
	transferTried bool
	lingering     bool // all work is done, and the server lingers until deadline
}

// PrepareShutdown prepares the server to stop: it transfers leadership and completes
// its pending writes. Effects.ReadyToStop is set when it has finished, successfully or
// not. That takes at most two election timeouts, one for the transfer and one for the
// writes. The server keeps working as long as the driver runs it.
func (s *Server) PrepareShutdown(now time.Duration) {
	if s.shutdown == nil {
		s.shutdown = &shutdownState{deadline: now + 2*s.electionTimeout()}
	}
}

// advanceShutdown sets Effects.ReadyToStop once a shutdown has nothing left to wait
// for.
func (s *Server) advanceShutdown(now time.Duration) {
	if s.shutdown == nil || now < s.shutdown.deadline && s.awaitTransfer(now) {
		return
	}
	s.shutdown = nil
	s.out.ReadyToStop = true
}

// awaitTransfer starts the leadership transfer if necessary, and reports whether the
// shutdown must keep waiting for the transfer, its outcome, or pending writes.
func (s *Server) awaitTransfer(now time.Duration) bool {
	sd := s.shutdown
	if !s.isLeader() {
		if !sd.transferTried {
			return s.writes.numPending > 0
		}
		if !sd.lingering && s.writes.numPending == 0 && s.raft.Leader() != "" {
			lingeredAfterTransfer.Hit()
			sd.lingering, sd.deadline = true, min(sd.deadline, now+s.heartbeatInterval())
		}
		return true
	}
	if sd.transferTried {
		return s.raft.Status().Transfer != ""
	}
	sd.transferTried = true
	to, ok := s.successor()
	if !ok {
		return false
	}
	if err := s.raft.Transfer(now, to); err != nil {
		s.trace(now, "cluster: cannot transfer leadership: %v", err)
		return s.raft.Status().Transfer != ""
	}
	return true
}
