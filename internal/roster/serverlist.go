package roster

import (
	"cmp"
	"net/netip"
	"slices"

	"praetor/internal/driver/forward"
	"praetor/swim"
)

// ServerList lists the servers that a client may ask. They belong to the client's
// own cluster, its Home. The zero value knows no server.
type ServerList struct {
	OwnCluster ClusterIdentity // keep it on disk, and set it before the first Update

	addrs          []netip.AddrPort
	servers        []forward.Server
	forming        bool
	foreignWarning string
}

// Update takes the servers of the client's cluster from the members of the gossip
// pool. Their order depends on the client's ID, so that clients spread over them.
// Those that gossip believes failed come last: a partition may just have healed.
//
// A server of the first release may belong to a cluster without saying so until
// it restarts. It is asked after the others. So is a server with an older epoch: it
// may be catching up, and rejects requests until it has.
func (l *ServerList) Update(members []swim.Member, datacenter, clientID string) {
	var servers []gossipServer
	for _, m := range members {
		if a := AgentOf(m); a.Server && a.Datacenter == datacenter {
			servers = append(servers, gossipServer{m, a})
		}
	}
	l.OwnCluster.update(servers)
	var own, fallback, failed []netip.AddrPort
	l.forming = false
	for _, s := range servers {
		switch {
		case l.OwnCluster.isLiveMember(s):
			own = append(own, s.Agent.Addr)
		case s.isLive() && (!s.HasClusterTag || s.Cluster != 0 && s.Cluster == l.OwnCluster.Cluster):
			fallback = append(fallback, s.Agent.Addr)
		case s.isLive() && s.Cluster == 0:
			l.forming = true
		case s.State == swim.Dead && s.Agent.Addr.IsValid() && s.Cluster == l.OwnCluster.Cluster && (s.Cluster != 0 || !s.HasClusterTag):
			failed = append(failed, s.Agent.Addr)
		}
	}
	l.foreignWarning = l.OwnCluster.foreignWarning(servers)
	l.addrs, l.servers = slices.Concat(rotate(own, clientID), rotate(fallback, clientID)), nil
	for i, addr := range slices.Concat(l.addrs, rotate(failed, clientID)) {
		if !slices.Contains(l.addrs[:min(i, len(l.addrs))], addr) { // a live server may have a failed one's address
			l.servers = append(l.servers, forward.Server{Addr: addr, Avoid: i >= cmp.Or(len(own), len(fallback))})
		}
	}
}

// rotate rotates the addresses by an amount that depends on the client's ID.
func rotate(addrs []netip.AddrPort, clientID string) []netip.AddrPort {
	n := hashID(clientID) % max(len(addrs), 1)
	return slices.Concat(addrs[n:], addrs[:n])
}

// Addrs returns the addresses of the live servers. The slice is not modified later.
func (l *ServerList) Addrs() []netip.AddrPort { return l.addrs }

// Servers returns all servers, for [forward.Pool.Update].
func (l *ServerList) Servers() []forward.Server { return l.servers }

// Forming reports whether there is no server to ask yet, but there are servers
// that will form or join a cluster.
func (l *ServerList) Forming() bool { return len(l.addrs) == 0 && l.forming }

// ForeignWarning returns a message for people about servers that are not asked
// because they belong to another cluster, and what to do about it. It returns
// "" if there are none.
func (l *ServerList) ForeignWarning() string { return l.foreignWarning }

// hashID turns an ID into a number, always the same.
func hashID(id string) int {
	var n uint16
	for _, b := range []byte(id) {
		n = n*31 + uint16(b)
	}
	return int(n)
}
