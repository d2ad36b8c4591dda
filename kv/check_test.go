package kv

import (
	"slices"
	"strings"
	"testing"

	"praetor/internal/lib/radix"
)

// check fails the test if s breaks an invariant of the package comment.
func (s *State) check(t *testing.T) {
	t.Helper()
	x := s.sessions
	for _, g := range []struct {
		what       string
		tombstones tombstones
		there      func(string) bool
	}{
		{"key", s.deleted, func(key string) bool { e, _ := s.Get(key, nil); return e != nil }},
		{"session", x.ended, func(id string) bool { e, _ := s.Session(id, nil); return e != nil }},
		{"node", x.endedOn, func(string) bool { return false }},
	} {
		for key, tomb := range g.tombstones.since(0, "") {
			if g.there(key) || tomb <= g.tombstones.floor {
				t.Fatalf("tombstone of %s %q at %d, floor %d, and it is there: %v", g.what, key, tomb, g.tombstones.floor, g.there(key))
			}
		}
	}
	s.checkLocks(t)
	s.checkRows(t)
}

// checkLocks fails the test unless every lock has one holder, which exists, and
// no key in a lock-delay has a holder.
func (s *State) checkLocks(t *testing.T) {
	t.Helper()
	held := 0
	for key, e := range s.entries.All("", nil) {
		if e.Session == "" {
			continue
		}
		held++
		if x, _ := s.Session(e.Session, nil); x == nil {
			t.Fatalf("key %q is locked by session %q, which does not live", key, e.Session)
		}
		if !slices.Contains(s.Held(e.Session), key) {
			t.Fatalf("session %q does not know that it holds the lock of %q", e.Session, key)
		}
		if d, ok := s.Delay(key); ok {
			t.Fatalf("key %q is locked and held back since %d", key, d.Index)
		}
	}
	if n := s.sessions.held.Len(); n != held {
		t.Fatalf("%d locks are noted, %d are held", n, held)
	}
}

// checkRows fails the test unless the rows by node and by check agree with the
// sessions.
func (s *State) checkRows(t *testing.T) {
	t.Helper()
	x, nodes, checks := s.sessions, map[string]int{}, 0
	for id, one := range x.byID.All("", nil) {
		nodes[strings.ToLower(one.Node)]++
		checks += len(one.Checks())
		for _, check := range one.Checks() {
			if got, _ := x.byCheck.Get(radix.Key(strings.ToLower(one.Node), check, id), nil); got != one {
				t.Fatalf("session %q is not found by its check %q", id, check)
			}
		}
	}
	if x.byCheck.Len() != checks || x.byNode.Len() != x.byID.Len() || x.counts.Len() != len(nodes) {
		t.Fatalf("%d sessions, %d by node, on %d nodes for %d; %d by check for %d",
			x.byID.Len(), x.byNode.Len(), x.counts.Len(), len(nodes), x.byCheck.Len(), checks)
	}
	for node, n := range nodes {
		if got, _ := x.counts.Get(node, nil); got != n {
			t.Fatalf("node %q has %d sessions, counted are %d", node, n, got)
		}
	}
}
