package state

import (
	"cmp"
	"iter"
	"slices"
	"time"

	"praetor/internal/history"
	"praetor/internal/lib/radix"
)

// A HistoryQuery restricts the result of reading the history. The zero value selects
// everything.
type HistoryQuery struct {
	Since time.Time // omit older records and truncations
	Limit int       // return at most this many records, the newest

	// AllowHealth, if not nil, hides events and truncations. service is "" for a node or
	// one of its own checks, and node is "" for a truncation of a whole service.
	AllowHealth func(node, service string) bool
	// AllowKey, if not nil, hides keys, and truncations by their key or prefix.
	AllowKey func(key string) bool
}

// A Truncation reports that records of a subject are missing, up to an index and time.
type Truncation struct {
	Subject string // "" means any subject
	Index   uint64
	Time    time.Time
	Reason  string // "count", "bytes", "age", "purge" or "restore"
}

// maxTruncations limits the truncations in a result. One with an empty Subject stands for
// the rest.
const maxTruncations = 100

// A selection collects the records and marks that a query returns.
type selection struct {
	since   history.Time
	records []namedRecord
	marks   []namedMark
	index   uint64 // of the last change to anything that was read
}

type namedRecord struct {
	name string // of the stream
	*history.Record
}

type namedMark struct {
	name   string          // of the stream, or the prefix of a gap
	stream *history.Stream // nil for a gap
	history.Mark
}

// selection returns an empty selection for q.
func (h *History) selection(q HistoryQuery) *selection {
	return &selection{since: history.TimeOf(q.Since), index: max(h.started.Index, h.restoredAt)}
}

// addStream adds the records of s for which keep returns true, or all if keep is nil.
func (sel *selection) addStream(name string, s *history.Stream, keep func(*history.Record) bool) {
	sel.index = max(sel.index, s.Modified)
	for _, r := range s.Records {
		if r.Time >= sel.since && (keep == nil || keep(r)) {
			sel.records = append(sel.records, namedRecord{name, r})
		}
	}
	sel.addMark(namedMark{name, s, s.Lost})
}

// addGaps adds the gaps that affect the streams under any of the prefixes.
func (sel *selection) addGaps(l *history.Log, w *radix.Waiter, prefixes ...string) {
	seen := map[string]bool{} // never iterated
	for _, prefix := range prefixes {
		for name, g := range l.Gaps(prefix, w) {
			if !seen[name] {
				seen[name], sel.index = true, max(sel.index, g.Modified)
				sel.addMark(namedMark{name, nil, g.Mark})
			}
		}
	}
}

func (sel *selection) addMark(m namedMark) {
	if m.Reason != 0 && m.Time >= sel.since {
		sel.marks = append(sel.marks, m)
	}
}

// newestFirst iterates over the records in reverse order of their changes.
func (sel *selection) newestFirst() iter.Seq[namedRecord] {
	slices.SortFunc(sel.records, func(a, b namedRecord) int {
		return cmp.Or(cmp.Compare(b.Index, a.Index), cmp.Compare(b.Seq, a.Seq))
	})
	return slices.Values(sel.records)
}

// truncations returns the visible marks, newest first.
func (sel *selection) truncations(describe func(namedMark) (subject string, visible bool)) (list []Truncation) {
	slices.SortStableFunc(sel.marks, func(a, b namedMark) int { return cmp.Compare(b.Index, a.Index) })
	for _, m := range sel.marks {
		subject, visible := "", true
		if m.name != "" {
			subject, visible = describe(m)
		}
		if !visible {
			continue
		}
		list = append(list, Truncation{subject, m.Index, m.Time.UTC(), m.Reason.String()})
		if len(list) == maxTruncations {
			list[maxTruncations-1].Subject = ""
			break
		}
	}
	return list
}
