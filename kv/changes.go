package kv

import "praetor/internal/lib/radix"

// Changes lists the changes under a prefix since an index. To update a copy of the keys
// as of that index, a client removes the Deleted keys and then stores the Added and
// Updated entries.
//
// If the index is 0, or if later tombstones have been reaped, Complete is false and
// Added contains all existing keys. The client must then replace its copy with Added.
type Changes struct {
	Complete bool
	Added    []*Entry // created after the index; includes re-created keys
	Updated  []*Entry // created earlier, modified after the index
	Deleted  []Deletion
}

// Deletion describes a deleted key. Its JSON form appears in ?changes responses.
type Deletion struct {
	Key         string
	ModifyIndex uint64 // index of the deletion
}

// Changes returns the changes under prefix after index since, and the index of the
// result: that of the newest change, or since if nothing changed. It takes time
// proportional to the number of changes rather than keys, except that a result that is
// not Complete costs as much as List. A key that was both created and deleted in the
// interval appears in Deleted. If w is not nil, it fires on the next change.
func (s *State) Changes(prefix string, since uint64, w *radix.Waiter) (Changes, uint64) {
	c := Changes{Complete: since > 0 && since >= s.deleted.floor}
	if !c.Complete {
		var index uint64
		c.Added, index = s.List(prefix, w)
		return c, index
	}
	index := since
	for key, r := range s.entries.Since(since, prefix, w) {
		if r.modifyIndex() <= since {
			continue
		}
		e := new(r.entry(key))
		index = max(index, e.ModifyIndex)
		if e.CreateIndex > since {
			c.Added = append(c.Added, e)
		} else {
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
