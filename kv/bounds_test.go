package kv

import (
	"errors"
	"testing"

	"praetor/internal/lib/radix"
)

func TestANodeHasABoundedNumberOfSessions(t *testing.T) {
	txn := New().Txn()
	txn.sessions().counts.Insert("n1", MaxNodeSessions-1)
	create := func(id, node string) error {
		_, err := txn.Apply(1, Command{Op: OpSessionCreate, Create: &Session{ID: id, Node: node, Behavior: BehaviorRelease}})
		return err
	}
	if err := create("last", "N1"); err != nil {
		t.Errorf("the last that there may be: %v", err)
	}
	if err := create("more", "n1"); !errors.Is(err, ErrSession) {
		t.Errorf("one more: got %v", err)
	}
	if err := create("other", "n2"); err != nil {
		t.Errorf("one of another node: %v", err)
	}
}

func TestAbandonWakesAllWaiters(t *testing.T) {
	txn := New().Txn()
	txn.Apply(1, Command{Op: OpSet, Key: "a"})
	txn.Apply(2, Command{Op: OpSessionCreate, Create: &Session{ID: "s", Node: "n1", Behavior: BehaviorRelease}})
	s := txn.Commit()
	waiters := map[string]*radix.Waiter{}
	wait := func(what string) *radix.Waiter {
		waiters[what] = radix.NewWaiter(nil)
		return waiters[what]
	}
	s.Get("a", wait("a key"))
	s.Get("b", wait("an absent key"))
	s.List("a", wait("a prefix"))
	s.Changes("", 2, wait("changes"))
	s.Session("s", wait("a session"))
	s.Sessions(wait("all sessions"))
	s.NodeSessions("n1", wait("the sessions of a node"))
	s.NodeSessions("n2", wait("the sessions of another"))
	s.Abandon()
	for what, w := range waiters {
		if !w.Fired() {
			t.Errorf("who waits for %s is not woken", what)
		}
	}
}

// A new session may have the ID of one that has ended. The timer of the old
// session must not end the new one.
func TestATimerEndsOnlyTheSessionThatStartedIt(t *testing.T) {
	s, index := New(), uint64(0)
	apply := func(c Command) {
		t.Helper()
		index++
		txn := s.Txn()
		if ok, err := txn.Apply(index, c); !ok || err != nil {
			t.Fatal(ok, err)
		}
		s = txn.Commit()
	}
	begin := Command{Op: OpSessionCreate, Create: &Session{ID: "s", Node: "n1", Behavior: BehaviorRelease, TTL: 1, LockDelay: 1}}
	timers := func(first Command) []Timer {
		apply(first)
		return s.Timers()
	}
	live := timers(begin)
	apply(Command{Op: OpAcquire, Key: "a", Session: "s"})
	delayed := timers(Command{Op: OpSessionDestroy, Session: "s"})
	if s.Running(live[0]) || !s.Running(delayed[0]) {
		t.Errorf("of a session that ended: its TTL runs %v, its delay %v", s.Running(live[0]), s.Running(delayed[0]))
	}
	apply(delayed[0].End())
	again := timers(begin)
	apply(Command{Op: OpAcquire, Key: "a", Session: "s"})
	later := timers(Command{Op: OpSessionDestroy, Session: "s"})
	apply(begin)
	for _, tc := range []struct {
		what  string
		timer Timer
		want  bool
	}{
		{"the TTL of the first", live[0], false}, {"the TTL of the second", again[0], false}, {"the TTL of the third", s.Timers()[0], true},
		{"the first delay", delayed[0], false}, {"the second delay", later[0], true},
	} {
		if got := s.Running(tc.timer); got != tc.want {
			t.Errorf("%s runs: %v, want %v", tc.what, got, tc.want)
		}
	}
}
