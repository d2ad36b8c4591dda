package server

import (
	"praetor/internal/state"
	"praetor/raft"
)

// Replay returns the state that results from applying all entries in a stopped server's
// log, whether or not they are committed. snapshot is the log's snapshot, or nil.
func Replay(stored raft.Stored, snapshot *state.View) (*state.View, error) {
	m := state.NewMachine()
	if snapshot != nil {
		m.View = snapshot
	}
	var entries []state.Entry
	for _, e := range stored.Entries {
		if e.Index > stored.Snapshot.Index {
			entries = append(entries, stateEntry(e))
		}
	}
	for {
		results, _, err := m.Apply(entries)
		if entries = entries[len(results):]; err != nil || len(entries) == 0 {
			return m.View, err
		}
		b := m.View.Backup // the next entry restores this backup
		v, err := b.Load(b.NewReader())
		m.LoadedBackup = state.LoadedBackup{Backup: b, View: v, Err: err}
	}
}

// stateEntry converts a log entry for the state machine.
func stateEntry(e raft.Entry) state.Entry {
	if e.Kind != raft.EntryCommand {
		e.Data = nil
	}
	return state.Entry{Index: uint64(e.Index), Term: uint64(e.Term), Command: e.Data}
}
