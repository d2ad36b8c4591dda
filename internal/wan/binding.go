package wan

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"time"

	"praetor/internal/roster"
	"praetor/raft"
	"praetor/swim"
)

// A Binding assigns a datacenter name to one cluster. It outlives the cluster's
// servers: only [Directory.Accept] reassigns the name.
type Binding struct {
	Name string
	roster.Identity
	Version uint64 // number of times an operator has accepted a cluster for this name
	Since   int64  // when another datacenter first saw the cluster, in Unix milliseconds

	Servers  []Server // the last known servers; empty if the datacenter was removed
	Revision uint64   // incremented when Servers changes
}

// Server is a server in the WAN pool.
type Server struct {
	Name   string // NODE.DATACENTER
	Gossip netip.AddrPort
	Addr   netip.AddrPort // address of the server port
}

func serverOf(m swim.Member) Server { return Server{m.Name, m.Addr, roster.AgentOf(m).Addr} }

// supersedes reports whether b takes precedence over another binding for the same name.
func (b Binding) supersedes(other Binding) bool {
	return other.Cluster == 0 || cmp.Or(cmp.Compare(other.Version, b.Version), cmp.Compare(b.Since, other.Since), cmp.Compare(b.Cluster, other.Cluster)) < 0
}

// Bindings returns all bindings, sorted by name.
func (d *Directory) Bindings() (all []Binding) {
	for _, c := range d.sorted() {
		if c.Cluster != 0 {
			all = append(all, c.Binding)
		}
	}
	return all
}

// Load adds the bindings that the driver has stored.
func (d *Directory) Load(stored []Binding) {
	d.merge(stored)
	d.MarkStored(d.Bindings())
}

// MarkStored records that bindings have been persisted. A new binding is not used until
// then; otherwise a crash could free a name whose cluster has already acknowledged a
// write.
func (d *Directory) MarkStored(bindings []Binding) {
	for _, b := range bindings {
		d.getOrAdd(b.Name).stored = b.Cluster
	}
}

func (d *Directory) merge(bindings []Binding) {
	for _, b := range bindings {
		if b.Cluster == 0 || b.Name == "" {
			continue
		}
		switch c := d.getOrAdd(b.Name); {
		case b.Cluster == c.Cluster && b.Version == c.Version:
			c.Since, c.Epoch = min(c.Since, b.Since), max(c.Epoch, b.Epoch)
			if !c.inGossip && b.Revision > c.Revision {
				c.Servers = b.Servers
			}
			c.Revision = max(c.Revision, b.Revision)
		case b.supersedes(c.Binding):
			c.rebind(b)
		}
	}
	d.refresh()
}

func (c *datacenter) rebind(b Binding) { c.Binding, c.inGossip, c.absentSince = b, false, 0 }

func (c *datacenter) setServers(servers []Server) {
	if !slices.Equal(servers, c.Servers) {
		c.Servers = servers
		c.Revision++
	}
}

// Unbound returns the names in the WAN pool that are waiting for [Directory.Bind].
func (d *Directory) Unbound() (names []string) {
	for _, c := range d.sorted() {
		if c.unbound {
			names = append(names, c.Name)
		}
	}
	return names
}

// Bind assigns a free name to the cluster that uses it in the WAN pool. The driver must
// first fetch the other servers' bindings. If several clusters claim the name, it stays
// free until an operator accepts one.
func (d *Directory) Bind(name string, unixMilli int64) {
	c := d.getOrAdd(name)
	var found roster.Identity
	for _, m := range d.members {
		if a := roster.AgentOf(m); c.hasName(a.Datacenter) && a.Cluster != 0 && !m.State.Gone() && (found.Cluster == 0 || m.State.Live()) {
			found = a.Identity
		}
	}
	isRival := func(k Candidate) bool { return k.Cluster != found.Cluster }
	if c.Cluster == 0 && found.Cluster != 0 && !slices.ContainsFunc(d.Candidates(name), isRival) {
		c.rebind(Binding{Name: c.Name, Identity: roster.Identity{Cluster: found.Cluster}, Since: unixMilli})
		d.refresh()
	}
}

// Accept reassigns a name from its current cluster to a candidate.
func (d *Directory) Accept(name string, candidate Candidate, unixMilli int64) {
	c := d.getOrAdd(name)
	c.rebind(Binding{Name: c.Name, Identity: candidate.Identity, Version: c.Version + 1, Since: unixMilli, Servers: candidate.Servers})
	d.refresh()
}

// Identity returns the identity that a request to a datacenter must carry. It is zero
// if the servers do not advertise their cluster. The pointed-to value changes when the
// binding does.
func (d *Directory) Identity(name string) *roster.Identity { return &d.getOrAdd(name).Identity }

// Absent returns the stored servers of datacenters that are missing from gossip, for
// example after a restart. They are returned as failed members.
func (d *Directory) Absent() (members []swim.Member) {
	for _, c := range d.sorted() {
		if !c.inGossip {
			for _, s := range c.Servers {
				members = append(members, Peer{c.Name, c.Identity, s}.toFailedMember())
			}
		}
	}
	return members
}

// Forget removes the absent server with the given name and reports whether it existed.
func (d *Directory) Forget(server string) (found bool) {
	for _, c := range d.sorted() {
		if i := slices.IndexFunc(c.Servers, func(s Server) bool { return strings.EqualFold(s.Name, server) }); i >= 0 && !c.inGossip {
			c.setServers(slices.Delete(slices.Clone(c.Servers), i, i+1))
			found = true
		}
	}
	d.refresh()
	return found
}

// Expire removes servers that have been absent for at least timeout, just as gossip
// reaps failed members. now must be positive.
func (d *Directory) Expire(now, timeout time.Duration) {
	for _, c := range d.sorted() {
		switch {
		case c.inGossip || len(c.Servers) == 0:
			c.absentSince = 0
		case c.absentSince == 0:
			c.absentSince = now
		case now-c.absentSince >= timeout:
			c.setServers(nil)
		}
	}
	d.refresh()
}

// CheckCaller returns an error if a request comes from a cluster other than the one
// bound to the caller's datacenter name. cluster is 0 if the caller does not send it.
func (d *Directory) CheckCaller(datacenter string, cluster raft.ClusterID) error {
	if c := d.datacenters[strings.ToLower(datacenter)]; c != nil && c.Cluster != 0 && cluster != 0 && cluster != c.Cluster {
		return &NameTakenError{c.Name, d.localDC, c.Cluster, cluster}
	}
	return nil
}
