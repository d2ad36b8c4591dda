package world

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"

	"praetor/catalog"
	"praetor/dns"
	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/sim/check"
	"praetor/sim/internal/workload"
)

// A dnsQuery is one DNS query to an agent. A dns.Handler blocks on its Source, but a
// simulation with one goroutine cannot block. So the first attempt fails with
// errNotFetched, the missing data is fetched, and the handler is called again with the
// same random numbers.
type dnsQuery struct {
	proc    *process
	seed    uint64
	service string
	fetched map[string]fetchResult
	missing string // the first item that the handler needed and did not have
	done    func(check.Answer)
}

// fetchResult is the result of fetching one item.
type fetchResult struct {
	value any
	err   error
}

// errNotFetched aborts an attempt that needs data that has not been fetched yet.
var errNotFetched = errors.New("not fetched yet")

// dnsTimeout limits one query, as in the real agent.
var dnsTimeout = dns.DefaultLimits().Time

// lookUp queries the host's agent for the instances of a service. Like a local
// application, it uses the loopback interface, which loses nothing. It calls done once,
// unless the agent stops first.
func (p *process) lookUp(service string, done func(check.Answer)) {
	q := &dnsQuery{proc: p, seed: p.host.rand.Uint64(), service: service, fetched: map[string]fetchResult{}}
	finished := false
	q.done = func(a check.Answer) {
		if !finished {
			finished = true
			done(a)
		}
	}
	p.after(dnsTimeout, func() { q.done(check.Answer{Err: dns.ErrServerFailure}) })
	q.attempt()
}

// attempt responds to the query if all the data that it needs has been fetched.
func (q *dnsQuery) attempt() {
	h, err := dns.NewHandler(dns.DefaultConfig(), q)
	if err != nil {
		panic(err) // the default configuration is valid
	}
	q.missing = ""
	instances, err := h.Locate(context.Background(), rand.New(rand.NewPCG(q.seed, 0)), q.service)
	if q.missing == "" {
		for i := range instances {
			instances[i].Node = q.proc.host.world.nodeOf(instances[i].Node)
		}
		if f := q.fetched["service "+q.service]; f.err != nil && err == nil {
			q.proc.host.world.Fail(check.RuleDNSCatalog, []string{q.proc.host.name},
				"%s: the catalog read failed (%v), but DNS reported no error", q.service, f.err)
		}
		slices.SortFunc(instances, check.ComparePlaces)
		q.done(check.Answer{Places: instances, Err: err})
	}
}

// getOrFetch returns the item with the given key if it has been fetched. Otherwise it
// starts to fetch it and returns errNotFetched.
func getOrFetch[T any](q *dnsQuery, key string, fetch func(done func(T, error))) (value T, err error) {
	if f, ok := q.fetched[key]; ok {
		value, _ = f.value.(T)
		return value, f.err
	}
	if q.missing == "" {
		q.missing = key
		q.proc.after(0, func() {
			fetch(func(v T, err error) {
				if q.proc.alive() {
					q.fetched[key] = fetchResult{v, err}
					q.attempt()
				}
			})
		})
	}
	return value, errNotFetched
}

var _ dns.Source = (*dnsQuery)(nil)

// Node implements dns.Source.
func (q *dnsQuery) Node(_ context.Context, _, name string) (*catalog.Node, error) {
	return getOrFetch(q, "node "+name, func(done func(*catalog.Node, error)) {
		q.proc.registry.servers.node(name, done)
	})
}

// Service implements dns.Source.
func (q *dnsQuery) Service(_ context.Context, _, name string) ([]catalog.Instance, error) {
	return getOrFetch(q, "service "+name, func(done func([]catalog.Instance, error)) {
		q.proc.registry.servers.instances(name, done)
	})
}

// ByAddress implements dns.Source. The simulator makes no reverse lookups.
func (q *dnsQuery) ByAddress(context.Context, string, netip.Addr) (dns.AddressOwners, error) {
	return dns.AddressOwners{}, nil
}

// Query implements dns.Source. The simulator does not run prepared queries over DNS.
func (q *dnsQuery) Query(context.Context, *rand.Rand, string, string, catalog.QuerySource) (*dns.QueryAnswer, error) {
	return nil, nil
}

// Datacenters implements dns.Source.
func (q *dnsQuery) Datacenters(context.Context) ([]string, error) { return []string{"dc1"}, nil }

// serviceNames returns the sorted names of all services that were ever registered.
func (w *world) serviceNames() []string {
	var names []string
	for _, h := range w.hosts {
		for _, a := range h.apps {
			names = append(names, a.def.Spec.Service)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// lookupResult is the trace event for a completed lookup.
type lookupResult struct {
	service string
	check.Answer
}

func (r lookupResult) String() string { return fmt.Sprintf("dns: %s: %v", r.service, r.Answer) }

func (r lookupResult) AddToHash(h workload.Hash) { h.MixString(r.String()) }

// resolve looks up a service and checks the result.
func (w *world) resolve(h *host, service string, done func(check.Answer)) {
	start := w.now
	done = w.recordLookup(h, service, done)
	h.proc.lookUp(service, func(a check.Answer) {
		w.counts.Lookups++
		w.logVerbose(h.name, lookupResult{service, a})
		w.check.Discovery.LookedUp(h, service, start, a)
		done(a)
	})
}

// executeQuery runs a prepared query on an agent, as the API does, and checks the
// result against the invariants. It calls done once, unless a client agent stops first.
func (w *world) executeQuery(h *host, name string, rng *rand.Rand, done func(check.Answer)) {
	if f, ok := h.proc.registry.servers.(*forwarder); ok {
		f.executeQuery(name, rng, done)
		return
	}
	start, p := w.now, h.proc
	finish := func(a check.Answer) {
		w.logVerbose(h.name, lookupResult{"query " + name, a})
		done(a)
	}
	p.read(state.Default, func(resp server.Response) {
		if resp.Err != nil {
			finish(check.Answer{Err: resp.Err})
			return
		}
		v := p.server.View()
		q, _, err := v.Catalog.Resolve(name, nil)
		if err != nil {
			w.check.Discovery.Bound(h, v)
			finish(check.Answer{Err: err})
			return
		}
		p.runQuery(v, q, rng, func(e catalog.Execution) {
			localResult := check.Answer{}
			if e.Datacenter == "" {
				localResult = toAnswer(e.Instances)
			}
			w.check.Discovery.Executed(h, v, q, start, localResult)
			w.check.Discovery.Bound(h, v)
			finish(toAnswer(e.Instances))
		})
	})
}

// toAnswer converts instances to the result that a client sees.
func toAnswer(instances []catalog.Instance) (a check.Answer) {
	for _, i := range instances {
		a.Places = append(a.Places, dns.Place{Node: i.Node.Node, Port: uint16(i.Service.Port)})
	}
	slices.SortFunc(a.Places, check.ComparePlaces)
	return a
}
