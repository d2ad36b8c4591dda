package server

import (
	"testing"
	"time"

	"praetor/internal/state"
	"praetor/raft"
)

// The worked example of the type's comment, and what else a message can be.
func TestViewAgeFollowsAppliedCommitIndex(t *testing.T) {
	var c contact
	c.currentAt.Store(never)
	for _, step := range []struct {
		now     time.Duration
		term    raft.Term
		message raft.Body // nil: none
		view    state.View
		age     time.Duration
	}{
		{1, 4, raft.AppendRequest{Commit: 1000}, state.View{Index: 900, Term: 3}, UnknownAge},
		{2, 4, raft.Heartbeat{Commit: 950}, state.View{Index: 950, Term: 3}, UnknownAge},
		{3, 4, nil, state.View{Index: 1000, Term: 4}, 2},
		{4, 4, raft.Heartbeat{Commit: 1000}, state.View{Index: 1000, Term: 4}, 0},
		{6, 4, nil, state.View{Index: 1000, Term: 4}, 2},
		{7, 5, raft.Heartbeat{}, state.View{Index: 1000, Term: 4}, 3},                  // a new leader, which knows nothing yet
		{8, 5, raft.AppendRequest{Commit: 1000}, state.View{Index: 1000, Term: 4}, 4},  // it may not know of all that is committed
		{9, 5, raft.AppendRequest{Commit: 1001}, state.View{Index: 1001, Term: 5}, 1},  // its first entry is: as of 8
		{10, 5, raft.VoteResponse{}, state.View{Index: 1001, Term: 5}, 2},              // says nothing of the log
		{11, 5, raft.AppendRequest{Commit: 1010}, state.View{Index: 1001, Term: 5}, 3}, // under constant writes
		{12, 5, raft.AppendRequest{Commit: 1020}, state.View{Index: 1010, Term: 5}, 1}, // as of 11
		{13, 6, raft.AppendRequest{Commit: 1020}, state.View{Index: 1010, Term: 5}, 2}, // behind, and another leader
		{14, 6, raft.AppendRequest{Commit: 1030}, state.View{Index: 1030, Term: 6}, 1}, // as of 13
		{13, 6, raft.AppendRequest{Commit: 1030}, state.View{Index: 1030, Term: 6}, 0}, // a clock is never trusted to make it negative
	} {
		if step.message != nil {
			c.observe(step.now, step.term, step.message)
		}
		c.advance(&step.view)
		if got := c.age(step.now); got != step.age {
			t.Fatalf("at %v, after %v with %+v: age %v, want %v", int64(step.now), step.message, step.view, got, step.age)
		}
	}
}

// A server that has started again does not know how old its data is, however
// short ago it started; a leader without its quorum knows less with each moment.
func TestLastContactReportsDataAge(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
	l := g.leader()
	g.put(l, "a", "1")
	g.advance(time.Second)
	for _, n := range g.nodes {
		if age := n.LastContact(g.now); age > 200*time.Millisecond || n == l && age != 0 {
			t.Errorf("%s: age %v while all is well", n.cfg.Name, age)
		}
	}
	l.partitioned = true
	g.advance(10 * time.Second)
	if age := l.LastContact(g.now); age < 9*time.Second || age > 11*time.Second {
		t.Errorf("the leader that was cut off 10 s ago says %v", age)
	}
	l.partitioned = false
	g.waitUntil("it has caught up", 5*time.Second, func() bool { return l.LastContact(g.now) < 200*time.Millisecond })

	f := g.follower()
	f.up = false
	g.put(g.leader(), "a", "2")
	for i, n := range g.nodes {
		if n == f {
			restarted := g.start(i, nil, f.log)
			restarted.partitioned = true
			g.advance(time.Second)
			if age := restarted.LastContact(g.now); age != UnknownAge {
				t.Errorf("a server that started alone a second ago says %v", age)
			}
			restarted.partitioned = false
			g.waitUntil("it has caught up", 5*time.Second, func() bool { return restarted.LastContact(g.now) < 200*time.Millisecond })
			if e, _ := restarted.View().KV.Get("a", nil); e == nil || string(e.Value) != "2" {
				t.Errorf("it says that it is current and has %v", e)
			}
		}
	}
}
