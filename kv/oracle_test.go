package kv

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"praetor/internal/dev/testdepth"
	"praetor/internal/lib/radix"
)

// referenceStore is a reference implementation of the store that uses maps and scans
// them for every query.
type referenceStore struct {
	entries map[string]Entry
	tombs   map[string]uint64
	floor   uint64
}

func (n *referenceStore) apply(index uint64, c Command) bool {
	old, exists := n.entries[c.Key]
	switch c.Op {
	case OpCAS:
		if exists && old.ModifyIndex != c.CAS || !exists && c.CAS != 0 {
			return false
		}
		fallthrough
	case OpSet:
		if exists && bytes.Equal(old.Value, c.Value) && old.Flags == c.Flags {
			return true
		}
		e := Entry{Key: c.Key, Value: c.Value, Flags: c.Flags, CreateIndex: index, ModifyIndex: index}
		if exists {
			e.CreateIndex = old.CreateIndex
		}
		n.entries[c.Key] = e
	case OpDeleteCAS:
		if exists && old.ModifyIndex != c.CAS {
			return false
		}
		fallthrough
	case OpDelete:
		if exists {
			delete(n.entries, c.Key)
			n.tombs[c.Key] = index
		}
	case OpDeleteTree:
		for key := range n.entries {
			if strings.HasPrefix(key, c.Key) {
				delete(n.entries, key)
				n.tombs[key] = index
			}
		}
	case OpReap:
		for key, tomb := range n.tombs {
			if _, exists := n.entries[key]; tomb <= c.CAS {
				delete(n.tombs, key)
				if !exists {
					n.floor = max(n.floor, tomb)
				}
			}
		}
	}
	return true
}

// list returns the entries whose keys satisfy keep, and the index of the result.
func (n *referenceStore) list(keep func(string) bool) (entries []Entry, index uint64) {
	index = n.floor
	for key, e := range n.entries {
		if keep(key) {
			entries = append(entries, e)
			index = max(index, e.ModifyIndex)
		}
	}
	for key, tomb := range n.tombs {
		if keep(key) {
			index = max(index, tomb)
		}
	}
	slices.SortFunc(entries, func(a, b Entry) int { return strings.Compare(a.Key, b.Key) })
	return entries, index
}

var keySegments = []string{"a", "b", "ab", "c"}

func randomKey(rng *rand.Rand) string {
	parts := make([]string, 1+rng.IntN(3))
	for i := range parts {
		parts[i] = keySegments[rng.IntN(len(keySegments))]
	}
	return strings.Join(parts, "/")
}

func randomCommand(rng *rand.Rand, index uint64, s *State) Command {
	c := Command{Key: randomKey(rng), Op: OpSet}
	switch n := rng.IntN(100); {
	case n < 50:
	case n < 60:
		c.Op = OpCAS
	case n < 80:
		c.Op = OpDelete
	case n < 90:
		c.Op = OpDeleteCAS
	case n < 97:
		c.Op = OpDeleteTree
		c.Key = c.Key[:rng.IntN(len(c.Key)+1)]
	default:
		return Command{Op: OpReap, CAS: index - min(index, rng.Uint64N(40))}
	}
	// Two times out of three, a check-and-set on an existing key uses the correct
	// index.
	if e, _ := s.Get(c.Key, nil); e != nil && rng.IntN(3) > 0 {
		c.CAS = e.ModifyIndex
	}
	if c.Op <= OpCAS {
		c.Value = []byte(fmt.Sprint(rng.IntN(3)))
		c.Flags = rng.Uint64N(2)
	}
	return c
}

// A keyQuery is a read of a key or prefix, with its last result and a waiter for the
// next change.
type keyQuery struct {
	key      string
	isPrefix bool
	result   []Entry
	index    uint64
	w        *radix.Waiter
}

func (q *keyQuery) run(s *State, w *radix.Waiter) (result []Entry, index uint64) {
	if q.isPrefix {
		entries, index := s.List(q.key, w)
		for _, e := range entries {
			result = append(result, *e)
		}
		return result, index
	}
	e, index := s.Get(q.key, w)
	if e != nil {
		result = append(result, *e)
	}
	return result, index
}

// check reruns the query. The result must match the reference implementation, its index
// must not have decreased, and the waiter must have fired if and only if the result
// changed. reaped means that the last command was a reap, which may raise the index of
// an unchanged result.
func (q *keyQuery) check(t *testing.T, s *State, n *referenceStore, reaped bool) {
	t.Helper()
	result, index := q.run(s, nil)
	want, wantIndex := n.list(func(k string) bool { return k == q.key || q.isPrefix && strings.HasPrefix(k, q.key) })
	if !q.isPrefix && len(want) == 1 {
		wantIndex = want[0].ModifyIndex
	}
	if !slices.EqualFunc(want, result, equalEntries) || index != wantIndex {
		t.Fatalf("query %q: index %d, want %d; -want +got:\n%s", q.key, index, wantIndex, cmp.Diff(want, result))
	}
	if got := s.PrefixIndex(q.key, nil); q.isPrefix && got != wantIndex {
		t.Fatalf("PrefixIndex(%q) = %d, want %d", q.key, got, wantIndex)
	}
	changed := !slices.EqualFunc(q.result, result, equalEntries)
	if index < q.index || changed && index == q.index || !changed && !reaped && index != q.index {
		t.Fatalf("query %q: index %d after %d, result changed: %v", q.key, index, q.index, changed)
	}
	if q.w.Fired() != changed {
		t.Fatalf("query %q: fired %v, result changed: %v", q.key, q.w.Fired(), changed)
	}
	q.result, q.index = result, index
}

func equalEntries(a, b Entry) bool {
	return a.Key == b.Key && bytes.Equal(a.Value, b.Value) && a.Flags == b.Flags &&
		a.CreateIndex == b.CreateIndex && a.ModifyIndex == b.ModifyIndex
}

func TestStateMatchesReferenceImplementation(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	s, n := New(), &referenceStore{entries: map[string]Entry{}, tombs: map[string]uint64{}}
	var queries []*keyQuery
	for range 30 {
		q := &keyQuery{key: randomKey(rng), isPrefix: rng.IntN(2) == 0, w: radix.NewWaiter(nil)}
		q.run(s, q.w)
		queries = append(queries, q)
	}
	for index := uint64(1); index <= testdepth.Pick[uint64](500, 3000, 10_000); index++ {
		c := randomCommand(rng, index, s)
		txn := s.Txn()
		ok, err := txn.Apply(index, c)
		if want := n.apply(index, c); ok != want || err != nil {
			t.Fatalf("Apply(%d, %+v) = %v, %v, want %v", index, c, ok, err, want)
		}
		s = txn.Commit()
		txn.Notify()
		for _, q := range queries {
			q.check(t, s, n, c.Op == OpReap)
			if q.w.Fired() || rng.IntN(100) == 0 {
				q.w.Stop()
				q.w = radix.NewWaiter(nil)
				q.run(s, q.w)
			}
		}
		s.checkInvariants(t)
	}
}

func TestReplicasWithSameLogHaveSameHash(t *testing.T) {
	rng := rand.New(rand.NewPCG(2, 2))
	unbatched, batched := New(), New()
	txn := batched.Txn()
	for index := uint64(1); index <= 3000; index++ {
		c := randomCommand(rng, index, unbatched)
		single := unbatched.Txn()
		single.Apply(index, c)
		unbatched = single.Commit()
		txn.Apply(index, c)
		if index%50 == 0 { // commit the batch and restart from a snapshot
			batched = reload(t, txn.Commit())
			if unbatched.Hash() != batched.Hash() {
				t.Fatalf("hashes differ at index %d", index)
			}
			txn = batched.Txn()
		}
	}
	txn.Apply(3001, Command{Op: OpSet, Key: "one more"})
	if batched = txn.Commit(); unbatched.Hash() == batched.Hash() {
		t.Error("different states have the same hash")
	}
}

// reload saves s and returns the State loaded from that snapshot.
func reload(t *testing.T, s *State) *State {
	t.Helper()
	var b bytes.Buffer
	if err := s.Save(&b); err != nil {
		t.Fatal(err)
	}
	b.WriteString("next")
	loaded, err := Load(&b)
	if err != nil {
		t.Fatal(err)
	}
	if b.String() != "next" {
		t.Fatal("Load read beyond its snapshot")
	}
	return loaded
}
