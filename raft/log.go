package raft

import (
	"fmt"
	"slices"
	"sort"
)

// log is the in-memory part of the replicated log. Entries are immutable, so messages,
// writes and Effects.Committed share them without copying. After a truncation, the next
// append allocates a new array.
//
//	 snapshot          stable     delivered  commit              last
//	    |                 |          |         |                  |
//	....[ entries .............................................. ]
//	   ^
//	  base: the entry before the first one in memory; only its term is known
//
// base <= delivered <= commit <= last, and stable <= last. A committed entry is
// delivered to the driver even if it is not yet on the local disk, because a majority
// has stored it (thesis 10.2.1). Only snapshots wait for the local disk; otherwise the
// on-disk log could have a gap after the snapshot.
type log struct {
	base      Index
	baseTerm  Term
	entries   []Entry // entries[i].Index == base+1+i; terms never decrease
	commit    Index   // last committed entry
	delivered Index   // last entry returned in Effects.Committed
	stable    Index   // last entry that is durable on this server
}

// newLog builds the log from the stored state s.
func newLog(s Stored) (log, error) {
	l := log{base: s.Snapshot.Index, baseTerm: s.Snapshot.Term}
	entries := s.Entries
	if len(entries) > 0 && entries[0].Index <= l.base {
		// The log overlaps the snapshot. Keep the overlapping entries for followers
		// that are slightly behind.
		l.base, l.baseTerm = entries[0].Index-1, 0
		if n := entries[len(entries)-1].Index; n < s.Snapshot.Index {
			// The snapshot covers the entire log, so no entry is worth keeping.
			entries, l.base, l.baseTerm = nil, s.Snapshot.Index, s.Snapshot.Term
		}
	}
	term := l.baseTerm
	for i, e := range entries {
		if e.Index != l.base+1+Index(i) || e.Term < term || e.Term > s.Hard.Term {
			return log{}, fmt.Errorf("raft: start from stored log: entry %d/%d does not follow %d/%d in term %d",
				e.Index, e.Term, l.base+Index(i), term, s.Hard.Term)
		}
		term = e.Term
	}
	l.entries = slices.Clip(entries)
	if t, ok := l.term(s.Snapshot.Index); s.Snapshot.Index > l.base && (!ok || t != s.Snapshot.Term) {
		return log{}, fmt.Errorf("raft: start from stored log: entry %d has term %d, but the snapshot has term %d",
			s.Snapshot.Index, t, s.Snapshot.Term)
	}
	l.commit, l.delivered, l.stable = s.Snapshot.Index, s.Snapshot.Index, l.last()
	return l, nil
}

func (l *log) last() Index { return l.base + Index(len(l.entries)) }

func (l *log) lastTerm() Term {
	if len(l.entries) == 0 {
		return l.baseTerm
	}
	return l.entries[len(l.entries)-1].Term
}

// term returns the term of the entry at index i. It returns false if i is past the end
// of the log or has been compacted.
func (l *log) term(i Index) (Term, bool) {
	switch {
	case i == l.base:
		// A stored log does not record the term of its base, so it may be unknown.
		return l.baseTerm, l.base == 0 || l.baseTerm > 0
	case i < l.base || i > l.last():
		return 0, false
	}
	return l.entries[i-l.base-1].Term, true
}

// matches reports whether the log has an entry of term t at i.
func (l *log) matches(i Index, t Term) bool {
	term, ok := l.term(i)
	return ok && term == t
}

// slice returns the entries in the inclusive range [from, to], which must be within the
// log.
func (l *log) slice(from, to Index) []Entry {
	if from > to {
		return nil
	}
	return l.entries[from-l.base-1 : to-l.base : to-l.base]
}

// batch returns as many entries starting at from as fit in maxBytes, along with their
// total size. The first entry is included even if it exceeds maxBytes.
func (l *log) batch(from Index, maxBytes int) (entries []Entry, size int) {
	to := from - 1
	for _, e := range l.slice(from, l.last()) {
		if to >= from && size+e.size() > maxBytes {
			break
		}
		to, size = e.Index, size+e.size()
	}
	return l.slice(from, to), size
}

// size returns the size of e for the purpose of byte limits: its data plus a fixed
// overhead for the other fields.
func (e Entry) size() int { return len(e.Data) + 16 }

// sizeAfter returns the size of all entries after i.
func (l *log) sizeAfter(i Index) int {
	size := 0
	for _, e := range l.slice(i+1, l.last()) {
		size += e.size()
	}
	return size
}

// compactionBase returns the base index that retains as many entries ending at index as
// fit within maxEntries and maxBytes.
func (l *log) compactionBase(index Index, maxEntries, maxBytes int) Index {
	for index > l.base && maxEntries > 0 {
		maxBytes -= l.slice(index, index)[0].size()
		if maxBytes < 0 {
			break
		}
		maxEntries--
		index--
	}
	return index
}

// append adds entries, which must directly follow the last entry in the log.
func (l *log) append(entries ...Entry) {
	if len(entries) > 0 && entries[0].Index != l.last()+1 {
		panic(fmt.Sprintf("raft: append entry %d to a log that ends at %d", entries[0].Index, l.last()))
	}
	l.entries = append(l.entries, entries...)
}

// truncate removes the entries starting at from, none of which may be committed.
func (l *log) truncate(from Index) {
	if from <= l.commit {
		panic(fmt.Sprintf("raft: cannot truncate from index %d: log is committed up to %d", from, l.commit))
	}
	n := from - l.base - 1
	l.entries = l.entries[:n:n] // keep append from overwriting shared entries
	l.stable = min(l.stable, from-1)
}

// compact drops the entries up to and including to, which becomes the base.
func (l *log) compact(to Index) {
	t, ok := l.term(to)
	if to <= l.base || !ok {
		return
	}
	l.entries = slices.Clone(l.entries[to-l.base:]) // Clone lets the old entries be garbage collected
	l.base, l.baseTerm = to, t
}

// reset empties the log so that it continues after a received snapshot, which is not
// yet durable.
func (l *log) reset(index Index, term Term) {
	*l = log{base: index, baseTerm: term, commit: index, delivered: index}
}

// firstOfTerm returns the index of the first entry in memory whose term is at
// least t.
func (l *log) firstOfTerm(t Term) Index {
	i := sort.Search(len(l.entries), func(i int) bool { return l.entries[i].Term >= t })
	return l.base + 1 + Index(i)
}

// lastOfTerm returns the highest index less than before whose entry has term t, and
// reports whether such an entry exists.
func (l *log) lastOfTerm(t Term, before Index) (Index, bool) {
	i := sort.Search(len(l.entries), func(i int) bool { return l.entries[i].Term > t })
	last := min(l.base+Index(i), before-1)
	return last, l.matches(last, t)
}

// findConflict returns the position in entries of the first entry that is missing from
// the log or has a different term, or len(entries) if the log has them all. The logs
// must match up to the entry before entries[0].
func (l *log) findConflict(entries []Entry) int {
	for i, e := range entries {
		if !l.matches(e.Index, e.Term) {
			return i
		}
	}
	return len(entries)
}

// undelivered returns the committed entries that Effects has not returned yet.
func (l *log) undelivered() []Entry { return l.slice(l.delivered+1, l.commit) }

// buildRejection builds the response to a leader whose log differs at prev. Its hint
// lets the leader skip an entire term of this log: "the follower can include the term
// of the conflicting entry and the first index it stores for that term" (raft 5.3).
func (l *log) buildRejection(prev Index) AppendReject {
	if prev > l.last() {
		return AppendReject{PrevIndex: prev, HintIndex: l.last() + 1}
	}
	term, _ := l.term(prev)
	return AppendReject{PrevIndex: prev, HintTerm: term, HintIndex: max(l.firstOfTerm(term), l.commit+1)}
}

// nextIndexAfter returns the index from which the leader should resend after the
// rejection b. If the leader has entries in the follower's conflicting term, that is
// the index after the last of them. Otherwise it is the follower's first index in that
// term.
//
// Each rejection moves to an earlier term in the follower's log, so there is at most
// one rejection per term: "one AppendEntries RPC will be required for each term with
// conflicting entries, rather than one RPC per entry" (raft 5.3).
func (l *log) nextIndexAfter(b AppendReject) Index {
	if last, ok := l.lastOfTerm(b.HintTerm, b.PrevIndex); ok && b.HintTerm > 0 {
		return last + 1
	}
	return min(b.HintIndex, b.PrevIndex)
}
