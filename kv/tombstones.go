package kv

import (
	"iter"
	"slices"

	"praetor/internal/lib/radix"
)

// tombstones remember deletions: a tombstone has a key and the index of its
// deletion. The floor is the highest index of all tombstones that were ever
// forgotten. Every tombstone is newer than the floor. A cut stands for very
// many tombstones. No key is in two cuts, or in a cut and in tombs.
type tombstones struct {
	tombs radix.Tree[uint64]
	cuts  []cut // replaced, never changed in place
	floor uint64
}

func newTombstones() tombstones { return tombstones{tombs: radix.New[uint64]()} }

// count returns the number of tombstones.
func (g tombstones) count() int {
	n := g.tombs.Len()
	for _, c := range g.cuts {
		n += c.keys.Len()
	}
	return n
}

// index returns the index at which key was deleted, or the floor if there is no
// tombstone.
func (g tombstones) index(key string) uint64 {
	tomb, _ := g.tombs.Get(key, nil)
	for _, c := range g.cuts {
		if _, ok := c.keys.Get(key, nil); ok {
			tomb = c.index
		}
	}
	return max(g.floor, tomb)
}

// newest returns the highest of index, the floor, and all tombstones under
// prefix. It visits only tombstones that may be newer than index.
func (g tombstones) newest(prefix string, index uint64) uint64 {
	index = max(index, g.floor)
	for _, c := range g.cuts {
		for _, tomb := range c.tombs(prefix) {
			index = max(index, tomb)
			break // all have the same
		}
	}
	return g.tombs.Newest(prefix, index, asDate)
}

// asDate is the date of a tombstone.
func asDate(tomb uint64) uint64 { return tomb }

// since returns the tombstones under prefix that are newer than index, in key
// order. Some older ones may be among them.
func (g tombstones) since(index uint64, prefix string) iter.Seq2[string, uint64] {
	all := g.tombs.Since(index, prefix, nil)
	for _, c := range g.cuts {
		if c.index > index {
			all = merge(c.tombs(prefix), all)
		}
	}
	return all
}

// tombstonesTxn builds the next version of tombstones.
type tombstonesTxn struct {
	tombs radix.Txn[uint64]
	cuts  []*cutTxn
	floor uint64
}

func (g tombstones) txn() tombstonesTxn {
	return tombstonesTxn{tombs: g.tombs.Txn(), cuts: openCuts(g.cuts), floor: g.floor}
}

func (t *tombstonesTxn) commit() tombstones {
	return tombstones{tombs: t.tombs.Commit(), cuts: commitCuts(t.cuts), floor: t.floor}
}

// forget removes the tombstone of a key that exists again.
func (t *tombstonesTxn) forget(key string) {
	t.tombs.Delete(key)
	for _, c := range t.cuts {
		c.txn.Delete(key)
	}
}

// reap forgets the tombstones up to that index, and raises the floor to the
// newest of them. So the index of an answer never moves backwards.
func (t *tombstonesTxn) reap(upTo uint64) {
	t.tombs = t.tombs.Commit().Without(func(_ string, tomb uint64) bool {
		if tomb > upTo {
			return false
		}
		reapsTombstone.Hit()
		t.floor = max(t.floor, tomb)
		return true
	}).Txn()
	t.cuts = slices.DeleteFunc(t.cuts, func(c *cutTxn) bool {
		if c.index <= upTo && c.txn.Len() > 0 {
			t.floor = max(t.floor, c.index)
		}
		return c.index <= upTo
	})
}
