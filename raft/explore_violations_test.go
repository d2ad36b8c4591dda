package raft

import (
	"strings"
	"testing"
)

// TestInvariantsDetectViolations checks each rule with two servers that break it, and
// with two that nearly do.
func TestInvariantsDetectViolations(t *testing.T) {
	log := func(terms ...Term) []Entry { return entries(2, terms...) }
	appliedIn := func(term Term, terms ...Term) (h []appliedEntry) {
		for _, e := range log(terms...) {
			h = append(h, appliedEntry{entry: e, term: term})
		}
		return h
	}
	other := log(2, 3)
	other[0].Data = []byte("z")
	for _, c := range []struct {
		name      string
		a, b      view
		invariant string
	}{
		{"two led a term", view{ledTerms: []Term{2, 4}}, view{ledTerms: []Term{3, 4}}, "election safety"},
		{"each led another", view{ledTerms: []Term{2, 4}}, view{ledTerms: []Term{3, 5}}, ""},
		{"one entry, what is before it differs", view{entries: log(2, 3)}, view{entries: other}, "log matching"},
		{"the terms differ from some place on", view{entries: log(2, 2, 2)}, view{entries: log(2, 3, 3)}, ""},
		{"other entries were applied", view{history: appliedIn(3, 2, 3)}, view{history: appliedIn(3, 2, 2)}, "state machine safety"},
		{"one has applied more", view{history: appliedIn(3, 2, 3)}, view{history: appliedIn(3, 2)}, ""},
		{"a later leader lacks what was committed", view{leaderTerm: 4, entries: log(2)}, view{history: appliedIn(3, 2, 3)}, "leader completeness"},
		{"a later leader has another entry there", view{history: appliedIn(3, 2, 3)}, view{leaderTerm: 4, entries: log(2, 2)}, "leader completeness"},
		{"a leader of an earlier term may lack it", view{leaderTerm: 2, entries: log(2)}, view{history: appliedIn(3, 2, 3)}, ""},
	} {
		err := checkInvariants(&c.a, &c.b)
		if c.invariant == "" && err != nil || c.invariant != "" && (err == nil || !strings.HasPrefix(err.Error(), c.invariant)) {
			t.Errorf("%s: %v, expected %q", c.name, err, c.invariant)
		}
	}
	for _, after := range [][]Entry{log(2), log(2, 2), nil} {
		if appendOnly("n1", log(2, 3), after) == nil {
			t.Errorf("a leader's log went from %v to %v, and no rule was broken", log(2, 3), after)
		}
	}
	if err := appendOnly("n1", log(2, 3), log(2, 3, 3)); err != nil {
		t.Error(err)
	}
}
