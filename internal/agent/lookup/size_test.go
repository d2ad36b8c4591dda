package lookup

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"praetor/catalog"
	"praetor/dns"
)

func TestEachKindIsCachedInItsGroup(t *testing.T) {
	for kind, want := range []int{groupServices, groupNodes, groupNodes, groupQueries, groupServices} {
		r := request(Kind(kind), "dc1", "x")
		full, empty := version(r, 1).result(r.Subject), Answer{}.result(r.Subject)
		if full.Group != want || empty.Group != groupEmpty || full.Size <= empty.Size {
			t.Errorf("kind %d: got %+v and %+v, want group %d and the empty group", kind, full, empty, want)
		}
	}
}

// Whoever registers a service controls these strings, so each must count toward the limit.
func TestSizeCountsEveryString(t *testing.T) {
	s := strings.Repeat("x", 1<<16)
	list, pairs := []string{s, s}, map[string]string{"a": s, s: "b"}
	node := &catalog.Node{Node: s, Address: s, TaggedAddresses: pairs, Meta: pairs}
	check := &catalog.Check{Node: s, CheckID: s, Name: s, Notes: s, Output: s, Definition: s,
		ServiceID: s, ServiceName: s, ServiceTags: list}
	service := &catalog.Service{ID: s, Service: s, Address: s, Tags: list, Meta: pairs,
		TaggedAddresses: map[string]catalog.ServiceAddress{"a": {Address: s}, s: {}}}
	instances := slices.Repeat([]catalog.Instance{{Node: node, Service: service, Checks: []*catalog.Check{check, check}}}, 2)
	const perNode, perInstance = 6, 6 + 9 + 2*10
	for i, test := range []struct {
		a       Answer
		strings int
	}{
		{Answer{Node: node}, perNode},
		{Answer{Datacenters: list}, 2},
		{Answer{Owners: dns.AddressOwners{Nodes: []*catalog.Node{node, node}, Services: list}}, 2*perNode + 2},
		{Answer{Instances: instances}, 2 * perInstance},
		{Answer{Query: &dns.QueryAnswer{Execution: catalog.Execution{Instances: instances}}}, 2 * perInstance},
	} {
		if got := test.a.result(Subject{Name: s}).Size / len(s); got != test.strings+1 {
			t.Errorf("answer %d: %d strings are counted, want %d", i, got, test.strings+1)
		}
	}
	if a := (Answer{Instances: instances}); a.indexed().size() <= a.size() {
		t.Error("the subsets are not counted")
	}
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
