package server

import (
	"cmp"
	"slices"
	"time"

	"praetor/internal/roster"
	"praetor/raft"
	"praetor/swim"
)

// bootstrap forms a new cluster, once, from servers that belong to none.
//
// With Config.Expect the servers wait until that many have met in gossip. Then
// only the one with the lowest ID acts. It stands for election with all of them
// as its configuration, and the others vote for it without having a
// configuration of their own (thesis 4.1). It is enough to configure the number
// on one of them.
//
// With Config.Bootstrap this server forms a cluster alone, unless it meets a
// server that belongs to one. Then it may have lost its disk, and joins like
// any new server.
//
// Two servers may act at once while gossip has not told everybody of everybody.
// All servers of a first configuration must vote for it, so at most one of two
// overlapping ones succeeds (raft.Bootstrap), and the other server withdraws
// when gossip has reached it. The cluster's random ID keeps servers of other
// clusters out for good.
type bootstrap struct {
	enabled    bool            // this server may still form a cluster
	held       bool            // it may not form one alone before ReleaseBootstrap
	dirty      bool            // members have changed since the last look
	advertised roster.Identity // what gossip says about this server
	cluster    raft.ClusterID
	peers      []raft.Peer // the first configuration, while this server stands for election
}

func (s *Server) newBootstrap() bootstrap {
	fresh := !s.inCluster() && s.raft.LastIndex() == 0
	return bootstrap{
		enabled:    fresh && (s.cfg.Bootstrap || s.cfg.Expect > 0),
		held:       s.cfg.HoldBootstrap,
		dirty:      true,
		advertised: s.identity(),
		cluster:    raft.ClusterID(s.cfg.Rand.Uint64() | 1),
	}
}

// ReleaseBootstrap allows this server to form a cluster alone, because no other
// server can have one.
func (s *Server) ReleaseBootstrap(time.Duration) { s.boot.held, s.boot.dirty = false, true }

// runBootstrap forms the cluster when it is time.
func (s *Server) runBootstrap(now time.Duration) {
	b := &s.boot
	if id := s.identity(); id != b.advertised {
		b.enabled, b.advertised = b.enabled && id.Cluster == 0, id
		s.Pool.SetTags(now, s.tags())
	}
	if !b.enabled || !b.dirty || s.raft.LastIndex() > 0 {
		return
	}
	b.dirty = false
	peers, existingMember := s.initialVoters()
	if existingMember != "" && s.cfg.Bootstrap {
		s.trace(now, "bootstrap: %s is part of a cluster, so this server makes none and waits to be taken in", existingMember)
		s.cfg.Bootstrap, b.enabled = false, false // gossip must say so, or the leader would not add this server
		s.Pool.SetTags(now, s.tags())
	}
	if slices.Equal(peers, b.peers) {
		return
	}
	b.peers = peers
	if peers == nil {
		bootstrapAbandoned.Hit()
		s.raft.Withdraw(now) // gossip shows now that another server is to act
		return
	}
	if err := s.raft.Bootstrap(now, b.cluster, raft.Configuration{Voters: peers}); err != nil {
		s.trace(now, "bootstrap: %v", err)
		return
	}
	s.trace(now, "bootstrap: stands for election as the first of %d servers", len(peers))
}

// initialVoters returns the voters of the cluster that this server is to form now,
// or nil if it is not to act. member is the name of a server that belongs to a
// cluster; its leader will add this server.
func (s *Server) initialVoters() (_ []raft.Peer, member string) {
	expect := s.cfg.Expect
	if s.cfg.Bootstrap {
		expect = 1
	}
	var expecting, others []raft.Peer // servers that expect the same number, and servers without a number
	for _, m := range s.Pool.Members() {
		a := roster.AgentOf(m)
		if m.State.Gone() || !a.Server || a.Datacenter != s.cfg.Datacenter {
			continue
		}
		p := raft.Peer{ID: raft.NodeID(m.ID), Addr: a.Addr.String()}
		switch {
		case p.ID == s.cfg.ID:
			expecting = append(expecting, p)
		case a.Cluster != 0:
			bootstrapFoundCluster.Hit()
			return nil, m.Name
		case a.Bootstrap && !s.cfg.Bootstrap:
			return nil, "" // that server is about to form a cluster
		case m.State != swim.Alive:
		case a.Bootstrap == s.cfg.Bootstrap && a.Expect == s.cfg.Expect:
			expecting = append(expecting, p)
		case a.Expect == 0 && a.HasClusterTag:
			others = append(others, p)
		}
	}
	if n := len(expecting) + len(others); n < expect || n == 1 && s.boot.held {
		return nil, ""
	}
	byID := func(a, b raft.Peer) int { return cmp.Compare(a.ID, b.ID) }
	slices.SortFunc(expecting, byID)
	slices.SortFunc(others, byID)
	if expecting[0].ID != s.cfg.ID {
		return nil, ""
	}
	return append(expecting, others...)[:expect], ""
}
