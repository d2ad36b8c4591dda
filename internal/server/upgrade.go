package server

import (
	"fmt"
	"slices"
	"time"

	"praetor/internal/roster"
	"praetor/internal/state"
	"praetor/raft"
)

// levelOfServer returns the highest level that a server understands. A server
// that gossip does not know counts as old.
func (s *Server) levelOfServer(id raft.NodeID) state.Level {
	if id == s.cfg.ID {
		return s.cfg.Level
	}
	if m, ok := s.memberOf(id); ok {
		return roster.AgentOf(m).Level
	}
	return state.FirstLevel
}

// isOlder reports whether gossip shows a server with a level below the given one.
func (s *Server) isOlder(id raft.NodeID, level state.Level) bool {
	m, known := s.memberOf(id)
	return known && roster.AgentOf(m).Level < level
}

// oldest returns the server of the configuration with the lowest level.
func (s *Server) oldest() (oldest raft.NodeID, level state.Level) {
	oldest, level = s.cfg.ID, s.cfg.Level
	c := s.raft.Config()
	for _, p := range slices.Concat(c.Voters, c.Learners, c.Outgoing) {
		if l := s.levelOfServer(p.ID); l < level {
			oldest, level = p.ID, l
		}
	}
	return oldest, level
}

// level returns the highest level of commands that may be written: that of the
// oldest server, or that of the commands in the log. All servers understood
// those, and gossip may not know all servers yet.
func (s *Server) level() state.Level {
	_, level := s.oldest()
	return max(level, s.machine.View.Level)
}

// checkLevel returns nil if all servers understand the commands. Otherwise the
// error names a server that would have to stop.
func (s *Server) checkLevel(cmds ...[]byte) error {
	need := state.LevelOf(cmds)
	if need <= max(state.FirstLevel, s.machine.View.Level) || need <= s.level() {
		return nil
	}
	id, level := s.oldest()
	m, known := s.memberOf(id)
	if !known {
		return fmt.Errorf("this needs servers of level %d, and gossip does not know server %s of the Raft configuration: start it, or take it out with 'praetor operator raft remove-peer -id=%s'", need, id, id)
	}
	return fmt.Errorf("this needs servers of level %d, and %s runs version %s, which is of level %d: upgrade it and try again", need, m.Name, roster.AgentOf(m).Build, level)
}

// proposeCommands puts commands into the log: all or none. Every command of this server
// passes here, so that none reaches a server that does not understand it.
func (s *Server) proposeCommands(now time.Duration, cmds ...[]byte) (raft.Index, raft.Term, error) {
	if err := s.checkLevel(cmds...); err != nil {
		return 0, 0, err
	}
	index, term, err := s.raft.Propose(now, cmds)
	if err == nil {
		s.duties.proposedLevel = max(s.duties.proposedLevel, state.LevelOf(cmds))
	}
	return index, term, err
}

// tooOldToJoin reports whether the log holds, or may hold, commands that a
// server does not understand.
func (s *Server) tooOldToJoin(a roster.Agent) bool {
	return a.Level < max(s.machine.View.Level, s.duties.proposedLevel)
}
