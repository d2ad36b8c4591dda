package wan

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"praetor/internal/driver/forward"
)

// Route returns the servers of a datacenter. from is the datacenter that forwarded
// the request here, if any. Such a request is not forwarded again, so that none can
// travel in a circle: the error is a [LoopError]. If the datacenter is not known,
// it is a [NoPathError]. [ErrWait] means that the answer is not known yet.
func (d *Directory) Route(datacenter, from string) (*forward.Pool, error) {
	if from != "" {
		return nil, &LoopError{from, d.localDC, datacenter}
	}
	c := d.datacenters[strings.ToLower(datacenter)]
	if err := d.checkDecided(c, datacenter); err != nil {
		return nil, err
	}
	if c == nil || !c.hasServers() {
		return nil, &NoPathError{datacenter, d.Names()}
	}
	return c.pool, nil
}

// ErrWait says that this server does not know yet which cluster has a name, if any.
var ErrWait = errors.New("this server has not learned yet which cluster has that name; try again")

// checkDecided returns an error if a datacenter, which may be nil, can neither be used nor
// be reported as absent.
func (d *Directory) checkDecided(c *datacenter, name string) error {
	hasServers := c != nil && c.hasServers()
	if hasServers && !c.unbound && c.stored == c.Cluster {
		return nil
	}
	// Clients recognize these errors by their first words.
	const format = "Remote DC has no server currently reachable: datacenter %q: %w"
	switch {
	case len(d.Candidates(name)) > 1 && hasServers && c.unbound, !hasServers && c != nil && c.Cluster != 0 && d.Claimed(name):
		return fmt.Errorf(format, name, d.UnacceptedReason(name))
	case hasServers || d.Joining:
		return fmt.Errorf(format, name, ErrWait)
	}
	return nil
}

// ErrMissedRecovery says that a datacenter's running servers have an outdated history.
var ErrMissedRecovery = errors.New("its running servers have missed a recovery; start the recovered servers or, if those are lost too, run 'praetor operator raft recover' there again")

// UnacceptedReason explains why servers that use a datacenter's name get no requests.
func (d *Directory) UnacceptedReason(name string) error {
	c := d.getOrAdd(name)
	if c.Epoch > 0 && !slices.ContainsFunc(d.sightings, func(s sighting) bool { return c.hasName(s.Datacenter) && s.Cluster != c.Cluster }) {
		return ErrMissedRecovery
	}
	return &RebuiltError{name}
}

// A RebuiltError says that a cluster waits to be accepted under a datacenter's name.
type RebuiltError struct{ Datacenter string }

// Error names the command that accepts the cluster.
func (e *RebuiltError) Error() string {
	return fmt.Sprintf("a cluster that is not accepted uses this name; if the datacenter was rebuilt, run 'praetor operator datacenter accept %s'", e.Datacenter)
}

// A LoopError says that a request was to be forwarded for the second time.
type LoopError struct{ From, Here, To string }

// Error says how the request travelled, and what to do.
func (e *LoopError) Error() string {
	return fmt.Sprintf("No path to datacenter %q: the request came to %q from %q and is not forwarded again; ask an agent whose -datacenter is right",
		e.To, e.Here, e.From)
}
