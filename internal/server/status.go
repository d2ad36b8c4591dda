package server

import (
	"time"

	"praetor/internal/roster"
	"praetor/internal/state"
	"praetor/raft"
	"praetor/swim"
)

// View returns the newest state that this server has applied. It may be called
// from any goroutine.
func (s *Server) View() *state.View { return s.published.Load() }

// Current reports whether this server leads at now under a valid lease. If it
// does, a View that is loaded after the call has every write that was
// acknowledged before now, so a read of it is linearizable. Current may be
// called from any goroutine.
func (s *Server) Current(now time.Duration) bool { return int64(now) < s.lease.Load() }

// LastContact returns how long ago this server's View was as new as its
// leader's. It is 0 on a leader with a lease, and UnknownAge if the View was
// never that new since the start. It may be called from any goroutine.
func (s *Server) LastContact(now time.Duration) time.Duration {
	if s.Current(now) {
		return 0
	}
	return s.contact.age(now)
}

// Status describes a server.
type Status struct {
	Leading bool
	Leader  raft.NodeID // "" if none is known
	Address string      // the leader's server port; "" if none is known
	// LeaderSince is when this server learned of Leader.
	LeaderSince     time.Duration
	Term            raft.Term
	Role            raft.Role
	roster.Identity // Cluster is 0 if this server belongs to none yet
	Config          raft.Configuration
	// ConfigIndex is the log index of Config, which is committed once Commit has
	// reached it.
	ConfigIndex raft.Index
	configTerm  raft.Term // of that entry
	Applied     uint64
	Commit      raft.Index
	// Level is the highest level that all servers of Config understand. The leader
	// refuses commands above it, so use an older way to do the same.
	Level   state.Level
	Last    raft.Index
	Members []swim.Member
	// BlockedReason says what a recovery waits for, or that this server has missed one.
	BlockedReason string
}

// Status returns what was true after the last event. It may be called from any
// goroutine.
func (s *Server) Status() *Status { return s.status.Load() }

// publishStatus updates the Status if something in it has changed.
func (s *Server) publishStatus(now time.Duration) {
	old := s.status.Load()
	if old != nil && s.matchesStatus(old) {
		return
	}
	leader := s.raft.Leader()
	st := &Status{
		Leading: s.isLeader(),
		Leader:  leader,
		Term:    s.raft.Term(),
		Role:    s.raft.Role(),
		Applied: s.machine.View.Index,
		Commit:  s.raft.Committed(),
		Last:    s.raft.LastIndex(),

		ConfigIndex: s.raft.ConfigIndex(), // a truncation may change it alone
		configTerm:  s.raft.ConfigTerm(),
	}
	if st.LeaderSince = now; old != nil && old.Leader == leader && old.Term == st.Term {
		st.LeaderSince = old.LeaderSince
	}
	st.Identity, st.BlockedReason = s.identity(), s.blockedReason()
	sameConfig := old != nil && old.ConfigIndex == st.ConfigIndex && old.configTerm == st.configTerm && st.ConfigIndex > 0
	if sameConfig {
		st.Config = old.Config
	} else {
		st.Config = s.raft.Config()
	}
	sameMembers := old != nil && !s.membersChanged
	if sameMembers {
		st.Members = old.Members
	} else {
		st.Members = s.Pool.Members()
		s.membersChanged = false
	}
	if sameConfig && sameMembers {
		st.Level = max(old.Level, s.machine.View.Level)
	} else {
		st.Level = s.level()
	}
	if sameConfig && sameMembers && leader == old.Leader {
		st.Address = old.Address
	} else if a := s.addrOf(leader); leader != "" && a.IsValid() {
		st.Address = a.String()
	}
	s.status.Store(st)
}

// matchesStatus reports whether a Status is still true.
func (s *Server) matchesStatus(st *Status) bool {
	return st.Applied == s.machine.View.Index && st.Commit == s.raft.Committed() && st.Last == s.raft.LastIndex() &&
		st.Term == s.raft.Term() && st.Role == s.raft.Role() && st.Leader == s.raft.Leader() &&
		st.ConfigIndex == s.raft.ConfigIndex() && st.configTerm == s.raft.ConfigTerm() && !s.membersChanged &&
		st.BlockedReason == s.blockedReason()
}

// Check returns an error that names a broken invariant of Raft, or nil. It reads the
// whole log, so it is for tests and the simulator.
func (s *Server) Check() error { return s.raft.Check() }
