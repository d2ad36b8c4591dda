package server

import (
	"cmp"
	"time"

	"praetor/internal/agenttags"
	"praetor/internal/state"
	"praetor/raft"
	"praetor/swim"
)

// View returns the newest state that this server has applied. It may be called
// from any goroutine.
func (s *Server) View() *state.View { return s.view.Load() }

// Current reports whether this server is the leader and holds a valid lease at time
// now. If so, a View loaded after the call contains every write acknowledged before
// now, so reading from it is linearizable. Current may be called from any goroutine.
func (s *Server) Current(now time.Duration) bool { return int64(now) < s.leaseUntil.Load() }

// LastContact returns how long ago this server's View was last as current as the
// leader's. It returns 0 on a leader with a lease, and UnknownAge if the View has not
// been current since startup. It may be called from any goroutine.
func (s *Server) LastContact(now time.Duration) time.Duration {
	if s.Current(now) {
		return 0
	}
	return s.freshness.age(now)
}

// Status describes a server.
type Status struct {
	Leading bool
	Leader  raft.NodeID // "" if none is known
	Address string      // the leader's server port; "" if none is known
	// LeaderSince is when this server learned of Leader.
	LeaderSince        time.Duration
	Term               raft.Term
	Role               raft.Role
	agenttags.Identity // Cluster is 0 until this server joins a cluster
	Config             raft.Configuration
	// ConfigIndex is the log index of Config, which is committed once Commit has
	// reached it.
	ConfigIndex raft.Index
	configTerm  raft.Term // term of the entry at ConfigIndex
	Applied     uint64
	Commit      raft.Index
	// Level is the highest command level that all servers in Config support. The leader
	// rejects commands above this level, so callers should fall back to an older
	// equivalent.
	Level   state.Level
	Last    raft.Index
	Members []swim.Member
	// BlockedReason explains which guard is holding this server back, and the way out. It is
	// empty if none is.
	BlockedReason string
}

// Status returns the server's status as of the last event. It may be called from any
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

		ConfigIndex: s.raft.ConfigIndex(), // log truncation can change this without changing the other fields
		configTerm:  s.raft.ConfigTerm(),
	}
	if st.LeaderSince = now; old != nil && old.Leader == leader && old.Term == st.Term {
		st.LeaderSince = old.LeaderSince
	}
	st.Identity, st.BlockedReason = s.identity(), s.blockedReason()
	sameConfig := old != nil && old.ConfigIndex == st.ConfigIndex &&
		old.configTerm == st.configTerm && st.ConfigIndex > 0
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
		st.Level = s.clusterLevel()
	}
	if sameConfig && sameMembers && leader == old.Leader {
		st.Address = old.Address
	} else if a := s.addrOf(leader); leader != "" && a.IsValid() {
		st.Address = a.String()
	}
	s.status.Store(st)
}

// matchesStatus reports whether st is still up to date.
func (s *Server) matchesStatus(st *Status) bool {
	return st.Applied == s.machine.View.Index && st.Commit == s.raft.Committed() && st.Last == s.raft.LastIndex() &&
		st.Term == s.raft.Term() && st.Role == s.raft.Role() && st.Leader == s.raft.Leader() &&
		st.ConfigIndex == s.raft.ConfigIndex() && st.configTerm == s.raft.ConfigTerm() && !s.membersChanged &&
		st.BlockedReason == s.blockedReason()
}

// blockedReason returns the value for Status.BlockedReason.
func (s *Server) blockedReason() string {
	switch {
	case !s.inCluster() && s.boot.blockedBy != "":
		return s.boot.blockedBy
	case s.isSurveying() && s.recovery.blockedBy != "":
		return "recovery: " + s.recovery.blockedBy
	case s.missedRecovery():
		return s.missedRecoveryReason()
	}
	return cmp.Or(s.blockedRecoveryReason(), s.divergenceReason())
}

// Check returns an error describing a violated Raft invariant, or nil. It reads the
// whole log, so it is intended for tests and the simulator.
func (s *Server) Check() error { return s.raft.Check() }

// A RaftReader gives read-only access to a server's Raft state. The methods are those
// of [raft.Raft].
type RaftReader interface {
	FirstIndex() raft.Index
	LastIndex() raft.Index
	TermAt(raft.Index) raft.Term
	Newcomer() bool
	Stable() raft.Index
	Committed() raft.Index
	Term() raft.Term
	Role() raft.Role
	Leader() raft.NodeID
	Peers() []raft.PeerStatus
}

// Raft lets the simulator draw the server's log and check its Raft state.
func (s *Server) Raft() RaftReader { return s.raft }
