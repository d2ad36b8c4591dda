package raft

import (
	"flag"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"praetor/internal/dev/testdepth"
)

var exhaustive = flag.Bool("exhaustive", false, "search every state of each scope (takes about two minutes)")

// scopes lists the state spaces to search. Every leader starts its term by appending an
// entry, so two terms produce at least two entries.
var scopes = []scope{
	{name: "one term, slow disks", disks: freshDisks, lastTerm: 2, slowDisks: true, limit: eventCounts{Commands: 1, Crashes: 1}},
	{name: "two terms", disks: freshDisks, lastTerm: 3, limit: eventCounts{Crashes: 1}},
	{name: "a lost append is resent", disks: freshDisks, lastTerm: 2, limit: eventCounts{Heartbeats: 1, Commands: 1}},
	{name: "figure 8", disks: figure8Disks, lastTerm: 5},
}

// freshDisks holds the disks of three servers in term 1 that store only a
// configuration.
var freshDisks = [3]Stored{diskOf(1), diskOf(1), diskOf(1)}

// figure8Disks holds the disks from figure 8 (c) of the paper, reduced to three
// servers. n1 was leader in term 2 and n3 in term 3, and neither replicated its entry.
//
//	n1  1 2
//	n2  1
//	n3  1 3
var figure8Disks = [3]Stored{diskOf(3, 2), diskOf(3), diskOf(3, 3)}

// diskOf returns the disk of a server in currentTerm. It has a snapshot at index 1 that
// holds the configuration, followed by one entry for each of the terms.
func diskOf(currentTerm Term, terms ...Term) Stored {
	meta := SnapshotMeta{Index: 1, Term: 1, Config: configOf(serverIDs[:]...)}
	return Stored{Hard: HardState{Cluster: 1, Term: currentTerm}, Snapshot: meta, Entries: makeEntries(2, terms...)}
}

// TestAllInterleavings searches for a state that violates one of the five properties in
// figure 3 or an invariant in Check. With -exhaustive it visits every state in each
// scope; otherwise it stops at a limit.
func TestAllInterleavings(t *testing.T) {
	limit := testdepth.Pick(1000, 10_000, 50_000)
	if *exhaustive {
		limit = 20_000_000
	}
	for _, s := range scopes {
		t.Run(s.name, func(t *testing.T) {
			start := time.Now()
			x := explore(s, bug{}, limit)
			if x.failure != nil {
				t.Fatalf("%v, after\n%s", x.failure, x.path())
			}
			coverage := "all"
			if len(x.visits) >= limit {
				coverage = "the first"
			}
			t.Logf("%s %d states, depth %d, %d single-server states, %.0f states/s",
				coverage, len(x.visits), x.depth, len(x.servers.states), float64(len(x.visits))/time.Since(start).Seconds())
			if *exhaustive && coverage != "all" {
				t.Error("search reached the state limit before finishing")
			}
		})
	}
}

// bug is a planted bug for the search to find. The zero value changes nothing.
type bug struct {
	persistsEarly bool                         // the driver calls Persisted before a write is durable
	onRestart     func(*Stored)                // modifies the disk
	onReceive     func(*Raft, Message) Message // modifies an incoming message
	onEvent       func(*Raft)                  // modifies the server after an event
}

func (b bug) corruptDisk(d *Stored) {
	if b.onRestart != nil {
		b.onRestart(d)
	}
}

func (b bug) corruptMessage(r *Raft, m Message) Message {
	if b.onReceive == nil {
		return m
	}
	return b.onReceive(r, m)
}

func (b bug) corruptServer(r *Raft) {
	if b.onEvent != nil {
		b.onEvent(r)
	}
}

// commitsOldTerms commits entries of every term by counting replicas.
func commitsOldTerms(r *Raft) {
	if r.role != Leader {
		return
	}
	index := quorumValue(r.members.quorum, 0, func(id NodeID) Index {
		if p := r.lead.peer(id); p != nil {
			return p.match
		}
		return r.log.stable
	})
	if index > r.log.commit {
		r.log.commit, r.lead.dirty = index, true
		r.advanceSettled()
	}
}

// votesForAnyLog makes every candidate's log look up-to-date.
func votesForAnyLog(_ *Raft, m Message) Message {
	if b, ok := m.Body.(VoteRequest); ok {
		b.LastTerm = m.Term
		m.Body = b
	}
	return m
}

// skipsLogCheck accepts entries without checking the term of the preceding entry.
func skipsLogCheck(r *Raft, m Message) Message {
	if b, ok := m.Body.(AppendRequest); ok {
		if term, ok := r.log.term(b.PrevIndex); ok {
			b.PrevTerm = term
		}
		m.Body = b
	}
	return m
}

// truncatesAlways removes all entries after PrevIndex, even if none of them
// conflicts.
func truncatesAlways(r *Raft, m Message) Message {
	b, ok := m.Body.(AppendRequest)
	from := b.PrevIndex + 1
	if ok && m.Term == r.hard.Term && r.log.matches(b.PrevIndex, b.PrevTerm) && r.log.commit < from && from <= r.log.last() {
		r.log.truncate(from)
		r.disk.markTruncated(from)
	}
	return m
}

// TestSearchFindsPlantedBugs checks that the search detects known bugs.
func TestSearchFindsPlantedBugs(t *testing.T) {
	testdepth.SkipUnlessFull(t, "it tests the search itself, on many states")
	for _, c := range []struct {
		name      string
		planted   bug
		scope     scope
		invariant string
	}{
		{"vote is lost in a crash", bug{onRestart: func(d *Stored) { d.Hard.Vote = "" }}, scopes[1], "election safety"},
		{"vote is sent before it is durable", bug{persistsEarly: true}, scopes[0], "election safety"},
		{"vote is granted to an outdated log", bug{onReceive: votesForAnyLog}, scopes[1], "leader completeness"},
		{"append skips the consistency check", bug{onReceive: skipsLogCheck}, scopes[3], "log matching"},
		{"delayed append truncates later entries", bug{onReceive: truncatesAlways}, scopes[3], "leader completeness"},
		{"entry from an earlier term is committed by counting replicas", bug{onEvent: commitsOldTerms}, scopes[3], "leader completeness"},
	} {
		t.Run(c.name, func(t *testing.T) {
			x := explore(c.scope, c.planted, 1_000_000)
			if x.failure == nil || !strings.HasPrefix(x.failure.Error(), c.invariant) {
				t.Fatalf("after %d states: failure = %v, want a violation of %s", len(x.visits), x.failure, c.invariant)
			}
			t.Logf("%d states: %v, after\n%s", len(x.visits), x.failure, x.path())
		})
	}
}

// TestMergedStatesAreEquivalent checks that stateTable may merge all event sequences
// that lead to the same fingerprint. It follows random paths with live servers that are
// never merged, and compares them with the states in the table after each event.
func TestMergedStatesAreEquivalent(t *testing.T) {
	for _, s := range scopes {
		x := &explorer{scope: s, servers: newStateTable(s, bug{}), seen: map[clusterState]struct{}{}}
		first := x.servers.initialState()
		for seed := range testdepth.Pick[uint64](1, 5, 30) {
			rnd := rand.New(rand.NewPCG(seed, 1))
			current, live := first, [3]*actor{}
			for i := range live {
				live[i] = x.servers.startActor(i)
			}
			for range 60 {
				x.visits, x.seen = []visit{{state: current}}, map[clusterState]struct{}{current: {}}
				x.expand(0)
				v := x.visits[rnd.IntN(len(x.visits))]
				if v.state == current {
					continue
				}
				x.servers.handle(live[v.server], v.via)
				current = v.state
				for i, n := range current {
					if got, want := live[i].fingerprint(), x.servers.replay(n).fingerprint(); got != want {
						t.Fatalf("%s, seed %d: after %v the server is\n%s\nbut the table has\n%s", s.name, seed, v, got, want)
					}
				}
			}
		}
	}
}

// TestIgnoredFieldsExist fails if ignoredFields names a field that does not
// exist.
func TestIgnoredFieldsExist(t *testing.T) {
	a := newActor("n1", freshDisks[0], false, bug{})
	a.handle(timeout, Message{})
	a.handle(0, Message{From: "n2", To: "n1", Cluster: 1, Term: 2, Body: VoteResponse{Granted: true}})
	skipped := a.runFingerprinter().skipped
	for name := range ignoredFields {
		if !skipped[name] {
			t.Errorf("ignoredFields lists %s, which does not exist", name)
		}
	}
}
