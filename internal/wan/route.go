package wan

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"praetor/internal/iopolicy/forward"
)

// Route returns the servers of a datacenter. from is the datacenter that forwarded the
// request here, if any. To prevent loops, such a request is not forwarded again, and
// Route returns a [LoopError]. It returns a [NoPathError] if the datacenter is unknown,
// and an error that wraps [ErrOwnerUnknown] if the name is not bound yet.
func (d *Directory) Route(datacenter, from string) (*forward.Pool, error) {
	if from != "" {
		return nil, &LoopError{from, d.localDC, datacenter}
	}
	dc := d.datacenters[strings.ToLower(datacenter)]
	if err := d.checkOwnerKnown(dc, datacenter); err != nil {
		return nil, err
	}
	if dc == nil || !dc.hasServers() {
		return nil, &NoPathError{datacenter, d.Names()}
	}
	return dc.pool, nil
}

// ErrOwnerUnknown indicates that this server does not yet know which cluster, if any,
// owns a datacenter name.
var ErrOwnerUnknown = errors.New("this server does not yet know which cluster owns that name; try again")

// checkOwnerKnown returns an error if it is still unclear which cluster owns name. In
// that case a request can neither be routed nor be rejected with a NoPathError. dc may
// be nil.
func (d *Directory) checkOwnerKnown(dc *datacenter, name string) error {
	hasServers := dc != nil && dc.hasServers()
	if hasServers && !dc.unbound && dc.persistedCluster == dc.Cluster {
		return nil
	}
	// Clients match on the prefix of these errors.
	const format = "Remote DC has no server currently reachable: datacenter %q: %w"
	switch {
	// An operator must intervene if several clusters claim a free name, or if the bound
	// cluster has no servers and an unaccepted one claims its name.
	case len(d.Candidates(name)) > 1 && hasServers && dc.unbound, !hasServers && dc != nil &&
		dc.Cluster != 0 && d.HasUnacceptedClaim(name):
		return fmt.Errorf(format, name, d.UnacceptedReason(name))
	case hasServers || d.Joining:
		return fmt.Errorf(format, name, ErrOwnerUnknown)
	}
	return nil
}

// ErrMissedRecovery indicates that a datacenter's running servers have state from
// before its latest recovery.
var ErrMissedRecovery = errors.New("its running servers have missed a recovery; start the recovered servers or, if those are lost too, run 'praetor operator raft recover' there again")

// UnacceptedReason returns an error that explains why the servers that use a
// datacenter's name receive no requests.
func (d *Directory) UnacceptedReason(name string) error {
	dc := d.getOrAdd(name)
	isOtherCluster := func(s observation) bool { return dc.hasName(s.Datacenter) && s.Cluster != dc.Cluster }
	if dc.Epoch > 0 && !slices.ContainsFunc(d.sightings, isOtherCluster) {
		return ErrMissedRecovery
	}
	return fmt.Errorf("this name is used by a cluster that has not been accepted; "+
		"if the datacenter was rebuilt, run 'praetor operator datacenter accept %s'", name)
}

// A LoopError reports an attempt to forward a request a second time.
type LoopError struct{ From, Here, To string }

// Error describes the request's route and how to fix the problem.
func (e *LoopError) Error() string {
	return fmt.Sprintf("No path to datacenter %q: the request was already forwarded to %q from %q and cannot be forwarded again; send it to an agent with the correct -datacenter",
		e.To, e.Here, e.From)
}
