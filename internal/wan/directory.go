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

	"praetor/internal/agenttags"
	"praetor/internal/iopolicy/forward"
	"praetor/raft"
	"praetor/swim"
)

// Directory holds a server's view of all datacenters. Create one with [New].
type Directory struct {
	// Self is the identity of this server's cluster. The driver keeps it current.
	Self agenttags.Identity
	// Joining is set by the driver while there may be datacenters that this server has
	// not discovered yet.
	Joining bool

	localDC     string
	serverID    string
	leftPool    bool                   // whether the local datacenter has left the WAN pool
	members     []swim.Member          // servers in the WAN pool, sorted by rank
	datacenters map[string]*datacenter // keyed by lowercase name

	sightings    []observation
	newCandidate bool            // see TakeNewCandidate
	rejection    *NameTakenError // see Rejection
}

type datacenter struct {
	Binding // Cluster is 0 while the name is free

	persistedCluster raft.ClusterID // the cluster in the persisted binding
	unbound          bool           // the name is free, and its servers have or are forming a cluster
	inGossip         bool           // the WAN pool has a member of the bound cluster, in any state
	absentSince      time.Duration  // when it was first found missing from gossip, or 0

	pool     *forward.Pool
	distance time.Duration // the median round-trip time to its servers
}

func (dc *datacenter) hasName(name string) bool { return strings.EqualFold(dc.Name, name) }

// hasServers reports whether the datacenter has servers, counting those that are
// waiting for the name to be bound.
func (dc *datacenter) hasServers() bool { return dc.unbound || len(dc.pool.Addrs()) > 0 }

// unknownDistance stands for an unmeasured distance. It is greater than any measured
// one.
const unknownDistance = time.Duration(math.MaxInt64)

// New returns a directory that contains only the local datacenter. serverID determines
// the order in which this server tries remote servers, so that different servers send
// their requests to different remote servers.
func New(localDC, serverID string) *Directory {
	d := &Directory{localDC: localDC, serverID: serverID, datacenters: map[string]*datacenter{}}
	d.getOrAdd(localDC).distance = 0
	return d
}

func (d *Directory) isLocal(name string) bool { return strings.EqualFold(name, d.localDC) }

// getOrAdd returns the datacenter with the given name, adding it if necessary.
func (d *Directory) getOrAdd(name string) *datacenter {
	key := strings.ToLower(name)
	if d.datacenters[key] == nil {
		d.datacenters[key] = &datacenter{
			Binding: Binding{Name: name}, pool: new(forward.Pool), distance: unknownDistance,
		}
	}
	return d.datacenters[key]
}

func (d *Directory) sortedDatacenters() (all []*datacenter) {
	for _, key := range slices.Sorted(maps.Keys(d.datacenters)) {
		all = append(all, d.datacenters[key])
	}
	return all
}

// Update rebuilds the server lists from the members of the WAN pool. rtt returns the
// round-trip time to a member, or 0 if it has not been measured.
func (d *Directory) Update(members []swim.Member, rtt func(member string) time.Duration) {
	d.members = slices.DeleteFunc(slices.Clone(members), func(m swim.Member) bool {
		a := agenttags.ParseAgent(m)
		return !a.Server || a.Datacenter == ""
	})
	slices.SortStableFunc(d.members, func(a, b swim.Member) int { return cmp.Compare(d.rank(a.Name), d.rank(b.Name)) })
	rtts := map[*datacenter][]time.Duration{}
	for _, m := range d.members {
		dc := d.getOrAdd(agenttags.ParseAgent(m).Datacenter)
		if t := rtt(m.Name); t > 0 && !m.State.Gone() {
			rtts[dc] = append(rtts[dc], t)
		}
	}
	for _, dc := range d.sortedDatacenters() {
		dc.distance = median(rtts[dc])
	}
	d.getOrAdd(d.localDC).distance = 0
	d.refresh()
}

// rank returns the sort key for a remote server. The order is pseudorandom and differs
// for each local server.
func (d *Directory) rank(server string) uint32 {
	return crc32.ChecksumIEEE([]byte(d.serverID + server))
}

// SetLeftPool records whether the local datacenter has left the WAN pool. While it is
// out of the pool, other datacenters have no servers, but their names stay bound.
func (d *Directory) SetLeftPool(left bool) {
	d.leftPool, d.Joining = left, d.Joining && !left
	d.refresh()
}

// refresh recomputes each datacenter's servers from the members and the bindings.
func (d *Directory) refresh() {
	members := map[*datacenter][]swim.Member{}
	for _, m := range d.members {
		dc := d.getOrAdd(agenttags.ParseAgent(m).Datacenter)
		members[dc] = append(members[dc], m)
	}
	for _, dc := range d.sortedDatacenters() {
		if d.isLocal(dc.Name) || d.leftPool {
			dc.Servers, dc.unbound = nil, false
			dc.pool.Update(nil)
		} else {
			d.refreshDatacenter(dc, members[dc])
		}
	}
	d.sightings = slices.DeleteFunc(d.sightings, func(s observation) bool {
		return d.leftPool || d.accepts(s.Datacenter, s.Identity)
	})
}

// refreshDatacenter selects a remote datacenter's servers from the members that use its
// name. It falls back to the stored servers until the bound cluster appears in gossip.
func (d *Directory) refreshDatacenter(dc *datacenter, members []swim.Member) {
	var servers []Server
	var usable []forward.Server
	inGossip := false
	dc.unbound = false
	for _, m := range members {
		a := agenttags.ParseAgent(m)
		// A first-release server advertises no cluster. It counts as bound unless an
		// operator has accepted a cluster for the name.
		bound := dc.Cluster != 0 && a.Cluster == dc.Cluster || !a.HasClusterTag && dc.Version == 0
		inGossip = inGossip || bound
		switch {
		case m.State.Gone(), d.isDrill(dc, a.Epoch):
		case bound:
			servers = append(servers, serverOf(m))
			usable = append(usable, forward.Server{Addr: a.Addr, Avoid: m.State == swim.Dead || a.Epoch < dc.Epoch})
		case dc.Cluster == 0:
			dc.unbound = true
		}
	}
	// Overwrite the stored servers if the bound cluster is in gossip, if it has just
	// disappeared from gossip (its servers were reaped), or if the name is bound to our
	// own cluster (the local datacenter was renamed).
	renamed := dc.Cluster != 0 && dc.Cluster == d.Self.Cluster
	if inGossip || dc.inGossip || renamed {
		slices.SortFunc(servers, func(a, b Server) int { return cmp.Compare(a.Name, b.Name) })
		dc.setServers(servers)
	} else {
		for _, s := range slices.SortedFunc(slices.Values(dc.Servers), func(a, b Server) int {
			return cmp.Compare(d.rank(a.Name), d.rank(b.Name))
		}) {
			usable = append(usable, forward.Server{Addr: s.Addr})
		}
	}
	dc.inGossip = inGossip
	dc.pool.Update(usable)
}

// median returns the median of rtts, or unknownDistance if rtts is empty.
func median(rtts []time.Duration) time.Duration {
	if len(rtts) == 0 {
		return unknownDistance
	}
	slices.Sort(rtts)
	return rtts[len(rtts)/2]
}

// Names returns the names of all known datacenters, starting with the local one and
// ordered by distance and then by name.
func (d *Directory) Names() []string {
	all := slices.DeleteFunc(d.sortedDatacenters(), func(dc *datacenter) bool {
		return !dc.hasServers() && !d.isLocal(dc.Name)
	})
	slices.SortFunc(all, func(a, b *datacenter) int {
		return cmp.Or(cmp.Compare(a.distance, b.distance), cmp.Compare(a.Name, b.Name))
	})
	names := make([]string, len(all))
	for i, dc := range all {
		names[i] = dc.Name
	}
	return names
}

// A NoPathError reports that a datacenter has no server in the WAN pool.
type NoPathError struct {
	Datacenter string
	Known      []string
}

// Error returns a message with the prefix that clients match on.
func (e *NoPathError) Error() string {
	return fmt.Sprintf("No path to datacenter %q. Known datacenters: %s. Join another datacenter with 'praetor join -wan ADDRESS', or start its servers with -retry-join-wan",
		e.Datacenter, strings.Join(e.Known, ", "))
}

// MissingServers returns the join addresses of a datacenter's servers that are not yet
// in the WAN pool, keyed by their WAN member names. This lets one server that has
// joined bring in the others. defaultPort is used for servers that do not advertise a
// WAN port.
func MissingServers(datacenter string, lan, wan []swim.Member, defaultPort uint16) map[string]netip.AddrPort {
	missing := map[string]netip.AddrPort{}
	for _, m := range lan {
		if a := agenttags.ParseAgent(m); a.Server && m.State == swim.Alive {
			missing[m.Name+"."+datacenter] = netip.AddrPortFrom(m.Addr.Addr(), cmp.Or(a.PortWAN, defaultPort))
		}
	}
	for _, m := range wan {
		if !m.State.Gone() {
			delete(missing, m.Name)
		}
	}
	return missing
}
