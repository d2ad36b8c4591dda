package kv

import (
	"iter"
	"slices"

	"praetor/internal/lib/radix"
)

// tombstones records deletions. Each tombstone maps a key to the index at which it was
// deleted. The floor is the highest index of any reaped tombstone, and every remaining
// tombstone is newer than the floor. A prefixTombstone represents many tombstones at
// once. A key appears at most once across tombs and prefixes.
type tombstones struct {
	tombs    radix.Tree[uint64]
	prefixes []prefixTombstone // copy on write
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
			break // they all have the same index
		}
	}
	return ts.tombs.Newest(prefix, index, tombstoneTimestamp)
}

// tombstoneTimestamp returns a tombstone's timestamp in the radix tree, which is the
// index of the deletion.
func tombstoneTimestamp(tomb uint64) uint64 { return tomb }

// since returns the tombstones under prefix that are newer than index, in key order. It
// may also return some older ones.
func (ts tombstones) since(index uint64, prefix string) iter.Seq2[string, uint64] {
	all := ts.tombs.Since(index, prefix, nil)
	for _, p := range ts.prefixes {
		if p.index > index {
			all = mergeSorted(p.expand(prefix), all)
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
	var prefixes []*prefixTombstoneTxn
	for _, p := range ts.prefixes {
		prefixes = append(prefixes, &prefixTombstoneTxn{prefixTombstone: p, txn: p.keys.Txn()})
	}
	return tombstonesTxn{tombs: ts.tombs.Txn(), prefixes: prefixes, floor: ts.floor}
}

func (t *tombstonesTxn) commit() tombstones {
	var prefixes []prefixTombstone
	for _, p := range t.prefixes {
		if p.keys = p.txn.Commit(); p.keys.Len() > 0 {
			prefixes = append(prefixes, p.prefixTombstone)
		}
	}
	return tombstones{tombs: t.tombs.Commit(), prefixes: prefixes, floor: t.floor}
}

// remove removes the tombstone of a key that has been re-created.
func (t *tombstonesTxn) remove(key string) {
	t.tombs.Delete(key)
	for _, p := range t.prefixes {
		p.txn.Delete(key)
	}
}

// reap discards the tombstones up to index upTo and raises the floor to the newest of
// them, so that the index of a result never decreases.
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
