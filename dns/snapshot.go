package dns

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"strings"

	"praetor/catalog"
)

// A Snapshot is the Source used on a server. For each query it reads the catalog
// returned by its State function, and it knows only its own datacenter. It does not
// contact the leader, so DNS works without a leader, but results may be as stale as the
// server's own state.
type Snapshot struct {
	State      func() *catalog.State
	Datacenter string
	// Elsewhere provides access to other datacenters for prepared query failover. If it
	// is nil, queries do not fail over.
	Elsewhere func(context.Context) catalog.RemoteDatacenters
}

// SnapshotSource returns a [Snapshot] whose queries do not fail over.
func SnapshotSource(state func() *catalog.State, dc string) Source {
	return &Snapshot{State: state, Datacenter: dc}
}

// Node returns the node with that name, or nil if there is none.
func (s *Snapshot) Node(_ context.Context, dc, name string) (*catalog.Node, error) {
	if err := s.checkDatacenter(dc); err != nil {
		return nil, err
	}
	n, _ := s.State().Node(name, nil)
	return n, nil
}

// Service returns all instances of the service.
func (s *Snapshot) Service(_ context.Context, dc, name string) ([]catalog.Instance, error) {
	if err := s.checkDatacenter(dc); err != nil {
		return nil, err
	}
	instances, _ := s.State().Instances(name, nil)
	return instances, nil
}

// Sample implements [Sampler].
func (s *Snapshot) Sample(
	_ context.Context, rng *rand.Rand, dc, name string, f catalog.Filter, limit int,
) (catalog.Sample, error) {
	if err := s.checkDatacenter(dc); err != nil {
		return catalog.Sample{}, err
	}
	return s.State().Sample(name, f, limit, rng), nil
}

// ByAddress returns the nodes and services with that address.
func (s *Snapshot) ByAddress(_ context.Context, dc string, ip netip.Addr) (AddressOwners, error) {
	if err := s.checkDatacenter(dc); err != nil {
		return AddressOwners{}, err
	}
	state := s.State()
	h := AddressOwners{state.NodesByLANAddress(ip), state.ServicesByAddress(ip)}
	// Try WAN addresses last. Nodes behind a gateway share the gateway's address as
	// their WAN address, and a lookup of that address should return the gateway.
	if len(h.Nodes)+len(h.Services) == 0 {
		h.Nodes, h.Services = state.ByWANAddress(ip)
	}
	return h, nil
}

// Query executes the prepared query with that name, or a template that matches it.
func (s *Snapshot) Query(
	ctx context.Context, rng *rand.Rand, dc, name string, client catalog.QuerySource,
) (*QueryAnswer, error) {
	if err := s.checkDatacenter(dc); err != nil {
		return nil, err
	}
	state := s.State()
	q, _, err := state.Resolve(name, nil)
	switch {
	case errors.Is(err, catalog.ErrNoQuery), errors.Is(err, catalog.ErrTemplateByID):
		return nil, nil
	case err != nil:
		return nil, err
	}
	var remote catalog.RemoteDatacenters
	if s.Elsewhere != nil {
		remote = s.Elsewhere(ctx)
	}
	return &QueryAnswer{q.Service.Service, q.DNS, state.Execute(q, client, remote, rng)}, nil
}

// Datacenters returns only the source's own datacenter.
func (s *Snapshot) Datacenters(context.Context) ([]string, error) {
	return []string{s.Datacenter}, nil
}

func (s *Snapshot) checkDatacenter(dc string) error {
	if !strings.EqualFold(dc, s.Datacenter) {
		return fmt.Errorf("%w: %s", ErrUnknownDatacenter, dc)
	}
	return nil
}
