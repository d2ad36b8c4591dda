package kv

import (
	"math"
	"slices"
	"strings"
	"testing"

	"praetor/internal/lib/radix"
)

// checkInvariants fails the test if s violates an invariant listed in the package
// comment.
func (s *State) checkInvariants(t *testing.T) {
	t.Helper()
	sess := s.sessions
	for _, set := range []struct {
		kind       string
		tombstones tombstones
		exists     func(string) bool
	}{
		{"key", s.deleted, func(key string) bool { e, _ := s.Get(key, nil); return e != nil }},
		{"session", sess.ended, func(id string) bool { e, _ := s.Session(id, nil); return e != nil }},
		{"node", sess.endedByNode, func(string) bool { return false }},
	} {
		for key, tomb := range set.tombstones.since(0, "") {
			if set.exists(key) || tomb <= set.tombstones.floor {
				t.Fatalf("invalid tombstone for %s %q: index %d, floor %d, record exists: %v",
					set.kind, key, tomb, set.tombstones.floor, set.exists(key))
			}
		}
	}
	s.checkLocks(t)
	s.checkSessionIndexes(t)
	s.checkTimestamps(t)
}

// checkTimestamps fails the test if a search that relies on the timestamps in a tree
// misses a record, or cannot skip one because it was written without a timestamp.
func (s *State) checkTimestamps(t *testing.T) {
	t.Helper()
	const future = math.MaxUint64 - 1
	for key := range s.entries.Since(future, "", nil) {
		t.Fatalf("key %q has no timestamp", key)
	}
	for key, r := range s.entries.All("", nil) {
		if got := s.entries.Newest(key, r.modifyIndex()-1, record.modifyIndex); got < r.modifyIndex() {
			t.Fatalf("the newest entry under %q is at index %d, but the key was written at %d", key, got, r.modifyIndex())
		}
	}
	for _, set := range []tombstones{s.deleted, s.sessions.endedByNode} {
		for key := range set.tombs.Since(future, "", nil) {
			t.Fatalf("the tombstone of %q has no timestamp", key)
		}
		for key, tomb := range set.tombs.All("", nil) {
			if got := set.newest(key, tomb-1); got < tomb {
				t.Fatalf("the newest tombstone under %q is at index %d, but it has one at %d", key, got, tomb)
			}
		}
	}
}

// checkLocks fails the test unless every lock is held by exactly one existing session
// and no key in a lock-delay is locked.
func (s *State) checkLocks(t *testing.T) {
	t.Helper()
	held := 0
	for key, e := range s.Scan(Listing{}) {
		if e.Session == "" {
			continue
		}
		held++
		if sess, _ := s.Session(e.Session, nil); sess == nil {
			t.Fatalf("key %q is locked by session %q, which does not exist", key, e.Session)
		}
		if !slices.Contains(s.Held(e.Session), key) {
			t.Fatalf("Held(%q) does not include locked key %q", e.Session, key)
		}
		if d, ok := s.Delay(key); ok {
			t.Fatalf("key %q is locked despite a lock-delay that started at index %d", key, d.Index)
		}
	}
	if n := s.sessions.locks.Len(); n != held {
		t.Fatalf("lock index has %d rows, want %d", n, held)
	}
}

// checkSessionIndexes fails the test unless byNode, byCheck and countByNode are
// consistent with byID.
func (s *State) checkSessionIndexes(t *testing.T) {
	t.Helper()
	trees, nodes, checks := s.sessions, map[string]int{}, 0
	for id, sess := range trees.byID.All("", nil) {
		nodes[strings.ToLower(sess.Node)]++
		checks += len(sess.Checks())
		if got, _ := trees.byNode.Get(radix.Key(strings.ToLower(sess.Node), id), nil); got != sess {
			t.Fatalf("session %q is not indexed under its node %q", id, sess.Node)
		}
		for _, check := range sess.Checks() {
			if got, _ := trees.byCheck.Get(radix.Key(strings.ToLower(sess.Node), check, id), nil); got != sess {
				t.Fatalf("session %q is not indexed under its check %q", id, check)
			}
		}
	}
	if trees.byCheck.Len() != checks || trees.byNode.Len() != trees.byID.Len() || trees.countByNode.Len() != len(nodes) {
		t.Fatalf("byID has %d rows, byNode %d; countByNode has %d, want %d; byCheck has %d, want %d",
			trees.byID.Len(), trees.byNode.Len(), trees.countByNode.Len(), len(nodes), trees.byCheck.Len(), checks)
	}
	for node, n := range nodes {
		if got, _ := trees.countByNode.Get(node, nil); got != n {
			t.Fatalf("node %q has %d sessions, but its stored count is %d", node, n, got)
		}
	}
}
