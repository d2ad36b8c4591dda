package raft

import (
	"fmt"
	"testing"
)

const (
	secondEpoch = firstEpoch + 1<<serverBits
	firstTerm   = Term(firstEpoch) << electionBits
	secondTerm  = Term(secondEpoch) << electionBits
)

func TestEpochEncoding(t *testing.T) {
	expect(t, "epoch before the first", (firstTerm - 1).Epoch(), 0)
	expect(t, "first epoch", Term(1<<40).Epoch(), firstEpoch)
	expect(t, "no epoch", Epoch(0).String(), "0")
	c := newTestServer(t, withMembers(Configuration{Voters: peersOf("n1", "a"), Learners: peersOf("b")}), 1)
	e := c.NextEpoch(0, 1_800_000_000)
	expect(t, "epoch", e.String(), "2027-01-15T08:00:00Z/2")
	expect(t, "after a seen epoch", c.NextEpoch(e, 5).Unix(), 1_800_000_001)
	c.deliver("a", e.FirstTerm(), StaleTerm{})
	expect(t, "after the term's epoch", c.NextEpoch(0, 5).Unix(), 1_800_000_001)
	expect(t, "server 65", Epoch(0).next(1_800_000_000, 65).String(), "2027-01-15T08:00:00Z/1")
}

func TestRecoverErrors(t *testing.T) {
	expectError(t, "empty server", newTestServer(t, nil).Recover(0, configOf("n1"), firstEpoch), ErrNoConfiguration)
	c := newTestServer(t, nil, 1)
	expectError(t, "epoch below the first", c.Recover(0, configOf("n1"), firstEpoch-1), ErrConfiguration)
	c.deliver("n2", firstTerm, StaleTerm{})
	expectError(t, "no voters", c.Recover(0, Configuration{}, secondEpoch), ErrConfiguration)
	expectError(t, "learner", c.Recover(0, Configuration{Voters: peersOf("n2"), Learners: peersOf("n1")}, secondEpoch), ErrNotVoter)
	expectError(t, "joint", c.Recover(0, Configuration{Voters: peersOf("n1"), Outgoing: peersOf("n2")}, secondEpoch), ErrNotVoter)
	expectError(t, "known epoch", c.Recover(0, configOf("n1"), firstEpoch), ErrConfiguration)
	expect(t, "effects of failed recoveries", c.HasEffects(), false)
	c.startRecovering()
	c.cfg.DisablePreVote = false
	c.must(c.Recover(0, configOf("n1", "n2"), secondEpoch))
	expect(t, "Newcomer", c.Newcomer(), false)
	c.must(c.Recover(0, configOf("n1"), secondEpoch+1))
	c.flush()
	expect(t, "committed", c.Committed(), 4)

	_, err := StoredConfiguration(Stored{Entries: makeEntries(1, 1)})
	expectError(t, "StoredConfiguration", err, ErrNoConfiguration)
	_, err = Recover(Stored{}, configOf("n1"))
	expectError(t, "offline, empty server", err, ErrNoConfiguration)
	_, err = Recover(Stored{}, Configuration{})
	expectError(t, "offline, no voters", err, ErrConfiguration)
}

// A fenced server gives up entries only if the survivor had all of them.
func TestFencedServerRejoinsOnlyBelowFork(t *testing.T) {
	snapshot := SnapshotPart{Meta: SnapshotMeta{Index: 9, Term: secondTerm, Config: configOf("n1", "n2")}, Last: true}
	for _, b := range []Body{AppendRequest{PrevIndex: 2, PrevTerm: 1, Entries: makeEntries(3, secondTerm)}, snapshot} {
		for last, rejoins := range map[Position]bool{{3, 2}: true, {2, 3}: true, {2, 2}: false, {9, 1}: false, {9, firstTerm}: false} {
			c := newTestServer(t, nil, 1, 1, 2)
			c.deliver("n2", secondTerm, Fork{last})
			sent := c.deliver("n2", secondTerm, b)
			what := fmt.Sprintf("%v with fork %v: ", b, last)
			expect(t, what+"accepted", len(bodiesTo[AppendAccept]("n2", sent)) == 1, rejoins)
			expect(t, what+"running", c.Err() == nil, rejoins)
			expect(t, what+"log kept", c.Last() == Position{3, 2}, !rejoins)
		}
		c := newTestServer(t, nil, 1, 1, 2)
		c.deliver("n2", firstTerm, Fork{Position{3, 2}}) // of another epoch
		for range maxIgnoredBeforeFork {
			expectMessages(t, c.deliver("n2", secondTerm, b))
		}
		c.must(c.Err())
		c.deliver("n2", secondTerm, b)
		expectError(t, "without a Fork", c.Err(), ErrDiverged)
		expectMessages(t, c.deliver("n2", secondTerm+1, Heartbeat{}))
	}
}

// A log that matches the new leader's up to its end needs no Fork, then or later.
func TestFencedServerThatMatchedNeedsNoFork(t *testing.T) {
	snapshot := SnapshotPart{Meta: SnapshotMeta{Index: 9, Term: firstTerm, Config: configOf("n1", "n2")}, Last: true}
	older := SnapshotPart{Meta: SnapshotMeta{Index: 5, Term: 2, Config: configOf("n1", "n2")}, Last: true}
	for _, tc := range []struct {
		first []Body
		want  Index
	}{
		{[]Body{AppendRequest{PrevIndex: 3, PrevTerm: 2}}, 9},
		{[]Body{AppendRequest{PrevIndex: 3, PrevTerm: 2, Entries: makeEntries(4, 2)}}, 9},
		{[]Body{AppendRequest{PrevIndex: 2, PrevTerm: 1, Commit: 3, Entries: makeEntries(3, 2)}}, 9},
		{[]Body{Fork{Position{3, 2}}, older}, 9},
		{[]Body{AppendRequest{PrevIndex: 2, PrevTerm: 1}}, 3},
	} {
		c := newTestServer(t, nil, 1, 1, 2)
		for _, b := range append(tc.first, snapshot) {
			c.deliver("n2", firstTerm, b)
		}
		expect(t, fmt.Sprint("last index after ", tc.first), c.LastIndex(), tc.want)
	}
}

func TestConflictWithCommittedEntryStopsServer(t *testing.T) {
	part := func(index Index, term Term) Body { return SnapshotPart{Meta: SnapshotMeta{Index: index, Term: term}} }
	for _, tc := range []struct {
		body  Body
		stops bool
	}{
		{AppendRequest{PrevIndex: 4, PrevTerm: 3}, true},
		{AppendRequest{PrevIndex: 3, PrevTerm: 2, Entries: makeEntries(4, 3, 3)}, true},
		{AppendRequest{PrevIndex: 5, PrevTerm: 3}, false},
		{part(4, 3), true}, {part(4, 1), true}, {part(4, 2), false}, {part(2, 3), true}, {part(2, 2), false},
	} {
		c := newTestServer(t, func(cfg *Config, _ *Stored) { cfg.KeepEntries = -1 }, 1, 2, 2, 2, 2)
		c.deliver("n2", 2, Heartbeat{Commit: 4})
		c.compactAt(3)
		c.deliver("n3", 3, tc.body)
		expect(t, fmt.Sprint("stopped by ", tc.body), c.Err() != nil, tc.stops)
		expect(t, "never campaigns", c.Deadline() == Never, tc.stops)
	}
}

func TestFencedServerAcknowledgesOnlyWhatItWasSent(t *testing.T) {
	c := newTestServer(t, nil, 1, 1, 1)
	c.deliver("n2", 1, Heartbeat{Commit: 3})
	expectMessages(t, c.deliver("n2", firstTerm, AppendRequest{PrevIndex: 2, PrevTerm: 1}), AppendAccept{Match: 2})
}

func TestVoteRequestsAcrossEpochs(t *testing.T) {
	c := newTestServer(t, nil, 1)
	expectMessages(t, c.deliver("n2", firstTerm+1, VoteRequest{LastIndex: 9, LastTerm: 1}))
	c.deliver("n2", firstTerm, Heartbeat{})
	expectMessages(t, c.deliver("n3", 2, VoteRequest{LastIndex: 9, LastTerm: 1, Pre: true}), StaleTerm{})
}

// The fork point of each recovery is remembered when its entries are compacted.
func TestForkSurvivesCompaction(t *testing.T) {
	c := newTestServer(t, func(cfg *Config, _ *Stored) { cfg.KeepEntries = -1 }, 1)
	for _, term := range []Term{firstTerm, secondTerm} {
		last := c.Last()
		entries := makeEntries(last.Index+1, term, term)
		c.deliver("n2", term, AppendRequest{PrevIndex: last.Index, PrevTerm: last.Term, Commit: 99, Entries: entries})
		c.compactAt(c.LastIndex() - 1)
		meta := c.compactAt(c.LastIndex())
		c.timeOut()
		c.deliver("n2", c.Term(), VoteResponse{Granted: true})
		c.receive("n3", AppendReject{PrevIndex: meta.Index, HintIndex: 1})
		c.SnapshotData(c.now, c.Effects().SnapshotReads[0], nil, true, nil)
		expectMessages(t, c.flush(), Fork{last}, SnapshotPart{Meta: meta, Last: true})
	}
}

func TestOnlyLogOfEarlierEpochIsFenced(t *testing.T) {
	c := newTestServer(t, nil)
	c.deliver("n2", firstTerm, Heartbeat{})
	expect(t, "an empty server is fenced", c.Fenced(), false)
	c = newTestServer(t, nil, 1, firstTerm, firstTerm)
	request := AppendRequest{PrevIndex: 2, PrevTerm: firstTerm, Entries: makeEntries(3, firstTerm+1)}
	expectMessages(t, c.deliver("n2", firstTerm+1, request), AppendAccept{Match: 3})
}

// A wrong fork point could make a follower discard acknowledged writes.
func TestLeaderSendsNoForkThatItDoesNotKnow(t *testing.T) {
	snapshot := SnapshotMeta{Index: 4, Term: secondTerm, Config: configOf("n1", "n2", "n3")}
	for _, entries := range [][]Entry{nil, makeEntries(4, secondTerm)} {
		for _, old := range []fork{{}, {firstEpoch, Position{1, 1}}} {
			c := newTestServer(t, func(_ *Config, st *Stored) {
				*st = Stored{Hard: HardState{Term: secondTerm}, Snapshot: snapshot, Entries: entries}
			})
			c.fork = old
			c.timeOut()
			c.deliver("n2", c.Term(), VoteResponse{Granted: true})
			c.receive("n3", AppendReject{PrevIndex: 4, HintIndex: 1})
			c.SnapshotData(c.now, c.Effects().SnapshotReads[0], nil, true, nil)
			expectMessages(t, c.flush(), SnapshotPart{Meta: snapshot, Last: true})
		}
	}
}

func TestOfflineRecover(t *testing.T) {
	old, target := configOf("n1", "n2"), configOf("n1")
	lookalike := Entry{Index: 2, Term: 1, Data: AppendConfiguration(nil, target)}
	for _, st := range []Stored{
		{Snapshot: SnapshotMeta{Index: 2, Term: 1, Config: old}},
		{Entries: []Entry{configEntry(1, 1, target), configEntry(2, 1, old)}},
		{Entries: []Entry{configEntry(1, 1, old), lookalike}},
	} {
		for term, want := range map[Term]Term{1: 2 * recoveryTermJump, 5 * recoveryTermJump: 5*recoveryTermJump + 1} {
			st.Hard = HardState{Cluster: 1, Term: term, Vote: "n2"}
			w, err := Recover(st, target)
			expectError(t, "Recover", err, nil)
			entries := []Entry{configEntry(3, 1+recoveryTermJump, target)}
			expect(t, "write", w, Write{Hard: &HardState{Cluster: 1, Term: want}, Entries: entries})
		}
	}
	if _, err := decodeEntries(AppendEntry(nil, Entry{Term: 1})); err == nil {
		t.Error("ReadEntry accepted index 0")
	}
}
