package wan

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"praetor/internal/agenttags"
	"praetor/raft"
	"praetor/swim"
)

// A Message carries one server's bindings to another. In an exchange, two servers send
// each other a Message.
type Message struct {
	Datacenter string
	agenttags.Identity
	Servers    []Server // the live servers of the sender's cluster
	Joining    bool     // see Directory.Joining
	Bindings   []Binding
	Candidates []Peer
}

// A Peer is a server in another datacenter, whether or not its cluster is accepted.
type Peer struct {
	Datacenter string
	agenttags.Identity
	Server
}

func peerOf(m swim.Member) Peer {
	a := agenttags.ParseAgent(m)
	return Peer{a.Datacenter, a.Identity, serverOf(m)}
}

// toFailedMember returns the peer as a failed gossip member.
func (p Peer) toFailedMember() swim.Member {
	tags := agenttags.ServerTags(p.Datacenter, "", int(p.Addr.Port()))
	p.SetTags(tags)
	return swim.Member{Name: p.Name, Addr: p.Gossip, Tags: tags, State: swim.Dead}
}

// An observation records a server that may belong to a candidate cluster.
type observation struct {
	Peer
	responded bool // whether it responded in the latest exchange
}

// UnknownCluster is a placeholder ID for a server that has not reported its cluster. No
// real cluster has this ID.
const UnknownCluster = ^raft.ClusterID(0)

// maxSightings limits how much state unknown servers can make this server retain.
const maxSightings = 256

// A Candidate is a running cluster that claims a name that is not bound to it.
type Candidate struct {
	agenttags.Identity
	Servers []Server
}

// accepts reports whether the binding for name accepts id.
func (d *Directory) accepts(name string, id agenttags.Identity) bool {
	dc := d.datacenters[strings.ToLower(name)]
	return dc != nil && dc.Cluster != 0 && dc.Accepts(id)
}

// addObservation adds a server to the next round of exchanges, unless it is already
// accepted. It reports whether the server was added.
func (d *Directory) addObservation(p Peer, responded bool) bool {
	if p.Cluster == 0 || !p.Addr.IsValid() || d.isLocal(p.Datacenter) || d.accepts(p.Datacenter, p.Identity) ||
		len(d.sightings) == maxSightings || slices.ContainsFunc(d.sightings, func(s observation) bool {
		return s.Addr == p.Addr
	}) {
		return false
	}
	d.sightings = append(d.sightings, observation{p, responded})
	return true
}

// RecordConflict records that gossip rejected the node at addr because holder has the
// same name. The node may be holder's successor in a rebuilt cluster. Its tags are
// unknown, so the next round of exchanges contacts it on holder's server port.
func (d *Directory) RecordConflict(addr netip.AddrPort, holder swim.Member) {
	p := peerOf(holder)
	p.Identity = agenttags.Identity{Cluster: UnknownCluster}
	p.Gossip, p.Addr = addr, netip.AddrPortFrom(addr.Addr(), p.Addr.Port())
	d.newCandidate = d.addObservation(p, false) || d.newCandidate
}

// TakeNewCandidate reports whether a new candidate has appeared since the last call, in
// which case the driver should start a round of exchanges to verify or announce it.
// Candidates learned from other servers do not count, because two servers could
// otherwise trigger each other's exchanges forever.
func (d *Directory) TakeNewCandidate() (found bool) {
	found, d.newCandidate = d.newCandidate, false
	return found
}

// HasUnacceptedClaim reports whether a cluster that has not been accepted appears to be
// using name.
func (d *Directory) HasUnacceptedClaim(name string) bool {
	return slices.ContainsFunc(d.sightings, func(s observation) bool { return strings.EqualFold(s.Datacenter, name) })
}

// Candidates returns the clusters that are waiting to be accepted for name. Servers of
// the bound cluster also count as a candidate if they have missed a recovery.
func (d *Directory) Candidates(name string) (all []Candidate) {
	for _, s := range d.sightings {
		if !s.responded || !strings.EqualFold(s.Datacenter, name) {
			continue
		}
		i := slices.IndexFunc(all, func(k Candidate) bool { return k.Cluster == s.Cluster })
		if i < 0 {
			i, all = len(all), append(all, Candidate{Identity: s.Identity})
		}
		all[i].Epoch, all[i].Servers = max(all[i].Epoch, s.Epoch), append(all[i].Servers, s.Server)
		slices.SortFunc(all[i].Servers, func(a, b Server) int { return cmp.Compare(a.Name, b.Name) })
	}
	slices.SortFunc(all, func(a, b Candidate) int { return cmp.Compare(a.Cluster, b.Cluster) })
	return all
}

// ServersOutsidePool returns the known servers that are not in the WAN pool, as failed
// members.
func (d *Directory) ServersOutsidePool() []swim.Member {
	members := d.AbsentServers()
	for _, s := range d.sightings {
		members = append(members, s.toFailedMember())
	}
	return members
}

// Peers returns the remote servers to exchange bindings with. Servers that gossip
// considers failed are included only if includeFailed is true.
func (d *Directory) Peers(includeFailed bool) (peers []Peer) {
	members := slices.DeleteFunc(slices.Clone(d.members), func(m swim.Member) bool {
		return m.State.Gone() || !includeFailed && !m.State.Live()
	})
	for _, m := range append(members, d.ServersOutsidePool()...) {
		p := peerOf(m)
		hasAddr := func(q Peer) bool { return q.Addr == p.Addr }
		if p.Addr.IsValid() && !d.isLocal(p.Datacenter) && !slices.ContainsFunc(peers, hasAddr) {
			peers = append(peers, p)
		}
	}
	return peers
}

// Message returns the message that this server sends in an exchange.
func (d *Directory) Message() Message {
	m := Message{Datacenter: d.localDC, Identity: d.Self, Joining: d.Joining, Bindings: d.Bindings()}
	for _, member := range d.members {
		if p := peerOf(member); d.isLocal(p.Datacenter) && p.Cluster == d.Self.Cluster && member.State.Live() {
			m.Servers = append(m.Servers, p.Server)
		}
	}
	for _, s := range d.sightings {
		if s.responded {
			m.Candidates = append(m.Candidates, s.Peer)
		}
	}
	return m
}

// RecordResponse records that the server at p's address responded with p's identity.
func (d *Directory) RecordResponse(p Peer) {
	known := slices.ContainsFunc(d.sightings, func(s observation) bool { return s.responded && s.Addr == p.Addr })
	// Drop any previous observation at this address, so that addObservation can replace it.
	d.RecordNoResponse(p.Addr)
	d.newCandidate = d.addObservation(p, true) && !known || d.newCandidate
}

// RecordNoResponse records that no server responded at addr.
func (d *Directory) RecordNoResponse(addr netip.AddrPort) {
	d.sightings = slices.DeleteFunc(d.sightings, func(s observation) bool { return s.Addr == addr })
}

// Receive merges another server's bindings into the directory, provided that each
// server accepts the other's cluster. It reports whether it merged them.
func (d *Directory) Receive(m Message) bool {
	fromLocal := d.isLocal(m.Datacenter)
	claimsOwnName := fromLocal && m.Cluster != d.Self.Cluster
	if d.leftPool || d.Self.Cluster == 0 || m.Cluster == 0 || m.Datacenter == "" || claimsOwnName {
		return false
	}
	if !fromLocal && d.CheckCaller(m.Datacenter, m.Cluster) != nil {
		for _, s := range m.Servers {
			d.addObservation(Peer{m.Datacenter, m.Identity, s}, false)
		}
		return false
	}
	if dc := d.datacenters[strings.ToLower(m.Datacenter)]; dc != nil && !fromLocal && d.isDrill(dc, m.Epoch) {
		return false
	}
	// Check which cluster the sender has bound to our own datacenter's name.
	if i := slices.IndexFunc(m.Bindings, func(b Binding) bool { return d.isLocal(b.Name) }); i >= 0 {
		switch b := m.Bindings[i]; {
		case b.Cluster == d.Self.Cluster && !fromLocal:
			d.rejection = nil
		case b.Cluster != d.Self.Cluster:
			if b.supersedes(d.getOrAdd(d.localDC).Binding) {
				d.rejection = &NameTakenError{d.localDC, m.Datacenter, b.Cluster, d.Self.Cluster}
			}
			return false
		}
	}
	d.merge(m.Bindings)
	if dc := d.datacenters[strings.ToLower(m.Datacenter)]; !fromLocal && dc != nil && dc.Cluster == m.Cluster {
		dc.Epoch = max(dc.Epoch, m.Epoch) // following a recovery needs no operator approval
		if !dc.inGossip && len(m.Servers) > 0 {
			dc.setServers(m.Servers)
		}
	}
	for _, p := range m.Candidates {
		d.addObservation(p, false)
	}
	d.refresh()
	return true
}

// isDrill reports whether servers in the given epoch of a datacenter's cluster must be ignored.
// That is so if the epoch is a later one, none of the known servers has entered it, and most of
// them are alive: such a cluster needs no recovery.
func (d *Directory) isDrill(dc *datacenter, epoch raft.Epoch) bool {
	if epoch <= dc.Epoch {
		return false
	}
	live := 0
	for _, m := range d.members {
		switch a := agenttags.ParseAgent(m); {
		case !slices.Contains(dc.Servers, serverOf(m)):
		case a.Epoch == epoch:
			return false
		case m.State.Live():
			live++
		}
	}
	return live > len(dc.Servers)/2
}

// Rejection returns the reason that other datacenters reject this cluster, or nil.
func (d *Directory) Rejection() error {
	if d.rejection == nil {
		return nil
	}
	return d.rejection
}

// Listing is a name's binding together with the other clusters that claim the name.
type Listing struct {
	Binding
	Candidates []Candidate
}

// List returns every name that is bound or claimed, in alphabetical order.
func (d *Directory) List() (all []Listing) {
	for _, dc := range d.sortedDatacenters() {
		l := Listing{dc.Binding, d.Candidates(dc.Name)}
		if d.isLocal(dc.Name) {
			l.Identity, l.Servers = d.Self, d.Message().Servers
		}
		if l.Cluster != 0 || dc.hasServers() || len(l.Candidates) > 0 {
			all = append(all, l)
		}
	}
	return all
}
