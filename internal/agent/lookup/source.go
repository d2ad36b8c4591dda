package lookup

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"praetor/api"
	"praetor/catalog"
	"praetor/dns"
	"praetor/internal/state"
)

// Config controls how a Source reads the catalogs.
type Config struct {
	Datacenter string // the local datacenter
	// MaxStale allows any server whose state is at most this old to respond, in every
	// datacenter. If it is 0, the leader confirms each read.
	MaxStale time.Duration
	// Cache enables caching of node and service responses, which a blocking query keeps
	// fresh. MaxAge is how old a cached response may become if refreshing fails; 0
	// means no limit.
	Cache  bool
	MaxAge time.Duration
}

// A Source is a dns.Source that serves lookups in any datacenter.
type Source struct {
	dns.Source  // serves the local datacenter
	cfg         atomic.Pointer[Config]
	api         http.Handler
	limiter     limiter
	lastTimeout sync.Map // when each datacenter last timed out, by name
}

// New returns a Source that uses local for the agent's own datacenter and the agent's
// HTTP API for all others.
func New(cfg Config, local dns.Source, api http.Handler) *Source {
	s := &Source{Source: local, api: api}
	s.Configure(cfg)
	return s
}

// Configure replaces the configuration. It is safe to call during lookups.
func (s *Source) Configure(cfg Config) { s.cfg.Store(&cfg) }

// isLocal reports whether dc is the agent's own datacenter.
func (s *Source) isLocal(dc string) bool { return strings.EqualFold(dc, s.cfg.Load().Datacenter) }

// withMaxStale adds the configured staleness limit to the context of a local lookup.
func (s *Source) withMaxStale(ctx context.Context) context.Context {
	return state.WithMaxStale(ctx, s.cfg.Load().MaxStale)
}

// ByAddress returns the nodes and services with that address.
func (s *Source) ByAddress(ctx context.Context, dc string, ip netip.Addr) (dns.Holders, error) {
	return s.Source.ByAddress(s.withMaxStale(ctx), dc, ip)
}

// remoteReadParams returns the query parameters for a read in another datacenter.
func remoteReadParams(dc string, maxStale time.Duration) url.Values {
	if maxStale == 0 {
		return url.Values{"dc": {dc}, "leader": {""}} // overrides the remote discovery_max_stale
	}
	return url.Values{"dc": {dc}, "max_stale": {maxStale.String()}}
}

// Node returns the node with that name, or nil if there is none.
func (s *Source) Node(ctx context.Context, dc, name string) (*catalog.Node, error) {
	if s.isLocal(dc) {
		return s.Source.Node(s.withMaxStale(ctx), dc, name)
	}
	var found api.NodeServices
	if err := s.getRemote(ctx, dc, "/v1/catalog/node/"+name, &found); err != nil {
		return nil, err
	}
	if found.Node == nil || !strings.EqualFold(found.Node.Node, name) { // the API also matches node ID prefixes
		return nil, nil
	}
	return (*catalog.Node)(found.Node), nil
}

// Service returns all instances of the service, healthy or not.
func (s *Source) Service(ctx context.Context, dc, name string) ([]catalog.Instance, error) {
	if s.isLocal(dc) {
		return s.Source.Service(s.withMaxStale(ctx), dc, name)
	}
	var found []api.ServiceEntry
	if err := s.getRemote(ctx, dc, "/v1/health/service/"+name, &found); err != nil {
		return nil, err
	}
	return toInstances(found), nil
}

// Query executes the prepared query with that name. It returns nil if there is no
// such query.
func (s *Source) Query(ctx context.Context, rng *rand.Rand, dc, name string, source catalog.Asker) (*dns.QueryAnswer, error) {
	if s.isLocal(dc) {
		if release, ok := s.limiter.acquire(name + ".query"); ok { // limited because the query may fail over to another datacenter
			defer release()
			return s.Source.Query(s.withMaxStale(ctx), rng, dc, name, source)
		}
		return nil, errTooManyLookups
	}
	var found api.QueryExecution
	switch err := s.getRemote(ctx, dc, "/v1/query/"+name+"/execute", &found); {
	case isNotFound(err):
		return nil, nil
	case err != nil:
		return nil, err
	}
	return &dns.QueryAnswer{Service: found.Service, DNS: found.DNS, Execution: catalog.Execution{
		Instances: toInstances(found.Nodes), Sorted: true, Datacenter: found.Datacenter, Failovers: found.Failovers,
	}}, nil
}

// Datacenters returns the names of all known datacenters.
func (s *Source) Datacenters(ctx context.Context) (names []string, err error) {
	err = s.get(ctx, "/v1/catalog/datacenters", nil, &names)
	return names, err
}

// getRemote sends a request to another datacenter, unless too many are already pending
// for it.
func (s *Source) getRemote(ctx context.Context, dc, path string, dst any) error {
	release, ok := s.limiter.acquire(dc)
	if !ok {
		return errTooManyLookups
	}
	defer release()
	q := remoteReadParams(dc, s.cfg.Load().MaxStale)
	if s.cfg.Load().Cache {
		q.Set("cached", "")
	}
	if err := s.get(ctx, path, q, dst); err != nil {
		return fmt.Errorf("query datacenter %s: %w", dc, err)
	}
	return nil
}

// toInstances converts the entries in an HTTP API response to catalog instances.
func toInstances(entries []api.ServiceEntry) []catalog.Instance {
	all := make([]catalog.Instance, len(entries))
	for i, e := range entries {
		node, s := catalog.Node(e.Node), e.Service
		all[i] = catalog.Instance{Node: &node, Service: &catalog.Service{
			Kind: s.Kind, ID: s.ID, Service: s.Service, Tags: s.Tags, Address: s.Address, TaggedAddresses: s.TaggedAddresses,
			Meta: s.Meta, Port: s.Port, Weights: s.Weights, EnableTagOverride: s.EnableTagOverride,
			CreateIndex: s.CreateIndex, ModifyIndex: s.ModifyIndex,
		}}
		for _, c := range e.Checks {
			all[i].Checks = append(all[i].Checks, &catalog.Check{
				Node: c.Node, CheckID: c.CheckID, Name: c.Name, Status: c.Status, Notes: c.Notes, Output: c.Output,
				ServiceID: c.ServiceID, ServiceName: c.ServiceName, ServiceTags: c.ServiceTags,
				Type: c.Type, Interval: c.Interval, Timeout: c.Timeout, Definition: string(c.Definition),
				CreateIndex: c.CreateIndex, ModifyIndex: c.ModifyIndex,
			})
		}
	}
	return all
}
