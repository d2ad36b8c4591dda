package kv

import (
	"hash/fnv"

	"praetor/internal/lib/radix"
)

// State is the entire key/value store as of some log entry. It is immutable: any number
// of goroutines can read it without locks while a Txn builds the next State. Create the
// initial State with New or Load. The values of entries are shared by all readers and
// must not be modified.
type State struct {
	entries  radix.Tree[record]
	deleted  tombstones // deleted keys
	sessions *sessions
}

// sessions holds the live sessions and their locks, and the lock-delays and tombstones
// left by ended sessions. The comments below give each tree's key. Node names in keys
// are in lower case.
type sessions struct {
	byID        radix.Tree[*Session]
	byNode      radix.Tree[*Session] // node, session ID
	byCheck     radix.Tree[*Session] // node, check ID, session ID
	countByNode radix.Tree[int]      // node -> number of sessions
	locks       radix.Tree[struct{}] // session ID, locked key; mirrors Entry.Session
	delays      radix.Tree[Delay]    // key
	ended       tombstones           // session ID
	endedByNode tombstones           // node -> index at which its last session ended
}

// New returns an empty store.
func New() *State {
	return &State{
		entries: radix.New[record](),
		deleted: newTombstones(),
		sessions: &sessions{
			byID:        radix.New[*Session](),
			byNode:      radix.New[*Session](),
			byCheck:     radix.New[*Session](),
			countByNode: radix.New[int](),
			locks:       radix.New[struct{}](),
			delays:      radix.New[Delay](),
			ended:       newTombstones(),
			endedByNode: newTombstones(),
		},
	}
}

// Len returns the number of keys.
func (s *State) Len() int { return s.entries.Len() }

// Tombstones returns the number of tombstones for deleted keys and ended sessions that
// have not yet been reaped.
func (s *State) Tombstones() int {
	return s.deleted.count() + s.sessions.ended.count() + s.sessions.endedByNode.count()
}

// Get returns the entry for key, or nil if it is absent, and the index of the result,
// which is 0 if the key never existed. If w is not nil, it fires when the key is
// changed, deleted or created.
func (s *State) Get(key string, w *radix.Waiter) (*Entry, uint64) {
	if r, ok := s.entries.Get(key, w); ok {
		e := new(r.entry(key))
		return e, e.ModifyIndex
	}
	return nil, s.deleted.index(key)
}

// List returns the entries whose keys begin with prefix, in key order, and the index of
// the result. If w is not nil, it fires when such a key is changed, deleted or created.
func (s *State) List(prefix string, w *radix.Waiter) ([]*Entry, uint64) {
	var entries []*Entry
	var index uint64
	for key, r := range s.entries.All(prefix, w) {
		e := new(r.entry(key))
		entries = append(entries, e)
		index = max(index, e.ModifyIndex)
	}
	return entries, s.deleted.newest(prefix, index)
}

// Keys returns the keys that begin with prefix, in order. If separator is not empty,
// each key is truncated after the first separator that follows the prefix and
// duplicates are omitted, which lists a single directory level. The index and w behave
// as in List.
func (s *State) Keys(prefix, separator string, w *radix.Waiter) ([]string, uint64) {
	var keys []string
	for name := range s.Scan(Listing{Prefix: prefix, Separator: separator, NamesOnly: true}) {
		keys = append(keys, name)
	}
	return keys, s.PrefixIndex(prefix, w)
}

// Hash returns a digest of the whole state. Replicas that have applied the same log
// have the same digest. It takes time proportional to the size of the state.
func (s *State) Hash() uint64 {
	h := fnv.New64a()
	s.write(h)
	return h.Sum64()
}
