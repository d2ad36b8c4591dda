package catalog

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestUsageCountsNodesServicesAndInstances(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 3))
	txn := New().Txn()
	for index := uint64(1); index < 400; index++ {
		c := randomCommand(rng, index)
		if s := c.Registration.Service; s != nil {
			s.Kind = pick(rng, []string{"", "", "mesh-gateway"})
			s.Service = pick(rng, []string{"web", "Web", "consul", "db"})
		}
		txn.Apply(index, c)
		if index%20 != 0 {
			continue
		}
		s := txn.Commit()
		txn = s.Txn()
		nodes, _ := s.Nodes(nil)
		want := Usage{Nodes: len(nodes), Kinds: map[string]int{}}
		names := map[string]bool{}
		for _, n := range nodes {
			_, services, _ := s.NodeServices(n.Node, nil)
			for _, svc := range services {
				want.Instances++
				want.Kinds[svc.Kind]++
				names[strings.ToLower(svc.Service)] = true
				if svc.Service == "consul" {
					want.Servers++
				}
			}
		}
		want.Services = len(names)
		if d := cmp.Diff(want, s.Usage()); d != "" {
			t.Fatalf("index %d: Usage() mismatch (-want +got):\n%s", index, d)
		}
	}
}
