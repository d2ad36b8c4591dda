package server

import (
	"fmt"
	"hash/crc32"
	"sort"

	"praetor/raft"
)

// A logTail is the part of a log that is in memory. Its methods compare two logs of one
// cluster. The follower names its last entry, the leader returns a checksum that ends
// where Raft's consistency check would accept the logs as equal, and the follower
// computes the same checksum:
//
//	index      4    5    6    7    8
//	leader          a/1  b/2  c/2  d/4     sum of 5..7
//	follower   z/1  a/1  x/2  c/2  e/2     asks about 4..8/2; its sum of 5..7 differs
//
// Entries 8/4 and 8/2 are an ordinary conflict, which Raft resolves. The two entries 6/2
// are not: term 2 had two leaders, because a majority of the servers forgot the first.
type logTail struct {
	base    raft.Position // the entry before entries[0]; its term is 0 if unknown
	entries []raft.Entry
}

// A LogRange is the entries from index From up to and including To.
type LogRange struct {
	From raft.Index
	To   raft.Position
}

// One checksum covers at most this much of the end of a range, so that computing it
// takes less than a millisecond.
const (
	maxSumEntries = 16384
	maxSumBytes   = 8 << 20
)

func (l logTail) entry(i raft.Index) *raft.Entry { return &l.entries[i-l.base.Index-1] }

// seek returns the last position with at most p's index and at most p's term. If that
// entry has been compacted, the result is an upper bound for its index, with term 0.
func (l logTail) seek(p raft.Position) raft.Position {
	n := sort.Search(len(l.entries), func(i int) bool {
		return l.entries[i].Index > p.Index || l.entries[i].Term > p.Term
	})
	switch {
	case n > 0:
		return raft.Position{Index: l.entries[n-1].Index, Term: l.entries[n-1].Term}
	case l.base.Index <= p.Index && l.base.Term <= p.Term:
		return l.base
	}
	return raft.Position{Index: min(l.base.Index, p.Index)}
}

// sum returns the checksum of the entries in r, which must be in memory. It runs FNV-1a
// over each entry's index, term, kind and the CRC-32C of its data.
func (l logTail) sum(r LogRange) (sum uint64) {
	const prime = 1099511628211
	for i := r.From; i <= r.To.Index; i++ {
		e := l.entry(i)
		sum = (sum ^ uint64(e.Index)) * prime
		sum = (sum ^ uint64(e.Term)) * prime
		sum = (sum ^ (uint64(e.Kind)<<32 | uint64(crc32.Checksum(e.Data, castagnoli)))) * prime
	}
	return sum
}

// answer returns the part of a follower's range that this log can compare, which may be
// empty, and its checksum.
func (l logTail) answer(requested LogRange) (LogRange, uint64) {
	to := l.seek(requested.To)
	r := LogRange{From: to.Index + 1, To: to}
	for n, size := 0, 0; r.From > max(requested.From, l.base.Index+1) && n < maxSumEntries && size < maxSumBytes; n++ {
		r.From--
		size += len(l.entry(r.From).Data)
	}
	return r, l.sum(r)
}

// A verdict is the result of comparing a follower's log with its leader's.
type verdict uint8

const (
	undecided    verdict = iota // the follower has to ask, or to ask again
	sameLog                     // the entries that both have are equal
	incomparable                // no entry is in both servers' memory
	differentLog
	numVerdicts
)

// compare compares this log with a leader's answer. Every correct leader has this log's
// entries up to the index required. If the result is undecided, the follower must ask
// about the returned position next. Otherwise that is where the comparison ended.
func (l logTail) compare(required raft.Index, r LogRange, sum uint64) (verdict, raft.Position) {
	own := l.seek(r.To)
	switch {
	case r.To.Index < required:
		return differentLog, raft.Position{Index: required}
	case r.To.Term == 0 || own.Term == 0:
		return incomparable, r.To
	case own != r.To && (own.Index < required || r.To.Index == required):
		return differentLog, raft.Position{Index: required}
	case own != r.To:
		return undecided, own
	case r.From > r.To.Index || r.From <= l.base.Index:
		return incomparable, r.To
	case l.sum(r) != sum:
		return differentLog, r.To
	}
	return sameLog, r.To
}

// String returns "5..7/2".
func (r LogRange) String() string { return fmt.Sprintf("%d..%v", r.From, r.To) }
