package server

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"praetor/internal/agenttags"
	"praetor/internal/state"
	"praetor/raft"
)

// leaveState tracks a server's attempt to leave the Raft configuration. A server does
// this before it leaves the gossip pool. The leader either removes the server while the
// server is still responsive, or explains why it cannot. The procedure uses only
// commands that the first release supports:
//
//	LeaveCluster -> HealthCommand, to learn the members and which have failed
//	  this server is not a member, or the only one  -> done
//	  it is needed because another voter has failed -> remove that voter if still failed, and start over
//	  otherwise                                     -> RemovePeerCommand for this server, then done
//
// A rejected command is retried until the deadline, because gossip takes a few seconds
// to detect a failed server and a restarting server returns quickly.
type leaveState struct {
	requests    []RequestID // the requests to respond to
	giveUpAt    time.Duration
	retryAt     time.Duration // earliest time to send the next command
	target      raft.NodeID   // the server to remove next; "" means send a HealthCommand
	command     *write        // the command in flight, or nil
	configIndex raft.Index    // this server's ConfigIndex when command was sent
	response    Response      // the response to command
	lastErr     error         // why the last command failed
}

// Timeouts for LeaveCluster.
const (
	// LeaveTimeout applies when an operator asks the server to leave. It is long enough
	// for gossip to detect a failed server.
	LeaveTimeout = 15 * time.Second
	// SignalLeaveTimeout applies when the server leaves on a signal. The sender often
	// kills the process after ten seconds.
	SignalLeaveTimeout = 4 * time.Second
)

// errNoMajority is reported if there is no leader to remove this server.
var errNoMajority = fmt.Errorf("%w: too few servers are reachable; restart the failed servers first", state.ErrNoLeader)

// LeaveCluster asks the leader to remove this server from the Raft configuration, so
// that it can then Leave the gossip pool permanently. The response appears in
// Effects.Responses within timeout. It is either OK or explains why the cluster still
// needs this server, in which case the server keeps running as before.
func (s *Server) LeaveCluster(now time.Duration, id RequestID, timeout time.Duration) {
	if s.leaving == nil {
		s.leaving = &leaveState{giveUpAt: now + timeout, lastErr: errNoMajority}
	}
	s.leaving.requests = append(s.leaving.requests, id)
	s.leaving.giveUpAt = min(s.leaving.giveUpAt, now+timeout)
}

// deadline returns when the attempt to leave next retries or times out.
func (l *leaveState) deadline() time.Duration {
	if l.command == nil {
		return min(l.retryAt, l.giveUpAt)
	}
	return l.giveUpAt
}

// advanceLeave takes the next steps of an attempt to leave the cluster.
func (s *Server) advanceLeave(now time.Duration) {
	for s.leaving != nil {
		l := s.leaving
		responded := l.command != nil && l.command.stage == stageDone
		switch {
		case s.isAlone() || responded && s.handleLeaveResponse(now, l) && !s.wasReadmitted(l):
			s.finishLeave(state.Result{OK: true})
		case now >= l.giveUpAt:
			s.finishLeave(state.Result{
				Err: fmt.Sprintf("%s cannot leave now and will keep running: %v", s.cfg.Name, l.lastErr),
			})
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
			l.command = &write{
				localResponse: &l.response, tryAnyServer: true, cmd: cmd, deadline: now + s.cfg.HoldTimeout,
			}
			l.configIndex = s.raft.ConfigIndex()
			s.addWrite(now, l.command)
		}
	}
}

func (s *Server) finishLeave(r state.Result) {
	for _, id := range s.leaving.requests {
		s.respond(Response{ID: id, Result: r})
	}
	s.leaving = nil
}

// isAlone reports whether no other server depends on this one, because it belongs to no
// cluster or is the only server in its cluster.
func (s *Server) isAlone() bool {
	c := s.raft.Config()
	onlyServer := len(c.Voters) == 1 && len(c.Learners) == 0 && c.IsVoter(s.cfg.ID)
	return !s.inCluster() || onlyServer && s.raft.Committed() >= s.raft.ConfigIndex()
}

// handleLeaveResponse processes the response to l.command and reports whether this
// server may leave, because it has been removed or is the only server. Otherwise
// l.target determines the next command.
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

// wasReadmitted reports whether a configuration with this server as a voter has arrived
// since the command was sent. A delayed response may then be out of date, because a new
// leader adds every live server again.
func (s *Server) wasReadmitted(l *leaveState) bool {
	return s.raft.ConfigIndex() > l.configIndex && containsPeer(s.raft.Config().Voters, s.cfg.ID)
}

// nextToRemove returns the server that must be removed next for this server to leave.
// That is a failed voter if the remaining voters would lack a quorum without this
// server, and otherwise this server itself. It returns "" if this server has already
// been removed or is the only server.
func (s *Server) nextToRemove(h Health) raft.NodeID {
	self := slices.IndexFunc(h.Servers, func(sh ServerHealth) bool { return sh.ID == s.cfg.ID })
	if self < 0 || len(h.Servers) == 1 {
		return ""
	}
	var failed []raft.NodeID
	for _, sh := range h.Servers {
		down := sh.Gossip == "failed" || sh.Gossip == "left"
		if sh.Voter && sh.ID != s.cfg.ID && down && !sh.Healthy {
			failed = append(failed, sh.ID)
		}
	}
	remaining := h.numVoters() - 1
	if h.Servers[self].Voter && 2*(remaining-len(failed)) <= remaining && len(failed) > 0 &&
		s.machine.View.AutopilotConfig().CleanupDeadServers {
		return failed[0]
	}
	return s.cfg.ID
}

// anyServer returns another live server of this cluster, cycling through them on
// successive calls. A removed server no longer receives messages from the leader, so it
// has to try each server in turn to find the leader.
func (s *Server) anyServer() raft.NodeID {
	var ids []raft.NodeID
	for _, m := range s.Pool.Members() {
		if a := agenttags.ParseAgent(m); a.Server && m.State.Live() &&
			a.Cluster == s.raft.Cluster() && m.ID != string(s.cfg.ID) {
			ids = append(ids, raft.NodeID(m.ID))
		}
	}
	if len(ids) == 0 {
		return ""
	}
	return ids[uint64(s.writes.nextID)%uint64(len(ids))]
}
