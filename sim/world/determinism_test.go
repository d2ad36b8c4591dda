package world

import (
	"bytes"
	"fmt"
	"testing"

	"praetor/internal/dev/testdepth"
	"praetor/sim/random"
	"praetor/sim/scenario"
)

// A run depends only on the scenario and the seed.
func TestSameSeedSameTrace(t *testing.T) {
	seeds := testdepth.Pick[uint64](1, 3, 50)
	for seed := uint64(1); seed <= seeds; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			var hashes []string
			for range 2 {
				r, err := Play(random.Scenario(random.All, seed), Options{Seed: seed})
				if err != nil {
					t.Fatal(err)
				}
				if r.Failure != nil {
					t.Error(r.Failure)
				}
				hashes = append(hashes, r.Hash)
			}
			if hashes[0] != hashes[1] {
				t.Errorf("two runs of the same seed have hashes %s and %s", hashes[0], hashes[1])
			}
		})
	}
}

// Different seeds give different hashes, and printing the trace does not change the
// hash.
func TestHashDependsOnSeedButNotOnOutput(t *testing.T) {
	s, err := scenario.Load("first-run")
	if err != nil {
		t.Fatal(err)
	}
	hashOf := func(o Options) string {
		r, err := Play(s, o)
		if err != nil || r.Failure != nil {
			t.Fatal(err, r.Failure)
		}
		return r.Hash
	}
	base := hashOf(Options{Seed: 1})
	if v := hashOf(Options{Seed: 1, Out: &bytes.Buffer{}, Verbose: true}); v != base {
		t.Errorf("hash %s with a verbose trace, %s without", v, base)
	}
	if other := hashOf(Options{Seed: 2}); other == base {
		t.Errorf("seeds 1 and 2 have the same hash %s", base)
	}
}
