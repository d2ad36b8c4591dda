package server

import (
	"fmt"
	"slices"
	"time"

	"praetor/internal/agenttags"
	"praetor/internal/state"
	"praetor/raft"
)

// levelOfServer returns the highest command level that a server supports. A server that
// is not in the gossip pool is assumed to run the first release.
func (s *Server) levelOfServer(id raft.NodeID) state.Level {
	if id == s.cfg.ID {
		return s.cfg.Level
	}
	if m, ok := s.memberOf(id); ok {
		return agenttags.ParseAgent(m).Level
	}
	return state.FirstLevel
}

// isBelowLevel reports whether a server advertises a level below the given one in gossip.
func (s *Server) isBelowLevel(id raft.NodeID, level state.Level) bool {
	m, known := s.memberOf(id)
	return known && agenttags.ParseAgent(m).Level < level
}

// lowestLevelServer returns the server in the configuration with the lowest command
// level.
func (s *Server) lowestLevelServer() (id raft.NodeID, level state.Level) {
	id, level = s.cfg.ID, s.cfg.Level
	c := s.raft.Config()
	for _, p := range slices.Concat(c.Voters, c.Learners, c.Outgoing) {
		if l := s.levelOfServer(p.ID); l < level {
			id, level = p.ID, l
		}
	}
	return id, level
}

// clusterLevel returns the highest command level that may be proposed. That is the
// lowest level of any server, or the level of the commands already in the log if that
// is higher. The second case arises while gossip has not discovered every server: all
// of them must have supported the commands in the log.
func (s *Server) clusterLevel() state.Level {
	_, level := s.lowestLevelServer()
	for level >= state.HistoryLevel && level > s.machine.View.Level && s.levelBlocker(level) != "" {
		level--
	}
	return max(level, s.machine.View.Level)
}

// supports reports whether the leader may propose commands of the given level.
func (s *Server) supports(level state.Level) bool {
	if max(s.machine.View.Level, s.tasks.proposedLevel) >= level {
		return true
	}
	// The Status may be out of date, but spares each write a scan of the members.
	return s.Status() != nil && s.Status().Level >= level && s.clusterLevel() >= level
}

// levelBlocker returns the reason that the cluster must not enter a level although all servers
// in the configuration support it, or "". From state.HistoryLevel on, a cluster enters a level
// without anybody asking for it, and then locks out older servers. It therefore also waits
// for servers that are not in the configuration yet, or not anymore.
func (s *Server) levelBlocker(level state.Level) string {
	expect := s.cfg.Expect
	for _, m := range s.Pool.Members() {
		if m.Tags[agenttags.TagRole] != agenttags.RoleServer || m.State.Gone() {
			continue
		}
		switch a := agenttags.ParseAgent(m); {
		case a.Datacenter != s.cfg.Datacenter || s.isForeign(m):
		case a.Level < level:
			return fmt.Sprintf("%s runs version %s, which does not support it: upgrade that server, or use 'praetor force-leave' if it is gone",
				m.Name, a.Build)
		case m.Tags[agenttags.TagNoHistory] != "":
			return fmt.Sprintf("it is disabled in the configuration of %s", m.Name)
		default:
			expect = max(expect, a.Expect)
		}
	}
	if c := s.raft.Config(); len(c.Voters)+len(c.Learners) < expect {
		return fmt.Sprintf("the cluster has %d servers, but bootstrap_expect is %d",
			len(c.Voters)+len(c.Learners), expect)
	}
	return ""
}

// checkLevel returns nil if all servers support the commands. Otherwise the error names
// a server that would have to stop if the commands were committed.
func (s *Server) checkLevel(cmds ...[]byte) error {
	need := state.RequiredLevel(cmds)
	if need <= max(state.FirstLevel, s.machine.View.Level) || need <= s.clusterLevel() {
		return nil
	}
	id, level := s.lowestLevelServer()
	if level >= need {
		return fmt.Errorf("history has not started, because %s", s.levelBlocker(need))
	}
	m, known := s.memberOf(id)
	if !known {
		return fmt.Errorf("this command requires all servers to support level %d, but server %s is in the Raft configuration and not in the gossip pool: start it, or remove it with 'praetor operator raft remove-peer -id=%s'",
			need, id, id)
	}
	return fmt.Errorf("this command requires all servers to support level %d, but %s runs version %s, which supports only level %d: upgrade it and try again",
		need, m.Name, agenttags.ParseAgent(m).Build, level)
}

// proposeCommands proposes either all of the commands or none. Every command that this
// server proposes goes through this method, so that no command reaches a server that
// does not support it.
func (s *Server) proposeCommands(now time.Duration, cmds ...[]byte) (raft.Index, raft.Term, error) {
	return s.proposeAs(now, "", cmds)
}

// proposeAs is like proposeCommands, on behalf of the token with the given accessor ID.
func (s *Server) proposeAs(now time.Duration, accessor string, cmds [][]byte) (raft.Index, raft.Term, error) {
	if err := s.checkLevel(cmds...); err != nil {
		return 0, 0, err
	}
	changesTracking := slices.ContainsFunc(cmds, state.MayChangeTracking)
	cmds = s.stamp(now, accessor, cmds)
	index, term, err := s.raft.Propose(now, cmds)
	if err == nil && changesTracking {
		s.tasks.trackingChangedAt = s.raft.LastIndex()
	}
	if err == nil {
		s.tasks.proposedLevel = max(s.tasks.proposedLevel, state.RequiredLevel(cmds))
	}
	return index, term, err
}

// tooOldToJoin reports whether the log contains, or may contain, commands that a server
// does not support.
func (s *Server) tooOldToJoin(a agenttags.Agent) bool {
	return a.Level < max(s.machine.View.Level, s.tasks.proposedLevel)
}
