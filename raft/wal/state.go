package wal

import (
	"errors"
	"fmt"

	"praetor/raft"
)

// state is the cumulative result of a log's records, excluding the entries themselves.
// Both writing and replay update it through the next method, so a log is always read
// back the way it was written.
type state struct {
	hard        raft.HardState
	snap        position   // current snapshot; first <= snap.Index+1
	first, last raft.Index // range of entries; last is first-1 if there are none
}

// emptyState is the state of an empty log.
var emptyState = state{first: 1}

// base returns the first record of a new segment.
func (s state) base() base { return base{hard: s.hard, next: s.last + 1, snap: s.snap} }

// stateAfter returns the state of a log whose first segment begins with b.
func stateAfter(b base) state {
	return state{hard: b.hard, snap: b.snap, first: b.next, last: b.next - 1}
}

// next returns the state after applying c, or an error if c is out of order.
func (s state) next(c change) (state, error) {
	if c.hard != nil {
		if err := checkLength(string(c.hard.Vote), maxIDBytes); err != nil {
			return s, err
		}
		s.hard = *c.hard
	}
	var err error
	if c.snap != nil {
		if s, err = s.withSnapshot(*c.snap); err != nil {
			return s, err
		}
	}
	return s.withEntries(c.entries)
}

func (s state) withSnapshot(c snapshotChange) (state, error) {
	switch {
	case c.snap.Index == 0:
		return s, errors.New("snapshot at index 0")
	case c.keepEntries && c.snap.Index > s.last: // an index before s.first is fine; see withEntries
		return s, fmt.Errorf("snapshot up to %d, but the log ends at %d", c.snap.Index, s.last)
	case !c.keepEntries && c.snap.Index <= s.snap.Index:
		return s, fmt.Errorf("snapshot up to %d, but the current snapshot is at %d", c.snap.Index, s.snap.Index)
	case !c.keepEntries:
		s.first, s.last = c.snap.Index+1, c.snap.Index
	}
	s.snap = c.snap
	return s, nil
}

// withEntries returns the state after entries replace the log starting at their first
// index.
//
// They may start before s.first when replaying a log whose oldest segments were
// removed: the base of the first remaining segment may count entries that a later
// conflict replaced.
func (s state) withEntries(entries []raft.Entry) (state, error) {
	if len(entries) == 0 {
		return s, nil
	}
	from := entries[0].Index
	switch {
	case from <= s.snap.Index:
		return s, fmt.Errorf("entry %d is covered by the snapshot up to %d", from, s.snap.Index)
	case from > s.last+1:
		return s, fmt.Errorf("entry %d leaves a gap after %d", from, s.last)
	}
	for i, e := range entries {
		if e.Index != from+raft.Index(i) {
			return s, fmt.Errorf("entry has index %d, want %d", e.Index, from+raft.Index(i))
		}
	}
	s.first = min(s.first, from)
	s.last = entries[len(entries)-1].Index
	return s, nil
}
