package kv

import (
	"iter"
	"slices"
	"strings"

	"praetor/internal/lib/radix"
)

// A cut is one tombstone for a deleted subtree with very many keys. It keeps
// the subtree as it was cut out of the store, and the index of the deletion. A
// cut means the same as a tombstone for each of its keys, but it takes no time
// to make or to forget, however many keys it has. No answer shows which of the
// two a server keeps, so servers may differ.
type cut struct {
	index uint64
	keys  radix.Tree[*Entry]

	// Only the keys are still needed. Tidy drops their entries, in key order.
	next     string // the first key that still has its entry
	stripped bool   // no key has its entry any more
}

// minCut is how many keys a deletion must have to become a cut. The tombstones
// of fewer keys take only some milliseconds.
var minCut = 4096

// maxCuts bounds the number of cuts, because every lookup of a deletion visits
// all of them.
const maxCuts = 32

// tombs returns the tombstones that c stands for, of the keys that begin with
// prefix.
func (c cut) tombs(prefix string) iter.Seq2[string, uint64] {
	return func(yield func(string, uint64) bool) {
		for key := range c.keys.All(prefix, nil) {
			if !yield(key, c.index) {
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

// cutTxn is a cut in a transaction, in which deleted keys may be created again.
type cutTxn struct {
	cut
	txn radix.Txn[*Entry] // on its keys
}

func openCuts(cuts []cut) (open []*cutTxn) {
	for _, c := range cuts {
		open = append(open, &cutTxn{cut: c, txn: c.keys.Txn()})
	}
	return open
}

func commitCuts(open []*cutTxn) (cuts []cut) {
	for _, c := range open {
		if c.keys = c.txn.Commit(); c.keys.Len() > 0 {
			cuts = append(cuts, c.cut)
		}
	}
	return cuts
}

// addCut makes a cut for keys that were deleted at index. It returns false if
// they need single tombstones, because they are few or there are too many cuts.
func (t *tombstonesTxn) addCut(index uint64, keys radix.Tree[*Entry]) bool {
	if keys.Len() < minCut || len(t.cuts) >= maxCuts {
		return false
	}
	t.cuts = append(t.cuts, &cutTxn{cut: cut{index: index}, txn: keys.Txn()})
	return true
}

// A run collects consecutive tombstones of a snapshot that have the same index.
// If there are very many, one deletion has left them, and they become a cut
// again.
type run struct {
	index uint64
	keys  []string
}

// add adds a tombstone to the run. If its index is another one, the old run ends
// first.
func (r *run) add(t *tombstonesTxn, key string, index uint64) {
	if index != r.index {
		r.end(t)
	}
	r.index, r.keys = index, append(r.keys, key)
}

// end stores the run in t and starts an empty one.
func (r *run) end(t *tombstonesTxn) {
	if len(r.keys) >= minCut {
		txn := radix.New[*Entry]().Txn()
		for _, key := range r.keys {
			txn.Insert(key, nil)
		}
		if t.addCut(r.index, txn.Commit()) {
			t.cuts[len(t.cuts)-1].stripped = true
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
func (s *State) Untidy() bool { return s.untidy() >= 0 }

// untidy returns the first cut that has entries, or -1.
func (s *State) untidy() int {
	return slices.IndexFunc(s.deleted.cuts, func(c cut) bool { return !c.stripped })
}

// Tidy returns s, which must be untidy, without the next entries of deleted
// keys, at most that many. No answer changes, so nobody needs to be notified.
// Make the next State from the returned one, as after a Txn.
func (s *State) Tidy(most int) *State {
	next, i := *s, s.untidy()
	next.deleted.cuts = slices.Clone(s.deleted.cuts)
	next.deleted.cuts[i] = s.deleted.cuts[i].dropEntries(most)
	return &next
}

// dropEntries drops the next entries, at most that many.
func (c cut) dropEntries(most int) cut {
	txn := c.keys.Txn()
	for key := range c.keys.Range(c.next, "") {
		if most == 0 {
			c.next, c.keys = key, txn.Commit()
			return c
		}
		txn.Insert(key, nil)
		most--
	}
	c.keys, c.stripped = txn.Commit(), true
	return c
}
