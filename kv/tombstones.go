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
	tombs    radix.Tree[uint64]
	prefixes []prefixTombstone // replaced, never changed in place
	floor    uint64
}

func newTombstones() tombstones { return tombstones{tombs: radix.New[uint64]()} }

// count returns the number of tombstones.
func (ts tombstones) count() int {
	n := ts.tombs.Len()
	for _, p := range ts.prefixes {
		n += p.keys.Len()
	}
	return n
}

// index returns the index at which key was deleted, or the floor if there is no
// tombstone.
func (ts tombstones) index(key string) uint64 {
	tomb, _ := ts.tombs.Get(key, nil)
	for _, p := range ts.prefixes {
		if _, ok := p.keys.Get(key, nil); ok {
			tomb = p.index
		}
	}
	return max(ts.floor, tomb)
}

// newest returns the highest of index, the floor, and all tombstones under
// prefix. It visits only tombstones that may be newer than index.
func (ts tombstones) newest(prefix string, index uint64) uint64 {
	index = max(index, ts.floor)
	for _, p := range ts.prefixes {
		for _, tomb := range p.expand(prefix) {
			index = max(index, tomb)
			break // all have the same
		}
	}
	return ts.tombs.Newest(prefix, index, tombstoneDate)
}

// tombstoneDate is the date of a tombstone.
func tombstoneDate(tomb uint64) uint64 { return tomb }

// since returns the tombstones under prefix that are newer than index, in key
// order. Some older ones may be among them.
func (ts tombstones) since(index uint64, prefix string) iter.Seq2[string, uint64] {
	all := ts.tombs.Since(index, prefix, nil)
	for _, p := range ts.prefixes {
		if p.index > index {
			all = merge(p.expand(prefix), all)
		}
	}
	return all
}

// tombstonesTxn builds the next version of tombstones.
type tombstonesTxn struct {
	tombs    radix.Txn[uint64]
	prefixes []*prefixTombstoneTxn
	floor    uint64
}

func (ts tombstones) txn() tombstonesTxn {
	return tombstonesTxn{tombs: ts.tombs.Txn(), prefixes: openPrefixTombstones(ts.prefixes), floor: ts.floor}
}

func (t *tombstonesTxn) commit() tombstones {
	return tombstones{tombs: t.tombs.Commit(), prefixes: commitPrefixTombstones(t.prefixes), floor: t.floor}
}

// remove removes the tombstone of a key that exists again.
func (t *tombstonesTxn) remove(key string) {
	t.tombs.Delete(key)
	for _, p := range t.prefixes {
		p.txn.Delete(key)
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
	t.prefixes = slices.DeleteFunc(t.prefixes, func(p *prefixTombstoneTxn) bool {
		if p.index <= upTo && p.txn.Len() > 0 {
			t.floor = max(t.floor, p.index)
		}
		return p.index <= upTo
	})
}
