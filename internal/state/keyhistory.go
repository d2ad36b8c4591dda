package state

import (
	"bytes"
	"strings"
	"time"

	"praetor/internal/history"
	"praetor/internal/lib/radix"
	"praetor/kv"
)

// The key history has one stream per key, whose group is the longest tracked prefix of
// the key. A change is recorded if it affects the key's value, flags or existence. When a
// stream starts with a change to an existing key, it also records the replaced version:
//
//	index  command        records of app/a
//	  5    set app/a=1
//	  6    track app/
//	  7    set app/a=2    5: baseline 1, 7: updated 2
//	  8    delete app/a   ..., 8: deleted
//	  9    set app/a=3    ..., 9: created 3
//
// The kinds of record are on disk.
const (
	versionBaseline = iota // its Time is when it was replaced
	versionCreated
	versionUpdated
	versionDeleted
)

// keyStreams returns the prefix of the stream names of a key, or of all keys under it.
// Names end in a separator so that one key's name is never a prefix of another's.
func keyStreams(key string, recurse bool) string {
	if recurse {
		return key
	}
	return radix.KeyPrefix(key)
}

// streamKey returns the key or prefix that a stream name or gap refers to.
func streamKey(name string) string { return strings.TrimSuffix(name, radix.Separator) }

// tracksAny reports whether any prefix is tracked.
func (h *History) tracksAny() bool { return h != nil && h.tracked.Len() > 0 }

// mayTrack reports whether key is tracked or, if isPrefix is true, any key under it.
func (h *History) mayTrack(key []byte, isPrefix bool) bool {
	if !h.tracksAny() {
		return false
	}
	for _, prefix := range h.prefixes {
		if n := min(len(key), len(prefix)); (isPrefix || n == len(prefix)) && string(key[:n]) == prefix[:n] {
			return true
		}
	}
	return false
}

// trackedSince returns the earliest command that tracked all keys under prefix.
func (h *History) trackedSince(prefix string) (since history.Stamp, ok bool) {
	for p, stamp := range h.tracked.All("", nil) {
		if strings.HasPrefix(prefix, p) && (!ok || stamp.Index < since.Index) {
			since, ok = stamp, true
		}
	}
	return since, ok
}

// KeyChanged implements kv.Observer.
func (s *stores) KeyChanged(before, after kv.Entry) {
	key, kind := after.Key, byte(versionUpdated)
	switch {
	case before.Key == "":
		kind = versionCreated
	case after.Key == "":
		key, kind = before.Key, versionDeleted
	}
	group, _, tracked := s.historyState.tracked.LongestPrefix(key)
	if !tracked || kind == versionUpdated && before.Flags == after.Flags && bytes.Equal(before.Value, after.Value) {
		return
	}
	t, name := s.historyTxn(), keyStreams(key, false)
	change := &history.Record{Stamp: s.stamp, Kind: kind, Flags: after.Flags, Data: after.Value}
	if kind == versionCreated || t.keys.Has(name) {
		t.keys.Append(name, len(group), change)
		return
	}
	baseline := &history.Record{
		Stamp: history.Stamp{Index: before.ModifyIndex, Time: s.stamp.Time},
		Kind:  versionBaseline, Flags: before.Flags, Data: before.Value,
	}
	t.keys.Append(name, len(group), baseline, change)
}

// maxRecordedDeletions limits the tracked keys that one recursive deletion records, and
// thereby how long it occupies the event loop.
const maxRecordedDeletions = 1 << 16

// DeletingTree implements kv.Observer. If the tracked keys under prefix are too many or
// too large to record, their history is replaced by a gap.
func (s *stores) DeletingTree(prefix string) {
	var folders []string // the tracked parts of the tree
	for _, p := range s.historyState.prefixes {
		if strings.HasPrefix(prefix, p) {
			folders = []string{prefix}
			break
		}
		if n := len(folders); strings.HasPrefix(p, prefix) && (n == 0 || !strings.HasPrefix(p, folders[n-1])) {
			folders = append(folders, p)
		}
	}
	entries, overLimit := s.listForDeletion(folders)
	if overLimit != 0 {
		for _, folder := range folders {
			s.historyTxn().keys.Delete(folder, nil)
			s.markKeyGap(folder, overLimit)
		}
	}
	for _, e := range entries {
		s.KeyChanged(*e, kv.Entry{})
	}
}

// listForDeletion returns the entries in the folders, or the limit that recording their
// deletion would exceed.
func (s *stores) listForDeletion(folders []string) (entries []*kv.Entry, overLimit history.Reason) {
	budget := s.historyState.keys.Limits().LowWater()
	for _, folder := range folders {
		for key, e := range s.kv.All(folder) {
			if len(entries) == maxRecordedDeletions {
				return nil, history.ByCount
			}
			if budget -= history.Size(key, 2, len(e.Value)+len(s.stamp.Accessor)); budget < 0 {
				return nil, history.ByBytes
			}
			entries = append(entries, e)
		}
	}
	return entries, 0
}

// A KeyVersion is the state of a key after one change.
type KeyVersion struct {
	Key        string
	Index      uint64
	Time       time.Time // zero if the version was written before the key's history began
	AccessorID string
	Deleted    bool
	Flags      uint64
	Value      []byte // must not be modified
}

// KeyHistory is the result of reading the key history.
type KeyHistory struct {
	Recording bool
	Tracked   bool      // the key is tracked, or some key under the prefix is
	Since     time.Time // when that tracking started
	Truncated []Truncation
	Versions  []KeyVersion // newest first
}

// KeyHistory returns the versions of a key, or of all keys under it, and the index of the
// result. If w is not nil, it fires when the result may have changed.
func (v *View) KeyHistory(key string, recurse bool, q HistoryQuery, w *radix.Waiter) (KeyHistory, uint64) {
	h := v.History.orEmpty()
	allow := func(key string) bool { return q.AllowKey == nil || q.AllowKey(key) }
	sel := h.selection(q)
	for name, s := range h.keys.Streams(keyStreams(key, recurse), w) {
		if allow(streamKey(name)) {
			sel.addStream(name, s, nil)
		}
	}
	sel.addGaps(&h.keys, w, keyStreams(key, recurse))
	out := KeyHistory{Recording: h.Recording()}
	for prefix, since := range h.tracked.All("", w) {
		overlaps := strings.HasPrefix(key, prefix) || recurse && strings.HasPrefix(prefix, key)
		if at := since.Time.UTC(); overlaps && (!out.Tracked || at.Before(out.Since)) {
			out.Tracked, out.Since = true, at
		}
	}
	for r := range sel.newestFirst() {
		if q.Limit > 0 && len(out.Versions) == q.Limit {
			break
		}
		version := KeyVersion{
			Key: streamKey(r.name), Index: r.Index, AccessorID: r.Accessor, Deleted: r.Kind == versionDeleted,
			Flags: r.Flags, Value: r.Data,
		}
		if r.Kind != versionBaseline {
			version.Time = r.Time.UTC()
		}
		out.Versions = append(out.Versions, version)
	}
	out.Truncated = sel.truncations(func(m namedMark) (string, bool) {
		if strings.HasPrefix(key, m.name) && !allow(m.name) {
			return key, true // the gap affects the key, even if the reader cannot see its prefix
		}
		return streamKey(m.name), allow(streamKey(m.name))
	})
	return out, max(sel.index, h.trackedAt)
}

// A TrackedPrefix is a prefix whose keys have a history.
type TrackedPrefix struct {
	Prefix string
	Index  uint64 // of the command that tracked it
	Since  time.Time
}

// TrackedPrefixes returns the tracked prefixes in order, and the index of the result. If
// w is not nil, it fires when they change.
func (v *View) TrackedPrefixes(w *radix.Waiter) (list []TrackedPrefix, index uint64) {
	h := v.History.orEmpty()
	for prefix, since := range h.tracked.All("", w) {
		list = append(list, TrackedPrefix{prefix, since.Index, since.Time.UTC()})
	}
	return list, h.trackedAt
}
