package lookup

import (
	"slices"
	"strings"
	"testing"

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

// These strings come from service registrations, so each must count toward the limit.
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
