package radix

import (
	"math/rand/v2"
	"strings"
	"testing"
)

// Newest returns the maximum over all values, even when a transaction writes some
// values and deletes others. A deletion gives the nodes on its path a new timestamp
// although their values are old.
func TestNewestReturnsMaximum(t *testing.T) {
	for _, maxLen := range []int{3, 7} {
		k := keyspace{rng: rand.New(rand.NewPCG(9, uint64(maxLen))), alphabet: "abc", maxLen: maxLen}
		tree, timestamp := New[uint64](), uint64(0)
		for range 3000 {
			txn := tree.Txn()
			for range 1 + k.rng.IntN(5) {
				timestamp++
				if txn.SetTimestamp(timestamp); k.rng.IntN(3) > 0 {
					txn.Insert(k.key(), timestamp)
				} else {
					txn.Delete(k.key())
				}
			}
			if tree = txn.Commit(); k.rng.IntN(100) == 0 {
				tree = reload(tree)
			}
			prefix, floor := k.key(), timestamp-k.rng.Uint64N(timestamp+1)
			want := floor
			for key, v := range tree.All("", nil) {
				if strings.HasPrefix(key, prefix) {
					want = max(want, v)
				}
			}
			if got := tree.Newest(prefix, floor, identity); got != want {
				t.Fatalf("Newest(%q, %d) = %d, want %d", prefix, floor, got, want)
			}
		}
	}
}

func identity(timestamp uint64) uint64 { return timestamp }

// reload returns a copy of tree built the way a snapshot is loaded: in one transaction,
// followed by RebuildTimestamps.
func reload(tree Tree[uint64]) Tree[uint64] {
	txn := New[uint64]().Txn()
	for key, v := range tree.All("", nil) {
		txn.Insert(key, v)
		txn.SetTimestamp(v)
	}
	loaded := txn.Commit()
	loaded.RebuildTimestamps(identity)
	return loaded
}

// Regardless of the tree's size, Newest visits little more than the path to the newest
// value.
func TestNewestVisitsFewNodes(t *testing.T) {
	tree, keys := New[uint64](), randomKeys(10_000)
	for i, newestKey := range keys {
		txn := tree.Txn()
		txn.Insert(newestKey, uint64(i+1))
		txn.SetTimestamp(uint64(i + 1))
		tree = txn.Commit()
	}
	for name, tree := range map[string]Tree[uint64]{"written one by one": tree, "bulk-loaded": reload(tree)} {
		// Each prefix maps to the newest key under it, or to "" if the test does not
		// check the result.
		for prefix, newestKey := range map[string]string{"": keys[len(keys)-1], "app/": keys[len(keys)-1], keys[0][:8]: ""} {
			visited := 0
			got := tree.Newest(prefix, 0, func(timestamp uint64) uint64 { visited++; return timestamp })
			if visited > 1 || newestKey != "" && got != uint64(len(keys)) {
				t.Errorf("%s: Newest(%q) = %d after visiting %d values, want the latest timestamp after at most 1",
					name, prefix, got, visited)
			}
		}
	}
}
