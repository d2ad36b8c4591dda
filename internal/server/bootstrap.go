package server

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"praetor/internal/agenttags"
	"praetor/internal/lib/shell"
	"praetor/raft"
	"praetor/swim"
)

// bootstrap is the state for forming a new cluster from servers that do not belong to
// one yet. This happens only once in a cluster's life.
//
// With Config.Expect, the servers wait until that many have found each other through
// gossip. The server with the lowest ID then becomes a candidate, with all of them as
// its configuration. The others vote for it although they have no configuration yet
// (thesis 4.1). Expect only has to be set on one of the servers.
//
// With Config.Bootstrap, this server forms a single-server cluster, unless it finds a
// server that already belongs to a cluster. In that case it may have lost its disk, so
// it joins like any new server.
//
// Until gossip converges, two servers may try to bootstrap concurrently. Every server
// in an initial configuration must vote for it, so at most one of two overlapping
// configurations succeeds (see raft.Bootstrap). The other server withdraws once gossip
// reaches it. The cluster's random ID permanently keeps out servers of other clusters.
type bootstrap struct {
	enabled        bool               // this server may still bootstrap a cluster
	onHold         bool               // do not bootstrap alone until ReleaseBootstrap is called
	joining        bool               // despite Config.Bootstrap, because gossip lists a server of a cluster
	membersChanged bool               // since runBootstrap last ran
	advertised     agenttags.Identity // the identity in this server's gossip tags
	cluster        raft.ClusterID
	blockedBy      string      // why gossip keeps this server out of any cluster
	peers          []raft.Peer // the initial configuration, while this server is a candidate
}

func (s *Server) newBootstrap() bootstrap {
	fresh := !s.inCluster() && s.raft.LastIndex() == 0
	return bootstrap{
		enabled:        fresh && (s.cfg.Bootstrap || s.cfg.Expect > 0),
		onHold:         s.cfg.HoldBootstrap,
		membersChanged: true,
		advertised:     s.identity(),
		// Setting the low bit avoids 0, which means no cluster.
		cluster: raft.ClusterID(s.cfg.Rand.Uint64() | 1),
	}
}

// ReleaseBootstrap allows this server to bootstrap alone. The driver calls it once the
// driver is sure that no other server already belongs to a cluster.
func (s *Server) ReleaseBootstrap(time.Duration) { s.boot.onHold, s.boot.membersChanged = false, true }

// runBootstrap bootstraps the cluster once the conditions for that are met.
func (s *Server) runBootstrap(now time.Duration) {
	b := &s.boot
	if identity := s.identity(); identity != b.advertised {
		b.enabled, b.advertised = b.enabled && identity.Cluster == 0, identity
		s.Pool.SetTags(now, s.tags())
	}
	if b.membersChanged && !s.inCluster() {
		b.blockedBy, b.membersChanged = cmp.Or(s.notAdmittedReason(), s.failedClusterReason()), b.enabled
	}
	if !b.enabled || !b.membersChanged || s.raft.LastIndex() > 0 {
		return
	}
	b.membersChanged = false
	peers, existingMember := s.initialVoters()
	if joining := existingMember != ""; s.cfg.Bootstrap && joining != b.joining {
		if b.joining = joining; joining {
			s.trace(now, "bootstrap: %s already belongs to a cluster; waiting to be added to it instead of bootstrapping",
				existingMember)
		}
		s.Pool.SetTags(now, s.tags()) // the leader does not add a server with the bootstrap tag
	}
	if slices.Equal(peers, b.peers) {
		return
	}
	b.peers = peers
	if peers == nil {
		bootstrapAbandoned.Hit()
		s.raft.CancelBootstrap(now) // gossip now shows that another server should bootstrap
		return
	}
	if err := s.raft.Bootstrap(now, b.cluster, raft.Configuration{Voters: peers}); err != nil {
		s.trace(now, "bootstrap: %v", err)
		return
	}
	s.trace(now, "bootstrap: starting the first election with %d servers", len(peers))
}

// initialVoters returns the voters of the cluster that this server should bootstrap
// now, or nil if it should not. If another server already belongs to a cluster,
// existingMember is its name, and that cluster's leader will add this server. A failed
// server counts, because it may return with the data.
func (s *Server) initialVoters() (_ []raft.Peer, existingMember string) {
	expect := s.cfg.Expect
	if s.cfg.Bootstrap {
		expect = 1
	}
	var sameExpect, noExpect []raft.Peer // servers with the same Expect, and servers without one
	for _, m := range s.Pool.Members() {
		a := agenttags.ParseAgent(m)
		if m.State.Gone() || !a.Server || a.Datacenter != s.cfg.Datacenter {
			continue
		}
		p := raft.Peer{ID: raft.NodeID(m.ID), Addr: a.Addr.String()}
		switch {
		case p.ID == s.cfg.ID:
			sameExpect = append(sameExpect, p)
		case a.Cluster != 0:
			bootstrapFoundCluster.Hit()
			return nil, m.Name
		case a.Bootstrap && !s.cfg.Bootstrap:
			return nil, "" // that server is about to bootstrap
		case m.State != swim.Alive:
		case a.Bootstrap == s.cfg.Bootstrap && a.Expect == s.cfg.Expect:
			sameExpect = append(sameExpect, p)
		case a.Expect == 0 && a.HasClusterTag:
			noExpect = append(noExpect, p)
		}
	}
	if n := len(sameExpect) + len(noExpect); n < expect || n == 1 && s.boot.onHold {
		return nil, ""
	}
	byID := func(a, b raft.Peer) int { return cmp.Compare(a.ID, b.ID) }
	slices.SortFunc(sameExpect, byID)
	slices.SortFunc(noExpect, byID)
	if sameExpect[0].ID != s.cfg.ID {
		return nil, ""
	}
	return append(sameExpect, noExpect...)[:expect], ""
}

// failedClusterReason explains that this server would bootstrap a cluster, were it not for the
// failed servers of another. It returns "" if that is not so.
func (s *Server) failedClusterReason() string {
	var names, commands []string
	for _, m := range s.Pool.Members() {
		switch a := agenttags.ParseAgent(m); {
		case m.State.Gone() || !a.Server || a.Datacenter != s.cfg.Datacenter || a.Cluster == 0:
		case m.State.Live():
			return ""
		default:
			names, commands = append(names, m.Name), append(commands, "praetor force-leave "+shell.Quote(m.Name))
		}
	}
	if names == nil || !s.boot.enabled {
		return ""
	}
	return fmt.Sprintf("this server does not start a new cluster, because the failed servers %s may return with the data. "+
		"Start them or, if they are permanently gone, run '%s' on this server; with ACLs, use acl.tokens.agent_recovery",
		strings.Join(names, ", "), strings.Join(commands, " && "))
}
