package dns

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/netip"

	"praetor/catalog"
)

// A Source provides the catalog data of each datacenter. The dc argument is never
// empty. Names are passed in lower case, because DNS is case-insensitive, so a Source
// must match "Web" when given "web". This package does not modify the values that a
// Source returns.
//
// [ErrUnknownDatacenter] means that the datacenter does not exist, and results in
// NXDOMAIN. Any other error means that the answer is temporarily unavailable, and
// results in SERVFAIL, which makes resolvers try another server.
type Source interface {
	// Node returns the node with that name, or nil if there is none.
	Node(ctx context.Context, dc, name string) (*catalog.Node, error)
	// Service returns all instances of the service, healthy or not.
	Service(ctx context.Context, dc, name string) ([]catalog.Instance, error)
	// ByAddress returns the nodes and services with that address.
	ByAddress(ctx context.Context, dc string, ip netip.Addr) (AddressOwners, error)
	// Query executes the prepared query with that name for a client. It returns
	// nil if there is no such query.
	Query(ctx context.Context, rng *rand.Rand, dc, name string, client catalog.QuerySource) (*QueryAnswer, error)
	// Datacenters returns the names of all known datacenters.
	Datacenters(ctx context.Context) ([]string, error)
}

// AddressOwners lists the nodes and services that have a given address.
type AddressOwners struct {
	Nodes    []*catalog.Node
	Services []string // services with an instance registered at the address; node addresses do not count
}

// ErrUnknownDatacenter is returned by a Source for a datacenter that it does not know.
var ErrUnknownDatacenter = errors.New("dns: no path to datacenter")
