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
	queries []blocked // by question
}

// blocked is a blocking query, with the last answer that it got.
type blocked struct {
	answer any
	index  uint64
	waiter *radix.Waiter
}

// See judges what the blocking queries have noticed of the step to v. Each query whose
// answer has changed must be woken, and get a higher index. If the step is single, it
// is one simple command, and all other queries must notice nothing.
func (w *Watch) See(v *state.View, single bool) *Problem {
	before := w.view
	if w.view = v; before == nil {
		w.queries = make([]blocked, len(Questions))
	}
	for i, q := range Questions {
		if q.Waits == Never || before != nil && !q.Store.changed(before, v) {
			continue
		}
		was := w.queries[i]
		now, woken := was, before == nil || was.waiter.Fired()
		var fresh *radix.Waiter
		if woken {
			fresh = radix.NewWaiter(nil)
			now.waiter = fresh
		}
		now.answer, now.index = q.Ask(v, fresh)
		if w.queries[i] = now; before == nil {
			continue
		}
		if woken {
			was.waiter.Stop()
		}
		changed, strict := !same(was.answer, now.answer), single && q.Waits == Exactly
		switch {
		case changed && !woken:
			return problem(NotWoken, "%s: the answer changed from %s to %s, and nobody was woken", q.Name, shown(was.answer), shown(now.answer))
		case changed && now.index <= before.Shown(), now.index < was.index, now.index > v.Shown(), strict && !changed && now.index != was.index:
			return problem(WrongIndex, "%s: the index went from %d to %d, and the answer from %s to %s", q.Name, was.index, now.index, shown(was.answer), shown(now.answer))
		case strict && !changed && woken:
			return problem(WokenInVain, "%s: a query was woken, but the answer is still %s", q.Name, shown(now.answer))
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
			return problem(WrongAnswer, "%s: %s, and not %s", q.Name, shown(a), shown(b))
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

// shown is text for a message.
func shown(answer any) string {
	const most = 600
	switch s := text(answer); {
	case s == "":
		return "nothing"
	case len(s) > most:
		return s[:most] + "..."
	default:
		return s
	}
}
