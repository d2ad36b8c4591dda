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

// ClusterIdentity records the cluster that a client agent belongs to, which is the
// first cluster whose servers the agent used. The agent persists it across restarts.
// The zero value means that the agent has no cluster yet.
//
// Servers of several clusters can end up in one gossip pool, for example because an
// operator joined the wrong agent, or because a server lost its disk and bootstrapped a
// new cluster. A client that used any live server could then read and write the wrong
// cluster's keys. A client therefore uses only its own cluster's servers, even if none
// of them is alive.
//
// A client switches clusters only when its own is permanently gone, and never because
// of a timeout. Each of the cluster's last known servers must have left the pool,
// gracefully or through 'praetor force-leave', or must have been replaced by a server
// with the same name, ID or address, as happens when a machine is reinstalled.
//
// A cluster that has lost its quorum can be recovered by an operator, which starts a
// new epoch. A client records the newest epoch that it has seen, so that servers that
// come back with state from before the recovery do not serve its requests.
type ClusterIdentity struct {
	Identity
	Servers []KnownServer // the cluster's last known servers
}

// KnownServer identifies a server in the agent's cluster.
type KnownServer struct {
	ID, Name string
	Addr     netip.AddrPort // gossip address
}

// Equal reports whether ci and other have the same identity and servers.
func (ci ClusterIdentity) Equal(other ClusterIdentity) bool {
	return ci.Identity == other.Identity && slices.Equal(ci.Servers, other.Servers)
}

// gossipServer is a server's gossip entry together with its parsed tags.
type gossipServer struct {
	swim.Member
	Agent
}

// isLive reports whether the server is alive and advertises a port.
func (s gossipServer) isLive() bool { return s.State.Live() && s.Agent.Addr.IsValid() }

// update brings ci up to date with the servers in gossip. It selects a cluster if the
// agent has none or its own is gone, adopts any newer epoch, and records the cluster's
// servers.
func (ci *ClusterIdentity) update(servers []gossipServer) {
	if !slices.ContainsFunc(servers, ci.isOwnLiveServer) && (ci.Cluster == 0 || ci.allServersGone(servers)) {
		if c := largestCluster(servers); c != 0 {
			*ci = ClusterIdentity{Identity: Identity{Cluster: c}}
		}
	}
	for _, s := range servers {
		if ci.isOwnLiveServer(s) && s.Epoch > ci.Epoch {
			*ci = ClusterIdentity{Identity: s.Identity}
		}
	}
	ci.recordServers(servers)
}

// isOwnLiveServer reports whether s is live, belongs to the agent's cluster, and has
// not missed a recovery.
func (ci *ClusterIdentity) isOwnLiveServer(s gossipServer) bool {
	return s.isLive() && ci.Cluster != 0 && ci.Accepts(s.Identity)
}

// largestCluster returns the cluster with the most live servers, or 0 if there is none.
// Ties go to the lowest cluster ID.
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

// allServersGone reports whether all of the cluster's servers are permanently gone.
func (ci *ClusterIdentity) allServersGone(servers []gossipServer) bool {
	return len(ci.Servers) > 0 && !slices.ContainsFunc(ci.Servers, func(old KnownServer) bool {
		return !slices.ContainsFunc(servers, func(s gossipServer) bool { return ci.provesGone(old, s) })
	})
}

// provesGone reports whether the gossip entry s shows that old is permanently gone: old
// has left the pool or now advertises an identity that ci does not accept, or another
// live server has taken its name or address.
func (ci *ClusterIdentity) provesGone(old KnownServer, s gossipServer) bool {
	if s.ID == old.ID {
		return s.State.Gone() || s.isLive() && s.HasClusterTag && !ci.Accepts(s.Identity)
	}
	return s.isLive() && (s.Name == old.Name || s.Member.Addr == old.Addr)
}

// recordServers updates the list of the cluster's servers. It removes servers from the
// list only while more than half of the recorded number are live. This preserves the
// list when gossip is incomplete, for example just after all servers have restarted.
func (ci *ClusterIdentity) recordServers(servers []gossipServer) {
	var current []KnownServer
	live := 0
	for _, s := range servers {
		if ci.Cluster != 0 && ci.Accepts(s.Identity) && !s.State.Gone() {
			current = append(current, KnownServer{s.ID, s.Name, s.Member.Addr})
		}
		if ci.isOwnLiveServer(s) {
			live++
		}
	}
	if live <= len(ci.Servers)/2 {
		for _, old := range ci.Servers {
			if !slices.ContainsFunc(current, func(s KnownServer) bool { return s.ID == old.ID }) {
				current = append(current, old)
			}
		}
	}
	slices.SortFunc(current, func(a, b KnownServer) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.ID, b.ID))
	})
	ci.Servers = current[:min(len(current), maxKnownServers)]
}

// maxKnownServers limits the number of servers that an agent records.
const maxKnownServers = 64

// foreignWarning returns the message for ServerList.ForeignWarning.
func (ci *ClusterIdentity) foreignWarning(servers []gossipServer) string {
	i := slices.IndexFunc(servers, func(s gossipServer) bool { return s.isLive() && s.Cluster != 0 && s.Cluster != ci.Cluster })
	if ci.Cluster == 0 || i < 0 {
		return ""
	}
	msg := fmt.Sprintf("%s at %v belongs to another cluster (%x, not this agent's %x) and will not be used",
		servers[i].Name, servers[i].Member.Addr, uint64(servers[i].Cluster), uint64(ci.Cluster))
	if slices.ContainsFunc(servers, ci.isOwnLiveServer) {
		return msg
	}
	var names []string
	for _, old := range ci.Servers {
		if !slices.ContainsFunc(servers, func(s gossipServer) bool { return ci.provesGone(old, s) }) {
			names = append(names, old.Name)
		}
	}
	return fmt.Sprintf("%s; none of this agent's own servers is alive: restart %s or, if they are permanently gone and the other cluster replaces them, run 'praetor force-leave' for each of them to switch all agents over",
		msg, strings.Join(names, ", "))
}
