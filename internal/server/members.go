package server

import (
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"praetor/internal/agenttags"
	"praetor/internal/state"
	"praetor/raft"
	"praetor/swim"
)

// tags returns the gossip tags of this server.
func (s *Server) tags() map[string]string {
	t := agenttags.ServerTags(s.cfg.Datacenter, s.cfg.Build, int(s.cfg.Addr.Port()))
	if s.cfg.Level > state.FirstLevel {
		t[agenttags.TagLevel] = strconv.Itoa(int(s.cfg.Level))
	}
	if s.cfg.History.Disabled {
		t[agenttags.TagNoHistory] = "1"
	}
	if s.cfg.Bootstrap && !s.boot.joining {
		t[agenttags.TagBootstrap] = "1"
	}
	if s.cfg.Expect > 0 {
		t[agenttags.TagExpect] = strconv.Itoa(s.cfg.Expect)
	}
	maps.Copy(t, s.cfg.Tags)
	s.identity().SetTags(t)
	agenttags.SetModeTags(t, s.security.Mode)
	return t
}

// identity returns the cluster and the epoch of this server's log.
func (s *Server) identity() agenttags.Identity {
	if !s.inCluster() {
		return agenttags.Identity{}
	}
	return agenttags.Identity{Cluster: s.raft.Cluster(), Epoch: s.raft.Epoch()}
}

// SetTags replaces Config.Tags. The caller must not modify tags afterward.
func (s *Server) SetTags(now time.Duration, tags map[string]string) {
	s.cfg.Tags, s.security.stale = tags, true
	s.Pool.SetTags(now, s.tags())
}

// inCluster reports whether this server's log contains a configuration. Once it does,
// the server belongs to that cluster permanently.
func (s *Server) inCluster() bool { return s.raft.ConfigIndex() > 0 }

func (s *Server) gossipConfig() swim.Config {
	c := s.cfg.Gossip
	c.Name, c.ID, c.Tags, c.Rand = s.cfg.Name, string(s.cfg.ID), s.tags(), s.newRand()
	if s.cfg.Trace != nil {
		c.Trace = func(e swim.TraceEvent) {
			s.cfg.Trace(TraceEvent{At: e.At, Node: s.cfg.Name, What: "swim: " + e.What, Gossip: &e})
		}
	}
	return c
}

// drainGossip applies the effects of the gossip pool and reports whether there were
// any.
func (s *Server) drainGossip() bool {
	if !s.Pool.HasEffects() {
		return false
	}
	e := s.Pool.Effects()
	s.out.Packets = append(s.out.Packets, e.Packets...)
	s.out.Streams = append(s.out.Streams, e.Streams...)
	s.out.Events = append(s.out.Events, e.Events...)
	s.out.UserEvents = append(s.out.UserEvents, e.UserEvents...)
	s.out.Joins = append(s.out.Joins, e.Joins...)
	s.out.Left = s.out.Left || e.Left
	for _, ev := range e.Events {
		s.memberChanged(ev)
	}
	s.boot.membersChanged = s.boot.membersChanged || len(e.Events) > 0
	return true
}

// addrOf returns a server's address, or the zero address if it is unknown. It prefers
// the address from gossip, which stays current when a server moves, and falls back to
// the Raft configuration, which is available before any gossip arrives.
func (s *Server) addrOf(id raft.NodeID) netip.AddrPort {
	if a, ok := s.tasks.addrs[id]; ok {
		return a
	}
	c := s.raft.Config() // rare: only until the server appears in gossip
	for _, p := range slices.Concat(s.cfg.Recovery.peers(), c.Voters, c.Learners, c.Outgoing, s.boot.peers) {
		if p.ID == id {
			a, _ := netip.ParseAddrPort(p.Addr)
			return a
		}
	}
	return netip.AddrPort{}
}

// nameOf returns a server's name, or its ID if it is not in the gossip pool.
func (s *Server) nameOf(id raft.NodeID) string {
	if m, ok := s.memberOf(id); ok {
		return m.Name
	}
	return string(id)
}

// memberOf returns the gossip member with a server's ID. If a recovered copy of that server is
// in the pool too, it returns the original while that is alive.
func (s *Server) memberOf(id raft.NodeID) (swim.Member, bool) {
	m, known := s.Pool.MemberByID(string(id))
	if m.Tags[agenttags.TagEpoch] != "" && s.isForeign(m) {
		for _, original := range s.Pool.Members() {
			if original.ID == m.ID && original.State.Live() && !s.isForeign(original) {
				return original, true
			}
		}
	}
	return m, known
}

// memberChanged handles a membership event and queues the member for reconciliation.
func (s *Server) memberChanged(e swim.Event) {
	if e.Kind == swim.Conflict {
		return
	}
	d := &s.tasks
	d.dirty[e.Member.Name] = true
	s.recordReaped(e)
	s.membersChanged = true
	// Scan the members only if some report is, or may become, later than the log's epoch.
	s.epochs.stale = s.epochs.stale ||
		max(agenttags.ParseAgent(e.Member).Epoch, s.epochs.latest().epoch) > s.raft.Epoch()
	if a := agenttags.ParseAgent(e.Member); a.Server && a.Addr.IsValid() {
		id := raft.NodeID(e.Member.ID)
		d.serversChanged, s.security.stale = true, true
		if m, ok := s.memberOf(id); ok { // e may refer to the old name of a renamed server
			a = agenttags.ParseAgent(m)
		}
		d.addrs[id] = a.Addr
		if e.Kind == swim.Failed || e.Kind == swim.Departed {
			delete(d.readdAfter, id) // add it again if it returns
		}
	}
}

// recordReaped records a member that gossip has reaped, so that the leader removes it
// from the catalog. This distinguishes it from a node that gossip has not discovered
// yet, which must not be removed.
func (s *Server) recordReaped(e swim.Event) {
	d := &s.tasks
	delete(d.reaped, e.Member.Name)
	if e.Kind != swim.Reaped {
		return
	}
	d.reaped[e.Member.Name] = e.Member.ID
	maps.DeleteFunc(d.reaped, func(name, _ string) bool { // keep the map from growing on followers
		node, _ := s.machine.View.Catalog.Node(name, nil)
		return node == nil
	})
}
