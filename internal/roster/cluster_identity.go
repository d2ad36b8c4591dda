package roster

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"praetor/raft"
	"praetor/swim"
)

// ClusterIdentity is the cluster that a client agent belongs to: the first one whose
// servers it has used. The driver keeps it on disk, so that it survives a
// restart. The zero value belongs to none yet.
//
// Servers of several clusters may meet in gossip: somebody joined the wrong
// agent, or a server lost its disk and formed a new cluster. An agent that
// asked any live server could then read and write the keys of the wrong
// cluster. So it asks only the servers of its own, and no server at all if none
// of them lives.
//
// It moves to another cluster only when its own is gone for good. Time does not
// decide that. Each server that the cluster had last must have left the group
// in good order, or by 'praetor force-leave', or another server must have its
// name, its ID or its address, as when a machine is set up anew.
//
// Within its cluster the agent follows the latest recovery that it has seen, so
// servers that return with the history from before it get no requests.
type ClusterIdentity struct {
	Identity
	Servers []KnownServer // its last servers, as far as the agent has seen
}

// KnownServer is a server of an agent's cluster.
type KnownServer struct {
	ID, Name string
	Addr     netip.AddrPort // in gossip
}

// Equal reports whether both are the same.
func (h ClusterIdentity) Equal(other ClusterIdentity) bool {
	return h.Identity == other.Identity && slices.Equal(h.Servers, other.Servers)
}

// gossipServer is a server as gossip shows it.
type gossipServer struct {
	swim.Member
	Agent
}

// isLive reports whether the server is alive and has a port.
func (s gossipServer) isLive() bool { return s.State.Live() && s.Agent.Addr.IsValid() }

// update chooses the agent's cluster from the servers in gossip, if it needs a
// new one.
func (h *ClusterIdentity) update(servers []gossipServer) {
	if !slices.ContainsFunc(servers, h.isLiveMember) && (h.Cluster == 0 || h.allServersGone(servers)) {
		if c := largestCluster(servers); c != 0 {
			*h = ClusterIdentity{Identity: Identity{Cluster: c}}
		}
	}
	for _, s := range servers {
		if h.isLiveMember(s) && s.Epoch > h.Epoch {
			*h = ClusterIdentity{Identity: s.Identity}
		}
	}
	h.recordServers(servers)
}

// isLiveMember reports whether a server is live and belongs to the agent's cluster.
func (h *ClusterIdentity) isLiveMember(s gossipServer) bool {
	return s.isLive() && h.Cluster != 0 && h.Accepts(s.Identity)
}

// largestCluster returns the cluster with the most live servers, or 0 if there is
// none.
func largestCluster(servers []gossipServer) raft.ClusterID {
	counts := map[raft.ClusterID]int{}
	var best raft.ClusterID
	for _, s := range servers {
		if s.isLive() && s.Cluster != 0 {
			counts[s.Cluster]++
		}
	}
	for _, s := range servers {
		if n := counts[s.Cluster]; n > counts[best] || n == counts[best] && n > 0 && s.Cluster < best {
			best = s.Cluster
		}
	}
	return best
}

// allServersGone reports whether none of the cluster's servers can come back.
func (h *ClusterIdentity) allServersGone(servers []gossipServer) bool {
	return len(h.Servers) > 0 && !slices.ContainsFunc(h.Servers, func(old KnownServer) bool {
		return !slices.ContainsFunc(servers, func(s gossipServer) bool { return h.provesGone(old, s) })
	})
}

// provesGone reports whether server s in gossip proves that old is gone for good.
func (h *ClusterIdentity) provesGone(old KnownServer, s gossipServer) bool {
	if s.ID == old.ID {
		return s.State.Gone() || s.isLive() && s.HasClusterTag && !h.Accepts(s.Identity)
	}
	return s.isLive() && (s.Name == old.Name || s.Member.Addr == old.Addr)
}

// recordServers records the cluster's servers. While less than half of the old ones
// are live, as when everything has just started, it forgets none.
func (h *ClusterIdentity) recordServers(servers []gossipServer) {
	var current []KnownServer
	live := 0
	for _, s := range servers {
		if h.Cluster != 0 && h.Accepts(s.Identity) && !s.State.Gone() {
			current = append(current, KnownServer{s.ID, s.Name, s.Member.Addr})
		}
		if h.isLiveMember(s) {
			live++
		}
	}
	if live <= len(h.Servers)/2 {
		for _, old := range h.Servers {
			if !slices.ContainsFunc(current, func(s KnownServer) bool { return s.ID == old.ID }) {
				current = append(current, old)
			}
		}
	}
	slices.SortFunc(current, func(a, b KnownServer) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.ID, b.ID))
	})
	h.Servers = current[:min(len(current), maxKnownServers)]
}

// maxKnownServers bounds the servers that an agent remembers.
const maxKnownServers = 64

// foreignWarning returns the message of ServerList.Strangers.
func (h *ClusterIdentity) foreignWarning(servers []gossipServer) string {
	i := slices.IndexFunc(servers, func(s gossipServer) bool { return s.isLive() && s.Cluster != 0 && s.Cluster != h.Cluster })
	if h.Cluster == 0 || i < 0 {
		return ""
	}
	msg := fmt.Sprintf("%s at %v is of another cluster (%x) than this agent (%x) and is not asked",
		servers[i].Name, servers[i].Member.Addr, uint64(servers[i].Cluster), uint64(h.Cluster))
	if slices.ContainsFunc(servers, h.isLiveMember) {
		return msg
	}
	var names []string
	for _, old := range h.Servers {
		if !slices.ContainsFunc(servers, func(s gossipServer) bool { return h.provesGone(old, s) }) {
			names = append(names, old.Name)
		}
	}
	return fmt.Sprintf("%s; none of the agent's own servers lives: start %s again, or, if they are gone for good and the other cluster takes their place, say so for all agents with 'praetor force-leave' and their names",
		msg, strings.Join(names, ", "))
}
