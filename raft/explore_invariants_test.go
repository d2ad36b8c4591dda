package raft

import (
	"fmt"
	"slices"
)

// This file defines the invariants that the exhaustive search checks in every state:
// the five properties in figure 3 of the paper. The search also calls Check, which
// covers single-server invariants, whenever a server reaches a new state.

// view is the part of a server's state that the invariants examine.
type view struct {
	id         NodeID
	leaderTerm Term   // current term if the server is leader, or 0
	ledTerms   []Term // every term in which it was leader
	entries    []Entry
	history    []appliedEntry
}

// view returns the part of the server's state that the invariants examine.
func (a *actor) view() view {
	return view{id: a.id, leaderTerm: a.leaderTerm(), ledTerms: a.ledTerms, entries: a.raft.log.entries, history: a.history}
}

// checkInvariants returns an error naming the first invariant that the two servers
// violate, or nil.
func checkInvariants(a, b *view) error {
	for _, check := range [...]func(a, b *view) error{electionSafety, logMatching, stateMachineSafety, leaderCompleteness} {
		if err := check(a, b); err != nil {
			return err
		}
	}
	return leaderCompleteness(b, a)
}

// electionSafety checks that "at most one leader can be elected in a given term".
func electionSafety(a, b *view) error {
	for _, t := range a.ledTerms {
		if slices.Contains(b.ledTerms, t) {
			return fmt.Errorf("election safety: %s and %s both led term %d", a.id, b.id, t)
		}
	}
	return nil
}

// leaderAppendOnly checks that "a leader never overwrites or deletes entries in its
// log; it only appends new entries".
func leaderAppendOnly(id NodeID, before, after []Entry) error {
	for i, e := range before {
		if i >= len(after) || !equalEntries(e, after[i]) {
			return fmt.Errorf("leader append-only: leader %s removed or overwrote %v", id, e)
		}
	}
	return nil
}

// logMatching checks that "if two logs contain an entry with the same index and term,
// then the logs are identical in all entries up through the given index".
func logMatching(a, b *view) error {
	termsMatched := false
	for i := min(len(a.entries), len(b.entries)) - 1; i >= 0; i-- {
		termsMatched = termsMatched || a.entries[i].Term == b.entries[i].Term
		if termsMatched && !equalEntries(a.entries[i], b.entries[i]) {
			return fmt.Errorf("log matching: %s has %v, %s has %v, although their terms match at that index or a later one",
				a.id, a.entries[i], b.id, b.entries[i])
		}
	}
	return nil
}

// leaderCompleteness checks that "if a log entry is committed in a given term, then
// that entry will be present in the logs of the leaders for all higher-numbered terms".
func leaderCompleteness(leader, other *view) error {
	for i, c := range other.history {
		if leader.leaderTerm > c.term && (i >= len(leader.entries) || !equalEntries(leader.entries[i], c.entry)) {
			return fmt.Errorf("leader completeness: %s leads term %d without %v, which %s applied in term %d",
				leader.id, leader.leaderTerm, c.entry, other.id, c.term)
		}
	}
	return nil
}

// stateMachineSafety checks that "if a server has applied a log entry at a given index
// to its state machine, no other server will ever apply a different log entry for the
// same index".
func stateMachineSafety(a, b *view) error {
	for i := range min(len(a.history), len(b.history)) {
		if err := checkSameEntry(a.id, a.history[i].entry, b.id, b.history[i].entry); err != nil {
			return err
		}
	}
	return nil
}

func checkSameEntry(a NodeID, ea Entry, b NodeID, eb Entry) error {
	if !equalEntries(ea, eb) {
		return fmt.Errorf("state machine safety: %s applied %v, %s applied %v", a, ea, b, eb)
	}
	return nil
}

func equalEntries(a, b Entry) bool {
	return a.Index == b.Index && a.Term == b.Term && a.Kind == b.Kind && string(a.Data) == string(b.Data)
}
