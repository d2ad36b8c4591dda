package world

import (
	"slices"
	"sort"

	"praetor/raft"
	"praetor/raft/wal"
	"praetor/sim/story"
)

// This file adds the servers' logs to the record. It only reads, and it reads disks
// through copies, so that it triggers no faults and the run does not change.

// logAfter returns a host's log after an event of the given kind, or nil if the host
// has no log or the event cannot have changed it.
func (r *recorder) logAfter(h *host, k story.Kind) *story.Log {
	switch {
	case h.proc != nil:
		return r.runningLog(h)
	case h.spec.client:
		return nil
	case k == story.Crash, k == story.Stop, k == story.Wipe, k == story.Logged:
		// corruption and failed starts are trace lines
		return storedLog(h)
	}
	return nil
}

// runningLog returns the log in a server's memory, or nil if the host runs no server.
// Events share the result until the log changes.
func (r *recorder) runningLog(h *host) *story.Log {
	if h.proc == nil || h.proc.server == nil {
		return nil
	}
	log := h.proc.server.Raft()
	first, last := log.FirstIndex(), log.LastIndex()
	runs := make([]story.TermRun, 0, 16)
	for i := first; i <= last; {
		term := log.TermAt(i)
		i += raft.Index(sort.Search(int(last+1-i), func(n int) bool { return log.TermAt(i+raft.Index(n)) != term }))
		runs = append(runs, story.TermRun{Term: uint64(term), Last: uint64(i - 1)})
	}
	if old := r.logs[h]; old == nil || old.Compacted != uint64(first-1) || !slices.Equal(old.Runs, runs) {
		r.logs[h] = &story.Log{Compacted: uint64(first - 1), Runs: append([]story.TermRun(nil), runs...)}
	}
	return r.logs[h]
}

// storedLog returns the log that a stopped server would recover from its disk.
func storedLog(h *host) *story.Log {
	_, stored, err := wal.Open(h.disk.CopyVisible(), wal.Options{SegmentSize: segmentSize})
	if err != nil {
		return &story.Log{Corrupt: true}
	}
	entries := stored.Entries
	if len(entries) == 0 || entries[len(entries)-1].Index < stored.Snapshot.Index {
		return story.NewLog(uint64(stored.Snapshot.Index), nil)
	}
	terms := make([]uint64, len(entries))
	for i, e := range entries {
		terms[i] = uint64(e.Term)
	}
	return story.NewLog(uint64(entries[0].Index-1), terms)
}
