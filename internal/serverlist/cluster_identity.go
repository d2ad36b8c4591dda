package serverlist

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"praetor/internal/agenttags"
	"praetor/internal/lib/shell"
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
// new epoch. A client records its epoch, so that servers that come back with state from
// before the recovery do not serve its requests. A recovery drill on a copy of the data also
// starts an epoch, so the client moves to a later one only if one of its own servers has, or
// if they no longer have a live majority.
type ClusterIdentity struct {
	agenttags.Identity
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

// AsMembers returns gossip entries that let an operator force servers of the agent's cluster to
// leave. They have the agent's own gossip address, self, because a pool reconnects to its failed
// members, and would merge with the servers' own pool if they returned.
func (ci ClusterIdentity) AsMembers(
	servers []KnownServer, datacenter string, self netip.AddrPort,
) (members []swim.Member) {
	tags := map[string]string{agenttags.TagRole: agenttags.RoleServer, agenttags.TagDatacenter: datacenter}
	ci.SetTags(tags)
	for _, s := range servers {
		members = append(members, swim.Member{Name: s.Name, ID: s.ID, Addr: self, Tags: tags})
	}
	return members
}

// gossipServer is a server's gossip entry together with its parsed tags.
type gossipServer struct {
	swim.Member
	agenttags.Agent
}

// isLive reports whether the server is alive and advertises a port.
func (s gossipServer) isLive() bool { return s.State.Live() && s.Agent.Addr.IsValid() }

// update brings ci up to date with the servers in gossip. It selects a cluster if the
// agent has none or its own is gone, adopts any newer epoch, and records the cluster's
// servers.
func (ci *ClusterIdentity) update(servers []gossipServer) {
	if !slices.ContainsFunc(servers, ci.isOwnLiveServer) && (ci.Cluster == 0 || ci.allServersGone(servers)) {
		if c := largestCluster(servers); c != 0 {
			*ci = ClusterIdentity{Identity: agenttags.Identity{Cluster: c}}
		}
	}
	for _, s := range servers {
		if s.isLive() && s.Cluster == ci.Cluster && s.Epoch > ci.Epoch && ci.mayAdvance(s.Epoch, servers) {
			*ci = ClusterIdentity{Identity: s.Identity}
		}
	}
	ci.recordServers(servers)
}

// mayAdvance reports whether the agent may move to a later epoch of its cluster.
func (ci *ClusterIdentity) mayAdvance(epoch raft.Epoch, servers []gossipServer) bool {
	live := 0
	for _, known := range ci.Servers {
		is := func(match func(gossipServer) bool) bool {
			return slices.ContainsFunc(servers, func(s gossipServer) bool { return s.ID == known.ID && match(s) })
		}
		inEpoch := func(s gossipServer) bool {
			return s.Identity == agenttags.Identity{Cluster: ci.Cluster, Epoch: epoch}
		}
		if is(ci.isOwnLiveServer) {
			live++
		} else if is(inEpoch) {
			return true
		}
	}
	return live <= len(ci.Servers)/2
}

// isOwnLiveServer reports whether s is live and in the agent's cluster and epoch.
func (ci *ClusterIdentity) isOwnLiveServer(s gossipServer) bool {
	return s.isLive() && ci.Cluster != 0 && s.Identity == ci.Identity
}

// serversIn returns the members that are servers of a datacenter.
func serversIn(members []swim.Member, datacenter string) (servers []gossipServer) {
	for _, m := range members {
		if m.Tags[agenttags.TagRole] == agenttags.RoleServer && m.Tags[agenttags.TagDatacenter] == datacenter {
			servers = append(servers, gossipServer{m, agenttags.ParseAgent(m)})
		}
	}
	return servers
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
		if ci.Cluster != 0 && s.Identity == ci.Identity && !s.State.Gone() && s.Agent.Addr.IsValid() {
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

// Strangers describes live servers that a client does not use, because they belong to another
// cluster or have missed a recovery of its own.
type Strangers struct {
	Warning string // for operators; "" if there are no such servers
	// Awaited lists the agent's own servers that may return, if none of them is alive.
	Awaited []KnownServer
	Foreign []netip.AddrPort // with Awaited: the gossip addresses of the other clusters' live servers
}

// strangers returns the value for List.Strangers. file is where the agent stores ci.
func (ci *ClusterIdentity) strangers(servers []gossipServer, file string) (found Strangers) {
	hasOwn := slices.ContainsFunc(servers, ci.isOwnLiveServer)
	i := slices.IndexFunc(servers, func(s gossipServer) bool {
		foreign := s.Cluster != ci.Cluster || s.Epoch < ci.Epoch && !hasOwn
		return s.isLive() && s.Cluster != 0 && foreign
	})
	if ci.Cluster == 0 || i < 0 {
		return found
	}
	s := servers[i]
	found.Warning = fmt.Sprintf("%s at %v belongs to another cluster (%x, not this agent's %x) and will not be used",
		s.Name, s.Member.Addr, uint64(s.Cluster), uint64(ci.Cluster))
	if s.Cluster == ci.Cluster {
		found.Warning = fmt.Sprintf("%s at %v has missed a recovery that this agent has seen (epoch %v) and will not be used",
			s.Name, s.Member.Addr, ci.Epoch)
	}
	if hasOwn {
		return found
	}
	for _, s := range servers {
		if s.isLive() && s.Cluster != 0 && s.Cluster != ci.Cluster {
			found.Foreign = append(found.Foreign, s.Member.Addr)
		}
	}
	var names []string
	for _, old := range ci.Servers {
		if !slices.ContainsFunc(servers, func(s gossipServer) bool { return ci.provesGone(old, s) }) {
			found.Awaited, names = append(found.Awaited, old), append(names, old.Name)
		}
	}
	wayOut := "restart this agent"
	if file != "" {
		wayOut = fmt.Sprintf("stop this agent and run 'rm %s'", shell.Quote(file))
	}
	found.Warning += fmt.Sprintf("; none of this agent's own servers is alive: restart %s or, if they are permanently gone, %s",
		strings.Join(names, ", "), wayOut)
	return found
}
