package raft

import (
	"fmt"
	"slices"
	"sort"
)

// log is the part of the replicated log that is in memory. Entries never change
// once they are in the log, so messages, writes and committed entries share them
// without a copy. After a truncation the next append allocates new memory.
//
//	 snapshot          stable      handed    commit              last
//	    |                 |          |         |                  |
//	....[ entries .............................................. ]
//	   ^
//	  base: the entry before the first one in memory; only its term is known
//
// base <= handed <= commit <= last, and stable <= last. A committed entry is
// handed out even if this server's own disk does not have it yet, because a
// majority has it on disk (thesis 10.2.1). Only a snapshot waits for the disk:
// otherwise the log on disk would have a gap after it.
type log struct {
	base      Index
	baseTerm  Term
	entries   []Entry // entries[i].Index == base+1+i; terms never decrease
	commit    Index   // entries up to here are committed
	delivered Index   // entries up to here were handed out, to be applied
	stable    Index   // entries up to here are durable on this server
}

// newLog returns the log of a server that finds s on its disk.
func newLog(s Stored) (log, error) {
	l := log{base: s.Snapshot.Index, baseTerm: s.Snapshot.Term}
	entries := s.Entries
	if len(entries) > 0 && entries[0].Index <= l.base {
		// The log begins before the snapshot ends. Keep those entries for followers
		// that are a little behind.
		l.base, l.baseTerm = entries[0].Index-1, 0
		if n := entries[len(entries)-1].Index; n < s.Snapshot.Index {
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
		return log{}, fmt.Errorf("raft: start from stored log: entry %d has term %d, the snapshot says %d", s.Snapshot.Index, t, s.Snapshot.Term)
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

// term returns the term of the entry at i. It returns false if the term is not
// known, because i is after the end of the log or was compacted away.
func (l *log) term(i Index) (Term, bool) {
	switch {
	case i == l.base:
		// A stored log does not tell the term of its base, unless that is index 0.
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

// slice returns the entries of the given indexes, both included. They must be in
// the log.
func (l *log) slice(from, to Index) []Entry {
	if from > to {
		return nil
	}
	return l.entries[from-l.base-1 : to-l.base : to-l.base]
}

// batch returns the entries from from on, as many as fit into maxBytes, and their
// size. It returns one entry even if that is larger.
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

// size returns how many bytes an entry counts for in every limit: its data and an
// allowance for the other fields.
func (e Entry) size() int { return len(e.Data) + 16 }

// sizeAfter returns the size of all entries after i.
func (l *log) sizeAfter(i Index) int {
	size := 0
	for _, e := range l.slice(i+1, l.last()) {
		size += e.size()
	}
	return size
}

// compactionBase returns the new base for a log that keeps some entries up to index: at
// most the given number of entries and of bytes.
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

// append adds entries. The first of them must follow the last entry of the log.
func (l *log) append(entries ...Entry) {
	if len(entries) > 0 && entries[0].Index != l.last()+1 {
		panic(fmt.Sprintf("raft: append entry %d to a log that ends at %d", entries[0].Index, l.last()))
	}
	l.entries = append(l.entries, entries...)
}

// truncate removes the entries from from on. None of them may be committed.
func (l *log) truncate(from Index) {
	if from <= l.commit {
		panic(fmt.Sprintf("raft: truncate from %d a log committed up to %d", from, l.commit))
	}
	n := from - l.base - 1
	l.entries = l.entries[:n:n] // so that append cannot overwrite entries that others share
	l.stable = min(l.stable, from-1)
}

// compact drops the entries up to and including to, which becomes the base.
func (l *log) compact(to Index) {
	t, ok := l.term(to)
	if to <= l.base || !ok {
		return
	}
	l.entries = slices.Clone(l.entries[to-l.base:]) // without Clone the old entries stay in memory
	l.base, l.baseTerm = to, t
}

// reset makes the log empty. It goes on after a received snapshot, which is not
// durable yet.
func (l *log) reset(index Index, term Term) {
	*l = log{base: index, baseTerm: term, commit: index, delivered: index}
}

// firstOfTerm returns the index of the first entry in memory whose term is at
// least t.
func (l *log) firstOfTerm(t Term) Index {
	i := sort.Search(len(l.entries), func(i int) bool { return l.entries[i].Term >= t })
	return l.base + 1 + Index(i)
}

// lastOfTerm returns the last index below before whose entry has term t, and
// whether there is such an entry.
func (l *log) lastOfTerm(t Term, before Index) (Index, bool) {
	i := sort.Search(len(l.entries), func(i int) bool { return l.entries[i].Term > t })
	last := min(l.base+Index(i), before-1)
	return last, l.matches(last, t)
}

// findConflict returns the position of the first of the entries that the log does not
// have, or len(entries) if it has them all. The logs must agree before them.
func (l *log) findConflict(entries []Entry) int {
	for i, e := range entries {
		if !l.matches(e.Index, e.Term) {
			return i
		}
	}
	return len(entries)
}

// undelivered returns the entries that are committed but not handed out yet.
func (l *log) undelivered() []Entry { return l.slice(l.delivered+1, l.commit) }

// reject returns the answer to a leader whose log differs at prev. Its hint lets
// the leader skip a whole term of this log: "the follower can include the term of
// the conflicting entry and the first index it stores for that term" (raft 5.3).
func (l *log) reject(prev Index) AppendReject {
	if prev > l.last() {
		return AppendReject{PrevIndex: prev, HintIndex: l.last() + 1}
	}
	term, _ := l.term(prev)
	return AppendReject{PrevIndex: prev, HintTerm: term, HintIndex: max(l.firstOfTerm(term), l.commit+1)}
}

// nextAfter is called on the leader's log. It returns the index to send from
// after a rejection. If the leader has entries of the follower's term, that is
// the index after the last of them. If not, it is where the follower's term
// begins.
//
// Each rejection leads to an older term of the follower, so there are at most as
// many rejections as terms: "one AppendEntries RPC will be required for each term
// with conflicting entries, rather than one RPC per entry" (raft 5.3).
func (l *log) nextAfter(b AppendReject) Index {
	if last, ok := l.lastOfTerm(b.HintTerm, b.PrevIndex); ok && b.HintTerm > 0 {
		return last + 1
	}
	return min(b.HintIndex, b.PrevIndex)
}
