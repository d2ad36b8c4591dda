package kv

import (
	"errors"
	"testing"

	"praetor/internal/lib/radix"
)

func TestSessionsPerNodeAreLimited(t *testing.T) {
	txn := New().Txn()
	txn.sessions().countByNode.Insert("n1", MaxNodeSessions-1)
	create := func(id, node string) error {
		_, err := txn.Apply(1, Command{Op: OpSessionCreate, Create: &Session{ID: id, Node: node, Behavior: BehaviorRelease}})
		return err
	}
	if err := create("last", "N1"); err != nil {
		t.Errorf("creating the last session within the limit: %v", err)
	}
	if err := create("more", "n1"); !errors.Is(err, ErrSession) {
		t.Errorf("creating a session over the limit: got %v, want ErrSession", err)
	}
	if err := create("other", "n2"); err != nil {
		t.Errorf("creating a session on another node: %v", err)
	}
}

func TestAbandonWakesAllWaiters(t *testing.T) {
	txn := New().Txn()
	txn.Apply(1, Command{Op: OpSet, Key: "a"})
	txn.Apply(2, Command{Op: OpSessionCreate, Create: &Session{ID: "s", Node: "n1", Behavior: BehaviorRelease}})
	s := txn.Commit()
	waiters := map[string]*radix.Waiter{}
	newWaiter := func(name string) *radix.Waiter {
		waiters[name] = radix.NewWaiter(nil)
		return waiters[name]
	}
	s.Get("a", newWaiter("a key"))
	s.Get("b", newWaiter("an absent key"))
	s.List("a", newWaiter("a prefix"))
	s.Changes("", 2, newWaiter("changes"))
	s.Session("s", newWaiter("a session"))
	s.Sessions(newWaiter("all sessions"))
	s.NodeSessions("n1", newWaiter("the sessions of a node"))
	s.NodeSessions("n2", newWaiter("the sessions of another node"))
	s.WakeAll()
	for name, w := range waiters {
		if !w.Fired() {
			t.Errorf("waiter on %s did not fire", name)
		}
	}
}

// A new session may reuse the ID of one that has ended. The old session's timer must
// not end the new session.
func TestTimerEndsOnlyItsOwnSession(t *testing.T) {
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
	create := Command{Op: OpSessionCreate, Create: &Session{ID: "s", Node: "n1", Behavior: BehaviorRelease, TTL: 1, LockDelay: 1}}
	applyAndGetTimers := func(c Command) []Timer {
		apply(c)
		return s.Timers()
	}
	firstTTL := applyAndGetTimers(create)
	apply(Command{Op: OpAcquire, Key: "a", Session: "s"})
	firstDelay := applyAndGetTimers(Command{Op: OpSessionDestroy, Session: "s"})
	if s.Running(firstTTL[0]) || !s.Running(firstDelay[0]) {
		t.Errorf("after the session ended: Running(TTL) = %v, Running(lock-delay) = %v, want false, true", s.Running(firstTTL[0]), s.Running(firstDelay[0]))
	}
	apply(firstDelay[0].End())
	secondTTL := applyAndGetTimers(create)
	apply(Command{Op: OpAcquire, Key: "a", Session: "s"})
	secondDelay := applyAndGetTimers(Command{Op: OpSessionDestroy, Session: "s"})
	apply(create)
	for _, tc := range []struct {
		name  string
		timer Timer
		want  bool
	}{
		{"first TTL", firstTTL[0], false}, {"second TTL", secondTTL[0], false}, {"third TTL", s.Timers()[0], true},
		{"first delay", firstDelay[0], false}, {"second delay", secondDelay[0], true},
	} {
		if got := s.Running(tc.timer); got != tc.want {
			t.Errorf("Running(%s) = %v, want %v", tc.name, got, tc.want)
		}
	}
}
