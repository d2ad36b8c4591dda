package serverlist

import (
	"cmp"
	"net/netip"
	"slices"

	"praetor/internal/iopolicy/forward"
	"praetor/swim"
)

// List lists the servers in a client's own cluster that the client may use. The
// zero value is an empty list.
type List struct {
	OwnCluster ClusterIdentity // persist this, and restore it before the first Update
	File       string          // where OwnCluster is persisted; it appears in advice to operators

	addrs                []netip.AddrPort
	servers              []forward.Server
	hasUnclusteredServer bool
	strangers            Strangers
}

// Update rebuilds the list from the members of the gossip pool. The order depends on
// the client's ID, which spreads clients across the servers. Servers that gossip
// considers failed are listed last rather than omitted, because a partition may just
// have healed.
//
// Three kinds of live server are listed after the others. A server that was started with
// the first release of Praetor does not advertise its cluster until it restarts. A
// server with an older epoch may still be catching up after a recovery, and rejects
// requests until it has caught up. A server that denies by default while its cluster does
// not would reject requests that the others serve.
func (l *List) Update(members []swim.Member, datacenter, clientID string) {
	servers := serversIn(members, datacenter)
	l.OwnCluster.update(servers)
	var own, fallback, failed []netip.AddrPort
	l.hasUnclusteredServer = false
	for _, s := range servers {
		sameCluster := s.Cluster == l.OwnCluster.Cluster && (s.Cluster != 0 || !s.HasClusterTag)
		switch {
		case l.OwnCluster.isOwnLiveServer(s) && s.deniesAlone():
			fallback = append(fallback, s.Agent.Addr)
		case l.OwnCluster.isOwnLiveServer(s):
			own = append(own, s.Agent.Addr)
		case s.Epoch > l.OwnCluster.Epoch:
		case s.isLive() && (!s.HasClusterTag || s.Cluster != 0 && s.Cluster == l.OwnCluster.Cluster):
			fallback = append(fallback, s.Agent.Addr)
		case s.isLive() && s.Cluster == 0:
			l.hasUnclusteredServer = true
		case s.State == swim.Dead && s.Agent.Addr.IsValid() && sameCluster:
			failed = append(failed, s.Agent.Addr)
		}
	}
	l.strangers = l.OwnCluster.strangers(servers, l.File)
	l.addrs, l.servers = slices.Concat(rotate(own, clientID), rotate(fallback, clientID)), nil
	// Avoid every server after the first nonempty group, which is own or else fallback.
	for i, addr := range slices.Concat(l.addrs, rotate(failed, clientID)) {
		if !slices.Contains(l.addrs[:min(i, len(l.addrs))], addr) {
			// a live server may be reusing a failed one's address
			l.servers = append(l.servers, forward.Server{Addr: addr, Avoid: i >= cmp.Or(len(own), len(fallback))})
		}
	}
}

// rotate rotates addrs by an offset derived from the client's ID.
func rotate(addrs []netip.AddrPort, clientID string) []netip.AddrPort {
	n := hashID(clientID) % max(len(addrs), 1)
	return slices.Concat(addrs[n:], addrs[:n])
}

// Addrs returns the addresses of the live servers. The slice is not modified later.
func (l *List) Addrs() []netip.AddrPort { return l.addrs }

// Servers returns all servers, for [forward.Pool.Update].
func (l *List) Servers() []forward.Server { return l.servers }

// ClusterForming reports whether no server is usable yet but some servers are about to
// bootstrap or join a cluster.
func (l *List) ClusterForming() bool { return len(l.addrs) == 0 && l.hasUnclusteredServer }

// Strangers describes the live servers that the client does not use.
func (l *List) Strangers() Strangers { return l.strangers }

// hashID returns a stable hash of id.
func hashID(id string) int {
	var n uint16
	for _, b := range []byte(id) {
		n = n*31 + uint16(b)
	}
	return int(n)
}
