package wan

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"maps"
	"math"
	"net/netip"
	"slices"
	"strings"
	"time"

	"praetor/internal/driver/forward"
	"praetor/internal/roster"
	"praetor/raft"
	"praetor/swim"
)

// Directory is what a server knows about all datacenters; see [New].
type Directory struct {
	// Self is the identity of this server's cluster. The driver keeps it current.
	Self roster.Identity
	// Joining is set by the driver while there may be datacenters that this server has
	// not heard of yet.
	Joining bool

	localDC     string
	id          string
	leftPool    bool                   // the own datacenter has left the WAN pool
	members     []swim.Member          // the servers in the WAN pool, in this server's own order
	datacenters map[string]*datacenter // by name in lower case

	sightings    []sighting
	newCandidate bool            // see Sighted
	rejection    *NameTakenError // see Refused
}

type datacenter struct {
	Binding // Cluster is 0 while the name is free

	stored      raft.ClusterID // the cluster in the binding on disk
	unbound     bool           // the name is free, and its servers state or await a cluster
	inGossip    bool           // the WAN pool has a member of the bound cluster, in any state
	absentSince time.Duration  // see Expire

	pool     *forward.Pool
	distance time.Duration // the median round-trip time to its servers
}

func (c *datacenter) hasName(name string) bool { return strings.EqualFold(c.Name, name) }

// hasServers reports whether the datacenter has servers.
func (c *datacenter) hasServers() bool { return c.unbound || len(c.pool.Addrs()) > 0 }

// unknownDistance is a distance that was not measured. It is longer than any that was.
const unknownDistance = time.Duration(math.MaxInt64)

// New returns a directory that knows only the server's own datacenter. id is the
// server's own. It gives each server of a datacenter another order in which to ask
// the servers of the next, so that they share the load.
func New(localDC, id string) *Directory {
	d := &Directory{localDC: localDC, id: id, datacenters: map[string]*datacenter{}}
	d.getOrAdd(localDC).distance = 0
	return d
}

func (d *Directory) isLocal(name string) bool { return strings.EqualFold(name, d.localDC) }

// getOrAdd returns the datacenter with a name, and adds it if it is new.
func (d *Directory) getOrAdd(name string) *datacenter {
	key := strings.ToLower(name)
	if d.datacenters[key] == nil {
		d.datacenters[key] = &datacenter{Binding: Binding{Name: name}, pool: new(forward.Pool), distance: unknownDistance}
	}
	return d.datacenters[key]
}

func (d *Directory) sorted() (all []*datacenter) {
	for _, key := range slices.Sorted(maps.Keys(d.datacenters)) {
		all = append(all, d.datacenters[key])
	}
	return all
}

// Update takes the servers from the members of the WAN pool. rtt returns the
// round-trip time to a member, or 0 if it was not measured.
func (d *Directory) Update(members []swim.Member, rtt func(member string) time.Duration) {
	d.members = slices.DeleteFunc(slices.Clone(members), func(m swim.Member) bool {
		a := roster.AgentOf(m)
		return !a.Server || a.Datacenter == ""
	})
	slices.SortStableFunc(d.members, func(a, b swim.Member) int { return cmp.Compare(d.rank(a.Name), d.rank(b.Name)) })
	rtts := map[*datacenter][]time.Duration{}
	for _, m := range d.members {
		c := d.getOrAdd(roster.AgentOf(m).Datacenter)
		if t := rtt(m.Name); t > 0 && !m.State.Gone() {
			rtts[c] = append(rtts[c], t)
		}
	}
	for _, c := range d.sorted() {
		c.distance = median(rtts[c])
	}
	d.getOrAdd(d.localDC).distance = 0
	d.refresh()
}

func (d *Directory) rank(server string) uint32 { return crc32.ChecksumIEEE([]byte(d.id + server)) }

// SetLeftPool says whether the own datacenter has left the WAN pool. While it is out, the
// other datacenters have no servers, but their names stay bound.
func (d *Directory) SetLeftPool(left bool) {
	d.leftPool, d.Joining = left, d.Joining && !left
	d.refresh()
}

// refresh brings the datacenters' servers in line with the members and the bindings.
func (d *Directory) refresh() {
	members := map[*datacenter][]swim.Member{}
	for _, m := range d.members {
		c := d.getOrAdd(roster.AgentOf(m).Datacenter)
		members[c] = append(members[c], m)
	}
	for _, c := range d.sorted() {
		if d.isLocal(c.Name) || d.leftPool {
			c.Servers, c.unbound = nil, false
			c.pool.Update(nil)
		} else {
			d.refreshOne(c, members[c])
		}
	}
	d.sightings = slices.DeleteFunc(d.sightings, func(s sighting) bool { return d.leftPool || d.accepts(s.Datacenter, s.Identity) })
}

// refreshOne selects the servers of another datacenter from the members with its name.
// The stored servers stand in for them until gossip knows the bound cluster.
func (d *Directory) refreshOne(c *datacenter, members []swim.Member) {
	var servers []Server
	var usable []forward.Server
	inGossip := false
	c.unbound = false
	for _, m := range members {
		a := roster.AgentOf(m)
		bound := c.Cluster != 0 && a.Cluster == c.Cluster || !a.HasClusterTag && c.Version == 0
		inGossip = inGossip || bound
		switch {
		case m.State.Gone():
		case bound:
			servers = append(servers, serverOf(m))
			usable = append(usable, forward.Server{Addr: a.Addr, Avoid: m.State == swim.Dead || a.Epoch < c.Epoch})
		case c.Cluster == 0:
			c.unbound = true
		}
	}
	renamed := c.Cluster != 0 && c.Cluster == d.Self.Cluster
	if inGossip || c.inGossip || renamed { // if gossip knew the cluster and no longer does, it has reaped it
		slices.SortFunc(servers, func(a, b Server) int { return cmp.Compare(a.Name, b.Name) })
		c.setServers(servers)
	} else {
		for _, s := range slices.SortedFunc(slices.Values(c.Servers), func(a, b Server) int { return cmp.Compare(d.rank(a.Name), d.rank(b.Name)) }) {
			usable = append(usable, forward.Server{Addr: s.Addr})
		}
	}
	c.inGossip = inGossip
	c.pool.Update(usable)
}

// median returns the median of all, or unknown if there is none.
func median(all []time.Duration) time.Duration {
	if len(all) == 0 {
		return unknownDistance
	}
	slices.Sort(all)
	return all[len(all)/2]
}

// Names returns the names of all known datacenters: the own one first, then the
// others by distance. Those at the same distance are sorted by name.
func (d *Directory) Names() []string {
	all := slices.DeleteFunc(d.sorted(), func(c *datacenter) bool { return !c.hasServers() && !d.isLocal(c.Name) })
	slices.SortFunc(all, func(a, b *datacenter) int {
		return cmp.Or(cmp.Compare(a.distance, b.distance), cmp.Compare(a.Name, b.Name))
	})
	names := make([]string, len(all))
	for i, c := range all {
		names[i] = c.Name
	}
	return names
}

// A NoPathError says that no server of a datacenter is in the WAN pool.
type NoPathError struct {
	Datacenter string
	Known      []string
}

// Error begins with the words by which clients recognize this error.
func (e *NoPathError) Error() string {
	return fmt.Sprintf("No path to datacenter %q. Known here: %s. Join another one with 'praetor join -wan ADDRESS', or start its servers with -retry-join-wan",
		e.Datacenter, strings.Join(e.Known, ", "))
}

// Missing returns the servers of a datacenter that are not in the WAN pool yet, by the
// name that they will have there, and where to join them. One server that has joined
// brings in the others. port is for servers that do not tell their own.
func Missing(datacenter string, lan, wan []swim.Member, port uint16) map[string]netip.AddrPort {
	missing := map[string]netip.AddrPort{}
	for _, m := range lan {
		if a := roster.AgentOf(m); a.Server && m.State == swim.Alive {
			missing[m.Name+"."+datacenter] = netip.AddrPortFrom(m.Addr.Addr(), cmp.Or(a.PortWAN, port))
		}
	}
	for _, m := range wan {
		if !m.State.Gone() {
			delete(missing, m.Name)
		}
	}
	return missing
}
