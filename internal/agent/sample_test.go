package agent

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"praetor/catalog"
	"praetor/dns"
	"praetor/internal/acl"
	"praetor/internal/agent/lookup"
	"praetor/internal/agent/transport"
)

// A layer that does not implement dns.Sampler silently reads whole services.
var _ = []dns.Sampler{dnsWithToken{}, (*lookup.Source)(nil), gatedCluster{}, guardedCluster{}, localCluster{}, (*transport.Servers)(nil)}

func TestSampleHasEnoughVisibleInstances(t *testing.T) {
	var all []catalog.Instance
	for i := range 1000 {
		all = append(all, catalog.Instance{Node: &catalog.Node{Node: fmt.Sprint(i%10, "-", i)}, Service: &catalog.Service{Service: "web"}})
	}
	rules, err := acl.Parse("policy", `service "web" { policy = "read" } node_prefix "7-" { policy = "read" }`)
	if err != nil {
		t.Fatal(err)
	}
	caller, rng := &acl.Caller{Identity: acl.Identity{Rules: []*acl.Ruleset{rules}}}, rand.New(rand.NewPCG(1, 1))
	for limit, want := range map[int]int{8: 8, 200: 100} {
		s, err := sampleVisible(caller, limit, func(n int) (catalog.Sample, error) { return catalog.SampleOf(all, catalog.Filter{}, n, rng), nil })
		if visible := filterVisible(s.Instances, caller.MayReadInstance); err != nil || len(s.Instances) != want || len(visible) != want || s.Partial != (want == limit) {
			t.Errorf("limit %d: %d instances, %d visible, partial %v, error %v; want %d", limit, len(s.Instances), len(visible), s.Partial, err, want)
		}
	}
}
