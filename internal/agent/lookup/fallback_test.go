package lookup

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"praetor/catalog"
	"praetor/dns"
	"praetor/internal/access"
)

// site is a client agent whose servers can hang. Its service web runs on nodes A, B and C.
type site struct {
	*DNSSource
	down   atomic.Bool
	gone   string // the nodes that the agent knows to be gone
	denies bool   // the token cannot be checked without a server
}

func withSite(t *testing.T, test func(*testing.T, *site)) {
	synctest.Test(t, func(t *testing.T) {
		s := new(site)
		wait := func(ctx context.Context) error {
			if s.down.Load() {
				<-ctx.Done()
			}
			return ctx.Err()
		}
		s.DNSSource = source(newCheckedCache(t, Config{MaxStale: time.Hour}, CacheOptions{
			Log: slog.New(slog.DiscardHandler),
			Next: finderFunc(func(ctx context.Context, r Request) (a Answer, _ error) {
				for _, node := range []string{"A", "B", "C"} {
					a.Instances = append(a.Instances, catalog.Instance{Node: &catalog.Node{Node: node}, Service: new(catalog.Service)})
				}
				if r.Kind == Node {
					a = Answer{}
				} else if r.Kind == Query {
					a = Answer{Query: &dns.QueryAnswer{Execution: catalog.Execution{Instances: a.Instances}}}
				}
				return a, wait(ctx)
			}),
			Permissions: func(ctx context.Context, _ access.Credential) (string, bool, error) {
				if s.denies {
					return "", true, wait(ctx)
				}
				return "", true, nil
			},
			FilterLive: func(all []catalog.Instance) []catalog.Instance {
				return slices.DeleteFunc(all, func(i catalog.Instance) bool { return strings.Contains(s.gone, i.Node.Node) })
			},
		}), "")
		test(t, s)
	})
}

// nodes looks up web with the timeout of a DNS query, and returns its nodes or "error".
func (s *site) nodes(t *testing.T, kind Kind) (names string) {
	ctx, cancel := context.WithTimeout(t.Context(), fetchTimeout)
	defer cancel()
	a, err := s.Finder.Lookup(ctx, Request{Subject: s.subject(kind, "dc1", "web")})
	if err != nil {
		return "error"
	}
	for _, i := range a.allInstances() {
		names += i.Node.Node
	}
	return names
}

func TestFallbackOmitsInstancesKnownToBeGone(t *testing.T) {
	for _, kind := range []Kind{Service, Query} {
		withSite(t, func(t *testing.T, s *site) {
			for _, step := range []struct {
				down       bool
				gone, want string
			}{{false, "B", "ABC"}, {true, "B", "AC"}, {true, "ABC", "error"}, {true, "", "ABC"}} {
				s.down.Store(step.down)
				s.gone = step.gone
				if got := s.nodes(t, kind); got != step.want {
					t.Errorf("kind %d, %+v: got %s", kind, step, got)
				}
			}
		})
	}
}

func TestNodesOfCachedInstancesResolveDuringOutage(t *testing.T) {
	testNodesResolve(t, Service)
	testNodesResolve(t, Query)
}

func testNodesResolve(t *testing.T, kind Kind) {
	withSite(t, func(t *testing.T, s *site) {
		if n, err := s.Node(t.Context(), "dc1", "b"); n != nil || err != nil { // this answer will be outdated
			t.Fatalf("node b: %v, %v; want none", n, err)
		}
		time.Sleep(time.Second)
		s.nodes(t, kind)
		s.down.Store(true)
		wantNode := func(src *DNSSource, name string, found bool) {
			t.Helper()
			if n, err := src.Node(t.Context(), "dc1", name); found != (err == nil) ||
				found && (n == nil || !strings.EqualFold(n.Node, name)) {
				t.Errorf("node %s: %+v, %v; want found = %v", name, n, err, found)
			}
		}
		start := time.Now()
		if wantNode(s.DNSSource, "a", true); time.Since(start) != fallbackWait { // this lookup discovers the outage
			t.Errorf("the first lookup took %v, want %v", time.Since(start), fallbackWait)
		}
		wantNode(s.DNSSource, "b", true)
		wantNode(s.DNSSource, "d", false)
		wantNode(source(s.Finder, "another token"), "a", false)
		time.Sleep(time.Hour)
		wantNode(s.DNSSource, "a", false)
	})
}

func TestUncheckableTokenFailsQuicklyDuringOutage(t *testing.T) {
	withSite(t, func(t *testing.T, s *site) {
		s.denies = true
		s.nodes(t, Service)
		s.down.Store(true)
		s.nodes(t, Service)
		time.Sleep(time.Second)
		start := time.Now()
		if got := s.nodes(t, Service); got != "error" || time.Since(start) > 2*outageWait {
			t.Errorf("got %s after %v, want a prompt error", got, time.Since(start))
		}
	})
}
