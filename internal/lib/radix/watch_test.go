package radix

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

// commit applies changes to tree, notifies waiters, and returns the next version.
// "+key" inserts a key, "-key" deletes it, and "*prefix" deletes all keys with the
// prefix.
func commit(tree Tree[int], changes ...string) Tree[int] {
	txn := tree.Txn()
	for i, c := range changes {
		switch c[0] {
		case '+':
			txn.Insert(c[1:], i)
		case '-':
			txn.Delete(c[1:])
		case '*':
			txn.DeletePrefix(c[1:])
		}
	}
	next := txn.Commit()
	txn.Notify()
	return next
}

func TestWaiterFiresOnlyForWhatItRead(t *testing.T) {
	for _, tc := range []struct {
		name    string
		initial []string
		key     string // key to read, or a prefix if it ends in "*"
		changes []string
		want    bool
	}{
		{"key is written", []string{"+ab"}, "ab", []string{"+ab"}, true},
		{"key is deleted", []string{"+ab"}, "ab", []string{"-ab"}, true},
		{"key is deleted with a prefix", []string{"+ab", "+ac"}, "ab", []string{"*a"}, true},
		{"key is deleted and set again", []string{"+ab"}, "ab", []string{"-ab", "+ab"}, true},
		{"key below is written", []string{"+ab"}, "ab", []string{"+abc"}, false},
		{"key above is written", []string{"+ab"}, "ab", []string{"+a"}, false},
		{"edge of the key is split", []string{"+abc"}, "abc", []string{"+abd"}, false},
		{"edge of the key is merged", []string{"+abc", "+abd"}, "abc", []string{"-abd"}, false},
		{"absent key is created", []string{"+a"}, "ab", []string{"+ab"}, true},
		{"absent key is created in an empty tree", nil, "ab", []string{"+ab"}, true},
		{"absent key is created inside an edge", []string{"+abc"}, "ab", []string{"+ab"}, true},
		{"absent key is created at a fork", []string{"+aba", "+abb"}, "ab", []string{"+ab"}, true},
		{"neighbor of an absent key is created", []string{"+a"}, "ab", []string{"+ac"}, false},
		{"neighbor of an absent key is written", []string{"+a", "+ac"}, "ab", []string{"+ac"}, false},
		{"neighbor of an absent key is deleted", []string{"+a", "+ac"}, "ab", []string{"-ac"}, false},
		{"key below an absent one is created", nil, "ab", []string{"+abc"}, false},
		{"absent key is created and deleted", nil, "ab", []string{"+ab", "-ab"}, true},
		{"absent key is created, deleted and created again", nil, "ab", []string{"+ab", "-ab", "+ab"}, true},
		{"neighbor of an absent key is created and deleted", []string{"+ax"}, "ab", []string{"+ac", "-ac"}, false},
		{"key under the prefix is created and deleted", []string{"+abx", "+aby"}, "ab*", []string{"+abc", "-abc"}, true},
		{"key under an unmatched prefix is created and deleted", []string{"+x"}, "ab*", []string{"+abc", "*a"}, true},
		{"key beside the prefix is created and deleted", []string{"+abx", "+aby"}, "ab*", []string{"+ac", "-ac"}, false},
		{"key under the prefix is created", []string{"+abc"}, "ab*", []string{"+abd"}, true},
		{"key under the prefix is written", []string{"+abc"}, "ab*", []string{"+abc"}, true},
		{"key under the prefix is deleted", []string{"+abc", "+abd"}, "ab*", []string{"-abd"}, true},
		{"last key under the prefix is deleted", []string{"+abc", "+x"}, "ab*", []string{"-abc"}, true},
		{"prefix is deleted", []string{"+abc", "+x"}, "ab*", []string{"*a"}, true},
		{"edge of the prefix is split above", []string{"+abcd"}, "abc*", []string{"+ax"}, false},
		{"edge of the prefix is merged above", []string{"+abcd", "+ax"}, "abc*", []string{"-ax"}, false},
		{"edge of the prefix is split below", []string{"+abcd"}, "ab*", []string{"+abx"}, true},
		{"key beside the prefix is written", []string{"+abc", "+ad"}, "ab*", []string{"+ad"}, false},
		{"unmatched prefix gets a key", []string{"+x"}, "ab*", []string{"+abc"}, true},
		{"unmatched prefix gets a neighbor", []string{"+x"}, "ab*", []string{"+ac", "+a"}, false},
		{"all: a key is created", nil, "*", []string{"+a"}, true},
		{"all: nothing is deleted", []string{"+a"}, "*", []string{"-b"}, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			tree := commit(New[int](), tc.initial...)
			wakes := 0
			w := NewWaiter(func() { wakes++ })
			if prefix, ok := strings.CutSuffix(tc.key, "*"); ok {
				tree.All(prefix, w)
			} else {
				tree.Get(tc.key, w)
			}
			tree = commit(tree, tc.changes...)
			if w.Fired() != tc.want || (wakes == 1) != tc.want {
				t.Errorf("%v on %v: fired %v, %d wakes, want %v", tc.changes, tc.initial, w.Fired(), wakes, tc.want)
			}
			w.Stop()
			if n := tree.numRegistrations(); n != 0 {
				t.Errorf("%d registrations are left after Stop", n)
			}
		})
	}
}

func TestWaiterOnOutdatedVersionFiresImmediately(t *testing.T) {
	for _, key := range []string{"ab", "missing"} {
		old := commit(New[int](), "+ab", "+ac")
		commit(old, "+ab", "+missing")
		w := NewWaiter(nil)
		old.Get(key, w)
		if !w.Fired() {
			t.Errorf("waiter for %q on a replaced version has not fired", key)
		}
	}
}

func TestWaiterWakesOnceForManyChanges(t *testing.T) {
	tree := commit(New[int](), "+a", "+b")
	wakes := 0
	w := NewWaiter(func() { wakes++ })
	tree.Get("a", w)
	tree.Get("b", w)
	tree.All("", w)
	tree = commit(tree, "+a", "+b")
	tree.Get("a", w)
	commit(tree, "+a")
	if wakes != 1 {
		t.Errorf("%d wakes, want 1", wakes)
	}
}

func TestStoppedWaiterDoesNotFire(t *testing.T) {
	tree := commit(New[int](), "+a")
	w := NewWaiter(func() { t.Error("woken after Stop") })
	tree.Get("a", w)
	w.Stop()
	w.Stop()
	tree.Get("b", w)
	if n := tree.numRegistrations(); n != 0 {
		t.Errorf("%d registrations after Stop", n)
	}
	commit(tree, "+a", "+b")
}

func TestGapListMovesInOneStep(t *testing.T) {
	// A write below a node must not cost one step per waiter on an absent key at that
	// node. The entire list moves instead.
	tree := commit(New[int](), "+dir/a", "+dir/b")
	w := NewWaiter(nil)
	defer w.Stop()
	tree.Get("dir/lock", w)
	n, _ := tree.root.descend("dir/lock")
	before := n.watch.Load().gap.Load()
	next := commit(tree, "+dir/a")
	n, _ = next.root.descend("dir/lock")
	if after := n.watch.Load().gap.Load(); after != before {
		t.Error("gap list was rebuilt, want it moved")
	}
	if commit(next, "+dir/lock"); !w.Fired() {
		t.Error("the moved waiter has not fired")
	}
}

// query is a key or prefix that a waiter has read in the oracle tests.
type query struct {
	key    string
	prefix bool
}

func (q query) covers(key string) bool {
	return q.key == key || q.prefix && strings.HasPrefix(key, q.key)
}

// shouldFire reports whether a waiter on q must fire, given the keys that were written
// or deleted.
func (q query) shouldFire(touched map[string]bool) bool {
	for key := range touched {
		if q.covers(key) {
			return true
		}
	}
	return false
}

func TestWaitersFireExactlyForTheirKeys(t *testing.T) {
	for _, alphabet := range []string{"ab", "abcdefgh"} {
		rng := rand.New(rand.NewPCG(3, 3))
		k := keyspace{rng: rng, alphabet: alphabet, maxLen: 5}
		tree, o := New[int](), oracle{}
		waiters := map[*Waiter][]query{}
		fired := 0
		for range 10_000 * longFactor(t) {
			for len(waiters) < 40 {
				w := NewWaiter(nil)
				for range 1 + rng.IntN(2) {
					q := query{key: k.key(), prefix: rng.IntN(2) == 0}
					waiters[w] = append(waiters[w], q)
					register := tree.watchPrefix
					if !q.prefix {
						register = func(key string, w *Waiter) *node[int] { tree.Get(key, w); return nil }
					}
					register(q.key, w)
				}
			}
			touched := map[string]bool{}
			txn := tree.Txn()
			for range 1 + rng.IntN(3) {
				applyRandomChange(k, &txn, o, touched)
			}
			tree = txn.Commit()
			for !txn.NotifySome(rng.IntN(4)) {
			}
			for w, queries := range waiters {
				want := slices.ContainsFunc(queries, func(q query) bool { return q.shouldFire(touched) })
				if w.Fired() != want {
					t.Fatalf("waiter on %v: Fired() = %v after changes to %v", queries, w.Fired(), touched)
				}
				if w.Fired() || rng.IntN(200) == 0 {
					fired++
					w.Stop()
					delete(waiters, w)
				}
			}
		}
		if fired < 1000 {
			t.Errorf("only %d waiters fired, want at least 1000 for useful coverage", fired)
		}
		for w := range waiters {
			w.Stop()
		}
		if n := tree.numRegistrations(); n != 0 {
			t.Errorf("%d registrations are left after all waiters stopped", n)
		}
	}
}

// A NotifySome batch may run after other transactions have changed the tree and new
// waiters have registered. A waiter may not fire until then, but after the last batch,
// every waiter whose key changed must have fired.
func TestNoWakeupIsLostInDelayedBatch(t *testing.T) {
	k := keyspace{rng: rand.New(rand.NewPCG(9, 9)), alphabet: "abc", maxLen: 5}
	tree, o := New[int](), oracle{}
	waiters, unfinished := map[*Waiter]query{}, []*Txn[int]{}
	delayed, spurious := 0, 0
	for range 5000 * longFactor(t) {
		for range 20 {
			w, q := NewWaiter(nil), query{key: k.key(), prefix: k.rng.IntN(2) == 0}
			if waiters[w] = q; q.prefix {
				tree.All(q.key, w)
			} else {
				tree.Get(q.key, w)
			}
		}
		touched := map[string]bool{}
		for range 1 + k.rng.IntN(4) {
			txn := tree.Txn()
			for range 1 + k.rng.IntN(3) {
				applyRandomChange(k, &txn, o, touched)
			}
			tree = txn.Commit()
			if !txn.NotifySome(k.rng.IntN(3)) {
				unfinished = append(unfinished, &txn)
			}
		}
		for w, q := range waiters {
			if q.shouldFire(touched) && !w.Fired() {
				delayed++
			}
		}
		k.rng.Shuffle(len(unfinished), func(i, j int) { unfinished[i], unfinished[j] = unfinished[j], unfinished[i] })
		for _, txn := range unfinished {
			txn.Notify()
		}
		unfinished = unfinished[:0]
		for w, q := range waiters {
			if q.shouldFire(touched) && !w.Fired() {
				t.Fatalf("waiter on %v did not fire after changes to %v", q, touched)
			}
			if w.Fired() && !q.shouldFire(touched) {
				spurious++ // it was in a removed subtree, and its new node was also replaced
			}
			w.Stop()
		}
		clear(waiters)
		if n := tree.numRegistrations(); n != 0 {
			t.Fatalf("%d registrations are left after all waiters stopped", n)
		}
	}
	if delayed < 1000 || spurious > delayed {
		t.Errorf("%d delayed and %d spurious wakeups, want at least 1000 delayed and no more spurious than delayed", delayed, spurious)
	}
}

// applyRandomChange applies one random change to both txn and o, and records the
// affected keys in touched.
func applyRandomChange(k keyspace, txn *Txn[int], o oracle, touched map[string]bool) {
	key := k.key()
	switch n := k.rng.IntN(20); {
	case n < 11:
		txn.Insert(key, n)
		o[key] = n
		touched[key] = true
	case n < 19:
		if _, ok := txn.Delete(key); ok {
			touched[key] = true
		}
		delete(o, key)
	default:
		for deleted := range txn.All(key) {
			touched[deleted] = true
			delete(o, deleted)
		}
		txn.DeletePrefix(key)
	}
}

func TestNoWakeupIsLostBetweenReadAndWait(t *testing.T) {
	// Each reader watches a key until it sees the last value. A lost wakeup would block
	// a reader forever, which synctest reports as a deadlock.
	const readers, last = 64, 2000
	synctest.Test(t, func(t *testing.T) {
		var root atomic.Pointer[Tree[int]]
		tree := New[int]()
		root.Store(&tree)
		var done sync.WaitGroup
		for i := range readers {
			done.Go(func() { waitForValue(&root, fmt.Sprintf("%03b", i%8), i%3 == 0, last) })
		}
		for v := 1; v <= last; v++ {
			txn := root.Load().Txn()
			for i := range 8 {
				if v == last || (v+i)%3 == 0 {
					txn.Insert(fmt.Sprintf("%03b", i), v)
				} else if (v+i)%7 == 0 {
					txn.Delete(fmt.Sprintf("%03b", i))
				}
			}
			if v != last && v%5 == 0 {
				txn.DeletePrefix(fmt.Sprintf("%0*b", v%3, v%2))
			}
			next := txn.Commit()
			root.Store(&next)
			if !txn.NotifySome(v % 4) {
				done.Go(txn.Notify)
			}
		}
		done.Wait()
		if n := root.Load().numRegistrations(); n != 0 {
			t.Errorf("%d registrations are left", n)
		}
	})
}

// waitForValue reads key and waits for changes until its value is last.
func waitForValue(root *atomic.Pointer[Tree[int]], key string, byPrefix bool, last int) {
	for {
		changed := make(chan struct{})
		w := NewWaiter(func() { close(changed) })
		value, tree := 0, root.Load()
		if byPrefix {
			for _, v := range tree.All(key, w) {
				value = v
			}
		} else {
			value, _ = tree.Get(key, w)
		}
		if value == last {
			w.Stop()
			return
		}
		<-changed
		w.Stop()
	}
}
