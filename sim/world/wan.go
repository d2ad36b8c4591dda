package world

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"praetor/internal/agenttags"
	"praetor/internal/wan"
	"praetor/sim/kernel"
	"praetor/swim"
)

// A wanMember is a server's membership in the WAN gossip pool, together with the
// directory derived from it. Its counterpart in the real agent is the second
// gossip.Pool.
type wanMember struct {
	proc        *process
	core        *swim.Pool
	directory   *wan.Directory
	openConns   map[int]int   // open connections to servers of other datacenters; see call
	reachable   []string      // datacenters in which it sees a live server
	rejoinDelay time.Duration // until the next call to rejoin
}

// Limits on the delay between checks for servers missing from the pool. The delay
// starts short, because all servers are starting up.
const (
	minRejoinDelay = 500 * time.Millisecond
	maxRejoinDelay = time.Minute
)

// newWANMember adds a server to the WAN gossip pool.
func newWANMember(p *process) (*wanMember, error) {
	h := p.host
	c := swim.DefaultWAN()
	c.Name, c.ID, c.Label = h.name, string(h.id), "*wan*"
	c.Addr = netip.AddrPortFrom(h.gossip.Addr(), portWAN)
	c.Tags = agenttags.ServerTags(h.datacenter(), "sim", portServer)
	c.Rand = kernel.Stream(h.world.seed, fmt.Sprintf("wan %s %d", h.name, p.generation))
	core, err := swim.New(p.now(), c)
	m := &wanMember{
		proc: p, core: core, rejoinDelay: minRejoinDelay,
		directory: wan.New(h.datacenter(), string(h.id)), openConns: map[int]int{},
	}
	p.after(0, m.rejoin)
	return m, err
}

// datacenter returns the name of the host's datacenter.
func (h *host) datacenter() string {
	if h.world.datacenters == 0 {
		return "dc1"
	}
	return fmt.Sprintf("dc%d", h.group)
}

func (m *wanMember) deadline() time.Duration {
	if m == nil {
		return never
	}
	return m.core.Deadline()
}

// applyEffects applies the WAN pool's pending effects. lanEvents holds the new LAN
// gossip events: a server that joins the LAN pool is added to the WAN pool too.
func (m *wanMember) applyEffects(lanEvents []swim.Event) {
	if m == nil {
		return
	}
	w := m.proc.host.world
	e := m.core.Effects()
	for _, p := range e.Packets {
		w.sendPacket(m.proc.host, p)
	}
	for _, s := range e.Streams {
		w.startExchange(m.proc, s)
	}
	if len(e.Events) > 0 {
		m.onMembersChanged()
	}
	if slices.ContainsFunc(lanEvents, func(e swim.Event) bool { return e.Kind == swim.Joined }) {
		m.joinLocalServers()
	}
}

// onMembersChanged updates the directory after a membership change.
func (m *wanMember) onMembersChanged() {
	h := m.proc.host
	m.directory.Update(m.core.Members(), m.core.RTT)
	var seen []*host
	for _, other := range h.world.hosts {
		if other.group != h.group && m.seesAlive(other) {
			seen = append(seen, other)
		}
	}
	if len(seen) > 0 { // otherwise keep the old peers, to rejoin them later
		h.wanPeers = seen
	}
	var names []string
	for _, other := range seen {
		names = append(names, other.datacenter())
	}
	slices.Sort(names)
	if names = slices.Compact(names); !slices.Equal(names, m.reachable) {
		m.reachable = names
		h.world.logf(h.name, "wan: sees %s", cmp.Or(strings.Join(names, " and "), "no other datacenter"))
	}
}

// seesAlive reports whether the server considers a server in another datacenter alive.
func (m *wanMember) seesAlive(other *host) bool {
	member, known := m.core.Member(other.name)
	return known && member.ID == string(other.id) && member.State.Live()
}

// rejoin joins any servers that are missing from the pool, and schedules its next call.
func (m *wanMember) rejoin() {
	m.directory.Update(m.core.Members(), m.core.RTT)
	// If only the local datacenter is known, contact the saved peers in other
	// datacenters.
	if len(m.directory.Names()) == 1 {
		for _, h := range m.proc.host.wanPeers {
			m.core.Join(m.proc.now(), netip.AddrPortFrom(h.gossip.Addr(), portWAN))
		}
	}
	m.joinLocalServers()
	m.proc.applyEffects()
	m.proc.after(m.rejoinDelay, m.rejoin)
	m.rejoinDelay = min(2*m.rejoinDelay, maxRejoinDelay)
}

// joinLocalServers joins this datacenter's servers that are not in the WAN pool yet, so
// that only one of them needs the address of another datacenter.
func (m *wanMember) joinLocalServers() {
	local, suffix := slices.Clone(m.proc.core.Members()), "."+m.proc.host.datacenter()
	for i := range local {
		local[i].Name = strings.TrimSuffix(local[i].Name, suffix) // simulated host names already include the suffix
	}
	missing := wan.MissingServers(m.proc.host.datacenter(), local, m.core.Members(), portWAN)
	for _, name := range slices.Sorted(maps.Keys(missing)) {
		m.core.Join(m.proc.now(), missing[name])
	}
}
