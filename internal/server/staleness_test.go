package server

import (
	"testing"
	"time"

	"praetor/internal/state"
	"praetor/raft"
)

// This test runs the example in the doc comment of type freshness, followed by other
// kinds of messages.
func TestViewAgeFollowsAppliedCommitIndex(t *testing.T) {
	var f freshness
	f.currentAt.Store(never)
	for _, step := range []struct {
		now     time.Duration
		term    raft.Term
		message raft.Body // nil if no message arrives
		view    state.View
		age     time.Duration
	}{
		{1, 4, raft.AppendRequest{Commit: 1000}, state.View{Index: 900, Term: 3}, UnknownAge},
		{2, 4, raft.Heartbeat{Commit: 950}, state.View{Index: 950, Term: 3}, UnknownAge},
		{3, 4, nil, state.View{Index: 1000, Term: 4}, 2},
		{4, 4, raft.Heartbeat{Commit: 1000}, state.View{Index: 1000, Term: 4}, 0},
		{6, 4, nil, state.View{Index: 1000, Term: 4}, 2},
		{7, 5, raft.Heartbeat{}, state.View{Index: 1000, Term: 4}, 3},                  // a new leader with no commit index yet
		{8, 5, raft.AppendRequest{Commit: 1000}, state.View{Index: 1000, Term: 4}, 4},  // its commit index may be out of date
		{9, 5, raft.AppendRequest{Commit: 1001}, state.View{Index: 1001, Term: 5}, 1},  // its first entry is applied: current at 8
		{10, 5, raft.VoteResponse{}, state.View{Index: 1001, Term: 5}, 2},              // carries no commit index
		{11, 5, raft.AppendRequest{Commit: 1010}, state.View{Index: 1001, Term: 5}, 3}, // under constant writes
		{12, 5, raft.AppendRequest{Commit: 1020}, state.View{Index: 1010, Term: 5}, 1}, // current at 11
		{13, 6, raft.AppendRequest{Commit: 1020}, state.View{Index: 1010, Term: 5}, 2}, // lagging, and the leader changes
		{14, 6, raft.AppendRequest{Commit: 1030}, state.View{Index: 1030, Term: 6}, 1}, // current at 13
		{13, 6, raft.AppendRequest{Commit: 1030}, state.View{Index: 1030, Term: 6}, 0}, // the clock goes back; the age is never negative
	} {
		if step.message != nil {
			f.observe(step.now, step.term, step.message)
		}
		f.advance(&step.view)
		if got := f.age(step.now); got != step.age {
			t.Fatalf("at %v, after %v with %+v: age %v, want %v", int64(step.now), step.message, step.view, got, step.age)
		}
	}
}

// A restarted server does not know the age of its data, however recently it started. On
// a leader that has lost its quorum, the age keeps growing.
func TestLastContactReportsDataAge(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	l := g.leader()
	g.put(l, "a", "1")
	g.advance(time.Second)
	for _, n := range g.nodes {
		if age := n.LastContact(g.now); age > 200*time.Millisecond || n == l && age != 0 {
			t.Errorf("%s: LastContact() = %v in a healthy cluster, want at most 200ms, or 0 on the leader", n.cfg.Name, age)
		}
	}
	l.partitioned = true
	g.advance(10 * time.Second)
	if age := l.LastContact(g.now); age < 9*time.Second || age > 11*time.Second {
		t.Errorf("LastContact() on the partitioned leader = %v, want about 10s", age)
	}
	l.partitioned = false
	g.waitUntil("the former leader has caught up", 5*time.Second, func() bool { return l.LastContact(g.now) < 200*time.Millisecond })

	f := g.follower()
	f.up = false
	g.put(g.leader(), "a", "2")
	for i, n := range g.nodes {
		if n == f {
			restarted := g.start(i, nil, f.log)
			restarted.partitioned = true
			g.advance(time.Second)
			if age := restarted.LastContact(g.now); age != UnknownAge {
				t.Errorf("LastContact() after a restart in a partition = %v, want UnknownAge", age)
			}
			restarted.partitioned = false
			g.waitUntil("the restarted server has caught up", 5*time.Second, func() bool {
				return restarted.LastContact(g.now) < 200*time.Millisecond
			})
			if e, _ := restarted.View().KV.Get("a", nil); e == nil || string(e.Value) != "2" {
				t.Errorf("Get(a) = %v on a server that reports being current, want value 2", e)
			}
		}
	}
}
