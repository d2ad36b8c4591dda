package radix

import (
	"cmp"
	"iter"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"praetor/internal/dev/testdepth"
)

// oracle is an obviously correct ordered map: a Go map whose keys are sorted on every
// query.
type oracle map[string]int

func (o oracle) keys(keep func(string) bool) []string {
	var keys []string
	for k := range o {
		if keep(k) {
			keys = append(keys, k)
		}
	}
	slices.Sort(keys)
	return keys
}

func (o oracle) longestPrefix(s string) (string, bool) {
	for n := len(s); n >= 0; n-- {
		if _, ok := o[s[:n]]; ok {
			return s[:n], true
		}
	}
	return "", false
}

// A keyspace generates random keys that often collide or are prefixes of each other.
type keyspace struct {
	rng      *rand.Rand
	alphabet string
	maxLen   int // maximum key length in bytes
}

func (k keyspace) key() string {
	b := make([]byte, k.rng.IntN(k.maxLen+1))
	for i := range b {
		b[i] = k.alphabet[k.rng.IntN(len(k.alphabet))]
	}
	return string(b)
}

// applyRandomOp applies one random change to both the transaction and the oracle.
func applyRandomOp(t *testing.T, k keyspace, txn *Txn[int], o oracle) {
	key := k.key()
	switch n := k.rng.IntN(100); {
	case n < 60:
		v := k.rng.Int()
		old, existed := txn.Insert(key, v)
		if want, ok := o[key]; existed != ok || old != want {
			t.Fatalf("Insert(%q) = %d, %v, want %d, %v", key, old, existed, want, ok)
		}
		o[key] = v
	case n < 98:
		old, existed := txn.Delete(key)
		if want, ok := o[key]; existed != ok || old != want {
			t.Fatalf("Delete(%q) = %d, %v, want %d, %v", key, old, existed, want, ok)
		}
		delete(o, key)
	default:
		deleted := o.keys(func(s string) bool { return strings.HasPrefix(s, key) })
		removed := txn.DeletePrefix(key)
		removed.check(t)
		checkIter(t, "DeletePrefix", removed.All("", nil), deleted, o)
		for _, s := range deleted {
			delete(o, s)
		}
	}
	if v, ok := txn.Get(key); ok != has(o, key) || v != o[key] {
		t.Fatalf("in the transaction: Get(%q) = %d, %v, want %d", key, v, ok, o[key])
	}
}

func TestWithoutKeepsOtherEntries(t *testing.T) {
	k := keyspace{rng: rand.New(rand.NewPCG(5, 5)), alphabet: "abc", maxLen: 5}
	for range 3000 {
		o, txn := oracle{}, New[int]().Txn()
		for range k.rng.IntN(40) {
			key, v := k.key(), k.rng.IntN(4)
			txn.Insert(key, v)
			o[key] = v
		}
		tree := txn.Commit()
		threshold := k.rng.IntN(5)
		remaining := tree.Without(func(key string, v int) bool { return v < threshold && v == o[key] })
		remaining.check(t)
		checkIter(t, "Without", remaining.All("", nil), o.keys(func(key string) bool { return o[key] >= threshold }), o)
		tree.check(t)
		checkIter(t, "All", tree.All("", nil), o.keys(func(string) bool { return true }), o)
	}
}

func has(o oracle, key string) bool { _, ok := o[key]; return ok }

// checkAgainstOracle checks every kind of query on the tree against the oracle.
func checkAgainstOracle(t *testing.T, k keyspace, tree Tree[int], o oracle) {
	tree.check(t)
	if tree.Len() != len(o) {
		t.Fatalf("Len = %d, want %d", tree.Len(), len(o))
	}
	key, to := k.key(), k.key()
	if v, ok := tree.Get(key, nil); ok != has(o, key) || v != o[key] {
		t.Fatalf("Get(%q) = %d, %v, want %d", key, v, ok, o[key])
	}
	got, v, ok := tree.LongestPrefix(key)
	if want, wantOK := o.longestPrefix(key); got != want || ok != wantOK || ok && v != o[want] {
		t.Fatalf("LongestPrefix(%q) = %q, %v, want %q, %v", key, got, ok, want, wantOK)
	}
	prefixed := o.keys(func(s string) bool { return strings.HasPrefix(s, key) })
	ranged := o.keys(func(s string) bool { return s >= key && (to == "" || s < to) })
	checkIter(t, "All", tree.All(key, nil), prefixed, o)
	checkIter(t, "Range", tree.Range(key, to), ranged, o)
}

// checkIter checks that seq yields exactly the wanted keys. It runs seq twice, first to
// the end and then stopping after half of the keys.
func checkIter(t *testing.T, op string, seq iter.Seq2[string, int], want []string, o oracle) {
	t.Helper()
	for _, stop := range []int{len(want) + 1, max(1, len(want)/2)} {
		var got []string
		for k, v := range seq {
			if v != o[k] {
				t.Fatalf("%s: %q = %d, want %d", op, k, v, o[k])
			}
			got = append(got, k)
			if len(got) == stop {
				break
			}
		}
		if prefix := want[:min(stop, len(want))]; !slices.Equal(got, prefix) {
			t.Fatalf("%s = %q, want %q", op, got, prefix)
		}
	}
}

// longFactor returns the value of the environment variable RADIX_LONG, which multiplies
// the number of random operations. With RADIX_LONG=20 the tests run about twenty
// million. Each factor uses a different seed.
func longFactor(tb testing.TB) int {
	n, err := strconv.Atoi(cmp.Or(os.Getenv("RADIX_LONG"), "1"))
	if err != nil || n < 1 {
		tb.Fatalf("RADIX_LONG=%q is not a positive integer", os.Getenv("RADIX_LONG"))
	}
	return n
}

func TestTreeMatchesReferenceModel(t *testing.T) {
	for _, tc := range []struct {
		name     string
		alphabet string
		maxLen   int
		txns     int
		ops      int // per transaction
	}{
		{"deep and narrow", "ab", 7, 20_000, 25},
		{"wide", "abcdefghijklmnop\x00\xff", 3, 2_000, 150},
		{"one change per transaction", "abc", 5, 50_000, 1},
		{"large transactions", "ab/", 9, 100, 2_500},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			rng := rand.New(rand.NewPCG(uint64(longFactor(t)), uint64(tc.ops)))
			k := keyspace{rng: rng, alphabet: tc.alphabet, maxLen: tc.maxLen}
			tree, o := New[int](), oracle{}
			var kept Tree[int] // an old version, which must not change
			var keptOracle oracle
			for i := range tc.txns * longFactor(t) / testdepth.Pick(25, 4, 1) {
				if i%100 == 0 {
					if keptOracle != nil {
						checkAgainstOracle(t, k, kept, keptOracle)
						checkIter(t, "old version", kept.All("", nil), keptOracle.keys(func(string) bool { return true }), keptOracle)
					}
					kept, keptOracle = tree, maps.Clone(o)
				}
				txn := tree.Txn()
				for range tc.ops {
					applyRandomOp(t, k, &txn, o)
				}
				tree = txn.Commit()
				if i%10 == 0 {
					checkAgainstOracle(t, k, tree, o)
				}
			}
		})
	}
}

func TestAbortedTransactionHasNoEffect(t *testing.T) {
	k := keyspace{rng: rand.New(rand.NewPCG(2, 2)), alphabet: "ab", maxLen: 6}
	txn, o := New[int]().Txn(), oracle{}
	for range 200 {
		applyRandomOp(t, k, &txn, o)
	}
	tree := txn.Commit()
	for range 100 {
		aborted, scratch := tree.Txn(), maps.Clone(o)
		for range 50 {
			applyRandomOp(t, k, &aborted, scratch)
		}
		checkAgainstOracle(t, k, tree, o)
	}
}

func TestTransactionCopiesNodeAtMostOnce(t *testing.T) {
	txn := New[int]().Txn()
	for _, key := range []string{"a", "ab", "abc", "abcd", "b"} {
		txn.Insert(key, 0)
	}
	tree := txn.Commit()
	txn = tree.Txn()
	for i := range 100 {
		txn.Insert("abcd", i)
	}
	if got, path := len(txn.replacedNodes), 5; got != path { // the root and a, b, c, d
		t.Errorf("100 writes to one key copied %d nodes, want %d", got, path)
	}
}

func TestTransactionIsClosedByCommit(t *testing.T) {
	txn := New[int]().Txn()
	txn.Commit()
	for name, use := range map[string]func(){
		"Insert":       func() { txn.Insert("a", 1) },
		"Delete":       func() { txn.Delete("a") },
		"DeletePrefix": func() { txn.DeletePrefix("a") },
		"Commit":       func() { txn.Commit() },
		"early Notify": func() { fresh := New[int]().Txn(); fresh.Notify() },
	} {
		func() {
			defer func() {
				if recover() == nil {
					t.Errorf("%s did not panic", name)
				}
			}()
			use()
		}()
	}
}

func FuzzTree(f *testing.F) {
	f.Add([]byte("+abc\n+abd\n-abc\n*a\n"))
	f.Fuzz(func(t *testing.T, script []byte) {
		tree, o := New[int](), oracle{}
		for i, line := range strings.Split(string(script), "\n") {
			if line == "" {
				continue
			}
			key, txn := line[1:], tree.Txn()
			switch line[0] {
			case '+':
				txn.Insert(key, i)
				o[key] = i
			case '-':
				txn.Delete(key)
				delete(o, key)
			case '*':
				txn.DeletePrefix(key)
				maps.DeleteFunc(o, func(s string, _ int) bool { return strings.HasPrefix(s, key) })
			}
			tree = txn.Commit()
			tree.check(t)
		}
		checkIter(t, "All", tree.All("", nil), o.keys(func(string) bool { return true }), o)
	})
}
