package radix

import (
	"math/rand/v2"
	"strconv"
	"testing"
)

func TestCountAndAtAgreeWithIteration(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	tree := New[int]()
	for step := range 300 {
		txn, key := tree.Txn(), strconv.FormatInt(rng.Int64N(81), 3)
		if rng.IntN(3) == 0 {
			txn.Delete(key)
		} else {
			txn.Insert(key, step)
		}
		tree = txn.Commit()
		for _, prefix := range []string{"", "1", "20", "121", "9"} {
			n := 0
			for wantKey, want := range tree.All(prefix, nil) {
				if key, got := tree.At(prefix, n); key != wantKey || got != want {
					t.Fatalf("At(%q, %d) = %q, %d, want %q, %d", prefix, n, key, got, wantKey, want)
				}
				n++
			}
			if got := tree.Count(prefix); got != n {
				t.Fatalf("Count(%q) = %d, want %d", prefix, got, n)
			}
		}
	}
}
