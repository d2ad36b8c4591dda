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

// A leaveState is how a server leaves the cluster, before it leaves gossip. The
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
type leaveState struct {
	ids         []RequestID   // the requests to answer
	giveUpAt    time.Duration // when it ends at the latest
	retryAt     time.Duration // when the next command may be sent
	target      raft.NodeID   // the server that it removes; "": it asks for the Health
	command     *write        // the command under way, or nil
	configIndex raft.Index    // of this server's configuration when command was sent
	response    Response      // the answer to command
	lastErr     error         // why the last command failed
}

// How long a server that was asked to leave tries to do so.
const (
	// LeaveTimeout is for an operator's command. It is long enough for gossip to
	// find a failed server.
	LeaveTimeout = 15 * time.Second
	// SignalLeaveTimeout is for a signal. Its sender often kills the process after ten
	// seconds.
	SignalLeaveTimeout = 4 * time.Second
)

// errNoMajority is the error if nobody can remove this server.
var errNoMajority = fmt.Errorf("%w: too few servers answer; start those that have failed first", state.ErrNoLeader)

// LeaveCluster asks the leader to remove this server from the cluster, so that it
// can Leave for good. The answer comes in Effects.Answers, after patience at
// the latest. It is OK, or says why the other servers need this one; then the
// server goes on as before.
func (s *Server) LeaveCluster(now time.Duration, id RequestID, timeout time.Duration) {
	if s.leaving == nil {
		s.leaving = &leaveState{giveUpAt: now + timeout, lastErr: errNoMajority}
	}
	s.leaving.ids = append(s.leaving.ids, id)
	s.leaving.giveUpAt = min(s.leaving.giveUpAt, now+timeout)
}

// deadline returns when a withdrawal continues even if nothing happens.
func (l *leaveState) deadline() time.Duration {
	if l.command == nil {
		return min(l.retryAt, l.giveUpAt)
	}
	return l.giveUpAt
}

// advanceLeave continues a withdrawal.
func (s *Server) advanceLeave(now time.Duration) {
	for s.leaving != nil {
		l := s.leaving
		responded := l.command != nil && l.command.stage == done
		switch {
		case s.isAlone() || responded && s.handleLeaveResponse(now, l) && !s.readmitted(l):
			s.finishLeave(state.Result{OK: true})
		case now >= l.giveUpAt:
			s.finishLeave(state.Result{Err: fmt.Sprintf("%s cannot leave now, and goes on: %v", s.cfg.Name, l.lastErr)})
		case l.command != nil || now < l.retryAt:
			return
		default:
			cmd := HealthCommand()
			if l.target != "" {
				cmd = removeFailedCommand(l.target)
			}
			if l.target == s.cfg.ID {
				cmd = RemovePeerCommand(l.target, "")
			}
			l.command = &write{internal: &l.response, tryAnyServer: true, cmd: cmd, deadline: now + s.cfg.HoldTimeout}
			l.configIndex = s.raft.ConfigIndex()
			s.addWrite(now, l.command)
		}
	}
}

func (s *Server) finishLeave(r state.Result) {
	for _, id := range s.leaving.ids {
		s.respond(Response{ID: id, Result: r})
	}
	s.leaving = nil
}

// isAlone reports whether no other server can miss this one: it is in no cluster,
// or the only server of its cluster.
func (s *Server) isAlone() bool {
	c := s.raft.Config()
	return !s.inCluster() || len(c.Voters) == 1 && len(c.Learners) == 0 && c.IsVoter(s.cfg.ID) && s.raft.Committed() >= s.raft.ConfigIndex()
}

// handleLeaveResponse takes in the answer to a command, and reports whether this server
// has been removed. If not, w.target says what to do next.
func (s *Server) handleLeaveResponse(now time.Duration, l *leaveState) bool {
	target, resp := l.target, l.response
	l.command, l.target = nil, ""
	switch {
	case resp.Err == state.ErrNoLeader:
		l.lastErr = errNoMajority
	case resp.Err != nil:
		l.lastErr = resp.Err
	case !resp.Result.OK:
		l.lastErr = errors.New(strings.TrimPrefix(resp.Result.Err, fmt.Sprintf("remove peer %s: ", s.cfg.Name)))
	case target != "":
		return target == s.cfg.ID
	default:
		h, err := DecodeHealth(resp.Result.Data)
		if err == nil {
			l.target = s.nextToRemove(h)
			return l.target == ""
		}
		l.lastErr = err
	}
	l.retryAt = now + retryInterval
	return false
}

// readmitted reports whether a configuration with this server as a voter has arrived
// since the command was sent. A delayed response may then be out of date: a new leader
// adds every live server again.
func (s *Server) readmitted(l *leaveState) bool {
	return s.raft.ConfigIndex() > l.configIndex && slices.ContainsFunc(s.raft.Config().Voters, func(p raft.Peer) bool { return p.ID == s.cfg.ID })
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
	remaining := h.voters() - 1
	if h.Servers[self].Voter && 2*(remaining-len(failed)) <= remaining && len(failed) > 0 && s.machine.View.AutopilotConfig().CleanupDeadServers {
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
