package lookup

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
	"time"

	"praetor/api"
	"praetor/catalog"
	"praetor/dns"
	"praetor/internal/access"
	"praetor/internal/lib/cache"
	"praetor/internal/state"
)

// A kind identifies a method of dns.Source.
type kind int

const (
	kindService kind = iota
	kindNode
	kindAddress
	kindQuery
	kindDatacenters
)

// A key identifies a result. It has no record type or tag, because package dns selects
// the records from the whole result.
type key struct {
	kind        kind
	dc, name    string // in lower case
	ip          netip.Addr
	token       access.Credential
	permissions string // see Options.Permissions
}

// A request is one call of a dns.Source method.
type request struct {
	key
	client catalog.Asker // for prepared queries
	rng    *rand.Rand
	filter catalog.Filter
	limit  int // if not 0, a sample of this many instances is enough
}

// whole returns a request for the complete result, which is the only kind that is cached.
func (r request) whole() request {
	r.limit, r.client.Limit, r.client.IPv6 = 0, 0, false
	return r
}

func newRequest(k kind, dc, name string) request {
	return request{key: key{kind: k, dc: strings.ToLower(dc), name: name}}
}

// An answer is the result of a request. Only the field for the request's kind is set.
type answer struct {
	instances   []catalog.Instance
	partial     bool                          // whether instances is only a sample
	subsets     map[subset][]catalog.Instance // of a large cached result
	node        *catalog.Node
	holders     dns.Holders
	query       *dns.QueryAnswer
	datacenters []string
	sortedFor   netip.Addr // if valid, the client whose address may determine the order
}

// fetch sends r to a server, bypassing the cache.
func (s *Source) fetch(ctx context.Context, r request) (a answer, index uint64, err error) {
	switch {
	case r.kind == kindDatacenters:
		var names []string
		_, err = s.get(ctx, "/v1/catalog/datacenters", nil, &names)
		return answer{datacenters: names}, 0, err
	case r.dc != s.Datacenter && r.kind != kindAddress:
		release, ok := s.limiter.acquire(r.dc)
		if !ok {
			return a, 0, errTooManyLookups
		}
		defer release()
		return s.fetchHTTP(ctx, r.key, 0)
	case s.watches(r.key):
		return s.fetchHTTP(ctx, r.key, 0)
	}
	a, err = s.fetchLocal(ctx, r)
	return a, 0, err
}

// watches reports whether the result for k is kept current by a blocking query.
func (s *Source) watches(k key) bool {
	cfg := s.cfg.Load()
	return cfg.UseCache && s.caches(cfg, k) && (k.kind == kindService || k.kind == kindNode)
}

// fetchLocal reads from the local datacenter. It is cheaper than fetchHTTP, but cannot
// block.
func (s *Source) fetchLocal(ctx context.Context, r request) (a answer, err error) {
	ctx = state.WithMaxStale(ctx, s.cfg.Load().MaxStale)
	switch r.kind {
	case kindService:
		if r.limit > 0 {
			sample, err := dns.SampleFrom(ctx, s.Local, r.rng, r.dc, r.name, r.filter, r.limit)
			return answer{instances: sample.Instances, partial: sample.Partial}, err
		}
		a.instances, err = s.Local.Service(ctx, r.dc, r.name)
	case kindNode:
		a.node, err = s.Local.Node(ctx, r.dc, r.name)
	case kindAddress:
		a.holders, err = s.Local.ByAddress(ctx, r.dc, r.ip)
	case kindQuery:
		release, ok := s.limiter.acquire(r.name + ".query") // limited because the query may fail over to another datacenter
		if !ok {
			return a, errTooManyLookups
		}
		defer release()
		if a.query, err = s.Local.Query(ctx, r.rng, r.dc, r.name, r.client); a.query != nil && a.query.Execution.Sorted {
			a.sortedFor = r.client.Addr
		}
	}
	return a, err
}

// fetchHTTP reads a service, node or prepared query through the HTTP API. If after is
// not 0, it waits for a change after that index.
func (s *Source) fetchHTTP(ctx context.Context, k key, after uint64) (a answer, index uint64, err error) {
	q := remoteReadParams(k.dc, s.cfg.Load().MaxStale)
	if after > 0 {
		q.Set("index", strconv.FormatUint(after, 10))
		q.Set("wait", cache.Wait.String())
	}
	switch k.kind {
	case kindService:
		var found []api.ServiceEntry
		index, err = s.get(ctx, "/v1/health/service/"+k.name, q, &found)
		a.instances = toInstances(found)
	case kindNode:
		var found api.NodeServices
		index, err = s.get(ctx, "/v1/catalog/node/"+k.name, q, &found)
		if found.Node != nil && strings.EqualFold(found.Node.Node, k.name) { // the API also matches node ID prefixes
			a.node = (*catalog.Node)(found.Node)
		}
	case kindQuery:
		var found api.QueryExecution
		switch _, err = s.get(ctx, "/v1/query/"+k.name+"/execute", q, &found); {
		case isNotFound(err):
			return a, 0, nil
		case errors.Is(err, errIncomplete):
			return answer{query: &dns.QueryAnswer{Execution: catalog.Execution{Silent: 1}}}, 0, nil
		}
		a.query = &dns.QueryAnswer{Service: found.Service, DNS: found.DNS, Execution: catalog.Execution{
			Instances: toInstances(found.Nodes), Sorted: true, Datacenter: found.Datacenter, Failovers: found.Failovers,
		}}
	}
	if err != nil {
		return answer{}, 0, fmt.Errorf("query datacenter %s: %w", k.dc, err)
	}
	return a, index, nil
}

// remoteReadParams returns the query parameters for a read through the HTTP API.
func remoteReadParams(dc string, maxStale time.Duration) url.Values {
	if maxStale == 0 {
		return url.Values{"dc": {dc}, "leader": {""}} // overrides the remote discovery_max_stale
	}
	return url.Values{"dc": {dc}, "max_stale": {maxStale.String()}}
}
