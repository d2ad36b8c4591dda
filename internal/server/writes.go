package server

import (
	"maps"
	"time"

	"praetor/internal/state"
	"praetor/raft"
)

// A RequestID identifies a request. The driver chooses it, and it must be unique among
// pending requests.
type RequestID uint64

// A Response is the outcome of a request. The response to a read has no Result.
type Response struct {
	ID     RequestID
	Result state.Result
	Err    error
}

// A writeStage describes the progress of a write.
type writeStage uint8

const (
	stageWaiting      writeStage = iota // waiting for a leader; the write is not in any log
	stageForwarded                      // sent to the leader, no reply yet
	stageProposed                       // in this server's log at (index, term), not known to be committed
	stageTransferring                   // a leadership transfer that is still in progress
	stageDone
)

// A write is a submitted command that has not necessarily completed yet.
type write struct {
	id            RequestID   // the driver's request ID, or another server's forwardID
	from          raft.NodeID // the server that forwarded it; "" if submitted locally
	cmd           []byte      // without an envelope
	accessor      string      // accessor ID of the writer's token, or ""
	deadline      time.Duration
	stage         writeStage
	to            raft.NodeID // set when forwarded or transferring
	forward       forwardID   // set when forwarded
	index         raft.Index  // set when proposed
	term          raft.Term   // set when proposed
	sameIndex     *write      // an earlier write proposed at the same index in another term
	localResponse *Response   // if non-nil, the server issued the write itself and the response is stored here
	tryAnyServer  bool        // if no leader is known, forward to any server, which may be the leader
}

// A writeTable holds the pending writes. Each write gets exactly one response. An error
// other than ErrLeadershipLost and ErrTimeout guarantees that the write has not taken
// effect and never will.
type writeTable struct {
	all               []*write // in arrival order, which is deadline order; finished writes are removed lazily
	numPending        int      // the number of unfinished writes in all
	waiting           []*write
	transfers         []*write
	forwarded         map[forwardID]*write
	proposed          map[raft.Index]*write
	nextID            forwardID
	oldLeaderDeadline time.Duration // when writes forwarded to a former leader fail; 0 means never
}

func newWrites(firstID forwardID) writeTable {
	return writeTable{
		forwarded: map[forwardID]*write{},
		proposed:  map[raft.Index]*write{},
		nextID:    firstID,
	}
}

// Submit submits cmd as a write. The response appears in Effects.Responses within
// Config.HoldTimeout.
func (s *Server) Submit(now time.Duration, id RequestID, cmd []byte) { s.SubmitAs(now, id, cmd, "") }

// SubmitAs is like Submit, but the history attributes the write to the token with the
// given accessor ID.
func (s *Server) SubmitAs(now time.Duration, id RequestID, cmd []byte, accessor string) {
	w := &write{id: id, cmd: cmd, accessor: accessor, deadline: now + s.cfg.HoldTimeout}
	switch {
	case len(cmd) > state.MaxCommandSize, accessor != "" && len(cmd) > state.MaxCommandSize-state.MaxStampSize:
		s.respond(Response{ID: id, Err: state.ErrTooLarge})
	case s.writes.numPending >= s.cfg.MaxRequests:
		s.respond(Response{ID: id, Err: state.ErrBusy})
	default:
		s.addWrite(now, w)
	}
}

// WritesInFlight returns the number of uncommitted entries on the leader, and of
// unanswered forwarded writes on any other server. It drops as soon as a message is
// received, so a driver that holds new writes back can submit them before it calls
// Effects. They then travel in the same message as the new commit index.
func (s *Server) WritesInFlight() int {
	if s.isLeader() {
		return int(s.raft.LastIndex() - s.raft.Committed())
	}
	return len(s.writes.forwarded)
}

// addWrite adds a write to the table and dispatches it.
func (s *Server) addWrite(now time.Duration, w *write) {
	s.writes.all = append(s.writes.all, w)
	s.writes.numPending++
	if state.IsStamped(w.cmd) {
		s.reject(w, "only the leader may set the time and the author of a command")
		return
	}
	s.dispatch(now, w)
}

// dispatch advances a waiting write to its next stage. The leader proposes it, and any
// other server forwards it to the leader. If there is no leader, the write keeps
// waiting. A write that was forwarded to this server is never forwarded again; the
// originating server finds the leader itself.
func (s *Server) dispatch(now time.Duration, w *write) {
	w.stage = stageWaiting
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
		s.queueForRetry(w)
	default:
		w.stage, w.to, w.forward = stageForwarded, leader, s.writes.nextID
		s.writes.nextID++
		s.writes.forwarded[w.forward] = w
		s.send(leader, PeerBody{Forward: &Forward{ID: w.forward, Cmd: s.forwardedCommand(w)}})
	}
}

// propose proposes a write, or executes it if it is an admin command. It validates the
// command first, because a command that cannot be applied would stop every server.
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
	case state.IsNewerVersionError(err):
		s.reject(w, "the leader does not support this command; upgrade it: %v", err)
		return
	case err != nil:
		s.reject(w, "%v", err)
		return
	}
	// Waiting here would hold up every later entry. Return a result that is not OK
	// instead, so that the restore can be tried again.
	if s.mustWaitForBackup(kind, payload) {
		s.finish(w, state.Result{}, nil)
		return
	}
	if errs := s.checkTxnDeletions(kind, payload); errs != nil {
		s.finish(w, state.Result{
			Index: s.machine.View.ClientIndex(), Data: state.AppendOutcome(nil, state.Outcome{Errors: errs}),
		}, nil)
		return
	}
	index, term, err := s.proposeRewritten(now, kind, w)
	switch err {
	case nil:
		s.markProposed(w, index, term)
	case raft.ErrBusy:
		s.finish(w, state.Result{}, state.ErrBusy)
	default: // leadership is lost or being transferred; wait for the next leader
		s.queueForRetry(w)
	}
}

// markProposed records the index and term at which a write was appended to the log.
func (s *Server) markProposed(w *write, index raft.Index, term raft.Term) {
	w.stage, w.index, w.term = stageProposed, index, term
	w.sameIndex = s.writes.proposed[index]
	s.writes.proposed[index] = w
}

// finish completes a write and delivers its response.
func (s *Server) finish(w *write, res state.Result, err error) {
	if w.stage == stageDone {
		return
	}
	if w.stage == stageForwarded {
		delete(s.writes.forwarded, w.forward)
	}
	w.stage = stageDone
	s.writes.numPending--
	w.cmd = nil
	if w.localResponse != nil {
		*w.localResponse = Response{Result: res, Err: err}
		return
	}
	if w.from != "" {
		res.Err = state.TruncateErrText(res.Err)
		s.send(w.from, PeerBody{Reply: &Reply{ID: forwardID(w.id), Result: res, Code: codeOf(err)}})
		return
	}
	s.respond(Response{ID: w.id, Result: res, Err: err})
}

// resolveWrite is called for each applied entry. A write proposed at the entry's index
// has succeeded if the terms match. If they differ, another leader's entry has replaced
// it, so the write is definitely not in the log (State Machine Safety, raft 5.4.3) and
// can be retried.
func (s *Server) resolveWrite(now time.Duration, e raft.Entry, result state.Result) {
	w, ok := s.writes.proposed[e.Index]
	if !ok {
		return
	}
	delete(s.writes.proposed, e.Index)
	for next := w; next != nil; {
		w, next = next, next.sameIndex
		w.sameIndex = nil // dispatch may link it into the list for another index
		switch {
		case w.stage != stageProposed:
		case w.term == e.Term:
			s.finish(w, result, nil)
		default:
			s.dispatch(now, w)
		}
	}
}

// failWritesThrough fails the writes proposed at or below the index last. A snapshot
// has replaced those entries, so the outcome of the writes is unknown.
func (s *Server) failWritesThrough(last raft.Index) {
	for _, w := range s.writes.all { // in order of arrival
		if w.stage == stageProposed && w.index <= last {
			s.finish(w, state.Result{}, state.ErrLeadershipLost)
		}
	}
	maps.DeleteFunc(s.writes.proposed, func(index raft.Index, _ *write) bool { return index <= last })
}

// redispatch dispatches the writes that are waiting for a leader.
func (s *Server) redispatch(now time.Duration) {
	list := s.writes.waiting
	s.writes.waiting = nil
	for _, w := range list {
		if w.stage == stageWaiting {
			s.dispatch(now, w)
		}
	}
}

// expireWrites fails the writes whose deadline has passed. Only writes that are still
// waiting are guaranteed to have had no effect.
func (s *Server) expireWrites(now time.Duration) {
	for len(s.writes.all) > 0 {
		w := s.writes.all[0]
		if w.stage != stageDone && w.deadline > now {
			return
		}
		s.writes.all[0] = nil
		s.writes.all = s.writes.all[1:]
		switch w.stage {
		case stageWaiting:
			s.finish(w, state.Result{}, state.ErrNoLeader)
		case stageForwarded, stageProposed, stageTransferring:
			s.finish(w, state.Result{}, state.ErrTimeout)
		}
	}
}

// nextExpiry returns the deadline of the oldest pending write, or raft.Never.
func (t *writeTable) nextExpiry() time.Duration {
	for len(t.all) > 0 && t.all[0].stage == stageDone {
		t.all[0] = nil
		t.all = t.all[1:]
	}
	if len(t.all) == 0 {
		return raft.Never
	}
	return t.all[0].deadline
}
