package kv

import (
	"iter"
	"slices"
	"strings"

	"praetor/internal/lib/radix"
)

// A prefixTombstone is a single tombstone for a large deleted subtree. It holds the
// subtree that was detached from the store and the index of the deletion. It is
// equivalent to one tombstone per key, but takes constant time to create and to reap.
// Reads cannot tell the two representations apart, so servers need not use the same
// one.
type prefixTombstone struct {
	index uint64
	keys  radix.Tree[record]

	// A tombstone needs only the key, so Compact frees the entries, in key order.
	nextToFree   string // the first key that still has its entry
	entriesFreed bool   // Compact has freed all entries
}

// minPrefixTombstoneKeys is the smallest deletion that becomes a prefixTombstone. Below
// this size, individual tombstones take only a few milliseconds to create.
var minPrefixTombstoneKeys = 4096

// maxPrefixTombstones limits the number of prefix tombstones, because every tombstone
// lookup visits all of them.
const maxPrefixTombstones = 32

// expand returns the per-key tombstones that p represents, for the keys that begin with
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

// mergeSorted merges two sequences that are sorted by key.
func mergeSorted(a, b iter.Seq2[string, uint64]) iter.Seq2[string, uint64] {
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

// prefixTombstoneTxn is a prefixTombstone within a transaction, which may re-create
// some of the deleted keys.
type prefixTombstoneTxn struct {
	prefixTombstone
	txn radix.Txn[record] // the transaction on prefixTombstone.keys
}

// addPrefixTombstone adds a prefixTombstone for keys that were deleted at index. It
// returns false if the caller must create individual tombstones instead, because there
// are too few keys or too many prefix tombstones.
func (t *tombstonesTxn) addPrefixTombstone(index uint64, keys radix.Tree[record]) bool {
	if keys.Len() < minPrefixTombstoneKeys || len(t.prefixes) >= maxPrefixTombstones {
		return false
	}
	t.prefixes = append(t.prefixes, &prefixTombstoneTxn{
		prefixTombstone: prefixTombstone{index: index}, txn: keys.Txn(),
	})
	return true
}

// A tombstoneRun collects consecutive tombstones with the same index while a snapshot
// is loaded. A long run comes from a single deletion and is converted back into a
// prefixTombstone.
type tombstoneRun struct {
	index uint64
	keys  []string
}

// add adds a tombstone to the run, first flushing the run if its index differs.
func (r *tombstoneRun) add(t *tombstonesTxn, key string, index uint64) {
	if index != r.index {
		r.flush(t)
	}
	r.index, r.keys = index, append(r.keys, key)
}

// flush stores the run in t and resets it.
func (r *tombstoneRun) flush(t *tombstonesTxn) {
	if len(r.keys) >= minPrefixTombstoneKeys {
		var keys radix.Builder[record]
		for _, key := range r.keys {
			keys.Add(key, nil)
		}
		if t.addPrefixTombstone(r.index, keys.Build(r.index)) {
			t.prefixes[len(t.prefixes)-1].entriesFreed = true
			// The prefix tombstone covers the keys, so the loop below must not insert
			// them.
			r.keys = nil
		}
	}
	for _, key := range r.keys {
		t.tombs.Insert(key, r.index)
	}
	r.keys = r.keys[:0]
}

// releaseUnder removes all locks on keys that begin with prefix from the locks tree. It
// takes time proportional to the number of sessions that hold locks, not the number of
// locks.
func (t *Txn) releaseUnder(prefix string) {
	held := &t.sessions().locks
	for next := ""; ; {
		id := ""
		// Each row is a session ID and a key. Read the ID from the first remaining row.
		for row := range held.Tree().Range(next, "") {
			id, _, _ = strings.Cut(row, radix.Separator)
			break
		}
		if id == "" {
			return
		}
		held.DeletePrefix(radix.KeyPrefix(id) + prefix)
		next = id + "\x01" // after all rows of this session
	}
}

// NeedsCompaction reports whether s still holds the entries of deleted keys in memory, as it
// does after a large deletion. Call Compact to free them.
func (s *State) NeedsCompaction() bool { return s.firstUnfreed() >= 0 }

// firstUnfreed returns the position of the first prefix tombstone that still has
// entries, or -1 if there is none.
func (s *State) firstUnfreed() int {
	return slices.IndexFunc(s.deleted.prefixes, func(p prefixTombstone) bool { return !p.entriesFreed })
}

// Compact frees the memory of up to limit deleted entries and returns the resulting State,
// which replaces s as the base of the next transaction. Call it only if NeedsCompaction is
// true. No read result changes, so no waiters need to be notified.
func (s *State) Compact(limit int) *State {
	next, i := *s, s.firstUnfreed()
	next.deleted.prefixes = slices.Clone(s.deleted.prefixes)
	next.deleted.prefixes[i] = s.deleted.prefixes[i].freeEntries(limit)
	return &next
}

// freeEntries returns a copy of p with up to limit entries freed, starting at
// p.nextToFree.
func (p prefixTombstone) freeEntries(limit int) prefixTombstone {
	txn := p.keys.Txn()
	for key := range p.keys.Range(p.nextToFree, "") {
		if limit == 0 {
			p.nextToFree, p.keys = key, txn.Commit()
			return p
		}
		txn.Insert(key, nil)
		limit--
	}
	p.keys, p.entriesFreed = txn.Commit(), true
	return p
}
