package server

import (
	"maps"
	"time"

	"praetor/internal/state"
	"praetor/raft"
)

// RequestID is the driver's name for a request that it waits for. It is unique
// among the open requests.
type RequestID uint64

// Response ends a request. An answer to a read has only an Err.
type Response struct {
	ID     RequestID
	Result state.Result
	Err    error
}

// stage says how far a write has come.
type stage uint8

const (
	waiting      stage = iota // for a leader: the write is certainly in no log
	forwarded                 // sent to the leader, no reply yet
	proposed                  // in this server's log at (index, term), not known to be committed
	transferring              // an operator's transfer of the leadership that has not ended yet
	done
)

// A write is a command on its way into the log.
type write struct {
	id           RequestID   // the driver's, or the forwardID of another server
	from         raft.NodeID // the server that forwarded it; "": the driver
	cmd          []byte
	deadline     time.Duration
	stage        stage
	to           raft.NodeID // when forwarded, or transferring
	forward      forwardID   // when forwarded
	index        raft.Index  // when proposed
	term         raft.Term   // when proposed
	older        *write      // another proposed write at the same index, of another term
	internal     *Response   // not nil: this server's own write, whose answer goes there
	tryAnyServer bool        // while no leader is known, ask any other server, which may lead
}

// writes is the table of open writes. Each write gets exactly one answer, and
// the answer is true: an error other than ErrLeadershipLost and ErrTimeout
// means that the write changed nothing and never will.
type writes struct {
	all       []*write // in order of arrival, and so of deadline; finished ones are removed later
	pending   int      // the number of unfinished ones in all
	waiting   []*write
	transfers []*write
	forwarded map[forwardID]*write
	proposed  map[raft.Index]*write
	byRequest map[RequestID]*write // the driver's
	nextID    forwardID
	orphansAt time.Duration // when writes that were forwarded to a former leader fail; 0: never
}

func newWrites(firstID forwardID) writes {
	return writes{
		forwarded: map[forwardID]*write{},
		proposed:  map[raft.Index]*write{},
		byRequest: map[RequestID]*write{},
		nextID:    firstID,
	}
}

// Submit asks for cmd to be written. The answer comes in Effects.Answers, after
// Config.HoldTimeout at the latest.
func (s *Server) Submit(now time.Duration, id RequestID, cmd []byte) {
	w := &write{id: id, cmd: cmd, deadline: now + s.cfg.HoldTimeout}
	switch {
	case len(cmd) > state.MaxCommand:
		s.respond(Response{ID: id, Err: state.ErrTooLarge})
	case s.writes.pending >= s.cfg.MaxRequests:
		s.respond(Response{ID: id, Err: state.ErrBusy})
	default:
		s.writes.byRequest[id] = w
		s.addWrite(now, w)
	}
}

// addWrite adds a write to the table and dispatches it.
func (s *Server) addWrite(now time.Duration, w *write) {
	s.writes.all = append(s.writes.all, w)
	s.writes.pending++
	s.dispatch(now, w)
}

// dispatch moves a waiting write one stage on. A leader puts it into the log,
// and another server forwards it to the leader; without a leader it goes on
// waiting. A write that was forwarded to this server is never forwarded again:
// the first server finds the leader itself.
func (s *Server) dispatch(now time.Duration, w *write) {
	w.stage = waiting
	if s.raft.Role() == raft.Leader {
		s.propose(now, w)
		return
	}
	leader := s.usableLeader()
	if leader == "" && w.tryAnyServer {
		leader = s.anyServer()
	}
	switch {
	case w.from != "":
		s.finish(w, state.Result{}, errNotLeader)
	case leader == "":
		s.hold(w)
	default:
		w.stage, w.to, w.forward = forwarded, leader, s.writes.nextID
		s.writes.nextID++
		s.writes.forwarded[w.forward] = w
		s.send(leader, PeerBody{Forward: &Forward{ID: w.forward, Cmd: w.cmd}})
	}
}

// propose puts a write into the log, or carries it out if it is an operator's
// command. It decodes the command first, because a command that cannot be
// applied would stop every server.
func (s *Server) propose(now time.Duration, w *write) {
	kind, payload, err := state.SplitCommand(w.cmd, s.cfg.Level)
	if err == nil && kind == state.KindAdmin {
		s.executeAdmin(now, w, payload)
		return
	}
	if err == nil {
		err = state.CheckCommand(kind, payload)
	}
	if err == nil {
		err = s.checkLevel(w.cmd)
	}
	if err == nil {
		err = s.checkRegistration(kind, payload)
	}
	switch {
	case state.IsNewer(err):
		s.reject(w, "the leader does not know this command, upgrade it: %v", err)
		return
	case err != nil:
		s.reject(w, "%v", err)
		return
	}
	if s.mustWaitForBackup(kind, payload) {
		s.finish(w, state.Result{}, nil)
		return
	}
	if errs := s.checkTxnDeletions(kind, payload); errs != nil {
		s.finish(w, state.Result{Index: s.machine.View.ClientIndex(), Data: state.AppendOutcome(nil, state.Outcome{Errors: errs})}, nil)
		return
	}
	index, term, err := s.proposeRewritten(now, kind, w.cmd)
	switch err {
	case nil:
		s.markProposed(w, index, term)
	case raft.ErrBusy:
		s.finish(w, state.Result{}, state.ErrBusy)
	default: // this server no longer leads, or is handing over: wait for the next leader
		s.hold(w)
	}
}

// markProposed records that a write is in the log.
func (s *Server) markProposed(w *write, index raft.Index, term raft.Term) {
	w.stage, w.index, w.term = proposed, index, term
	w.older = s.writes.proposed[index]
	s.writes.proposed[index] = w
}

// finish answers a write.
func (s *Server) finish(w *write, res state.Result, err error) {
	if w.stage == done {
		return
	}
	if w.stage == forwarded {
		delete(s.writes.forwarded, w.forward)
	}
	w.stage = done
	s.writes.pending--
	w.cmd = nil
	if w.internal != nil {
		*w.internal = Response{Result: res, Err: err}
		return
	}
	if w.from != "" {
		res.Err = state.TruncateErrText(res.Err)
		s.send(w.from, PeerBody{Reply: &Reply{ID: forwardID(w.id), Result: res, Code: codeOf(err)}})
		return
	}
	delete(s.writes.byRequest, w.id)
	s.respond(Response{ID: w.id, Result: res, Err: err})
}

// resolveWrite is called for each applied entry. The write that was proposed at
// its index has succeeded if the terms are equal. If they differ, another
// leader's entry has replaced the write. Then the write is certainly not in the
// log (State Machine Safety, raft 5.4.3) and may be sent again.
func (s *Server) resolveWrite(now time.Duration, e raft.Entry, result state.Result) {
	w, ok := s.writes.proposed[e.Index]
	if !ok {
		return
	}
	delete(s.writes.proposed, e.Index)
	for next := w; next != nil; {
		w, next = next, next.older
		w.older = nil // dispatch may put it into the list of another index
		switch {
		case w.stage != proposed:
		case w.term == e.Term:
			s.finish(w, result, nil)
		default:
			s.dispatch(now, w)
		}
	}
}

// failWritesThrough ends the writes that were proposed at an index up to to. A
// snapshot has replaced those entries, and does not say whose they were.
func (s *Server) failWritesThrough(last raft.Index) {
	for _, w := range s.writes.all { // in order of arrival
		if w.stage == proposed && w.index <= last {
			s.finish(w, state.Result{}, state.ErrLeadershipLost)
		}
	}
	maps.DeleteFunc(s.writes.proposed, func(index raft.Index, _ *write) bool { return index <= last })
}

// redispatch dispatches the writes that wait for a leader.
func (s *Server) redispatch(now time.Duration) {
	list := s.writes.waiting
	s.writes.waiting = nil
	for _, w := range list {
		if w.stage == waiting {
			s.dispatch(now, w)
		}
	}
}

// expireWrites answers the writes whose deadline has passed. Only those that
// never left this server have certainly changed nothing.
func (s *Server) expireWrites(now time.Duration) {
	for len(s.writes.all) > 0 {
		w := s.writes.all[0]
		if w.stage != done && w.deadline > now {
			return
		}
		s.writes.all[0] = nil
		s.writes.all = s.writes.all[1:]
		switch w.stage {
		case waiting:
			s.finish(w, state.Result{}, state.ErrNoLeader)
		case forwarded, proposed, transferring:
			s.finish(w, state.Result{}, state.ErrTimeout)
		}
	}
}

// nextExpiry returns the deadline of the oldest open write.
func (w *writes) nextExpiry() (time.Duration, bool) {
	for len(w.all) > 0 && w.all[0].stage == done {
		w.all[0] = nil
		w.all = w.all[1:]
	}
	if len(w.all) == 0 {
		return 0, false
	}
	return w.all[0].deadline, true
}
