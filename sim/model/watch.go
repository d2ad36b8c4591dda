package model

import (
	"fmt"
	"reflect"

	"praetor/internal/lib/radix"
	"praetor/internal/state"
)

// A Problem is a mismatch between the real state and its expected behavior.
type Problem struct {
	Kind Kind
	Text string
}

// Kind classifies a Problem.
type Kind uint8

// The kinds of problems.
const (
	WrongOutcome   Kind = iota // a command had the wrong result
	WrongAnswer                // a read returned the wrong data
	WrongIndex                 // a read returned the wrong index
	NotWoken                   // a blocking query missed a change
	SpuriousWakeup             // a blocking query had a spurious wakeup
	WrongHistory               // the history lost or invented a record, or exceeds a limit
)

func newProblem(kind Kind, format string, args ...any) *Problem {
	return &Problem{kind, fmt.Sprintf(format, args...)}
}

// Watch holds a blocking query open on one server for every read in Reads. The zero
// value is ready to use.
type Watch struct {
	view    *state.View
	queries []blockingQuery // parallel to Reads
}

// blockingQuery is a blocking query and its latest result.
type blockingQuery struct {
	result any
	index  uint64
	waiter *radix.Waiter
}

// See advances the watch to the new state v and checks how the blocking queries
// reacted. Every query whose result changed must be woken and get a higher index. If
// single is set, the transition is one simple command, and all other queries must be
// unaffected.
func (w *Watch) See(v *state.View, single bool) *Problem {
	before := w.view
	if w.view = v; before == nil {
		w.queries = make([]blockingQuery, len(Reads))
	}
	for i, q := range Reads {
		if q.Waits == Never || before != nil && !q.Store.changed(before, v) {
			continue
		}
		prev := w.queries[i]
		cur, woken := prev, before == nil || prev.waiter.Fired()
		var fresh *radix.Waiter
		if woken {
			fresh = radix.NewWaiter(nil)
			cur.waiter = fresh
		}
		cur.result, cur.index = q.Ask(v, fresh)
		if w.queries[i] = cur; before == nil {
			continue
		}
		if woken {
			prev.waiter.Stop()
		}
		changed, strict := !equivalent(prev.result, cur.result), single && q.Waits == Exactly
		switch {
		case changed && !woken:
			return newProblem(NotWoken, "%s: the result changed from %s to %s, but the query was not woken",
				q.Name, summarize(prev.result), summarize(cur.result))
		// A changed result needs a new index. An index must never decrease or exceed
		// that of the state. If strict is set, an unchanged result must keep its index.
		case changed && cur.index <= before.ClientIndex(), cur.index < prev.index, cur.index > v.ClientIndex(),
			strict && !changed && cur.index != prev.index:
			return newProblem(WrongIndex, "%s: the index went from %d to %d, and the result from %s to %s",
				q.Name, prev.index, cur.index, summarize(prev.result), summarize(cur.result))
		case strict && !changed && woken:
			return newProblem(SpuriousWakeup, "%s: the query was woken, but the result is still %s",
				q.Name, summarize(cur.result))
		}
	}
	return nil
}

// Compare returns a Problem for the first read whose result differs between two real
// states, or nil.
func Compare(got, want *state.View) *Problem {
	for _, q := range Reads {
		gotResult, gotIndex := q.Ask(got, nil)
		wantResult, wantIndex := q.Ask(want, nil)
		if !equivalent(gotResult, wantResult) {
			return newProblem(WrongAnswer, "%s: got %s, want %s", q.Name, summarize(gotResult), summarize(wantResult))
		}
		if gotIndex != wantIndex {
			return newProblem(WrongIndex, "%s: index = %d, want %d", q.Name, gotIndex, wantIndex)
		}
	}
	if !reflect.DeepEqual(got.Catalog.Usage(), want.Catalog.Usage()) || got.Autopilot != want.Autopilot {
		return newProblem(WrongAnswer, "the catalog usage or the autopilot settings differ")
	}
	return compareHistories(got, want)
}

// summarize formats a result for a failure message, truncating it if necessary.
func summarize(result any) string {
	const maxLen = 600
	switch s := formatValue(result); {
	case s == "":
		return "nothing"
	case len(s) > maxLen:
		return s[:maxLen] + "..."
	default:
		return s
	}
}
