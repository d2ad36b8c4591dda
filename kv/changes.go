package kv

import "praetor/internal/lib/radix"

// Changes lists what has changed under a prefix since an index. A client that
// has a copy of the keys as of that index brings it up to date: it removes the
// Deleted keys, and then stores the Added and Updated ones.
//
// If the index is 0, or if deletions since then have been forgotten, Complete
// is false and Added has all existing keys. The client must replace its copy
// with them.
type Changes struct {
	Complete bool
	Added    []*Entry // created since, some of them after a deletion of the same key
	Updated  []*Entry // created before, and changed since
	Deleted  []Deletion
}

// Deletion is a deleted key. The JSON is that of ?changes.
type Deletion struct {
	Key         string
	ModifyIndex uint64 // of the deletion
}

// Changes returns what has changed under prefix since an index, and the index
// of the answer: the index of the newest change, or since if there is none. It
// takes time in proportion to the number of changes, not of keys; only an
// answer that is not Complete costs as much as List. A key that was created and
// deleted since is among the Deleted. w, which may be nil, fires at the next
// change.
func (s *State) Changes(prefix string, since uint64, w *radix.Waiter) (Changes, uint64) {
	c := Changes{Complete: since > 0 && since >= s.deleted.floor}
	if !c.Complete {
		var index uint64
		c.Added, index = s.List(prefix, w)
		return c, index
	}
	index := since
	for _, e := range s.entries.Since(since, prefix, w) {
		index = max(index, e.ModifyIndex)
		switch {
		case e.CreateIndex > since:
			c.Added = append(c.Added, e)
		case e.ModifyIndex > since:
			c.Updated = append(c.Updated, e)
		}
	}
	for key, tomb := range s.deleted.since(since, prefix) {
		if tomb > since {
			index = max(index, tomb)
			c.Deleted = append(c.Deleted, Deletion{key, tomb})
		}
	}
	return c, index
}
