package wan

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"time"

	"praetor/internal/agenttags"
	"praetor/raft"
	"praetor/swim"
)

// A Binding assigns a datacenter name to one cluster. It outlives the cluster's
// servers: only [Directory.Accept] reassigns the name.
type Binding struct {
	Name string
	agenttags.Identity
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

func serverOf(m swim.Member) Server { return Server{m.Name, m.Addr, agenttags.ParseAgent(m).Addr} }

// supersedes reports whether b takes precedence over another binding for the same name.
// The higher version wins, then the earlier Since, then the lower cluster ID.
func (b Binding) supersedes(other Binding) bool {
	return other.Cluster == 0 || cmp.Or(cmp.Compare(other.Version, b.Version), cmp.Compare(b.Since, other.Since),
		cmp.Compare(b.Cluster, other.Cluster)) < 0
}

// Bindings returns all bindings, sorted by name.
func (d *Directory) Bindings() (all []Binding) {
	for _, dc := range d.sortedDatacenters() {
		if dc.Cluster != 0 {
			all = append(all, dc.Binding)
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
		d.getOrAdd(b.Name).persistedCluster = b.Cluster
	}
}

func (d *Directory) merge(bindings []Binding) {
	for _, b := range bindings {
		if b.Cluster == 0 || b.Name == "" {
			continue
		}
		switch dc := d.getOrAdd(b.Name); {
		case b.Cluster == dc.Cluster && b.Version == dc.Version:
			dc.Since, dc.Epoch = min(dc.Since, b.Since), max(dc.Epoch, b.Epoch)
			if !dc.inGossip && b.Revision > dc.Revision {
				dc.Servers = b.Servers
			}
			dc.Revision = max(dc.Revision, b.Revision)
		case b.supersedes(dc.Binding):
			dc.rebind(b)
		}
	}
	d.refresh()
}

func (dc *datacenter) rebind(b Binding) { dc.Binding, dc.inGossip, dc.absentSince = b, false, 0 }

func (dc *datacenter) setServers(servers []Server) {
	if !slices.Equal(servers, dc.Servers) {
		dc.Servers = servers
		dc.Revision++
	}
}

// UnboundNames returns the datacenter names in the WAN pool that are waiting for
// [Directory.Bind].
func (d *Directory) UnboundNames() (names []string) {
	for _, dc := range d.sortedDatacenters() {
		if dc.unbound {
			names = append(names, dc.Name)
		}
	}
	return names
}

// Bind assigns a free name to the cluster that uses it in the WAN pool. The driver must
// first fetch the other servers' bindings. If several clusters claim the name, it stays
// free until an operator accepts one.
func (d *Directory) Bind(name string, unixMilli int64) {
	dc := d.getOrAdd(name)
	var found agenttags.Identity
	// Find the cluster that uses the name, preferring live members to failed ones.
	for _, m := range d.members {
		a := agenttags.ParseAgent(m)
		claims := dc.hasName(a.Datacenter) && a.Cluster != 0 && !m.State.Gone()
		if claims && (found.Cluster == 0 || m.State.Live()) {
			found = a.Identity
		}
	}
	conflicts := func(k Candidate) bool { return k.Cluster != found.Cluster }
	if dc.Cluster == 0 && found.Cluster != 0 && !slices.ContainsFunc(d.Candidates(name), conflicts) {
		dc.rebind(Binding{Name: dc.Name, Identity: agenttags.Identity{Cluster: found.Cluster}, Since: unixMilli})
		d.refresh()
	}
}

// Accept reassigns a name from its current cluster to a candidate.
func (d *Directory) Accept(name string, candidate Candidate, unixMilli int64) {
	dc := d.getOrAdd(name)
	dc.rebind(Binding{
		Name: dc.Name, Identity: candidate.Identity, Version: dc.Version + 1,
		Since: unixMilli, Servers: candidate.Servers,
	})
	d.refresh()
}

// Identity returns the identity that a request to a datacenter must carry. It is zero
// if the servers do not advertise their cluster. The result points into the directory,
// so it reflects later changes to the binding.
func (d *Directory) Identity(name string) *agenttags.Identity { return &d.getOrAdd(name).Identity }

// AbsentServers returns the stored servers of datacenters that are missing from gossip,
// for example after a restart. They are returned as failed members.
func (d *Directory) AbsentServers() (members []swim.Member) {
	for _, dc := range d.sortedDatacenters() {
		if !dc.inGossip {
			for _, s := range dc.Servers {
				members = append(members, Peer{dc.Name, dc.Identity, s}.toFailedMember())
			}
		}
	}
	return members
}

// ForgetServer removes the named server from a datacenter that is missing from gossip.
// It reports whether the server was found.
func (d *Directory) ForgetServer(server string) (found bool) {
	for _, dc := range d.sortedDatacenters() {
		hasName := func(s Server) bool { return strings.EqualFold(s.Name, server) }
		if i := slices.IndexFunc(dc.Servers, hasName); i >= 0 && !dc.inGossip {
			dc.setServers(slices.Delete(slices.Clone(dc.Servers), i, i+1))
			found = true
		}
	}
	d.refresh()
	return found
}

// ExpireAbsent removes the servers of datacenters that have been missing from gossip
// for at least timeout, just as gossip reaps failed members. now must be positive.
func (d *Directory) ExpireAbsent(now, timeout time.Duration) {
	for _, dc := range d.sortedDatacenters() {
		switch {
		case dc.inGossip || len(dc.Servers) == 0:
			dc.absentSince = 0
		case dc.absentSince == 0:
			dc.absentSince = now
		case now-dc.absentSince >= timeout:
			dc.setServers(nil)
		}
	}
	d.refresh()
}

// CheckCaller returns an error if a request comes from a cluster other than the one
// bound to the caller's datacenter name. cluster is 0 if the caller does not send it.
func (d *Directory) CheckCaller(datacenter string, cluster raft.ClusterID) error {
	if dc := d.datacenters[strings.ToLower(datacenter)]; dc != nil && dc.Cluster != 0 &&
		cluster != 0 && cluster != dc.Cluster {
		return &NameTakenError{dc.Name, d.localDC, dc.Cluster, cluster}
	}
	return nil
}
