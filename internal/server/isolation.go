package server

import (
	"time"

	"praetor/swim"
)

// isolation is what a leader knows about being cut off from gossip. Its keyring
// may lack the new key, or a firewall may drop gossip packets. A leader is
// isolated if voters answer it over Raft, but gossip has been silent, or shows
// most of those voters as not alive:
//
//	            Raft      gossip
//	s1, s2      answer    suspected, failed, or not known
//	c1 ... c9   -         suspected, failed, or not known
//
// What gossip then says of other nodes is as wrong. So an isolated leader
// declares no node failed, and hands the leadership to a server that may see
// more.
type isolation struct {
	since        time.Duration // when the isolation began; 0: this leader is not isolated
	graceUntil   time.Duration // after a long isolation, gossip needs until then to find all members again
	traced       bool          // the trace says that a node was not declared failed
	lastPacket   time.Duration // when a gossip packet was last known to have arrived
	packets      uint64        // the number of packets at that time
	lastTransfer time.Duration // when this server last handed over because of isolation; 0: never
}

const (
	// silentPeriods is how many protocol periods of gossip may pass without a
	// packet. A suspicion lasts longer, so the leader notices its isolation before
	// it declares a healthy node failed. A member that is not isolated may wait this
	// long by chance, which does no harm.
	silentPeriods = 3
	// isolationTimeout is how long a leader may be isolated before it hands over. A
	// leader that has just started is isolated until it has joined.
	isolationTimeout = 10 * time.Second
	// isolationTransferBackoff is how long a server keeps the leadership if it gets it back
	// after it handed over: if gossip works nowhere, somebody must lead all the same.
	isolationTransferBackoff = 10 * time.Minute
)

// reset is called when this server becomes the leader.
func (i *isolation) reset(now time.Duration) {
	*i = isolation{lastPacket: now, lastTransfer: i.lastTransfer}
}

// suppressesFailures reports whether no node may be declared failed now.
func (i *isolation) suppressesFailures(now time.Duration) bool {
	return i.since > 0 || now < i.graceUntil
}

// checkIsolation finds out whether this leader is isolated.
func (s *Server) checkIsolation(now time.Duration) {
	i := &s.duties.isolation
	if n := s.Pool.Stats().Traffic.PacketsIn; n != i.packets {
		i.packets, i.lastPacket = n, now
	}
	responsive, unseen := s.countUnseen()
	silent := responsive > 0 && now-i.lastPacket > silentPeriods*s.cfg.Gossip.ProbeInterval
	switch isolated := silent || 2*unseen > responsive; {
	case isolated && i.since == 0:
		i.since = max(now, 1)
	case !isolated && i.since > 0:
		if now-i.since >= isolationTimeout {
			i.graceUntil = now + StartupGrace
		}
		i.since, i.traced = 0, false
		s.duties.nextFullReconcile = max(now, i.graceUntil) // compare the nodes that were not declared failed
	}
}

// countUnseen returns how many other voters answer this leader over Raft, and how
// many of those gossip does not show as alive.
func (s *Server) countUnseen() (responsive, unseen int) {
	c := s.raft.Config()
	for _, p := range s.raft.Peers() {
		if !c.IsVoter(p.ID) || p.Silent >= responsiveHeartbeats*s.heartbeatInterval() {
			continue
		}
		responsive++
		if m, ok := s.memberOf(p.ID); !ok || m.State != swim.Alive {
			unseen++
		}
	}
	return responsive, unseen
}

// traceIsolation traces, once, that a node is not declared failed because the
// leader is isolated.
func (s *Server) traceIsolation(now time.Duration, name string) {
	if i := &s.duties.isolation; !i.traced {
		i.traced = true
		failureSuppressed.Hit()
		s.trace(now, "catalog: does not believe that %s has failed, because gossip does not reach the servers that answer over Raft", name)
	}
}

// transferIfIsolated hands the leadership over once this leader has been isolated
// for long.
func (s *Server) transferIfIsolated(now time.Duration) {
	i := &s.duties.isolation
	if i.since == 0 || now < i.since+isolationTimeout || i.lastTransfer > 0 && now < i.lastTransfer+isolationTransferBackoff {
		return
	}
	to, ok := s.successor()
	if !ok || s.raft.Transfer(now, to) != nil {
		return // the next look tries again
	}
	i.lastTransfer = now
	s.trace(now, "cluster: hands the leadership to %s, because gossip does not reach this server; does its keyring lack a key, or is the gossip port closed?", s.nameOf(to))
}
