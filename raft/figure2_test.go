package raft

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// The tests in this file check the rules in figure 2 of the Raft paper, in the paper's
// order. The comment on each test names the rule.

func expectMessages(t *testing.T, got []Message, want ...Body) {
	t.Helper()
	var bodies []Body
	for _, m := range got {
		bodies = append(bodies, m.Body)
	}
	if diff := cmp.Diff(want, bodies); diff != "" {
		t.Errorf("messages (-want +got):\n%s", diff)
	}
}

// RequestVote RPC, receiver implementation 1.
func TestRequestVoteRejectsStaleTerm(t *testing.T) {
	c := newTestServer(t, nil, 1, 2)
	got := c.deliver("n2", 1, VoteRequest{LastIndex: 9, LastTerm: 1})
	expectMessages(t, got, StaleTerm{})
	if got[0].Term != 2 || c.hard.Vote != "" {
		t.Errorf("response term = %d, vote = %q; want term 2 and no vote", got[0].Term, c.hard.Vote)
	}
}

// RequestVote RPC, receiver implementation 2.
func TestRequestVoteChecksVoteAndLog(t *testing.T) {
	for _, tc := range []struct {
		vote      NodeID
		lastIndex Index
		lastTerm  Term
		want      bool
	}{
		{"", 3, 2, true},
		{"n2", 3, 2, true},
		{"n3", 3, 2, false},
		{"n1", 3, 2, false},
		{"", 2, 2, false},  // same term, shorter
		{"", 4, 2, true},   // same term, longer
		{"", 1, 3, true},   // later term, shorter
		{"", 99, 1, false}, // earlier term, longer
	} {
		c := newTestServer(t, func(_ *Config, st *Stored) { st.Hard.Term, st.Hard.Vote = 5, tc.vote }, 1, 2, 2)
		got := c.deliver("n2", 5, VoteRequest{LastIndex: tc.lastIndex, LastTerm: tc.lastTerm})
		t.Logf("%+v", tc)
		expectMessages(t, got, VoteResponse{Granted: tc.want})
	}
}

// AppendEntries RPC, receiver implementation 1.
func TestAppendEntriesRejectsStaleTerm(t *testing.T) {
	c := newTestServer(t, nil, 1, 2)
	for _, b := range []Body{AppendRequest{PrevIndex: 2, PrevTerm: 2, Entries: makeEntries(3, 1)}, Heartbeat{Commit: 2}, SnapshotPart{}} {
		expectMessages(t, c.deliver("n2", 1, b), StaleTerm{})
	}
	if c.Leader() != "" || c.LastIndex() != 2 || c.Committed() != 0 {
		t.Errorf("server accepted a leader with a stale term:\n%v", c.Status())
	}
}

// AppendEntries RPC, receiver implementation 2.
func TestAppendEntriesRejectsPrevLogMismatch(t *testing.T) {
	for _, tc := range []struct {
		prev     Index
		prevTerm Term
		want     Body
	}{
		{5, 2, AppendReject{PrevIndex: 5, HintIndex: 5}},
		{4, 3, AppendReject{PrevIndex: 4, HintTerm: 2, HintIndex: 3}},
		{2, 2, AppendReject{PrevIndex: 2, HintTerm: 1, HintIndex: 1}},
		{4, 2, AppendAccept{Match: 4}},
		{0, 0, AppendAccept{Match: 0}},
	} {
		c := newTestServer(t, nil, 1, 1, 2, 2)
		t.Logf("%+v", tc)
		expectMessages(t, c.deliver("n2", 4, AppendRequest{PrevIndex: tc.prev, PrevTerm: tc.prevTerm}), tc.want)
		if want := []Term{1, 1, 2, 2}; !slices.Equal(c.terms(), want) {
			t.Errorf("log terms = %v, want %v", c.terms(), want)
		}
	}
}

// AppendEntries RPC, receiver implementation 3 and 4.
func TestAppendEntriesReplacesConflictingEntries(t *testing.T) {
	for _, tc := range []struct {
		prev     Index
		prevTerm Term
		new      []Term
		want     []Term
	}{
		{4, 2, []Term{3}, []Term{1, 1, 2, 2, 3}},
		{3, 2, []Term{3}, []Term{1, 1, 2, 3}},          // replaces 4
		{1, 1, []Term{3, 3}, []Term{1, 3, 3}},          // replaces everything after 1
		{2, 1, []Term{2, 2, 3}, []Term{1, 1, 2, 2, 3}}, // 3 and 4 are already present
		{2, 1, []Term{2}, []Term{1, 1, 2, 2}},          // a prefix: nothing is deleted
	} {
		c := newTestServer(t, nil, 1, 1, 2, 2)
		t.Logf("%+v", tc)
		got := c.deliver("n2", 4, AppendRequest{PrevIndex: tc.prev, PrevTerm: tc.prevTerm, Entries: makeEntries(tc.prev+1, tc.new...)})
		expectMessages(t, got, AppendAccept{Match: tc.prev + Index(len(tc.new))})
		if !slices.Equal(c.terms(), tc.want) {
			t.Errorf("log terms = %v, want %v", c.terms(), tc.want)
		}
	}
}

// AppendEntries RPC, receiver implementation 5.
func TestAppendEntriesCapsCommitAtLastNewEntry(t *testing.T) {
	for _, tc := range []struct {
		commit, want Index
		new          []Term
	}{
		{2, 2, nil}, {4, 2, nil}, {9, 3, []Term{3}}, {1, 1, []Term{3}}, {0, 0, []Term{3}},
	} {
		c := newTestServer(t, nil, 1, 1, 2, 2)
		c.deliver("n2", 4, AppendRequest{PrevIndex: 2, PrevTerm: 1, Commit: tc.commit, Entries: makeEntries(3, tc.new...)})
		if c.Committed() != tc.want {
			t.Errorf("leader commit %d, entries %v: Committed() = %d, want %d", tc.commit, tc.new, c.Committed(), tc.want)
		}
	}
	c := newTestServer(t, nil, 1, 1, 2, 2)
	c.deliver("n2", 4, AppendRequest{PrevIndex: 4, PrevTerm: 2, Commit: 4})
	c.deliver("n2", 4, AppendRequest{PrevIndex: 2, PrevTerm: 1, Commit: 2})
	if c.Committed() != 4 {
		t.Errorf("Committed() = %d after a delayed message, want 4", c.Committed())
	}
}

// Rules for all servers 2. Pre-vote requests and responses are exempt, because no
// server has entered their term yet (thesis 9.6).
func TestNewerTermConvertsServerToFollower(t *testing.T) {
	for _, m := range sampleMessages() {
		for _, role := range []Role{Follower, Candidate, Leader} {
			c := newTestServer(t, nil, 1)
			switch role {
			case Candidate:
				c.timeOut()
			case Leader:
				c.makeLeader()
			}
			if _, ok := m.Body.(VoteRequest); ok && role == Leader {
				continue // a leader with a majority ignores candidates (thesis 4.2.3)
			}
			want, wantRole := Term(9), Follower
			switch b := m.Body.(type) {
			case VoteRequest:
				if b.Pre {
					want, wantRole = c.Term(), role
				}
			case VoteResponse:
				if b.Pre {
					want, wantRole = c.Term(), role
				}
			case AppendRequest:
				m.Body = AppendRequest{}
			case TimeoutNow:
				want, wantRole = 10, Candidate // enters term 9, then campaigns for term 10
			}
			c.deliver("n2", 9, m.Body)
			if c.Term() != want || c.Role() != wantRole {
				t.Errorf("%s, %T: %s in term %d, want %s in %d", role, m.Body, c.Role(), c.Term(), wantRole, want)
			}
		}
	}
}

// Rules for followers 2.
func TestFollowerCampaignsAfterElectionTimeout(t *testing.T) {
	c := newTestServer(t, nil, 1)
	c.Tick(c.Deadline() - 1)
	if c.Role() != Follower {
		t.Fatal("follower campaigned before its deadline")
	}
	c.Tick(c.Deadline())
	if c.Role() != Candidate {
		t.Fatal("follower did not campaign at its deadline")
	}
}

// The second half of rule 2 for followers: "without receiving AppendEntries RPC from
// current leader or granting vote to candidate".
func TestFollowersResetTimerOnLeaderContactOrGrantedVote(t *testing.T) {
	for _, b := range []Body{
		AppendRequest{}, Heartbeat{}, SnapshotPart{Meta: SnapshotMeta{Index: 9, Term: 1}}, VoteRequest{LastIndex: 1, LastTerm: 1},
	} {
		c := newTestServer(t, nil, 1)
		before := c.Deadline()
		c.now = before - 1
		c.deliver("n2", 2, b)
		if c.Deadline() < before-1+c.cfg.ElectionTimeoutMin {
			t.Errorf("%T: deadline moved from %v to %v, want a full election timeout", b, before, c.Deadline())
		}
	}
	c := newTestServer(t, nil, 1)
	before := c.Deadline()
	c.now = before - 1
	if c.deliver("n2", 2, VoteRequest{}); c.Deadline() != before {
		t.Error("rejected vote request reset the election timer")
	}
}

// Rules for candidates 1.
func TestCandidateStartsElection(t *testing.T) {
	c := newTestServer(t, nil, 1, 2)
	got := c.timeOut()
	want := VoteRequest{LastIndex: 2, LastTerm: 2}
	expectMessages(t, got, want, want)
	if c.hard.Vote != "n1" || c.Term() != 3 {
		t.Errorf("voted for %q in term %d, want n1 in term 3", c.hard.Vote, c.Term())
	}
	if wait := c.Deadline() - c.now; wait < c.cfg.ElectionTimeoutMin || wait >= c.cfg.ElectionTimeoutMax {
		t.Errorf("next election in %v, want within the election timeout range", wait)
	}
}

// Rules for candidates 2.
func TestCandidateWithMajorityBecomesLeader(t *testing.T) {
	for _, tc := range []struct {
		name     string
		granted  []NodeID
		rejected []NodeID
		want     Role
	}{
		{"own vote only", nil, nil, Candidate},
		{"one vote granted", []NodeID{"n2"}, nil, Leader},
		{"vote from a non-member", []NodeID{"n9"}, nil, Candidate},
		{"one granted, one rejected", []NodeID{"n2"}, []NodeID{"n3"}, Leader},
		{"two rejections", nil, []NodeID{"n2", "n3"}, Follower},
		{"duplicate rejection", nil, []NodeID{"n2", "n2"}, Candidate},
	} {
		c := newTestServer(t, nil, 1)
		c.timeOut()
		for _, id := range tc.rejected {
			c.deliver(id, 2, VoteResponse{})
		}
		for _, id := range tc.granted {
			c.deliver(id, 2, VoteResponse{Granted: true})
		}
		if c.Role() != tc.want {
			t.Errorf("%s: Role() = %s, want %s", tc.name, c.Role(), tc.want)
		}
	}
}

// Rules for candidates 3 and 4.
func TestCandidateRetriesOrFollowsNewLeader(t *testing.T) {
	c := newTestServer(t, nil, 1)
	c.timeOut()
	c.timeOut()
	if c.Role() != Candidate || c.Term() != 3 {
		t.Fatalf("got %s in term %d, want candidate in term 3", c.Role(), c.Term())
	}
	c.deliver("n3", 3, Heartbeat{})
	if c.Role() != Follower || c.Leader() != "n3" || c.hard.Vote != "n1" {
		t.Errorf("role = %s, leader = %q, vote = %q; want follower, n3, n1", c.Role(), c.Leader(), c.hard.Vote)
	}
}

// Rules for leaders 1: "upon election: send initial empty AppendEntries RPCs to
// each server; repeat during idle periods".
func TestLeaderSendsInitialAppendAndHeartbeats(t *testing.T) {
	c := newTestServer(t, nil, 1)
	c.timeOut()
	got := c.deliver("n2", 2, VoteResponse{Granted: true})
	want := AppendRequest{PrevIndex: 1, PrevTerm: 1, Entries: []Entry{{Index: 2, Term: 2, Kind: EntryNoop}}}
	expectMessages(t, got, want, want)
	for round := range uint64(3) {
		c.now = c.Deadline()
		c.Tick(c.now)
		hb := Heartbeat{Round: round + 1, SentAt: c.now}
		expectMessages(t, c.flush(), hb, hb)
	}
}

// Rules for leaders 2: "respond after entry applied to state machine". The driver
// responds when Effects returns the entry. This test checks that Effects returns it
// exactly once, after a majority has stored it.
func TestLeaderDeliversEntryStoredByMajority(t *testing.T) {
	c := newTestServer(t, nil, 1).makeLeader()
	first, term, err := c.Propose(c.now, [][]byte{[]byte("a"), []byte("b")})
	if first != 3 || term != 2 || err != nil {
		t.Fatal(first, term, err)
	}
	c.flush()
	if c.Committed() != 2 {
		t.Fatalf("Committed() = %d before any acknowledgment, want 2", c.Committed())
	}
	c.Receive(c.now, Message{From: "n3", To: "n1", Cluster: 1, Term: 2, Body: AppendAccept{Match: 3}})
	if got := c.Effects().Committed; len(got) != 1 || got[0].Index != 3 {
		t.Fatalf("Effects().Committed = %v, want only entry 3", got)
	}
	c.deliver("n2", 2, AppendAccept{Match: 3})
	if c.Committed() != 3 {
		t.Errorf("Committed() = %d, want 3", c.Committed())
	}
}

// Rules for leaders 4 (and 5.4.2).
func TestLeaderCountsReplicasOnlyForCurrentTerm(t *testing.T) {
	c := newTestServer(t, nil, 1, 1, 2)
	c.timeOut()
	c.deliver("n2", 3, VoteResponse{Granted: true})
	c.deliver("n2", 3, AppendAccept{Match: 3})
	c.deliver("n3", 3, AppendAccept{Match: 3})
	if c.Committed() != 0 {
		t.Fatalf("Committed() = %d with only earlier terms replicated, want 0", c.Committed())
	}
	c.deliver("n3", 3, AppendAccept{Match: 4})
	if c.Committed() != 4 {
		t.Errorf("Committed() = %d, want 4", c.Committed())
	}
}

// Section 5.2: "election timeouts are chosen randomly from a fixed interval".
func TestElectionTimeoutsAreUniform(t *testing.T) {
	c := newTestServer(t, nil, 1)
	var buckets [10]int
	for range 10000 {
		c.resetElectionTimer()
		wait := c.election.deadline - c.Raft.now
		buckets[int((wait-100*time.Millisecond)/(10*time.Millisecond))]++
	}
	for i, n := range buckets {
		if n < 850 || n > 1150 {
			t.Errorf("%d of 10000 timeouts fell in bucket %d, want about 1000: %v", n, i, buckets)
		}
	}
}

// Section 5.5: "Raft RPCs are idempotent". Delivering a message to a follower a second
// time changes nothing.
func TestMessagesAreIdempotent(t *testing.T) {
	for _, b := range []Body{
		AppendRequest{PrevIndex: 2, PrevTerm: 2, Commit: 2, Entries: makeEntries(3, 2, 3)},
		Heartbeat{Round: 1, Commit: 2},
		VoteRequest{LastIndex: 2, LastTerm: 2},
		SnapshotPart{Meta: SnapshotMeta{Index: 7, Term: 2, Config: configOf("n1")}, Last: true},
	} {
		c := newTestServer(t, nil, 1, 2)
		first := fmt.Sprint(c.deliver("n2", 3, b))
		before := fmt.Sprint(c.Status())
		second := fmt.Sprint(c.deliver("n2", 3, b))
		if first != second || before != fmt.Sprint(c.Status()) {
			t.Errorf("duplicate %T changed the response or status:\n%s\n%s\n%s\n%v", b, first, second, before, c.Status())
		}
	}
}
