package raft

import (
	"strings"
	"testing"
)

// TestInvariantsDetectViolations checks each invariant against a pair of servers that
// violates it and a similar pair that does not.
func TestInvariantsDetectViolations(t *testing.T) {
	log := func(terms ...Term) []Entry { return makeEntries(2, terms...) }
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
		{"two leaders in one term", view{ledTerms: []Term{2, 4}}, view{ledTerms: []Term{3, 4}}, "election safety"},
		{"leaders in different terms", view{ledTerms: []Term{2, 4}}, view{ledTerms: []Term{3, 5}}, ""},
		{"same entry after different prefixes", view{entries: log(2, 3)}, view{entries: other}, "log matching"},
		{"logs diverge after a common prefix", view{entries: log(2, 2, 2)}, view{entries: log(2, 3, 3)}, ""},
		{"different entries applied", view{history: appliedIn(3, 2, 3)}, view{history: appliedIn(3, 2, 2)}, "state machine safety"},
		{"one server has applied more", view{history: appliedIn(3, 2, 3)}, view{history: appliedIn(3, 2)}, ""},
		{"later leader lacks a committed entry",
			view{leaderTerm: 4, entries: log(2)}, view{history: appliedIn(3, 2, 3)}, "leader completeness"},
		{"later leader has a conflicting entry",
			view{history: appliedIn(3, 2, 3)}, view{leaderTerm: 4, entries: log(2, 2)}, "leader completeness"},
		{"earlier leader may lack a committed entry", view{leaderTerm: 2, entries: log(2)}, view{history: appliedIn(3, 2, 3)}, ""},
	} {
		err := checkInvariants(&c.a, &c.b)
		if c.invariant == "" && err != nil || c.invariant != "" && (err == nil || !strings.HasPrefix(err.Error(), c.invariant)) {
			t.Errorf("%s: checkInvariants() = %v, want violation %q", c.name, err, c.invariant)
		}
	}
	for _, after := range [][]Entry{log(2), log(2, 2), nil} {
		if leaderAppendOnly("n1", log(2, 3), after) == nil {
			t.Errorf("leaderAppendOnly(%v, %v) = nil, want error", log(2, 3), after)
		}
	}
	if err := leaderAppendOnly("n1", log(2, 3), log(2, 3, 3)); err != nil {
		t.Error(err)
	}
}
