package lookup

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"praetor/api"
	"praetor/catalog"
	"praetor/dns"
	"praetor/internal/access"
	"praetor/internal/acl"
	"praetor/internal/lib/slowlock"
)

// newCheckedCache returns a Cache in dc1 that must have released everything once the test
// has ended. It must be used in a synctest bubble.
func newCheckedCache(t *testing.T, cfg Config, opts CacheOptions) *Cache {
	opts.Datacenter = "dc1"
	c := NewCache(t.Context(), cfg, opts)
	t.Cleanup(func() {
		time.Sleep(time.Minute)
		c.limiter.mu.Lock()
		defer c.limiter.mu.Unlock()
		if c.limiter.total != 0 || len(c.limiter.pending)+len(c.refetches) > 0 {
			t.Errorf("%d lookups (%v) and %d refetches remain", c.limiter.total, c.limiter.pending, len(c.refetches))
		}
		for dc := range c.outages.Range {
			t.Errorf("the outage of %s is still tracked", dc)
		}
	})
	return c
}

var errNoServer = errors.New("no server")

// A backend is a Cache whose Finder is a function that the test replaces.
type backend struct {
	*Cache
	t *testing.T

	mu       sync.Mutex
	find     finderFunc
	requests int // that neither block nor probe
}

func withBackend(t *testing.T, cfg Config, test func(*backend)) {
	synctest.Test(t, func(t *testing.T) {
		b := &backend{t: t, find: serving(1)}
		next := finderFunc(func(ctx context.Context, r Request) (Answer, error) {
			b.mu.Lock()
			find := b.find
			if r.After == 0 && r.Name != catalog.ServersService {
				b.requests++
			}
			b.mu.Unlock()
			if r.After > 0 && !slowlock.Sleep(ctx, time.Minute) {
				return Answer{}, ctx.Err()
			}
			return find(ctx, r)
		})
		b.Cache = newCheckedCache(t, cfg, CacheOptions{Next: next, Log: slog.New(slog.DiscardHandler)})
		test(b)
	})
}

// version returns an answer for r that has the given number in all its nodes' names.
func version(r Request, n int) (a Answer) {
	node := &catalog.Node{Node: fmt.Sprint("v", n)}
	instances := []catalog.Instance{{Node: node, Service: new(catalog.Service)}}
	switch r.Kind {
	case Service:
		a.Instances = instances
	case Node:
		a.Node = node
	case Address:
		a.Owners.Nodes = []*catalog.Node{node}
	case Query:
		a.Query = &dns.QueryAnswer{Execution: catalog.Execution{Instances: instances}}
	case Datacenters:
		a.Datacenters = []string{node.Node}
	}
	if r.Watch {
		a.Index = uint64(n)
	}
	return a
}

func serving(n int) finderFunc {
	return func(_ context.Context, r Request) (Answer, error) { return version(r, n), nil }
}

func failing(err error) finderFunc {
	return func(context.Context, Request) (Answer, error) { return Answer{}, err }
}

func delayed(d time.Duration, find finderFunc) finderFunc {
	return func(ctx context.Context, r Request) (Answer, error) {
		if !slowlock.Sleep(ctx, d) {
			return Answer{}, ctx.Err()
		}
		return find(ctx, r)
	}
}

// only applies find to the requests that match, and serves version 2 to the others.
func only(matches func(Request) bool, find finderFunc) finderFunc {
	return func(ctx context.Context, r Request) (Answer, error) {
		if matches(r) {
			return find(ctx, r)
		}
		return version(r, 2), nil
	}
}

// set replaces the Finder, and returns the number of requests since the last call.
func (b *backend) set(find finderFunc) (requests int) {
	synctest.Wait()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.find, requests, b.requests = find, b.requests, 0
	return requests
}

func request(kind Kind, dc, name string) Request {
	return Request{Subject: Subject{Kind: kind, Datacenter: dc, Name: name}}
}

// want checks a lookup's version or "error", and how long it takes.
func (b *backend) want(r Request, want string, takes time.Duration) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.t.Context(), fetchTimeout)
	defer cancel()
	start := time.Now()
	a, err := b.Lookup(ctx, r)
	got := strings.Join(a.Datacenters, "")
	switch {
	case err != nil:
		got = "error"
	case a.Node != nil:
		got = a.Node.Node
	case len(a.Owners.Nodes) > 0:
		got = a.Owners.Nodes[0].Node
	case len(a.allInstances()) > 0:
		got = a.allInstances()[0].Node.Node
	}
	if got != want || time.Since(start) != takes {
		b.t.Errorf("kind %d, %s in %s: got %q after %v, want %q after %v",
			r.Kind, r.Name, r.Datacenter, got, time.Since(start), want, takes)
	}
}

var (
	allKinds    = []Kind{Service, Node, Address, Query, Datacenters}
	fallbackCfg = Config{MaxStale: time.Hour}
	useCacheCfg = Config{MaxStale: time.Hour, UseCache: true}
)

func TestEveryKindFallsBackUntilMaxStale(t *testing.T) {
	for _, kind := range allKinds {
		for _, dc := range []string{"dc1", "dc2"} {
			withBackend(t, Config{MaxStale: 10 * time.Second}, func(b *backend) {
				r := request(kind, dc, "x")
				b.want(r, "v1", 0)
				b.set(serving(2))
				b.want(r, "v2", 0)
				b.set(failing(errNoServer))
				b.want(r, "v2", 0)
				time.Sleep(10 * time.Second)
				b.want(r, "v2", 0)
				time.Sleep(time.Nanosecond)
				b.want(r, "error", 0)
				b.set(serving(3))
				b.want(r, "v3", 0)
				if b.stale.Load() != 2 || b.hits.Load() != 0 {
					b.t.Errorf("kind %d: %d stale answers and %d hits, want 2 and 0", kind, b.stale.Load(), b.hits.Load())
				}
			})
		}
	}
}

func TestUseCacheReusesEachKindForItsTime(t *testing.T) {
	const s = time.Second
	for maxAge, reuse := range map[time.Duration][5]time.Duration{0: {-1, -1, s, s, s}, 5 * s: {5 * s, 5 * s, s, 5 * s, s}} {
		for _, kind := range allKinds {
			withBackend(t, Config{MaxStale: time.Hour, UseCache: true, MaxAge: maxAge}, func(b *backend) {
				r := request(kind, "dc1", "x")
				b.want(r, "v1", 0)
				b.set(serving(2))
				if reuse[kind] < 0 { // until the second blocking query returns
					reuse[kind] = 2*time.Minute - 1
				}
				time.Sleep(reuse[kind])
				b.want(r, "v1", 0)
				time.Sleep(time.Nanosecond)
				if b.set(serving(2)) != 0 || b.hits.Load() != 1 {
					b.t.Errorf("kind %d: a hit was not counted, or has caused a request", kind)
				}
				b.want(r, "v2", 0)
			})
		}
	}
}

func TestServerCachesOnlyOtherDatacenters(t *testing.T) {
	withBackend(t, useCacheCfg, func(b *backend) {
		b.HasState = true
		b.want(request(Service, "dc1", "x"), "v1", 0)
		b.want(request(Service, "dc2", "x"), "v1", 0)
		b.set(failing(errNoServer))
		b.want(request(Service, "dc1", "x"), "error", 0)
		b.want(request(Service, "dc2", "x"), "v1", 0)
	})
}

func TestCachedAnswerRequiresItsPermissions(t *testing.T) {
	withBackend(t, useCacheCfg, func(b *backend) {
		permit := func(fingerprint string, current bool, err error) {
			b.Permissions = func(context.Context, access.Credential) (string, bool, error) { return fingerprint, current, err }
		}
		r := request(Service, "dc1", "x")
		permit("", true, nil)
		b.want(r, "v1", 0)
		b.set(serving(2))
		permit("", false, nil)
		b.want(r, "v2", 0)
		b.set(serving(3))
		permit("", true, errNoServer)
		b.want(r, "v3", 0) // is not stored
		b.set(failing(errNoServer))
		b.want(r, "error", 0)
		permit("fewer", true, nil)
		b.want(r, "error", 0)
		permit("", false, nil)
		b.want(r, "v2", 0)
	})
}

func TestRejectionRemovesOnlyAffectedAnswers(t *testing.T) {
	service, query, otherToken := request(Service, "dc2", "x"), request(Query, "dc2", "x"), request(Service, "dc2", "x")
	otherToken.Token.Secret = "other"
	all := []Request{service, query, request(Node, "dc2", "y"), request(Service, "dc3", "x"), otherToken}
	for _, err := range []error{acl.ErrNotFound, dns.ErrUnknownDatacenter} {
		for rejected, kept := range []string{"---kk", "k-kkk"} {
			withBackend(t, fallbackCfg, func(b *backend) {
				for _, r := range all {
					b.want(r, "v1", 0)
				}
				b.set(failing(err))
				if b.want(all[rejected], "error", 0); b.suspected("dc2") != nil {
					b.t.Errorf("%v raised the suspicion of an outage", err)
				}
				b.set(failing(errNoServer))
				for i, r := range all {
					b.want(r, map[byte]string{'k': "v1", '-': "error"}[kept[i]], 0)
				}
			})
		}
	}
	withBackend(t, useCacheCfg, func(b *backend) {
		b.want(service, "v1", 0)
		b.set(failing(acl.ErrNotFound))
		time.Sleep(2 * time.Minute)
		if b.set(failing(errNoServer)); b.answers.Usage().Entries != 0 {
			b.t.Error("an answer has survived the rejection of its watch")
		}
	})
}

func TestOutageAffectsOnlyWhatLiesBehindIt(t *testing.T) {
	for down, want := range map[string][3]string{"dc1": {"v1", "v1", "v1"}, "dc2": {"v2", "v1", "v2"}} {
		withBackend(t, fallbackCfg, func(b *backend) {
			wantAll := func(want ...string) {
				b.t.Helper()
				for i, version := range want {
					b.want(request(Service, fmt.Sprint("dc", i+1), "x"), version, 0)
				}
			}
			wantAll("v1", "v1", "v1")
			for range 2 { // the second outage is like the first
				b.set(only(func(r Request) bool { return r.Datacenter == down }, delayed(hang, nil)))
				b.want(request(Service, down, "x"), "v1", fallbackWait)
				time.Sleep(time.Second)
				wantAll(want[:]...)
				b.set(failing(acl.ErrNotFound)) // a rejection is a response too
				time.Sleep(fetchTimeout + probePause)
				if b.set(serving(1)); b.suspected(down) != nil {
					b.t.Errorf("the outage of %s has not ended", down)
				}
				wantAll("v1", "v1", "v1")
			}
		})
	}
}

func TestSlowNameIsNoOutage(t *testing.T) {
	withBackend(t, fallbackCfg, func(b *backend) {
		b.want(request(Service, "dc1", "x"), "v1", 0)
		b.set(only(func(r Request) bool { return r.Name == "slow" }, delayed(3*time.Second, serving(3))))
		b.want(request(Service, "dc1", "slow"), "v3", 3*time.Second)
		b.set(delayed(fallbackWait-1, serving(4)))
		b.suspect(request(Service, "dc1", "x"), errNoServer)
		b.want(request(Service, "dc1", "x"), "v4", fallbackWait-1)
		b.want(request(Service, "dc1", "x"), "v4", fallbackWait-1)
	})
}

func TestUnknownNameFailsEarlyOnlyInLocalOutage(t *testing.T) {
	withBackend(t, fallbackCfg, func(b *backend) {
		b.set(delayed(hang, nil))
		b.want(request(Service, "dc1", "y"), "error", fetchTimeout) // the agent may still be joining
		b.set(serving(1))
		b.want(request(Service, "dc1", "x"), "v1", 0)
		b.set(delayed(hang, nil))
		b.want(request(Service, "made-up", "y"), "error", fetchTimeout)
		b.want(request(Service, "dc1", "y"), "error", 2*fallbackWait+50*time.Millisecond)
		for range 2 {
			var clients sync.WaitGroup
			for i := range maxPendingPerKey {
				clients.Go(func() { b.want(request(Service, "dc1", fmt.Sprint(i)), "error", outageWait) })
			}
			synctest.Wait()
			b.want(request(Service, "dc1", "y"), "error", 0)
			clients.Wait()
		}
	})
}

func TestSlowLookupsAreRepeatedFewAtOnce(t *testing.T) {
	withBackend(t, fallbackCfg, func(b *backend) {
		const names = maxRefetches + 3
		lookUpAll := func(takes time.Duration) {
			var clients sync.WaitGroup
			for i := range names {
				clients.Go(func() { b.want(request(Service, "dc1", fmt.Sprint(i)), "v1", takes) })
			}
			clients.Wait()
		}
		lookUpAll(0)
		slow := only(func(r Request) bool { return r.Name != catalog.ServersService }, delayed(hang, nil))
		b.set(slow)
		for range 2 {
			lookUpAll(fallbackWait)
			if time.Sleep(fetchTimeout); b.set(slow) != names+maxRefetches {
				b.t.Errorf("want %d repeated requests", maxRefetches)
			}
		}
	})
}

func TestFailingWatchesAreRefetchedFewAtOnce(t *testing.T) {
	withBackend(t, useCacheCfg, func(b *backend) {
		for i := range maxRefetches + 1 {
			b.want(request(Service, "dc1", fmt.Sprint(i)), "v1", 0)
		}
		b.set(delayed(time.Millisecond, serving(2)))
		b.answers.ServersLostAt = time.Now
		var clients sync.WaitGroup
		for i := range maxRefetches {
			clients.Go(func() { b.want(request(Service, "dc1", fmt.Sprint(i)), "v2", time.Millisecond) })
		}
		synctest.Wait()
		b.want(request(Service, "dc1", fmt.Sprint(maxRefetches)), "v1", 0)
		clients.Wait()
		b.want(request(Service, "dc1", fmt.Sprint(maxRefetches)), "v2", time.Millisecond)
	})
}

func TestPendingLookupsAreLimitedPerQueryAndInTotal(t *testing.T) {
	withBackend(t, Config{}, func(b *backend) {
		b.set(delayed(time.Second, serving(1)))
		var clients sync.WaitGroup
		for i := range maxPendingTotal / maxPendingPerKey {
			r := request(Query, "dc1", fmt.Sprint(i))
			for range maxPendingPerKey {
				clients.Go(func() { b.want(r, "v1", time.Second) })
			}
			synctest.Wait()
			b.want(r, "error", 0)
		}
		b.want(request(Service, "dc2", "x"), "error", 0)
		b.want(request(Service, "dc1", "x"), "v1", time.Second)
		clients.Wait()
	})
}

func TestReloadDuringLookupStartsNoWatch(t *testing.T) {
	withBackend(t, useCacheCfg, func(b *backend) {
		b.set(delayed(time.Millisecond, serving(1)))
		time.AfterFunc(1, func() { b.Configure(fallbackCfg) })
		for watches := range 2 {
			b.want(request(Service, "dc1", "x"), "v1", time.Millisecond)
			var m api.Metrics
			if b.AddMetrics(&m); m.Gauges[2].Value != float64(watches) {
				b.t.Errorf("got %+v, want %d", m.Gauges[2], watches)
			}
			b.Configure(useCacheCfg)
			time.Sleep(unwatchedMaxAge)
		}
	})
}

// executing serves a prepared query as version n with the given changes.
func executing(n int, change func(*Answer, *catalog.Execution)) finderFunc {
	return func(_ context.Context, r Request) (Answer, error) {
		a := version(request(Query, "", ""), n)
		change(&a, &a.Query.Execution)
		return a, nil
	}
}

func TestSortedQueryIsReusedOnlyForItsClient(t *testing.T) {
	withBackend(t, useCacheCfg, func(b *backend) {
		sorted := func(a *Answer, e *catalog.Execution) { e.Sorted = true }
		first, second := request(Query, "dc1", "q"), request(Query, "dc1", "q")
		first.Client.Addr, second.Client.Addr = netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")
		b.set(executing(1, sorted))
		b.want(first, "v1", 0)
		b.set(executing(2, func(a *Answer, e *catalog.Execution) { e.Sorted, a.Age = true, time.Minute }))
		b.want(first, "v1", 0)
		b.want(second, "v2", 0) // although the cached answer is newer
		var clients sync.WaitGroup
		b.set(delayed(time.Millisecond, executing(3, sorted)))
		for range 5 {
			clients.Go(func() { b.want(second, "v3", time.Millisecond) }) // each has its own request
		}
		clients.Wait()
	})
}

func TestFailedOverQuerySurvivesSilentDatacenter(t *testing.T) {
	for foundIn, want := range map[string]string{"": "", "DC1": "", "DC2": "v1"} {
		for _, silent := range []int{0, 1} {
			withBackend(t, fallbackCfg, func(b *backend) {
				b.FilterLive = func([]catalog.Instance) []catalog.Instance { return nil } // knows only local nodes
				b.set(executing(1, func(_ *Answer, e *catalog.Execution) { e.Datacenter = foundIn }))
				b.want(request(Query, "dc1", "q"), "v1", 0)
				b.set(executing(2, func(_ *Answer, e *catalog.Execution) { e.Instances, e.Silent = nil, silent }))
				b.want(request(Query, "dc1", "q"), []string{"", want}[silent], 0)
			})
		}
	}
}

func TestNodeOfRemoteInstanceResolvesOnlyInItsDatacenter(t *testing.T) {
	withBackend(t, fallbackCfg, func(b *backend) {
		b.FilterLive = func([]catalog.Instance) []catalog.Instance { return nil }
		b.want(request(Service, "dc3", "old"), "v1", 0)
		time.Sleep(30 * time.Minute)
		b.want(request(Service, "dc3", "new"), "v1", 0)
		b.set(executing(2, func(_ *Answer, e *catalog.Execution) { e.Datacenter = "DC2" }))
		b.want(request(Query, "dc1", "q"), "v2", 0)
		b.set(failing(errNoServer))
		b.want(request(Query, "dc1", "q"), "v2", 0)
		time.Sleep(time.Hour)
		b.want(request(Service, "dc3", "new"), "v1", 0)
		b.want(request(Node, "dc3", "v1"), "v1", 0) // as old as the newest answer that has it
		b.want(request(Node, "dc2", "v2"), "v2", 0)
		b.want(request(Node, "dc1", "v2"), "error", 0)
		time.Sleep(time.Nanosecond)
		b.want(request(Node, "dc3", "v1"), "error", 0)
	})
}

func TestOnlyLargeLocalAnswersAreSampled(t *testing.T) {
	for _, test := range []struct {
		cfg       Config
		dc        string
		instances int
		age       time.Duration
		sampled   bool
	}{
		{fallbackCfg, "dc1", largeAnswer + 1, wholeMaxAge, true},
		{fallbackCfg, "dc1", largeAnswer + 1, wholeMaxAge + 1, false},
		{fallbackCfg, "dc1", largeAnswer, 0, false},
		{fallbackCfg, "dc2", largeAnswer + 1, 0, false},
		{useCacheCfg, "dc1", largeAnswer + 1, 2 * unwatchedMaxAge, false},
	} {
		withBackend(t, test.cfg, func(b *backend) {
			var last Request
			b.set(func(_ context.Context, r Request) (Answer, error) {
				last = r
				a := version(r, 1)
				if r.Limit > 0 {
					a = version(r, 2)
					a.Query.Execution.Partial, a.Age = true, time.Minute
					return a, nil
				}
				return a.withInstances(slices.Repeat(a.allInstances(), test.instances)), nil
			})
			r := request(Query, test.dc, "q")
			r.Limit, r.Client.Limit, r.Client.IPv6 = 8, 8, true
			b.want(r, "v1", 0)
			time.Sleep(test.age)
			b.want(r, "v1", 0) // a sample from a lagging server must not undo a change
			if (last.Limit > 0) != test.sampled || (last.Client.Limit > 0) != test.sampled || last.Client.IPv6 != test.sampled {
				b.t.Errorf("%+v: the last request was %+v", test, last)
			}
		})
	}
}
