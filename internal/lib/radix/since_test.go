package radix

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// After any sequence of changes that split and merge edges, Since returns, in order,
// every entry written after the timestamp, and no entry that is absent from the tree.
func TestSinceFindsAllNewerEntries(t *testing.T) {
	for _, maxLen := range []int{3, 7} {
		k := keyspace{rng: rand.New(rand.NewPCG(8, uint64(maxLen))), alphabet: "abc", maxLen: maxLen}
		tree, written := New[int](), map[string]uint64{}
		for timestamp := uint64(1); timestamp < 5000; {
			txn := tree.Txn()
			o := oracle{}
			for key, v := range tree.All("", nil) {
				o[key] = v
			}
			before := timestamp
			for range 1 + k.rng.IntN(5) {
				timestamp++
				applyRandomOp(t, k, &txn, o)
				txn.SetTimestamp(timestamp)
			}
			for key, v := range o {
				if old, ok := tree.Get(key, nil); !ok || old != v {
					written[key] = timestamp // the write happened at this timestamp or earlier
				}
			}
			tree = txn.Commit()
			tree.checkTimestamps(t)
			since, prefix := before-k.rng.Uint64N(min(before, 20)), k.key()
			var got []string
			for key, v := range tree.Since(since, prefix, nil) {
				if o[key] != v || !strings.HasPrefix(key, prefix) {
					t.Fatalf("Since(%d, %q) yields %q = %d, want %d", since, prefix, key, v, o[key])
				}
				got = append(got, key)
			}
			if !slices.IsSorted(got) {
				t.Fatalf("Since(%d, %q) is out of order: %q", since, prefix, got)
			}
			for _, key := range o.keys(func(s string) bool { return strings.HasPrefix(s, prefix) }) {
				if _, found := slices.BinarySearch(got, key); !found && written[key] > since {
					t.Fatalf("Since(%d, %q) is missing %q, written at %d", since, prefix, key, written[key])
				}
			}
		}
	}
}

// checkTimestamps fails the test if a node is older than one of its descendants.
func (t Tree[V]) checkTimestamps(tb testing.TB) {
	tb.Helper()
	var visit func(n *node[V])
	visit = func(n *node[V]) {
		for _, c := range n.children {
			if c.node.owner.timestamp > n.owner.timestamp {
				tb.Fatalf("node %q with timestamp %d is older than its child %q with timestamp %d",
					n.prefix, n.owner.timestamp, c.node.prefix, c.node.owner.timestamp)
			}
			visit(c.node)
		}
	}
	visit(t.root)
}

// After one write among a thousand entries, Since visits only the path to it.
func TestSinceSkipsUnchangedEntries(t *testing.T) {
	tree := New[*int]()
	txn := tree.Txn()
	for _, key := range randomKeys(1000) {
		txn.Insert(key, nil)
	}
	txn.Insert("app/", nil)
	txn.SetTimestamp(7)
	tree = txn.Commit()
	txn = tree.Txn()
	txn.Insert("app/new", nil)
	txn.SetTimestamp(8)
	txn.SetTimestamp(6) // the latest timestamp wins
	tree = txn.Commit()
	for since, want := range map[uint64]int{6: 1002, 7: 2, 8: 0} {
		got := 0
		for range tree.Since(since, "", nil) {
			got++
		}
		if got != want {
			t.Errorf("Since(%d) has %d entries, want %d", since, got, want)
		}
	}
}

// Since must treat entries from a transaction without a timestamp as possibly new.
func TestWritesWithoutTimestampAreAlwaysNew(t *testing.T) {
	txn := New[int]().Txn()
	txn.Insert("a", 1)
	for key := range txn.Commit().Since(noTimestamp-1, "", nil) {
		if key == "a" {
			return
		}
	}
	t.Error("Since skipped an entry written without a timestamp")
}
