package lookup

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"praetor/catalog"
	"praetor/internal/access"
	"praetor/internal/acl"
)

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
		got, partial := sampleVisible(caller, limit, func(n int) catalog.Sample { return catalog.SampleOf(all, catalog.Filter{}, n, rng) })
		visible := access.Visible(caller, got, (*acl.Caller).MayReadInstance)
		if len(got) != want || len(visible) != want || partial != (want == limit) {
			t.Errorf("limit %d: %d instances, %d visible, partial %v; want %d", limit, len(got), len(visible), partial, want)
		}
	}
}
