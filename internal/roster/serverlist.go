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
	Home Home // keep it on disk, and set it before the first Update

	addrs     []netip.AddrPort
	servers   []forward.Server
	forming   bool
	strangers string
}

// Update takes the servers of the client's cluster from the members of the gossip
// pool. Their order depends on the client's ID, so that clients spread over them.
// Those that gossip believes failed come last: a partition may just have healed.
//
// A server of the first release may belong to a cluster without saying so until
// it restarts. It is asked after the others. So is a server with an older epoch: it
// may be catching up, and rejects requests until it has.
func (l *ServerList) Update(ms []swim.Member, datacenter, clientID string) {
	var servers []seen
	for _, m := range ms {
		if a := AgentOf(m); a.Server && a.Datacenter == datacenter {
			servers = append(servers, seen{m, a})
		}
	}
	l.Home.settle(servers)
	var own, silent, failed []netip.AddrPort
	l.forming = false
	for _, s := range servers {
		switch {
		case l.Home.has(s):
			own = append(own, s.Agent.Addr)
		case s.live() && (!s.SaysCluster || s.Cluster != 0 && s.Cluster == l.Home.Cluster):
			silent = append(silent, s.Agent.Addr)
		case s.live() && s.Cluster == 0:
			l.forming = true
		case s.State == swim.Dead && s.Agent.Addr.IsValid() && s.Cluster == l.Home.Cluster && (s.Cluster != 0 || !s.SaysCluster):
			failed = append(failed, s.Agent.Addr)
		}
	}
	l.strangers = l.Home.strangers(servers)
	l.addrs, l.servers = slices.Concat(spread(own, clientID), spread(silent, clientID)), nil
	for i, addr := range slices.Concat(l.addrs, spread(failed, clientID)) {
		if !slices.Contains(l.addrs[:min(i, len(l.addrs))], addr) { // a live server may have a failed one's address
			l.servers = append(l.servers, forward.Server{Addr: addr, Avoid: i >= cmp.Or(len(own), len(silent))})
		}
	}
}

// spread rotates the addresses by an amount that depends on the client's ID.
func spread(addrs []netip.AddrPort, clientID string) []netip.AddrPort {
	n := placeOf(clientID) % max(len(addrs), 1)
	return slices.Concat(addrs[n:], addrs[:n])
}

// Addrs returns the addresses of the live servers. The slice is not modified later.
func (l *ServerList) Addrs() []netip.AddrPort { return l.addrs }

// Servers returns all servers, for [forward.Pool.Update].
func (l *ServerList) Servers() []forward.Server { return l.servers }

// Forming reports whether there is no server to ask yet, but there are servers
// that will form or join a cluster.
func (l *ServerList) Forming() bool { return len(l.addrs) == 0 && l.forming }

// Strangers returns a message for people about servers that are not asked
// because they belong to another cluster, and what to do about it. It returns
// "" if there are none.
func (l *ServerList) Strangers() string { return l.strangers }

// placeOf turns an ID into a number, always the same.
func placeOf(id string) int {
	var n uint16
	for _, b := range []byte(id) {
		n = n*31 + uint16(b)
	}
	return int(n)
}
