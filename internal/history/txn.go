package history

import (
	"cmp"
	"slices"

	"praetor/internal/lib/radix"
)

// A Txn builds the next Log. After Commit, make the new Log visible to readers and then
// call Notify. To abort, discard the Txn.
type Txn struct {
	summary
	streams radix.Txn[*Stream]
	gaps    radix.Txn[Gap]
}

// Txn starts a transaction on l.
func (l *Log) Txn() Txn { return Txn{l.summary, l.streams.Txn(), l.gaps.Txn()} }

// Commit ends the transaction and returns the Log with its changes.
func (t *Txn) Commit() Log { return Log{t.summary, t.streams.Commit(), t.gaps.Commit()} }

// Notify wakes the waiters affected by the transaction.
func (t *Txn) Notify() {
	t.streams.Notify()
	t.gaps.Notify()
}

// Has reports whether a stream exists.
func (t *Txn) Has(name string) bool {
	_, ok := t.streams.Get(name)
	return ok
}

// Append adds records to a stream, and retains them. If the stream is new, the first
// groupLen bytes of its name become its group. The last record must have the stamp of the
// current log entry. Call Enforce after the entry's last Append.
func (t *Txn) Append(name string, groupLen int, records ...*Record) {
	s := Stream{groupLen: groupLen, bytes: Size(name, 0, 0)}
	before := 0
	if old, ok := t.streams.Get(name); ok {
		s, before = *old, old.bytes
	}
	s.Records = slices.Concat(s.Records, records)
	for _, r := range records {
		t.seq++
		r.Seq = t.seq
		s.bytes += r.size()
	}
	at := s.Last().Stamp
	if t.bytes == 0 || at.Time < t.oldest {
		t.oldest = at.Time
	}
	s.fit(t.limits)
	t.put(at, name, before, &s)
}

// fit drops records until s, which must be a private copy, is within the limits per
// stream.
func (s *Stream) fit(l Limits) {
	for len(s.Records) > l.Records {
		s.dropOldest(ByCount)
	}
	for len(s.Records) > 1 && s.bytes > l.StreamBytes {
		s.dropOldest(ByBytes)
	}
}

// dropOldest drops the oldest record of s, which must be a private copy.
func (s *Stream) dropOldest(why Reason) {
	r := s.Records[0]
	s.Lost = later(s.Lost, Mark{r.Index, r.Time, why})
	s.Records, s.bytes = s.Records[1:], s.bytes-r.size()
}

// put stores s in place of a stream whose size was before. A stream without records
// becomes a gap on its group.
func (t *Txn) put(at Stamp, name string, before int, s *Stream) {
	t.bytes -= before
	if len(s.Records) == 0 {
		t.streams.Delete(name)
		t.MarkGap(at, name[:s.groupLen], s.Lost)
		return
	}
	if s.Lost.Reason != 0 {
		s.Records = slices.Clone(s.Records) // the old array keeps the dropped records in memory
	}
	s.Modified = at.Index
	t.bytes += s.bytes
	t.streams.Insert(name, s)
}

// Delete removes the streams under prefix, except those for which keep returns true, and
// returns their number. keep may be nil. Delete leaves no gap; see MarkGap.
func (t *Txn) Delete(prefix string, keep func(name string) bool) int {
	var names []string
	for name, s := range t.streams.All(prefix) {
		if keep == nil || !keep(name) {
			names, t.bytes = append(names, name), t.bytes-s.bytes
		}
	}
	for _, name := range names {
		t.streams.Delete(name)
	}
	return len(names)
}

// MarkGap records that the streams under prefix may be missing records up to m.
func (t *Txn) MarkGap(at Stamp, prefix string, m Mark) {
	old, _ := t.gaps.Get(prefix)
	t.gaps.Insert(prefix, Gap{later(old.Mark, m), at.Index})
}

// maxGaps limits the number of gaps, because every read visits all of them.
const maxGaps = 1024

// Enforce enforces the limits on the total size and on the number of gaps. Call it at
// the end of each log entry, so that the result does not depend on how entries are
// grouped into transactions.
func (t *Txn) Enforce(at Stamp) {
	if t.bytes > t.limits.TotalBytes {
		t.Sweep(at, t.limits)
	}
	if t.gaps.Len() <= maxGaps {
		return
	}
	type prefixGap struct {
		prefix string
		Gap
	}
	var gaps []prefixGap
	for prefix, g := range t.gaps.All("") {
		gaps = append(gaps, prefixGap{prefix, g})
	}
	slices.SortStableFunc(gaps, func(a, b prefixGap) int { return cmp.Compare(a.Index, b.Index) })
	for _, g := range gaps[:len(gaps)-maxGaps/2] {
		t.gaps.Delete(g.prefix)
		t.MarkGap(at, "", g.Mark)
	}
}
