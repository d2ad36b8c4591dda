package world

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"praetor/internal/roster"
	"praetor/internal/wan"
	"praetor/sim/kernel"
	"praetor/swim"
)

// wanMember is a server's part in the pool of all datacenters: its membership in
// gossip, and the directory that is made from it. The counterpart in the real agent
// is its second gossip.Pool.
type wanMember struct {
	proc        *process
	core        *swim.Pool
	directory   *wan.Directory
	openConns   map[int]int   // open connections to servers of other datacenters; see call
	reachable   []string      // the datacenters of which it sees a server alive
	rejoinDelay time.Duration // until look looks again
}

// The pauses between two looks at who is missing in the pool: short at first, when
// everything starts.
const (
	minRejoinDelay = 500 * time.Millisecond
	maxRejoinDelay = time.Minute
)

// newWANMember makes a server a member of the pool of all datacenters.
func newWANMember(p *process) (*wanMember, error) {
	h := p.host
	c := swim.DefaultWAN()
	c.Name, c.ID, c.Label = h.name, string(h.id), "*wan*"
	c.Addr = netip.AddrPortFrom(h.gossip.Addr(), portWAN)
	c.Tags = roster.ServerTags(h.datacenter(), "sim", portServer)
	c.Rand = kernel.Stream(h.world.seed, fmt.Sprintf("wan %s %d", h.name, p.generation))
	core, err := swim.New(p.now(), c)
	m := &wanMember{
		proc: p, core: core, rejoinDelay: minRejoinDelay,
		directory: wan.New(h.datacenter(), string(h.id)), openConns: map[int]int{},
	}
	p.after(0, m.rejoin)
	return m, err
}

// datacenter returns the name of the datacenter that a host is in.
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

// applyEffects does what gossip asks for. local is what gossip within the datacenter has
// told meanwhile: a server that is new there is brought into this pool, too.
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

// onMembersChanged takes in that the members have changed.
func (m *wanMember) onMembersChanged() {
	h := m.proc.host
	m.directory.Update(m.core.Members(), m.core.RTT)
	var seen []*host
	for _, other := range h.world.hosts {
		if other.group != h.group && m.seesAlive(other) {
			seen = append(seen, other)
		}
	}
	if len(seen) > 0 { // else it keeps the old ones, to find them again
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

// seesAlive reports whether the server takes one of another datacenter for alive.
func (m *wanMember) seesAlive(other *host) bool {
	f, known := m.core.Member(other.name)
	return known && f.ID == string(other.id) && f.State.Live()
}

// rejoin brings in who is missing, now and again and again.
func (m *wanMember) rejoin() {
	m.directory.Update(m.core.Members(), m.core.RTT)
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

// joinLocalServers lets the servers of this datacenter join that are not in the pool yet, so
// that it is enough if one of them was told where another datacenter is.
func (m *wanMember) joinLocalServers() {
	local, suffix := slices.Clone(m.proc.core.Members()), "."+m.proc.host.datacenter()
	for i := range local {
		local[i].Name = strings.TrimSuffix(local[i].Name, suffix) // here it is a part of the host's name
	}
	missing := wan.Missing(m.proc.host.datacenter(), local, m.core.Members(), portWAN)
	for _, name := range slices.Sorted(maps.Keys(missing)) {
		m.core.Join(m.proc.now(), missing[name])
	}
}
