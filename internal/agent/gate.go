package agent

import (
	"context"
	"math/rand/v2"
	"net/netip"

	"praetor/catalog"
	"praetor/dns"
	"praetor/internal/agent/transport"
	"praetor/internal/state"
)

// gatedCluster passes the DNS lookups of this server and of client agents through
// state.Gate, with the bound of the agent that received the query.
type gatedCluster struct {
	transport.Cluster
	replica state.Replica
}

func (g gatedCluster) admit(ctx context.Context) error {
	mode := state.Stale // older agents send no bound
	maxStale, bounded := state.MaxStale(ctx)
	if bounded && maxStale == 0 {
		mode = state.Default
	}
	_, err := state.Gate(ctx, g.replica, mode, maxStale)
	return err
}

func (g gatedCluster) Node(ctx context.Context, dc, name string) (*catalog.Node, error) {
	if err := g.admit(ctx); err != nil {
		return nil, err
	}
	return g.Cluster.Node(ctx, dc, name)
}

func (g gatedCluster) Service(ctx context.Context, dc, name string) ([]catalog.Instance, error) {
	if err := g.admit(ctx); err != nil {
		return nil, err
	}
	return g.Cluster.Service(ctx, dc, name)
}

func (g gatedCluster) ByAddress(ctx context.Context, dc string, ip netip.Addr) (dns.Holders, error) {
	if err := g.admit(ctx); err != nil {
		return dns.Holders{}, err
	}
	return g.Cluster.ByAddress(ctx, dc, ip)
}

func (g gatedCluster) Query(ctx context.Context, rng *rand.Rand, dc, name string, who catalog.Asker) (*dns.QueryAnswer, error) {
	if err := g.admit(ctx); err != nil {
		return nil, err
	}
	return g.Cluster.Query(ctx, rng, dc, name, who)
}
