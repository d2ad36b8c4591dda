package kv

import (
	"iter"
	"slices"
	"strings"

	"praetor/internal/lib/radix"
)

// A prefixTombstone is one tombstone for a deleted subtree with very many keys. It keeps
// the subtree as it was cut out of the store, and the index of the deletion. A
// cut means the same as a tombstone for each of its keys, but it takes no time
// to make or to forget, however many keys it has. No answer shows which of the
// two a server keeps, so servers may differ.
type prefixTombstone struct {
	index uint64
	keys  radix.Tree[*Entry]

	// Only the keys are still needed. Tidy drops their entries, in key order.
	next     string // the first key that still has its entry
	stripped bool   // no key has its entry any more
}

// minPrefixTombstoneKeys is how many keys a deletion must have to become a cut. The tombstones
// of fewer keys take only some milliseconds.
var minPrefixTombstoneKeys = 4096

// maxPrefixTombstones bounds the number of cuts, because every lookup of a deletion visits
// all of them.
const maxPrefixTombstones = 32

// expand returns the tombstones that c stands for, of the keys that begin with
// prefix.
func (p prefixTombstone) expand(prefix string) iter.Seq2[string, uint64] {
	return func(yield func(string, uint64) bool) {
		for key := range p.keys.All(prefix, nil) {
			if !yield(key, p.index) {
				return
			}
		}
	}
}

// merge merges two sequences that are in key order into one.
func merge(a, b iter.Seq2[string, uint64]) iter.Seq2[string, uint64] {
	return func(yield func(string, uint64) bool) {
		next, stop := iter.Pull2(b)
		defer stop()
		key, tomb, more := next()
		for k, v := range a {
			for ; more && key < k; key, tomb, more = next() {
				if !yield(key, tomb) {
					return
				}
			}
			if !yield(k, v) {
				return
			}
		}
		for ; more && yield(key, tomb); key, tomb, more = next() {
		}
	}
}

// prefixTombstoneTxn is a cut in a transaction, in which deleted keys may be created again.
type prefixTombstoneTxn struct {
	prefixTombstone
	txn radix.Txn[*Entry] // on its keys
}

func openPrefixTombstones(prefixes []prefixTombstone) (txns []*prefixTombstoneTxn) {
	for _, p := range prefixes {
		txns = append(txns, &prefixTombstoneTxn{prefixTombstone: p, txn: p.keys.Txn()})
	}
	return txns
}

func commitPrefixTombstones(txns []*prefixTombstoneTxn) (prefixes []prefixTombstone) {
	for _, p := range txns {
		if p.keys = p.txn.Commit(); p.keys.Len() > 0 {
			prefixes = append(prefixes, p.prefixTombstone)
		}
	}
	return prefixes
}

// addPrefixTombstone makes a cut for keys that were deleted at index. It returns false if
// they need single tombstones, because they are few or there are too many cuts.
func (t *tombstonesTxn) addPrefixTombstone(index uint64, keys radix.Tree[*Entry]) bool {
	if keys.Len() < minPrefixTombstoneKeys || len(t.prefixes) >= maxPrefixTombstones {
		return false
	}
	t.prefixes = append(t.prefixes, &prefixTombstoneTxn{prefixTombstone: prefixTombstone{index: index}, txn: keys.Txn()})
	return true
}

// A tombstoneRun collects consecutive tombstones of a snapshot that have the same index.
// If there are very many, one deletion has left them, and they become a cut
// again.
type tombstoneRun struct {
	index uint64
	keys  []string
}

// add adds a tombstone to the run. If its index is another one, the old run ends
// first.
func (r *tombstoneRun) add(t *tombstonesTxn, key string, index uint64) {
	if index != r.index {
		r.flush(t)
	}
	r.index, r.keys = index, append(r.keys, key)
}

// flush stores the run in t and starts an empty one.
func (r *tombstoneRun) flush(t *tombstonesTxn) {
	if len(r.keys) >= minPrefixTombstoneKeys {
		txn := radix.New[*Entry]().Txn()
		for _, key := range r.keys {
			txn.Insert(key, nil)
		}
		if t.addPrefixTombstone(r.index, txn.Commit()) {
			t.prefixes[len(t.prefixes)-1].stripped = true
			r.keys = nil
		}
	}
	for _, key := range r.keys {
		t.tombs.Insert(key, r.index)
	}
	r.keys = r.keys[:0]
}

// releaseUnder notes that no session holds a lock under prefix any more. It
// takes time in proportion to the sessions that hold locks, not to the locks.
func (t *Txn) releaseUnder(prefix string) {
	held := &t.sessions().held
	for next := ""; ; {
		id := ""
		for row := range held.Tree().Range(next, "") {
			id, _, _ = strings.Cut(row, radix.Separator)
			break
		}
		if id == "" {
			return
		}
		held.DeletePrefix(radix.Under(id) + prefix)
		next = id + "\x01" // after all rows of this session
	}
}

// Untidy reports whether s still has entries of deleted keys in memory.
func (s *State) Untidy() bool { return s.firstUnstripped() >= 0 }

// firstUnstripped returns the first cut that has entries, or -1.
func (s *State) firstUnstripped() int {
	return slices.IndexFunc(s.deleted.prefixes, func(p prefixTombstone) bool { return !p.stripped })
}

// Tidy returns s, which must be untidy, without the next entries of deleted
// keys, at most that many. No answer changes, so nobody needs to be notified.
// Make the next State from the returned one, as after a Txn.
func (s *State) Tidy(limit int) *State {
	next, i := *s, s.firstUnstripped()
	next.deleted.prefixes = slices.Clone(s.deleted.prefixes)
	next.deleted.prefixes[i] = s.deleted.prefixes[i].dropEntries(limit)
	return &next
}

// dropEntries drops the next entries, at most that many.
func (p prefixTombstone) dropEntries(limit int) prefixTombstone {
	txn := p.keys.Txn()
	for key := range p.keys.Range(p.next, "") {
		if limit == 0 {
			p.next, p.keys = key, txn.Commit()
			return p
		}
		txn.Insert(key, nil)
		limit--
	}
	p.keys, p.stripped = txn.Commit(), true
	return p
}
