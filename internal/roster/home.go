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

// Home is the cluster that a client agent belongs to: the first one whose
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
type Home struct {
	Identity
	Servers []HomeServer // its last servers, as far as the agent has seen
}

// HomeServer is a server of an agent's cluster.
type HomeServer struct {
	ID, Name string
	Addr     netip.AddrPort // in gossip
}

// Equal reports whether both are the same.
func (h Home) Equal(other Home) bool {
	return h.Identity == other.Identity && slices.Equal(h.Servers, other.Servers)
}

// seen is a server as gossip shows it.
type seen struct {
	swim.Member
	Agent
}

// live reports whether the server is alive and has a port.
func (s seen) live() bool { return s.State.Live() && s.Agent.Addr.IsValid() }

// settle chooses the agent's cluster from the servers in gossip, if it needs a
// new one.
func (h *Home) settle(servers []seen) {
	if !slices.ContainsFunc(servers, h.has) && (h.Cluster == 0 || h.gone(servers)) {
		if c := largest(servers); c != 0 {
			*h = Home{Identity: Identity{Cluster: c}}
		}
	}
	for _, s := range servers {
		if h.has(s) && s.Epoch > h.Epoch {
			*h = Home{Identity: s.Identity}
		}
	}
	h.remember(servers)
}

// has reports whether a server is live and belongs to the agent's cluster.
func (h *Home) has(s seen) bool { return s.live() && h.Cluster != 0 && h.Accepts(s.Identity) }

// largest returns the cluster with the most live servers, or 0 if there is
// none.
func largest(servers []seen) raft.ClusterID {
	votes := map[raft.ClusterID]int{}
	var best raft.ClusterID
	for _, s := range servers {
		if s.live() && s.Cluster != 0 {
			votes[s.Cluster]++
		}
	}
	for _, s := range servers {
		if n := votes[s.Cluster]; n > votes[best] || n == votes[best] && n > 0 && s.Cluster < best {
			best = s.Cluster
		}
	}
	return best
}

// gone reports whether none of the cluster's servers can come back.
func (h *Home) gone(servers []seen) bool {
	return len(h.Servers) > 0 && !slices.ContainsFunc(h.Servers, func(old HomeServer) bool {
		return !slices.ContainsFunc(servers, func(s seen) bool { return h.ends(old, s) })
	})
}

// ends reports whether server s in gossip proves that old is gone for good.
func (h *Home) ends(old HomeServer, s seen) bool {
	if s.ID == old.ID {
		return s.State.Gone() || s.live() && s.SaysCluster && !h.Accepts(s.Identity)
	}
	return s.live() && (s.Name == old.Name || s.Member.Addr == old.Addr)
}

// remember records the cluster's servers. While less than half of the old ones
// are live, as when everything has just started, it forgets none.
func (h *Home) remember(servers []seen) {
	var now []HomeServer
	live := 0
	for _, s := range servers {
		if h.Cluster != 0 && h.Accepts(s.Identity) && !s.State.Gone() {
			now = append(now, HomeServer{s.ID, s.Name, s.Member.Addr})
		}
		if h.has(s) {
			live++
		}
	}
	if live <= len(h.Servers)/2 {
		for _, old := range h.Servers {
			if !slices.ContainsFunc(now, func(s HomeServer) bool { return s.ID == old.ID }) {
				now = append(now, old)
			}
		}
	}
	slices.SortFunc(now, func(a, b HomeServer) int { return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.ID, b.ID)) })
	h.Servers = now[:min(len(now), maxHomeServers)]
}

// maxHomeServers bounds the servers that an agent remembers.
const maxHomeServers = 64

// strangers returns the message of ServerList.Strangers.
func (h *Home) strangers(servers []seen) string {
	i := slices.IndexFunc(servers, func(s seen) bool { return s.live() && s.Cluster != 0 && s.Cluster != h.Cluster })
	if h.Cluster == 0 || i < 0 {
		return ""
	}
	text := fmt.Sprintf("%s at %v is of another cluster (%x) than this agent (%x) and is not asked",
		servers[i].Name, servers[i].Member.Addr, uint64(servers[i].Cluster), uint64(h.Cluster))
	if slices.ContainsFunc(servers, h.has) {
		return text
	}
	var names []string
	for _, old := range h.Servers {
		if !slices.ContainsFunc(servers, func(s seen) bool { return h.ends(old, s) }) {
			names = append(names, old.Name)
		}
	}
	return fmt.Sprintf("%s; none of the agent's own servers lives: start %s again, or, if they are gone for good and the other cluster takes their place, say so for all agents with 'praetor force-leave' and their names",
		text, strings.Join(names, ", "))
}
