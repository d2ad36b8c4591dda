package acl

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"praetor/internal/dev/cost"
)

func TestShadowWarningsMatchPairwiseComparison(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 500 {
		sets := make([]*Ruleset, 1+rng.IntN(4))
		for i := range sets {
			text := ""
			for range rng.IntN(4) {
				text += formatRule([]string{"key", "key_prefix"}[rng.IntN(2)], "abc"[:rng.IntN(4)],
					[]Access{Deny, Read, Write}[rng.IntN(3)])
			}
			sets[i], _ = Parse(fmt.Sprint("set ", i), text)
		}
		var want []string
		for i, s := range sets {
			for _, r := range s.rules {
				if o := decidingRule(slices.Concat(sets[:i], sets[i+1:]), r.Label); o != nil && o.Access > r.Access && r.precedes(o) {
					want = append(want, fmt.Sprintf("the rule %v hides %v", r, o))
				}
			}
		}
		if got := ShadowWarnings(sets); !slices.Equal(got, want) {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
}

func TestShadowWarningsCostIsLinear(t *testing.T) {
	var g Grants
	for i := range 3000 {
		g.ServiceIdentities = append(g.ServiceIdentities, ServiceIdentity{ServiceName: fmt.Sprint("s", i)})
	}
	if err := g.compile(); err != nil {
		t.Fatal(err)
	}
	cost.Check(t, "3,000 identities", func() int {
		return len(ShadowWarnings(New().RulesOf(&Token{Grants: g}, "dc1", nil)))
	})
}
