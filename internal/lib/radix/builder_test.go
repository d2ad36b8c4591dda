package radix

import (
	"math/rand/v2"
	"testing"
)

func TestBuilderMatchesInserts(t *testing.T) {
	k := keyspace{rng: rand.New(rand.NewPCG(6, 6)), maxLen: 5}
	for i := range 1000 {
		k.alphabet = []string{"ab", "abcdefghijklmnopqrst\x00\xff"}[i%2]
		o, txn := oracle{}, New[int]().Txn()
		for v := range k.rng.IntN(80) {
			key := k.key()
			txn.Insert(key, v)
			o[key] = v
		}
		inserted := txn.Commit()
		var b Builder[int]
		for key, v := range inserted.All("", nil) {
			b.Add(key, v)
		}
		built := b.Build(7)
		checkAgainstOracle(t, k, built, o)
		if got, want := built.draw(built), inserted.draw(inserted); got != want {
			t.Fatalf("built tree:\n%swant:\n%s", got, want)
		}
		checkIter(t, "Since(6)", built.Since(6, "", nil), o.keys(func(string) bool { return true }), o)
		checkIter(t, "Since(7)", built.Since(7, "", nil), nil, o)
	}
}

func TestBuilderRejectsUnsortedKeys(t *testing.T) {
	for _, key := range []string{"a", "b"} {
		func() {
			defer func() {
				if recover() == nil {
					t.Errorf("Add(%q) after Add(\"b\") did not panic", key)
				}
			}()
			var b Builder[int]
			b.Add("b", 1)
			b.Add(key, 2)
		}()
	}
}
