package lookup

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"praetor/api"
	"praetor/catalog"
	"praetor/dns"
	"praetor/internal/lib/cache"
	"praetor/internal/lib/coalesce"
	"praetor/internal/lib/entropy"
)

// Config holds the reloadable settings of a Source.
type Config struct {
	// MaxStale is the maximum age of a result, whether it comes from a server or from
	// the cache. If it is 0, the leader confirms each read and nothing is cached.
	MaxStale time.Duration
	// UseCache serves lookups from the cache even while the servers respond. A result
	// older than MaxAge is fetched again; 0 means no limit.
	UseCache bool
	MaxAge   time.Duration
}

// Options connects a Source to its agent.
type Options struct {
	Datacenter string       // the local datacenter
	Local      dns.Source   // serves the local datacenter
	HasState   bool         // Local reads the agent's own state, which needs no cache
	API        http.Handler // the agent's HTTP API
	// Permissions returns a fingerprint of the permissions of the token in ctx. A
	// cached result is used only with the fingerprint that it was fetched with, and not
	// at all after an error. If the permissions are not current, it is used only when no
	// server responds. Permissions may be nil.
	Permissions func(ctx context.Context) (fingerprint string, current bool, err error)
	// ServersLostAt returns the time since which gossip has shown no live server, or
	// the zero time. It may be nil.
	ServersLostAt func() time.Time
	Rand          entropy.Source
	Log           *slog.Logger
}

// A Source is a dns.Source that serves lookups in any datacenter.
type Source struct {
	Options
	ctx         context.Context // ends the background work
	cfg         atomic.Pointer[Config]
	limiter     limiter
	lastTimeout sync.Map // when each datacenter last timed out during a failover, by name

	cache       *cache.Cache[key, answer]
	shared      coalesce.Group[key, answer]
	refetches   chan struct{} // see tryRefetch
	outages     sync.Map      // of *outage, by datacenter
	hits, stale atomic.Uint64
	deniedAt    atomic.Pointer[time.Time] // when a denied lookup was last logged
}

// New returns a Source whose background work runs until ctx is canceled.
func New(ctx context.Context, cfg Config, opts Options) *Source {
	opts.Datacenter = strings.ToLower(opts.Datacenter)
	s := &Source{Options: opts, ctx: ctx, cache: cache.New[key, answer](ctx, cacheLimits, opts.Rand.Duration), refetches: make(chan struct{}, maxRefetches)}
	s.cache.ServersLostAt = opts.ServersLostAt
	s.Configure(cfg)
	return s
}

// Configure replaces the configuration. It is safe to call during lookups.
func (s *Source) Configure(cfg Config) {
	s.cfg.Store(&cfg)
	switch {
	case cfg.MaxStale == 0: // lookups no longer update the results
		s.cache.RemoveFunc(func(key) bool { return true })
	case !cfg.UseCache:
		s.cache.StopWatches()
	}
}

// Node returns the node with that name, or nil if there is none.
func (s *Source) Node(ctx context.Context, dc, name string) (*catalog.Node, error) {
	a, err := s.lookup(ctx, newRequest(kindNode, dc, name))
	return a.node, err
}

// Service returns all instances of the service, healthy or not.
func (s *Source) Service(ctx context.Context, dc, name string) ([]catalog.Instance, error) {
	a, err := s.lookup(ctx, newRequest(kindService, dc, name))
	return a.instances, err
}

// Sample implements dns.Sampler.
func (s *Source) Sample(ctx context.Context, rng *rand.Rand, dc, name string, f catalog.Filter, limit int) (catalog.Sample, error) {
	r := newRequest(kindService, dc, name)
	r.rng, r.filter, r.limit = rng, f, limit
	a, err := s.lookup(ctx, r)
	return catalog.Sample{Instances: a.instances, Partial: a.partial}, err
}

// ByAddress returns the nodes and services with that address.
func (s *Source) ByAddress(ctx context.Context, dc string, ip netip.Addr) (dns.Holders, error) {
	r := newRequest(kindAddress, dc, "")
	r.ip = ip
	a, err := s.lookup(ctx, r)
	return a.holders, err
}

// Query executes the prepared query with that name. It returns nil if there is no
// such query.
func (s *Source) Query(ctx context.Context, rng *rand.Rand, dc, name string, client catalog.Asker) (*dns.QueryAnswer, error) {
	r := newRequest(kindQuery, dc, name)
	r.rng, r.client, r.limit = rng, client, client.Limit
	a, err := s.lookup(ctx, r)
	return a.query, err
}

// Datacenters returns the names of all known datacenters.
func (s *Source) Datacenters(ctx context.Context) ([]string, error) {
	a, err := s.lookup(ctx, newRequest(kindDatacenters, s.Datacenter, ""))
	return a.datacenters, err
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
