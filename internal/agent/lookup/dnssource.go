package lookup

import (
	"context"
	"math/rand/v2"
	"net/netip"
	"strings"

	"praetor/catalog"
	"praetor/dns"
	"praetor/internal/access"
)

// DNSSource adapts a Finder to the interfaces of package dns.
type DNSSource struct {
	Finder     Finder
	Datacenter string                   // the local one
	Token      func() access.Credential // sent with every lookup
}

var (
	_ dns.Source  = (*DNSSource)(nil)
	_ dns.Sampler = (*DNSSource)(nil)
)

func (s *DNSSource) subject(kind Kind, dc, name string) Subject {
	return Subject{Kind: kind, Datacenter: strings.ToLower(dc), Name: name, Token: s.Token()}
}

// Sample implements dns.Sampler.
func (s *DNSSource) Sample(
	ctx context.Context, rng *rand.Rand, dc, name string, f catalog.Filter, limit int,
) (catalog.Sample, error) {
	a, err := s.Finder.Lookup(ctx, Request{Subject: s.subject(Service, dc, name), Limit: limit, Filter: f, Rand: rng})
	return catalog.Sample{Instances: a.Instances, Partial: a.Partial}, err
}

// Service implements dns.Source.
func (s *DNSSource) Service(ctx context.Context, dc, name string) ([]catalog.Instance, error) {
	a, err := s.Finder.Lookup(ctx, Request{Subject: s.subject(Service, dc, name)})
	return a.Instances, err
}

// Node implements dns.Source.
func (s *DNSSource) Node(ctx context.Context, dc, name string) (*catalog.Node, error) {
	a, err := s.Finder.Lookup(ctx, Request{Subject: s.subject(Node, dc, name)})
	return a.Node, err
}

// ByAddress implements dns.Source.
func (s *DNSSource) ByAddress(ctx context.Context, dc string, ip netip.Addr) (dns.AddressOwners, error) {
	r := Request{Subject: s.subject(Address, dc, "")}
	r.Address = ip
	a, err := s.Finder.Lookup(ctx, r)
	return a.Owners, err
}

// Query implements dns.Source.
func (s *DNSSource) Query(
	ctx context.Context, rng *rand.Rand, dc, name string, client catalog.QuerySource,
) (*dns.QueryAnswer, error) {
	a, err := s.Finder.Lookup(ctx, Request{
		Subject: s.subject(Query, dc, name), Limit: client.Limit, Client: client, Rand: rng,
	})
	return a.Query, err
}

// Datacenters implements dns.Source.
func (s *DNSSource) Datacenters(ctx context.Context) ([]string, error) {
	a, err := s.Finder.Lookup(ctx, Request{Subject: s.subject(Datacenters, s.Datacenter, "")})
	return a.Datacenters, err
}
