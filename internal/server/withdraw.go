package server

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"praetor/internal/roster"
	"praetor/internal/state"
	"praetor/raft"
)

// A withdrawal is how a server leaves the cluster, before it leaves gossip. The
// leader removes it from the configuration while it still answers, or says why
// that is not possible. No command is needed that the first release does not
// know:
//
//	Withdraw -> HealthCommand: who is a member, and who has failed?
//	              this server is not, or is the only one       -> it may go
//	              it is needed because another has failed      -> RemovePeerCommand for that one if it is not back, and ask again
//	              else                                         -> RemovePeerCommand for this server: it may go
//
// A refused command is tried again until the time is up: gossip needs some
// seconds to find a failed server, and a server that restarts is back soon.
type withdrawal struct {
	ids     []RequestID   // the requests to answer
	due     time.Duration // when it ends at the latest
	again   time.Duration // when the next command may be sent
	target  raft.NodeID   // the server that it removes; "": it asks for the Health
	command *write        // the command under way, or nil
	config  raft.Index    // of this server's configuration when command was sent
	answer  Answer        // the answer to command
	why     error         // why the last command failed
}

// How long a server that was asked to leave tries to do so.
const (
	// LeavePatience is for an operator's command. It is long enough for gossip to
	// find a failed server.
	LeavePatience = 15 * time.Second
	// StopPatience is for a signal. Its sender often kills the process after ten
	// seconds.
	StopPatience = 4 * time.Second
)

// errNoMajority is the error if nobody can remove this server.
var errNoMajority = fmt.Errorf("%w: too few servers answer; start those that have failed first", state.ErrNoLeader)

// Withdraw asks the leader to remove this server from the cluster, so that it
// can Leave for good. The answer comes in Effects.Answers, after patience at
// the latest. It is OK, or says why the other servers need this one; then the
// server goes on as before.
func (s *Server) Withdraw(now time.Duration, id RequestID, patience time.Duration) {
	if s.leaving == nil {
		s.leaving = &withdrawal{due: now + patience, why: errNoMajority}
	}
	s.leaving.ids = append(s.leaving.ids, id)
	s.leaving.due = min(s.leaving.due, now+patience)
}

// deadline returns when a withdrawal continues even if nothing happens.
func (w *withdrawal) deadline() time.Duration {
	if w.command == nil {
		return min(w.again, w.due)
	}
	return w.due
}

// withdraw continues a withdrawal.
func (s *Server) withdraw(now time.Duration) {
	for s.leaving != nil {
		w := s.leaving
		answered := w.command != nil && w.command.stage == done
		switch {
		case s.alone() || answered && s.isRemoved(now, w) && !s.readmitted(w):
			s.endWithdrawal(state.Result{OK: true})
		case now >= w.due:
			s.endWithdrawal(state.Result{Err: fmt.Sprintf("%s cannot leave now, and goes on: %v", s.cfg.Name, w.why)})
		case w.command != nil || now < w.again:
			return
		default:
			cmd := HealthCommand()
			if w.target != "" {
				cmd = removeFailedCommand(w.target)
			}
			if w.target == s.cfg.ID {
				cmd = RemovePeerCommand(w.target, "")
			}
			w.command = &write{internal: &w.answer, askAny: true, cmd: cmd, deadline: now + s.cfg.HoldTimeout}
			w.config = s.raft.ConfigIndex()
			s.admit(now, w.command)
		}
	}
}

func (s *Server) endWithdrawal(r state.Result) {
	for _, id := range s.leaving.ids {
		s.answer(Answer{ID: id, Result: r})
	}
	s.leaving = nil
}

// alone reports whether no other server can miss this one: it is in no cluster,
// or the only server of its cluster.
func (s *Server) alone() bool {
	c := s.raft.Config()
	return !s.inCluster() || len(c.Voters) == 1 && len(c.Learners) == 0 && c.IsVoter(s.cfg.ID) && s.raft.Committed() >= s.raft.ConfigIndex()
}

// isRemoved takes in the answer to a command, and reports whether this server
// has been removed. If not, w.target says what to do next.
func (s *Server) isRemoved(now time.Duration, w *withdrawal) bool {
	target, a := w.target, w.answer
	w.command, w.target = nil, ""
	switch {
	case a.Err == state.ErrNoLeader:
		w.why = errNoMajority
	case a.Err != nil:
		w.why = a.Err
	case !a.Result.OK:
		w.why = errors.New(strings.TrimPrefix(a.Result.Err, fmt.Sprintf("remove peer %s: ", s.cfg.Name)))
	case target != "":
		return target == s.cfg.ID
	default:
		h, err := DecodeHealth(a.Result.Data)
		if err == nil {
			w.target = s.nextToRemove(h)
			return w.target == ""
		}
		w.why = err
	}
	w.again = now + retryInterval
	return false
}

// readmitted reports whether a configuration with this server as a voter has arrived
// since the command was sent. A delayed response may then be out of date: a new leader
// adds every live server again.
func (s *Server) readmitted(w *withdrawal) bool {
	return s.raft.ConfigIndex() > w.config && slices.ContainsFunc(s.raft.Config().Voters, func(p raft.Peer) bool { return p.ID == s.cfg.ID })
}

// nextToRemove returns the next server to remove, so that this server can leave in
// the end. That is a failed voter, if the others are no quorum without this
// server, and otherwise this server. It returns "" if this server is already
// removed, or is the only one.
func (s *Server) nextToRemove(h Health) raft.NodeID {
	self := slices.IndexFunc(h.Servers, func(sh ServerHealth) bool { return sh.ID == s.cfg.ID })
	if self < 0 || len(h.Servers) == 1 {
		return ""
	}
	var failed []raft.NodeID
	for _, sh := range h.Servers {
		if sh.Voter && sh.ID != s.cfg.ID && (sh.Gossip == "failed" || sh.Gossip == "left") && !sh.Healthy {
			failed = append(failed, sh.ID)
		}
	}
	rest := h.voters() - 1
	if h.Servers[self].Voter && 2*(rest-len(failed)) <= rest && len(failed) > 0 && s.machine.View.AutopilotConfig().CleanupDeadServers {
		return failed[0]
	}
	return s.cfg.ID
}

// anyServer returns a live server of this cluster, each time another one. A
// server that was removed hears from no leader any more, but the leader is
// among these.
func (s *Server) anyServer() raft.NodeID {
	var ids []raft.NodeID
	for _, m := range s.Pool.Members() {
		if a := roster.AgentOf(m); a.Server && m.State.Live() && a.Cluster == s.raft.Cluster() && m.ID != string(s.cfg.ID) {
			ids = append(ids, raft.NodeID(m.ID))
		}
	}
	if len(ids) == 0 {
		return ""
	}
	return ids[uint64(s.writes.nextID)%uint64(len(ids))]
}
