package wan

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"math"
	"net/netip"
	"slices"
	"strings"
	"time"

	"praetor/internal/driver/forward"
	"praetor/internal/roster"
	"praetor/swim"
)

// Directory is what a server knows about all datacenters; see [New].
type Directory struct {
	own         string
	id          string
	datacenters map[string]*datacenter // by name in lower case
}

type datacenter struct {
	name     string
	pool     *forward.Pool
	distance time.Duration // the median round-trip time to its servers
}

// unknown is a distance that was not measured. It is longer than any that was.
const unknown = time.Duration(math.MaxInt64)

// New returns a directory that knows only the server's own datacenter. id is the
// server's own. It gives each server of a datacenter another order in which to ask
// the servers of the next, so that they share the load.
func New(own, id string) *Directory {
	return &Directory{own, id, map[string]*datacenter{strings.ToLower(own): {name: own, pool: new(forward.Pool)}}}
}

// Update replaces the servers by those in the WAN pool. rtt returns the round-trip
// time to a member, or 0 if it was not measured.
func (d *Directory) Update(members []swim.Member, rtt func(member string) time.Duration) {
	all := New(d.own, d.id).datacenters
	rtts := map[string][]time.Duration{}
	servers := map[string][]forward.Server{}
	shuffled := func(m swim.Member) uint32 { return crc32.ChecksumIEEE([]byte(d.id + m.Name)) }
	for _, m := range slices.SortedStableFunc(slices.Values(members), func(a, b swim.Member) int { return cmp.Compare(shuffled(a), shuffled(b)) }) {
		a := roster.AgentOf(m)
		name := strings.ToLower(a.Datacenter)
		if !a.Server || m.State.Gone() || name == "" {
			continue
		}
		if all[name] == nil {
			all[name] = &datacenter{name: a.Datacenter, pool: new(forward.Pool)}
		}
		servers[name] = append(servers[name], forward.Server{Addr: a.Addr, Avoid: m.State == swim.Dead})
		if t := rtt(m.Name); t > 0 {
			rtts[name] = append(rtts[name], t)
		}
	}
	for name, c := range all { // unordered: each is updated alone
		if old := d.datacenters[name]; old != nil {
			c.pool = old.pool
		}
		c.pool.Update(servers[name])
		c.distance = median(rtts[name])
	}
	all[strings.ToLower(d.own)].distance = 0
	d.datacenters = all
}

// median returns the median of all, or unknown if there is none.
func median(all []time.Duration) time.Duration {
	if len(all) == 0 {
		return unknown
	}
	slices.Sort(all)
	return all[len(all)/2]
}

// Names returns the names of all known datacenters: the own one first, then the
// others by distance. Those at the same distance are sorted by name.
func (d *Directory) Names() []string {
	all := make([]*datacenter, 0, len(d.datacenters))
	for _, c := range d.datacenters { // unordered: they are sorted below
		all = append(all, c)
	}
	slices.SortFunc(all, func(a, b *datacenter) int {
		return cmp.Or(cmp.Compare(a.distance, b.distance), cmp.Compare(a.name, b.name))
	})
	names := make([]string, len(all))
	for i, c := range all {
		names[i] = c.name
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
