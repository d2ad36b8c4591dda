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

// gatedCluster checks that the state is fresh enough, using state.AdmitRead, before it
// serves a DNS lookup from this server or from a client agent. The staleness limit
// comes from the agent that received the DNS query.
type gatedCluster struct {
	transport.Cluster
	replica state.Replica
}

func (g gatedCluster) checkStaleness(ctx context.Context) error {
	mode := state.Stale // older agents send no limit
	maxStale, hasLimit := state.MaxStale(ctx)
	if hasLimit && maxStale == 0 {
		mode = state.Default
	}
	mode, err := state.AdmitRead(ctx, g.replica, mode, maxStale)
	if err == nil && mode == state.Stale {
		_, age := g.replica.Contact()
		state.ReportStaleness(ctx, age)
	}
	return err
}

// confirmAbsence returns the error to report for a lookup. If the lookup succeeded but
// found nothing, it checks that the empty result can be trusted.
func (g gatedCluster) confirmAbsence(found bool, err error) error {
	if found || err != nil {
		return err
	}
	return state.ConfirmAbsence(g.replica)
}

func (g gatedCluster) Node(ctx context.Context, dc, name string) (*catalog.Node, error) {
	if err := g.checkStaleness(ctx); err != nil {
		return nil, err
	}
	n, err := g.Cluster.Node(ctx, dc, name)
	return n, g.confirmAbsence(n != nil, err)
}

func (g gatedCluster) Service(ctx context.Context, dc, name string) ([]catalog.Instance, error) {
	if err := g.checkStaleness(ctx); err != nil {
		return nil, err
	}
	all, err := g.Cluster.Service(ctx, dc, name)
	return all, g.confirmAbsence(len(all) > 0, err)
}

func (g gatedCluster) Sample(ctx context.Context, rng *rand.Rand, dc, name string, f catalog.Filter, limit int) (catalog.Sample, error) {
	if err := g.checkStaleness(ctx); err != nil {
		return catalog.Sample{}, err
	}
	s, err := dns.SampleFrom(ctx, g.Cluster, rng, dc, name, f, limit)
	return s, g.confirmAbsence(len(s.Instances) > 0, err)
}

func (g gatedCluster) ByAddress(ctx context.Context, dc string, ip netip.Addr) (dns.Holders, error) {
	if err := g.checkStaleness(ctx); err != nil {
		return dns.Holders{}, err
	}
	h, err := g.Cluster.ByAddress(ctx, dc, ip)
	return h, g.confirmAbsence(len(h.Nodes)+len(h.Services) > 0, err)
}

func (g gatedCluster) Query(ctx context.Context, rng *rand.Rand, dc, name string, source catalog.Asker) (*dns.QueryAnswer, error) {
	if err := g.checkStaleness(ctx); err != nil {
		return nil, err
	}
	result, err := g.Cluster.Query(ctx, rng, dc, name, source)
	return result, g.confirmAbsence(result != nil && len(result.Execution.Instances) > 0, err)
}
