package radix

import (
	"math/rand/v2"
	"strings"
	"testing"
)

// Newest is the highest of all values, even if a transaction writes several
// values and deletes others, which makes old branches look new.
func TestNewestIsTheHighestOfAll(t *testing.T) {
	for _, most := range []int{3, 7} {
		k := keyspace{rng: rand.New(rand.NewPCG(9, uint64(most))), alphabet: "abc", most: most}
		tree, date := New[uint64](), uint64(0)
		for range 3000 {
			txn := tree.Txn()
			for range 1 + k.rng.IntN(5) {
				date++
				if txn.Date(date); k.rng.IntN(3) > 0 {
					txn.Insert(k.key(), date)
				} else {
					txn.Delete(k.key())
				}
			}
			if tree = txn.Commit(); k.rng.IntN(100) == 0 {
				tree = copied(tree)
			}
			prefix, floor := k.key(), date-k.rng.Uint64N(date+1)
			want := floor
			for key, v := range tree.All("", nil) {
				if strings.HasPrefix(key, prefix) {
					want = max(want, v)
				}
			}
			if got := tree.Newest(prefix, floor, itself); got != want {
				t.Fatalf("Newest(%q, %d) = %d, want %d", prefix, floor, got, want)
			}
		}
	}
}

func itself(date uint64) uint64 { return date }

// copied returns the same tree as one that was read from a file.
func copied(tree Tree[uint64]) Tree[uint64] {
	txn := New[uint64]().Txn()
	for key, v := range tree.All("", nil) {
		txn.Insert(key, v)
		txn.Date(v)
	}
	again := txn.Commit()
	again.Redate(itself)
	return again
}

// However large the tree is, Newest visits hardly more than the path to the
// newest value.
func TestNewestVisitsFewNodes(t *testing.T) {
	tree, keys := New[uint64](), million(10_000)
	for i, key := range keys {
		txn := tree.Txn()
		txn.Insert(key, uint64(i+1))
		txn.Date(uint64(i + 1))
		tree = txn.Commit()
	}
	for name, tree := range map[string]Tree[uint64]{"written one by one": tree, "read as a whole": copied(tree)} {
		for prefix, key := range map[string]string{"": keys[len(keys)-1], "app/": keys[len(keys)-1], keys[0][:8]: ""} {
			looks := 0
			got := tree.Newest(prefix, 0, func(date uint64) uint64 { looks++; return date })
			if looks > 1 || key != "" && got != uint64(len(keys)) {
				t.Errorf("%s: under %q it is %d, after %d looks", name, prefix, got, looks)
			}
		}
	}
}
