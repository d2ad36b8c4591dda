package model

import (
	"fmt"
	"reflect"

	"praetor/internal/lib/radix"
	"praetor/internal/state"
)

// A Problem is a difference between the real state and what it must be.
type Problem struct {
	Kind Kind
	Text string
}

// Kind sorts problems.
type Kind uint8

// The kinds of problems.
const (
	WrongOutcome Kind = iota // of a command
	WrongAnswer              // to a question
	WrongIndex               // of an answer
	NotWoken
	WokenInVain
)

func problem(kind Kind, format string, args ...any) *Problem {
	return &Problem{kind, fmt.Sprintf(format, args...)}
}

// Watch keeps a blocking query open for every question, at one server. The zero
// value is ready to use.
type Watch struct {
	view    *state.View
	queries []blockingQuery // by question
}

// blockingQuery is a blocking query, with the last answer that it got.
type blockingQuery struct {
	result any
	index  uint64
	waiter *radix.Waiter
}

// See judges what the blocking queries have noticed of the step to v. Each query whose
// answer has changed must be woken, and get a higher index. If the step is single, it
// is one simple command, and all other queries must notice nothing.
func (w *Watch) See(v *state.View, single bool) *Problem {
	before := w.view
	if w.view = v; before == nil {
		w.queries = make([]blockingQuery, len(Questions))
	}
	for i, q := range Questions {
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
		changed, strict := !same(prev.result, cur.result), single && q.Waits == Exactly
		switch {
		case changed && !woken:
			return problem(NotWoken, "%s: the answer changed from %s to %s, and nobody was woken", q.Name, summarize(prev.result), summarize(cur.result))
		case changed && cur.index <= before.ClientIndex(), cur.index < prev.index, cur.index > v.ClientIndex(), strict && !changed && cur.index != prev.index:
			return problem(WrongIndex, "%s: the index went from %d to %d, and the answer from %s to %s", q.Name, prev.index, cur.index, summarize(prev.result), summarize(cur.result))
		case strict && !changed && woken:
			return problem(WokenInVain, "%s: a query was woken, but the answer is still %s", q.Name, summarize(cur.result))
		}
	}
	return nil
}

// Compare returns the first question that two real states answer differently.
func Compare(got, want *state.View) *Problem {
	for _, q := range Questions {
		a, i := q.Ask(got, nil)
		b, j := q.Ask(want, nil)
		if !same(a, b) {
			return problem(WrongAnswer, "%s: %s, and not %s", q.Name, summarize(a), summarize(b))
		}
		if i != j {
			return problem(WrongIndex, "%s: the index is %d, and not %d", q.Name, i, j)
		}
	}
	if !reflect.DeepEqual(got.Catalog.Usage(), want.Catalog.Usage()) || got.Autopilot != want.Autopilot {
		return problem(WrongAnswer, "the usage or the autopilot's settings differ")
	}
	return nil
}

// summarize is text for a message.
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
