package model

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"praetor/catalog"
	"praetor/internal/state"
	"praetor/kv"
)

// changes lists what the current command has changed, in order. It is part of the State,
// so a transaction that fails leaves none.
type changes struct {
	keys   []keyChange
	events []state.HealthEvent
}

// A keyChange changes the value, the flags or the existence of a key. An absent entry is
// nil.
type keyChange struct {
	key           string
	index         uint64
	before, after *kv.Entry
}

func sameValue(a, b *kv.Entry) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.Flags == b.Flags && bytes.Equal(a.Value, b.Value)
}

func (s *State) noteKey(key string, before, after *kv.Entry) {
	if !sameValue(before, after) {
		s.changes.keys = append(s.changes.keys, keyChange{key, s.index, before, after})
	}
}

func (s *State) noteNode(eventType string, n *catalog.Node) {
	s.changes.events = append(s.changes.events, state.HealthEvent{Type: eventType, Node: n.Node})
}

func (s *State) noteService(eventType, node string, v *catalog.Service) {
	s.changes.events = append(s.changes.events, state.HealthEvent{
		Type: eventType, Node: s.nodes[node].Node, ServiceID: v.ID, ServiceName: v.Service,
	})
}

// noteCheck notes that c went from one status to another. An absent check has the status "".
func (s *State) noteCheck(c *catalog.Check, from, to string) {
	e := state.HealthEvent{
		Type: state.EventCheck, Node: c.Node, ServiceID: c.ServiceID, ServiceName: c.ServiceName,
		CheckID: c.CheckID, CheckName: c.Name, From: from, To: to, Output: c.Output,
	}
	switch {
	case from == to:
		return
	case to == "":
		e.Type, e.Output = state.EventCheckRemoved, ""
	case strings.HasPrefix(c.CheckID, "_"): // maintenance mode
		e.Output = cmp.Or(c.Output, c.Notes)
	}
	s.changes.events = append(s.changes.events, e)
}

// historyModel is the model of the health history and the key history.
//
// It does not predict which records the limits evict. It appends a record for every
// change, and then requires the real history to have the same records, except for losses
// that are both reported and justified (see retention.go).
type historyModel struct {
	recording    bool
	tracked      map[string]uint64 // prefix -> index at which tracking started
	health, keys streams

	// undo lists every change to a key after the index undoFrom, tracked or not. It
	// determines the result of a revert without relying on the records.
	undo       []keyChange
	undoFrom   uint64
	restoredAt uint64

	stamp       record    // the index, time and accessor ID of the current command
	latest      time.Time // the highest time in any command
	steppedBack bool      // a leader's clock was so far behind that times may decrease

	compared  uint64    // the index of the last comparison
	clock     time.Time // the time of the newest record at that comparison
	unchanged bool      // no record was added or removed since then
}

// newHistoryModel returns a model with the history of a real state.
func newHistoryModel(v *state.View) *historyModel {
	return &historyModel{
		recording: v.History.Recording(), tracked: trackedPrefixes(v),
		health: readHealth(v).byStream(), keys: readKeys(v).byStream(),
		undoFrom: v.ClientIndex(), compared: v.ClientIndex(),
	}
}

func trackedPrefixes(v *state.View) map[string]uint64 {
	tracked := map[string]uint64{}
	for _, p := range first(v.TrackedPrefixes(nil)) {
		tracked[p.Prefix] = p.Index
	}
	return tracked
}

// trackedAt reports whether all keys under prefix have been tracked since the given index.
func (h *historyModel) trackedAt(prefix string, index uint64) bool {
	return slices.ContainsFunc(sortedKeys(h.tracked), func(p string) bool {
		return strings.HasPrefix(prefix, p) && h.tracked[p] <= index
	})
}

// begin starts a log entry.
func (h *historyModel) begin(index uint64, command []byte) {
	_, at, accessor := state.Unstamp(command)
	h.stamp = record{Index: index, Time: cmp.Or(at, h.clock, time.Unix(0, 0)), Accessor: accessor}
	if state.IsStamped(command) {
		h.recording = true
		h.steppedBack = h.steppedBack || at.Add(24*time.Hour).Before(h.latest)
		if at.After(h.latest) {
			h.latest = at
		}
	}
}

// record moves the changes of the current command from s to the history.
func (h *historyModel) record(s *State) {
	for _, e := range s.changes.events {
		if r := h.stamp; h.recording {
			r.Event, h.unchanged = e, false
			h.health.add(r)
		}
	}
	for _, c := range s.changes.keys {
		if h.undo = append(h.undo, c); !h.trackedAt(c.key, c.index) {
			continue
		}
		if c.before != nil && len(h.keys[c.key]) == 0 {
			h.keys.add(record{
				Index: c.before.ModifyIndex, Key: c.key, Flags: c.before.Flags, Value: string(c.before.Value),
			})
		}
		r := h.stamp
		if r.Key, r.Deleted, h.unchanged = c.key, c.after == nil, false; c.after != nil {
			r.Flags, r.Value = c.after.Flags, string(c.after.Value)
		}
		h.keys.add(r)
	}
	s.changes = changes{}
}

// restore replaces the key history with that of a backup, and records how the restored
// keys differ from the backup's. v is the real state after the restore, and s its model.
func (h *historyModel) restore(backup, v *state.View, s *State) {
	index := v.ClientIndex()
	h.undo, h.undoFrom, h.restoredAt, h.unchanged = nil, index, index, false
	if !h.recording {
		return
	}
	for _, prefix := range sortedKeys(h.tracked) {
		h.tracked[prefix] = index
	}
	maps.Copy(h.tracked, trackedPrefixes(backup))
	h.keys, s.index = readKeys(backup).byStream(), index
	saved := From(backup).keys
	all := maps.Clone(saved)
	maps.Copy(all, s.keys)
	for _, key := range sortedKeys(all) {
		if saved[key] != nil {
			e := *saved[key]
			e.ModifyIndex, saved[key] = index, &e // restored keys get the index of the restore
		}
		s.noteKey(key, saved[key], s.keys[key])
	}
	h.record(s)

	// The model does not specify the steps in which a restore changes the catalog, so it
	// accepts the real events.
	health := readHealth(v)
	isThisRestore := func(t state.Truncation) bool { return t.Index == index && t.Reason == "restore" }
	if slices.ContainsFunc(health.truncated, isThisRestore) {
		h.health = health.byStream() // the cluster is younger than the backup
		return
	}
	for _, r := range health.records {
		if r.Index == index {
			h.health.add(r)
		}
	}
}
