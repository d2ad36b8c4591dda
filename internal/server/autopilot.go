package server

import (
	"fmt"
	"maps"
	"net/netip"
	"time"

	"praetor/internal/agenttags"
	"praetor/raft"
	"praetor/swim"
)

// autopilotState is the leader's state for managing the set of servers. It is not
// replicated, so a new leader restarts all waiting periods.
type autopilotState struct {
	healthRecords   map[raft.NodeID]*healthRecord
	nextHealthCheck time.Duration
	// readdAfter holds the servers that were removed while alive, each with the time
	// before which it must not be added again.
	readdAfter map[raft.NodeID]time.Duration

	pendingConfigChange string        // description of the pending configuration change; "" if none
	pendingSince        time.Duration // when that change first became necessary
}

func (a *autopilotState) reset(now time.Duration) {
	clear(a.healthRecords)
	clear(a.readdAfter)
	a.nextHealthCheck, a.pendingConfigChange = now, ""
}

// leaveGracePeriod is how long a server that requested its own removal has to leave the
// gossip pool. If it is still alive after that, it restarted too quickly for other
// members to see it leave.
const leaveGracePeriod = 15 * time.Second

// healthCheckInterval is how often the leader checks the health of the servers.
const healthCheckInterval = 100 * time.Millisecond

// deadServerTimeout is how long a server must be dead before it is removed without a
// replacement. It is long enough for a machine to reboot. A server that returns later
// is added again.
const deadServerTimeout = 10 * time.Minute

// reconcileVoters moves the Raft configuration one step toward the desired set of
// voters. Gossip determines which servers exist: a new server is added as a learner,
// and a server that has left is removed. The autopilot checks their health: a healthy
// learner is promoted to voter, and a failed server is removed once that is safe. Each
// call makes at most one change, because Raft changes one server at a time.
func (s *Server) reconcileVoters(now time.Duration) {
	d := &s.tasks
	switch {
	case d.nextHealthCheck <= now:
		d.nextHealthCheck = now + healthCheckInterval
		s.checkIsolation(now)
		s.transferIfIsolated(now)
		d.requeueDeferred()
		maps.DeleteFunc(d.readdAfter, func(_ raft.NodeID, until time.Duration) bool {
			d.serversChanged = d.serversChanged || until <= now
			return until <= now
		})
	case !d.serversChanged:
		return
	}
	next, description := s.nextConfigFromHealth(now)
	if description == "" && d.serversChanged {
		d.serversChanged = false
		next, description = s.nextConfigFromGossip(now)
	}
	if description != d.pendingConfigChange {
		d.pendingConfigChange, d.pendingSince = description, now
	}
	if description == "" {
		return
	}
	// Check again at the next call, because further changes may be needed.
	d.serversChanged = true
	if _, _, err := s.changeConfig(now, next, d.pendingSince); err != nil {
		return // too few servers are responsive, or another change is in progress
	}
	d.pendingConfigChange = ""
	s.trace(now, "cluster: %s", description)
}

// nextConfigFromHealth returns the next configuration based on server health, and a
// description of the change, which is "" if no change is needed. A change that is
// currently unsafe because too few servers are responsive does not block other changes.
func (s *Server) nextConfigFromHealth(now time.Duration) (raft.Configuration, string) {
	h := s.health(now)
	for _, sh := range h.Servers {
		if s.promotable(h, sh) {
			c := s.raft.Config()
			p, _ := c.Peer(sh.ID)
			deletePeer(&c.Learners, p.ID)
			c.Voters = append(c.Voters, p)
			if s.checkQuorum(now, c, 0) == nil {
				return c, s.nameOf(p.ID) + " has caught up; promoting it to voter"
			}
		}
	}
	for _, sh := range h.Servers {
		if reason := s.removalReason(now, h, sh); reason != "" {
			c := s.raft.Config()
			deletePeer(&c.Voters, sh.ID)
			deletePeer(&c.Learners, sh.ID)
			if s.checkQuorum(now, c, 0) == nil {
				return c, s.nameOf(sh.ID) + " " + reason + "; removing it from the configuration"
			}
		}
	}
	return raft.Configuration{}, ""
}

// promotable reports whether a server is a learner that can be promoted to voter. It
// must have been healthy for the stabilization time, so that an unstable machine never
// becomes part of a quorum. With fewer than three voters the learner only has to be
// healthy now: such a cluster tolerates no failure, and waiting would leave it
// vulnerable for longer.
func (s *Server) promotable(h Health, sh ServerHealth) bool {
	wait := s.machine.View.AutopilotConfig().ServerStabilizationTime
	if h.numVoters() < 3 {
		wait = 0
	}
	return !sh.Voter && sh.Healthy && sh.StableFor >= wait
}

// removalReason returns the reason to remove a server from the configuration, or "" if
// it should stay. A server is removed if it has left or has become a client. A failed
// server is removed if all of the following hold:
//
//   - CleanupDeadServers is enabled.
//   - This leader has seen it dead for deadServerTimeout, or it has been replaced:
//     there are surplus voters, or another voter has its address.
//   - It is a learner, or at least MinQuorum voters are healthy.
func (s *Server) removalReason(now time.Duration, h Health, sh ServerHealth) string {
	m, known := s.memberOf(sh.ID)
	switch {
	case known && m.State.Gone():
		return "has left"
	case known && m.State.Live() && !agenttags.ParseAgent(m).Server:
		return "is no longer a server"
	}
	cfg, record := s.machine.View.AutopilotConfig(), s.tasks.healthRecords[sh.ID]
	replaced := sh.Voter && s.hasSurplusVoters(h) || h.isReplaced(sh)
	removable := record.deadSince > 0 && (replaced || now-record.deadSince >= deadServerTimeout)
	if cfg.CleanupDeadServers && removable && (!sh.Voter || uint64(h.numHealthyVoters()) >= cfg.MinQuorum) {
		return "has failed"
	}
	return ""
}

// hasSurplusVoters reports whether the cluster would tolerate more failures without its
// dead voters: the quorum would be smaller, and at least three voters would remain. The
// rule depends only on the current state. It therefore gives the same result after a
// leader change, and whether the replacement joins before or after the old server dies.
//
//	voters  dead  quorum  quorum without the dead voters
//	   3      1     2     too few remain
//	   4      1     3     2: remove
//	   5      1     3     3: keep, it may be rebooting
//	   5      2     3     2: remove
//	   6      1     4     3: remove
//
// If the number of voters is odd and equals Expect, the cluster has the size that the
// operator chose, so no voter counts as a replacement. A cluster of five keeps all its
// servers while a zone with two of them reboots.
func (s *Server) hasSurplusVoters(h Health) bool {
	voters, live := h.numVoters(), 0
	if voters%2 == 1 && voters == s.cfg.Expect {
		return false
	}
	for _, sh := range h.Servers {
		if sh.Voter && s.tasks.healthRecords[sh.ID].deadSince == 0 {
			live++
		}
	}
	return live >= 3 && live/2 < voters/2
}

// nextConfigFromGossip returns the next configuration based on gossip membership, and a
// description of the change, which is "" if no change is needed. Servers are identified
// by ID. A server that restarts under a new name temporarily appears as several
// members, and only the live member counts.
func (s *Server) nextConfigFromGossip(now time.Duration) (raft.Configuration, string) {
	c := s.raft.Config()
	for _, m := range s.Pool.Members() {
		a := agenttags.ParseAgent(m)
		if !a.Server || a.Datacenter != s.cfg.Datacenter || !m.State.Live() {
			continue
		}
		id := raft.NodeID(m.ID)
		if current, _ := s.memberOf(id); current.Name != m.Name {
			continue
		}
		foreign := a.Cluster != 0 && a.Cluster != s.raft.Cluster()
		switch {
		case foreign && containsPeer(c.Learners, id): // it was added before its tags arrived
			deletePeer(&c.Learners, id)
			return c, m.Name + " belongs to another cluster; removing it from the configuration"
		case updateAddress(&c, id, a.Addr):
			addressUpdated.Hit()
			return c, m.Name + " has moved to " + a.Addr.String()
		case c.Contains(id) || !a.Addr.IsValid() || now < s.tasks.readdAfter[id]:
		case foreign:
			s.warnRejected(now, m, "cannot be added because it belongs to another cluster (%x, not %x); to move it to this cluster, stop it and wipe its data directory",
				uint64(a.Cluster), uint64(s.raft.Cluster()))
		case s.isForeign(m):
			s.warnRejected(now, m, "cannot be added because it comes from a recovery (epoch %v) that this cluster did not take part in",
				a.Epoch)
		case securityMismatch(s.security.Record, m) != "":
			s.warnRejected(now, m, "cannot be added because %s", securityMismatch(s.security.Record, m))
		case s.tooOldToJoin(a):
			s.warnRejected(now, m, "cannot be added because it runs version %s, which does not support all commands in the log; upgrade it",
				a.Build)
		case a.Bootstrap && a.Cluster == 0:
			s.warnRejected(now, m, "cannot be added because it is configured to bootstrap its own cluster; restart it without -bootstrap")
		default:
			c.Learners = append(c.Learners, raft.Peer{ID: id, Addr: a.Addr.String()})
			return c, m.Name + " has joined; adding it as a learner"
		}
	}
	return c, ""
}

// updateAddress sets the address of server id in c and reports whether it changed.
func updateAddress(c *raft.Configuration, id raft.NodeID, addr netip.AddrPort) bool {
	for _, list := range [][]raft.Peer{c.Voters, c.Learners} {
		for i := range list {
			if p := &list[i]; p.ID == id && addr.IsValid() && p.Addr != addr.String() {
				p.Addr = addr.String()
				return true
			}
		}
	}
	return false
}

// warnRejected logs why a server is rejected. It does not repeat the previous warning
// for that server.
func (s *Server) warnRejected(now time.Duration, m swim.Member, format string, args ...any) {
	if reason := fmt.Sprintf(format, args...); s.tasks.rejected[m.ID] != reason {
		s.tasks.rejected[m.ID] = reason
		s.warn(now, "cluster: %s at %v %s", m.Name, m.Addr, reason)
	}
}

// heartbeatInterval returns the longest expected time between two messages from a
// healthy server to the leader. It scales with the election timeout, because responses
// also take longer on slow networks.
func (s *Server) heartbeatInterval() time.Duration { return s.electionTimeout() / 10 }
