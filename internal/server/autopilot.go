package server

import (
	"fmt"
	"maps"
	"net/netip"
	"time"

	"praetor/internal/roster"
	"praetor/raft"
	"praetor/swim"
)

// autopilotState is what a leader remembers to manage the set of servers. A new
// leader starts with nothing: it waits again for what it has not seen itself.
type autopilotState struct {
	healthRecords   map[raft.NodeID]*healthRecord
	nextHealthCheck time.Duration
	// removed are servers that were removed although they are alive, and until when
	// they are not added again.
	removed map[raft.NodeID]time.Duration

	pendingStep  string        // the change of the configuration that is due, in words; "": none is
	pendingSince time.Duration // since when it is due
}

func (c *autopilotState) reset(now time.Duration) {
	clear(c.healthRecords)
	clear(c.removed)
	c.nextHealthCheck, c.pendingStep = now, ""
}

// leaveGracePeriod is how long a server that asked to be removed may take to leave
// gossip. A server that is alive after that has started again, so soon that
// nobody saw it leave.
const leaveGracePeriod = 15 * time.Second

// healthCheckInterval is how often the leader checks the health of its servers.
const healthCheckInterval = 100 * time.Millisecond

// deadServerTimeout is how long a server must have failed before it is removed
// without a replacement. A machine that reboots is back by then. A server that
// comes back later is added again.
const deadServerTimeout = 10 * time.Minute

// reconcileVoters makes one step towards the right set of voters. Gossip says
// which servers exist: a new server becomes a learner, and a server that has
// left is removed. The autopilot checks their health: a healthy learner becomes
// a voter, and a failed server is removed when that is safe. There is one step
// at a time, because Raft changes one server at a time.
func (s *Server) reconcileVoters(now time.Duration) {
	d := &s.duties
	switch {
	case d.nextHealthCheck <= now:
		d.nextHealthCheck = now + healthCheckInterval
		s.checkIsolation(now)
		s.transferIfIsolated(now)
		d.requeueDeferred()
		maps.DeleteFunc(d.removed, func(_ raft.NodeID, until time.Duration) bool {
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
	if description != d.pendingStep {
		d.pendingStep, d.pendingSince = description, now
	}
	if description == "" {
		return
	}
	d.serversChanged = true
	if _, _, err := s.changeConfig(now, next, d.pendingSince); err != nil {
		return // too few servers answer, or another change is under way
	}
	d.pendingStep = ""
	s.trace(now, "cluster: %s", description)
}

// nextConfigFromHealth returns the next configuration that the servers' health asks
// for, and the step to it in words, or "" if there is none. A step that is not
// safe now, because too few servers answer, does not hold up others.
func (s *Server) nextConfigFromHealth(now time.Duration) (raft.Configuration, string) {
	h := s.health(now)
	for _, sh := range h.Servers {
		if s.promotable(h, sh) {
			c := s.raft.Config()
			p, _ := c.Peer(sh.ID)
			deletePeer(&c.Learners, p.ID)
			c.Voters = append(c.Voters, p)
			if s.checkQuorum(now, c, 0) == nil {
				return c, s.nameOf(p.ID) + " has caught up and votes"
			}
		}
	}
	for _, sh := range h.Servers {
		if reason := s.removalReason(now, h, sh); reason != "" {
			c := s.raft.Config()
			deletePeer(&c.Voters, sh.ID)
			deletePeer(&c.Learners, sh.ID)
			if s.checkQuorum(now, c, 0) == nil {
				return c, s.nameOf(sh.ID) + " " + reason + " and is taken out"
			}
		}
	}
	return raft.Configuration{}, ""
}

// promotable reports whether a server is a learner that may become a voter. It
// must have been healthy for the stabilization time, so that an unstable
// machine never becomes part of a quorum. With fewer than three voters it need
// only be healthy: such a cluster survives no failure, and waiting would
// prolong that.
func (s *Server) promotable(h Health, sh ServerHealth) bool {
	wait := s.machine.View.AutopilotConfig().ServerStabilizationTime
	if h.voters() < 3 {
		wait = 0
	}
	return !sh.Voter && sh.Healthy && sh.StableFor >= wait
}

// removalReason returns why a server is to be removed from the configuration, or "" if
// it is to stay. It has left, or is a client now. Or it has failed, and all of
// this is true:
//
//   - CleanupDeadServers is on.
//   - Another server has replaced it: the voters have a surplus, or another
//     voter has its address. Or this leader has seen it dead for
//     deadServerTimeout.
//   - At least MinQuorum voters are healthy. This does not matter for a
//     learner.
func (s *Server) removalReason(now time.Duration, h Health, sh ServerHealth) string {
	m, known := s.memberOf(sh.ID)
	switch {
	case known && m.State.Gone():
		return "has left"
	case known && m.State.Live() && !roster.AgentOf(m).Server:
		return "is no server any more"
	}
	c, w := s.machine.View.AutopilotConfig(), s.duties.healthRecords[sh.ID]
	replaced := sh.Voter && s.hasSurplus(h) || h.isReplaced(sh)
	removable := w.deadSince > 0 && (replaced || now-w.deadSince >= deadServerTimeout)
	if c.CleanupDeadServers && removable && (!sh.Voter || uint64(h.healthyVoters()) >= c.MinQuorum) {
		return "has failed"
	}
	return ""
}

// hasSurplus reports whether the cluster would tolerate more failures without
// its dead voters: the quorum would be smaller, and at least three voters would
// remain. The rule needs no history, so it holds across leader changes, and
// whether the replacement joins before or after the old server dies.
//
//	voters  dead  quorum  without them
//	   3      1     2     too few remain
//	   4      1     3     2: remove
//	   5      1     3     3: keep, it may be rebooting
//	   5      2     3     2: remove
//	   6      1     4     3: remove
//
// An odd number of voters that equals Expect is the size that the operator
// chose, so none of them is a replacement. Five servers stay five while a zone
// with two of them reboots.
func (s *Server) hasSurplus(h Health) bool {
	voters, live := h.voters(), 0
	if voters%2 == 1 && voters == s.cfg.Expect {
		return false
	}
	for _, sh := range h.Servers {
		if sh.Voter && s.duties.healthRecords[sh.ID].deadSince == 0 {
			live++
		}
	}
	return live >= 3 && live/2 < voters/2
}

// nextConfigFromGossip returns the next configuration that gossip asks for, and
// the step to it in words, or "" if there is none. A server is known by its ID.
// One that came back under another name is several members for a while, and
// only the live one counts.
func (s *Server) nextConfigFromGossip(now time.Duration) (raft.Configuration, string) {
	c := s.raft.Config()
	for _, m := range s.Pool.Members() {
		a := roster.AgentOf(m)
		if !a.Server || a.Datacenter != s.cfg.Datacenter || !m.State.Live() {
			continue
		}
		id := raft.NodeID(m.ID)
		if current, _ := s.memberOf(id); current.Name != m.Name {
			continue
		}
		foreign := a.Cluster != 0 && a.Cluster != s.raft.Cluster()
		switch {
		case foreign && containsPeer(c.Learners, id): // its tags arrived later than the member
			deletePeer(&c.Learners, id)
			return c, m.Name + " belongs to another cluster and is taken out again"
		case updateAddress(&c, id, a.Addr):
			addressUpdated.Hit()
			return c, m.Name + " has moved to " + a.Addr.String()
		case c.Contains(id) || !a.Addr.IsValid() || now < s.duties.removed[id]:
		case foreign:
			s.warnRejected(now, m, "belongs to another cluster (%x, ours is %x) and is not taken in; to move it here, stop it and wipe its data directory", uint64(a.Cluster), uint64(s.raft.Cluster()))
		case s.tooOldToJoin(a):
			s.warnRejected(now, m, "runs version %s, which is too old for what is in the log, and is not taken in; upgrade it", a.Build)
		case a.Bootstrap && a.Cluster == 0:
			s.warnRejected(now, m, "wants to make a cluster of its own and is not taken in; start it without -bootstrap")
		default:
			c.Learners = append(c.Learners, raft.Peer{ID: id, Addr: a.Addr.String()})
			return c, m.Name + " is taken in as a learner"
		}
	}
	return c, ""
}

// updateAddress gives a server of c its address in gossip, and reports whether that is
// a new one.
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

// warnRejected traces why a server is not added, once for each reason.
func (s *Server) warnRejected(now time.Duration, m swim.Member, format string, args ...any) {
	if reason := fmt.Sprintf(format, args...); s.duties.rejected[m.ID] != reason {
		s.duties.rejected[m.ID] = reason
		s.warn(now, "cluster: %s at %v %s", m.Name, m.Addr, reason)
	}
}

// heartbeatInterval returns the longest time between two messages of a healthy server
// to its leader. It grows with the election timeout: on slow networks answers
// take longer, too.
func (s *Server) heartbeatInterval() time.Duration { return s.electionTimeout() / 10 }
