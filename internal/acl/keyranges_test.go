package acl

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

// A range that is too long would hide readable keys from a listing.
func TestMayReadKeysFromHoldsForWholeRange(t *testing.T) {
	keys := []string{""}
	for i := 0; len(keys[i]) < 4; i++ {
		keys = append(keys, keys[i]+"a", keys[i]+"b", keys[i]+"/")
	}
	rng := rand.New(rand.NewPCG(1, 1))
	for range 100 {
		c := &Caller{AllowByDefault: rng.IntN(2) == 0}
		for range 1 + rng.IntN(3) {
			text := ""
			for range rng.IntN(4) {
				text += fmt.Sprintf("%s %q { policy = %q }\n",
					[]string{"key", "key_prefix"}[rng.IntN(2)], keys[rng.IntN(40)], accessNames[rng.IntN(2)])
			}
			s, err := Parse("test", text)
			if err != nil {
				t.Fatal(err)
			}
			c.Rules = append(c.Rules, s)
		}
		for _, key := range keys {
			allowed, until := c.MayReadKeysFrom(key)
			if until != "" && until <= key {
				t.Fatalf("the range of %q ends at %q", key, until)
			}
			for _, other := range keys {
				if other >= key && (until == "" || other < until) && c.May(Key.Read(other)) != allowed {
					t.Fatalf("MayReadKeysFrom(%q) = %v, %q, but the decision for %q differs", key, allowed, until, other)
				}
			}
		}
	}
}
