package dns

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/netip"

	"praetor/catalog"
)

// A Source knows the catalogs of the datacenters. The datacenter in a call is
// never "". Names are in lower case, because case does not matter in DNS, so a
// Source must find "Web" by "web". The package does not change what a Source
// returns.
//
// The error [ErrUnknownDatacenter] says that the datacenter does not exist. It
// becomes NXDOMAIN. Any other error says that the answer is not known now. It
// becomes SERVFAIL, which makes resolvers ask another server.
type Source interface {
	// Node returns the node with that name, or nil if there is none.
	Node(ctx context.Context, dc, name string) (*catalog.Node, error)
	// Service returns all instances of the service, healthy or not.
	Service(ctx context.Context, dc, name string) ([]catalog.Instance, error)
	// ByAddress returns the nodes and services with that address.
	ByAddress(ctx context.Context, dc string, ip netip.Addr) (Holders, error)
	// Query executes the prepared query with that name for a client. It returns
	// nil if there is no such query.
	Query(ctx context.Context, rng *rand.Rand, dc, name string, client catalog.Asker) (*QueryAnswer, error)
	// Datacenters returns the names of all known datacenters.
	Datacenters(ctx context.Context) ([]string, error)
}

// Holders are the nodes and services with an address.
type Holders struct {
	Nodes    []*catalog.Node
	Services []string // services with an instance that has the address itself, not only its node
}

// ErrUnknownDatacenter is the error of a Source for a datacenter that it does
// not know.
var ErrUnknownDatacenter = errors.New("dns: no path to datacenter")
