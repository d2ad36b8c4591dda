package server

import (
	"fmt"
	"time"

	"praetor/internal/state"
	"praetor/raft"
)

// forwardID names a forwarded write between two servers. Each server starts to
// count at a random number, so that a reply to a write from before its restart
// matches none.
type forwardID uint64

// Forward asks the leader to write a command.
type Forward struct {
	ID  forwardID
	Cmd []byte
}

// Reply answers a Forward. Result counts only if Code is codeOK.
type Reply struct {
	ID     forwardID
	Code   replyCode
	Result state.Result
}

// replyCode stands for an error in a Reply.
type replyCode uint8

const (
	codeOK replyCode = iota
	codeNotLeader
	codeBusy
	codeLost
	codeTimeout
	codeNoLeader
	codeTooLarge
	codeEnd // one past the last
)

// errNotLeader tells the forwarding server to look for the leader again. Users
// never see it.
var errNotLeader = fmt.Errorf("not the leader")

var codeErrors = [codeEnd]error{
	codeOK:        nil,
	codeNotLeader: errNotLeader,
	codeBusy:      state.ErrBusy,
	codeLost:      state.ErrLeadershipLost,
	codeTimeout:   state.ErrTimeout,
	codeNoLeader:  state.ErrNoLeader,
	codeTooLarge:  state.ErrTooLarge,
}

// codeOf is the inverse of codeErrors. An error that is not in the table has an
// unknown outcome.
func codeOf(err error) replyCode {
	for c, e := range codeErrors {
		if e == err {
			return replyCode(c)
		}
	}
	return codeLost
}

// receiveForward takes in a write that another server sent to this one as the
// leader.
func (s *Server) receiveForward(now time.Duration, from raft.NodeID, f *Forward) {
	w := &write{id: RequestID(f.ID), from: from, cmd: f.Cmd, deadline: now + s.cfg.HoldTimeout}
	switch {
	case len(f.Cmd) > state.MaxCommand:
		s.send(from, PeerBody{Reply: &Reply{ID: f.ID, Code: codeTooLarge}})
	case s.writes.pending >= s.cfg.MaxRequests:
		s.send(from, PeerBody{Reply: &Reply{ID: f.ID, Code: codeBusy}})
	default:
		s.addWrite(now, w)
	}
}

// receiveReply ends a forwarded write. If the other server did not lead, it did
// nothing with the write, which is then sent again.
func (s *Server) receiveReply(now time.Duration, from raft.NodeID, r *Reply) {
	w, ok := s.writes.forwarded[r.ID]
	if !ok || w.to != from {
		return
	}
	if s.writes.orphansAt > 0 && from != s.raft.Leader() {
		s.awaitOldLeader(now) // it is still replying
	}
	if r.Code == codeNotLeader || r.Code == codeNoLeader {
		forwardHitNonLeader.Hit()
		s.retryLater(w)
		if l := s.raft.Leader(); l != "" && l != from {
			s.redispatch(now) // another server leads, and this one knows which
		}
		return
	}
	s.finish(w, r.Result, codeErrors[r.Code])
}

// orphanHeartbeats is how many heartbeat intervals a former leader has to reply to
// the writes that were forwarded to it. One that is still connected replies as soon
// as it hears from its successor.
const orphanHeartbeats = 10

// awaitOldLeader starts that period. It is called when a new leader is known.
func (s *Server) awaitOldLeader(now time.Duration) {
	if len(s.writes.forwarded) > 0 {
		s.writes.orphansAt = now + orphanHeartbeats*s.heartbeatInterval()
	}
}

// expireForwards fails the writes that a former leader has not replied to. They may
// be in its log, so they cannot be sent to the new leader.
func (s *Server) expireForwards(now time.Duration) {
	if s.writes.orphansAt == 0 || now < s.writes.orphansAt {
		return
	}
	s.writes.orphansAt = 0
	leader := s.raft.Leader()
	for _, w := range s.writes.all { // in order of arrival
		if w.stage == forwarded && leader != "" && w.to != leader {
			s.finish(w, state.Result{}, state.ErrTimeout)
		}
	}
}

// retryLater lets a forwarded write wait again. The other server has done
// nothing with it.
func (s *Server) retryLater(w *write) {
	delete(s.writes.forwarded, w.forward)
	w.stage = waiting
	s.writes.waiting = append(s.writes.waiting, w)
	s.retryAt = 0 // settle sets it
}

// Undelivered tells the server that a message was certainly not delivered,
// because there was no connection. A write in it waits again.
func (s *Server) Undelivered(now time.Duration, m PeerMessage) {
	if m.Body.Forward == nil {
		return
	}
	if w, ok := s.writes.forwarded[m.Body.Forward.ID]; ok {
		forwardUndelivered.Hit()
		s.retryLater(w)
	}
}

// PeerLost tells the server that the connection to another server broke. Writes
// that were forwarded over it may or may not take effect.
func (s *Server) PeerLost(now time.Duration, id raft.NodeID) {
	for _, w := range s.writes.all { // in order of arrival
		if w.stage == forwarded && w.to == id {
			forwardConnectionLost.Hit()
			s.finish(w, state.Result{}, state.ErrLeadershipLost)
		}
	}
}
