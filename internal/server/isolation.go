package server

import (
	"time"

	"praetor/swim"
)

// isolation tracks whether the leader is cut off from gossip, for example because its
// keyring lacks a new key or a firewall drops gossip packets. The leader is isolated if
// voters respond to it over Raft, but no gossip arrives or gossip reports most of those
// voters as not alive:
//
//	            Raft      gossip
//	s1, s2      respond   suspected, failed, or unknown
//	c1 ... c9   -         suspected, failed, or unknown
//
// The leader's gossip view of all other nodes is then equally unreliable. An isolated
// leader therefore marks no node as failed, and transfers leadership to a server that
// may have better connectivity.
type isolation struct {
	since        time.Duration // when the isolation started; 0 if not isolated
	graceUntil   time.Duration // end of the time allowed to rediscover members after a long isolation
	logged       bool          // a suppressed node failure has been logged
	lastPacketAt time.Duration // when a gossip packet was last seen to have arrived
	packetCount  uint64        // packets received as of lastPacketAt
	lastTransfer time.Duration // last leadership transfer due to isolation; 0 if none
}

const (
	// maxSilentPeriods is how many gossip protocol periods may pass without a packet
	// before the leader counts as isolated. The suspicion timeout is longer, so the
	// leader detects its isolation before it marks a healthy node as failed. A
	// connected member may occasionally go this long without a packet, which is
	// harmless.
	maxSilentPeriods = 3
	// isolationTimeout is how long a leader may be isolated before it transfers
	// leadership. A leader that has just started is isolated until it joins the pool.
	isolationTimeout = 10 * time.Second
	// isolationTransferBackoff is the minimum time between two such transfers by the
	// same server. If gossip is broken on all servers, one of them still has to lead.
	isolationTransferBackoff = 10 * time.Minute
)

// reset is called when this server becomes the leader.
func (i *isolation) reset(now time.Duration) {
	*i = isolation{lastPacketAt: now, lastTransfer: i.lastTransfer}
}

// suppressesFailures reports whether the leader must not mark any node as failed.
func (i *isolation) suppressesFailures(now time.Duration) bool {
	return i.since > 0 || now < i.graceUntil
}

// checkIsolation updates the leader's isolation state.
func (s *Server) checkIsolation(now time.Duration) {
	i := &s.tasks.isolation
	if n := s.Pool.Stats().Traffic.PacketsIn; n != i.packetCount {
		i.packetCount, i.lastPacketAt = n, now
	}
	responsive, notAlive := s.countResponsiveVoters()
	silent := responsive > 0 && now-i.lastPacketAt > maxSilentPeriods*s.cfg.Gossip.ProbeInterval
	switch isolated := silent || 2*notAlive > responsive; {
	case isolated && i.since == 0:
		// max avoids 0, which means not isolated.
		i.since = max(now, 1)
	case !isolated && i.since > 0:
		if now-i.since >= isolationTimeout {
			i.graceUntil = now + StartupGrace
		}
		i.since, i.logged = 0, false
		s.tasks.nextFullReconcile = max(now, i.graceUntil) // reconcile the nodes whose failures were suppressed
	}
}

// countResponsiveVoters returns how many other voters respond to this leader over Raft, and how
// many of them are not alive according to gossip.
func (s *Server) countResponsiveVoters() (responsive, notAlive int) {
	c := s.raft.Config()
	for _, p := range s.raft.Peers() {
		if !c.IsVoter(p.ID) || p.Silent >= responsiveHeartbeats*s.heartbeatInterval() {
			continue
		}
		responsive++
		if m, ok := s.memberOf(p.ID); !ok || m.State != swim.Alive {
			notAlive++
		}
	}
	return responsive, notAlive
}

// traceIsolation logs, once per isolation, that a node was not marked as failed because
// the leader is isolated.
func (s *Server) traceIsolation(now time.Duration, name string) {
	if i := &s.tasks.isolation; !i.logged {
		i.logged = true
		failureSuppressed.Hit()
		s.trace(now, "catalog: not marking %s as failed because this server is isolated from gossip: other servers respond over Raft but not over gossip", name)
	}
}

// transferIfIsolated transfers leadership once this leader has been isolated for
// isolationTimeout.
func (s *Server) transferIfIsolated(now time.Duration) {
	i := &s.tasks.isolation
	if i.since == 0 || now < i.since+isolationTimeout ||
		i.lastTransfer > 0 && now < i.lastTransfer+isolationTransferBackoff {
		return
	}
	to, ok := s.successor()
	if !ok || s.raft.Transfer(now, to) != nil {
		return // retried at the next health check
	}
	i.lastTransfer = now
	s.trace(now, "cluster: transferring leadership to %s because this server is isolated from gossip; check that its keyring has all keys and that the gossip port is open", s.nameOf(to))
}
