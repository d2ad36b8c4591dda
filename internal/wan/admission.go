package wan

import (
	"fmt"
	"strings"

	"praetor/internal/agenttags"
	"praetor/raft"
	"praetor/swim"
)

// CheckAdmission returns an error if new members must not enter the WAN pool because
// their datacenter name belongs to another cluster. It implements the Refuse hook of
// [swim.Config].
//
// The first new member is the joining node, and rejecting it fails the join. A conflict
// involving any other new member fails the join only if the join would merge two
// running clusters with the same name. Otherwise the pool drops just that member, so
// that a stray node in a third datacenter's pool cannot lock out the cluster that owns
// the name.
func (d *Directory) CheckAdmission(newMembers, members []swim.Member) (err error) {
	for i, n := range newMembers {
		a := agenttags.ParseAgent(n)
		dc := d.datacenters[strings.ToLower(a.Datacenter)]
		holder := findConflictingMember(a, members)
		var cause error
		switch {
		case d.isLocal(a.Datacenter):
			if a.Cluster == 0 || d.Self.Cluster == 0 || a.Cluster == d.Self.Cluster {
				continue
			}
			cause, holder = &NameTakenError{d.localDC, d.localDC, d.Self.Cluster, a.Cluster}, nil
			// The joining node's pool already has another cluster with our name. Unless
			// the name is bound to our cluster, record that ours is the rejected one.
			if i > 0 && dc.Cluster != d.Self.Cluster {
				d.rejection = &NameTakenError{
					d.localDC, agenttags.ParseAgent(newMembers[0]).Datacenter, a.Cluster, d.Self.Cluster,
				}
			}
		case !a.HasClusterTag: // a server running the first release
			continue
		case dc != nil && dc.Cluster != 0 && a.Cluster == 0:
			cause, holder = fmt.Errorf("it must first join the cluster of datacenter %q", dc.Name), nil
		case dc != nil && dc.Cluster != 0:
			cause = d.CheckCaller(a.Datacenter, a.Cluster)
		case holder != nil && a.Cluster != 0:
			cause = &NameTakenError{a.Datacenter, d.localDC, agenttags.ParseAgent(*holder).Cluster, a.Cluster}
		}
		if cause == nil {
			continue
		}
		d.newCandidate = d.addObservation(peerOf(n), false) || d.newCandidate
		if err == nil && holder != nil {
			err = fmt.Errorf("%s at %v is rejected while %s at %v is a member: %w",
				n.Name, n.Addr, holder.Name, holder.Addr, cause)
		} else if i == 0 {
			err = fmt.Errorf("%s at %v is rejected: %w", n.Name, n.Addr, cause)
		}
	}
	return err
}

// A NameTakenError reports that a datacenter name belongs to another cluster.
type NameTakenError struct {
	Datacenter       string
	ReportedBy       string // the datacenter that reports the conflict
	Holder, Claimant raft.ClusterID
}

// Error returns a message with advice for both likely causes: a copied configuration
// and a rebuilt datacenter.
func (e *NameTakenError) Error() string {
	return fmt.Sprintf("two clusters are called %q: in %s the name belongs to cluster %x, not to cluster %x. "+
		"Start the second cluster with a different -datacenter or, if it replaces the first, stop the old servers and run 'praetor operator datacenter accept %s' in another datacenter",
		e.Datacenter, e.ReportedBy, uint64(e.Holder), uint64(e.Claimant), e.Datacenter)
}

// findConflictingMember returns a live member of a's datacenter that belongs to another
// cluster. It returns nil if there is none, or if a's own cluster also has a live
// member.
func findConflictingMember(a agenttags.Agent, members []swim.Member) (found *swim.Member) {
	for i, m := range members {
		b := agenttags.ParseAgent(m)
		switch {
		case !m.State.Live() || b.Cluster == 0 || !strings.EqualFold(a.Datacenter, b.Datacenter):
		case b.Cluster == a.Cluster:
			return nil
		default:
			found = &members[i]
		}
	}
	return found
}
