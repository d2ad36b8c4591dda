package server

import (
	"fmt"
	"slices"
	"time"

	"praetor/internal/state"
	"praetor/raft"
)

// A forwardID identifies a write forwarded between two servers. Each server starts
// counting at a random number, so that a reply to a write from before a restart does
// not match a new write.
type forwardID uint64

// A Forward asks the leader to propose a command.
type Forward struct {
	ID  forwardID
	Cmd []byte
}

// A Reply is the response to a Forward. Result is valid only if Code is codeOK.
type Reply struct {
	ID     forwardID
	Code   replyCode
	Result state.Result
}

// A replyCode encodes the error in a Reply.
type replyCode uint8

const (
	codeOK replyCode = iota
	codeNotLeader
	codeBusy
	codeLeadershipLost
	codeTimeout
	codeNoLeader
	codeTooLarge
	numCodes
)

// errNotLeader tells the forwarding server to look for the leader again. Users
// never see it.
var errNotLeader = fmt.Errorf("not the leader")

var codeErrors = [numCodes]error{
	codeOK:             nil,
	codeNotLeader:      errNotLeader,
	codeBusy:           state.ErrBusy,
	codeLeadershipLost: state.ErrLeadershipLost,
	codeTimeout:        state.ErrTimeout,
	codeNoLeader:       state.ErrNoLeader,
	codeTooLarge:       state.ErrTooLarge,
}

// codeOf is the inverse of codeErrors. An error that is not in the table maps to
// codeLeadershipLost, which means that the outcome is unknown.
func codeOf(err error) replyCode {
	if c := slices.Index(codeErrors[:], err); c >= 0 {
		return replyCode(c)
	}
	return codeLeadershipLost
}

// receiveForward handles a write forwarded by a server that believes this one is the
// leader.
func (s *Server) receiveForward(now time.Duration, from raft.NodeID, f *Forward) {
	w := &write{id: RequestID(f.ID), from: from, deadline: now + s.cfg.HoldTimeout}
	w.cmd, _, w.accessor = state.Unstamp(f.Cmd)
	switch {
	case len(f.Cmd) > state.MaxCommandSize:
		s.send(from, PeerBody{Reply: &Reply{ID: f.ID, Code: codeTooLarge}})
	case s.writes.numPending >= s.cfg.MaxRequests:
		s.send(from, PeerBody{Reply: &Reply{ID: f.ID, Code: codeBusy}})
	default:
		s.addWrite(now, w)
	}
}

// receiveReply completes a forwarded write. If the other server was not the leader, it
// did not propose the write, so the write is retried.
func (s *Server) receiveReply(now time.Duration, from raft.NodeID, r *Reply) {
	w, ok := s.writes.forwarded[r.ID]
	if !ok || w.to != from {
		return
	}
	if s.writes.oldLeaderDeadline > 0 && from != s.raft.Leader() {
		s.awaitOldLeader(now) // the former leader is still replying
	}
	if r.Code == codeNotLeader || r.Code == codeNoLeader {
		forwardHitNonLeader.Hit()
		s.retryForwarded(w)
		if l := s.raft.Leader(); l != "" && l != from {
			s.redispatch(now) // the new leader is already known
		}
		return
	}
	s.finish(w, r.Result, codeErrors[r.Code])
}

// oldLeaderHeartbeats is how many heartbeat intervals a former leader has to reply to the
// writes that were forwarded to it. If it is still connected, it replies as soon as it
// receives a message from the new leader.
const oldLeaderHeartbeats = 10

// awaitOldLeader starts the timeout for replies from a former leader. It is called when
// a new leader becomes known.
func (s *Server) awaitOldLeader(now time.Duration) {
	if len(s.writes.forwarded) > 0 {
		s.writes.oldLeaderDeadline = now + oldLeaderHeartbeats*s.heartbeatInterval()
	}
}

// expireForwards fails the writes that a former leader has not replied to. They may
// be in its log, so they cannot be sent to the new leader.
func (s *Server) expireForwards(now time.Duration) {
	if s.writes.oldLeaderDeadline == 0 || now < s.writes.oldLeaderDeadline {
		return
	}
	s.writes.oldLeaderDeadline = 0
	leader := s.raft.Leader()
	for _, w := range s.writes.all { // in order of arrival
		if w.stage == stageForwarded && leader != "" && w.to != leader {
			s.finish(w, state.Result{}, state.ErrTimeout)
		}
	}
}

// retryForwarded requeues a forwarded write that the other server is known not to have
// proposed.
func (s *Server) retryForwarded(w *write) {
	delete(s.writes.forwarded, w.forward)
	w.stage = stageWaiting
	s.writes.waiting = append(s.writes.waiting, w)
	s.retryAt = 0 // checkLeadership schedules the retry
}

// Undelivered reports that a message was definitely not delivered because there was no
// connection. If the message was a forwarded write, the write is retried.
func (s *Server) Undelivered(now time.Duration, m PeerMessage) {
	if m.Body.Forward == nil {
		return
	}
	if w, ok := s.writes.forwarded[m.Body.Forward.ID]; ok {
		forwardUndelivered.Hit()
		s.retryForwarded(w)
	}
}

// PeerLost reports that the connection to another server was lost. Writes that were
// forwarded over it may or may not take effect.
func (s *Server) PeerLost(now time.Duration, id raft.NodeID) {
	for _, w := range s.writes.all { // in order of arrival
		if w.stage == stageForwarded && w.to == id {
			forwardConnectionLost.Hit()
			s.finish(w, state.Result{}, state.ErrLeadershipLost)
		}
	}
}
