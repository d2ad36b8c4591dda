package kv

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"praetor/internal/dev/snapshottest"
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

// A session that reaches a limit is stored, and survives the log and a snapshot. One that
// exceeds it is rejected.
func TestSessionLimitsAreExact(t *testing.T) {
	name := func(over int) string { return strings.Repeat("x", maxSessionName+over) }
	for limit, set := range map[string]func(s *Session, over int){
		"ID":             func(s *Session, over int) { s.ID = strings.Repeat("~", MaxSessionID+over) },
		"lowest in ID":   func(s *Session, over int) { s.ID = string(rune('!' - over)) },
		"highest in ID":  func(s *Session, over int) { s.ID = string(rune('~' + over)) },
		"name":           func(s *Session, over int) { s.Name = name(over) },
		"node":           func(s *Session, over int) { s.Node = name(over) },
		"node check":     func(s *Session, over int) { s.NodeChecks = []string{"a", name(over)} },
		"service check":  func(s *Session, over int) { s.ServiceChecks = []ServiceCheck{{ID: "a"}, {ID: name(over)}} },
		"namespace":      func(s *Session, over int) { s.ServiceChecks = []ServiceCheck{{"a", name(over)}} },
		"shortest check": func(s *Session, over int) { s.ServiceChecks = []ServiceCheck{{ID: "a"[over:]}} },
		"node checks":    func(s *Session, over int) { s.NodeChecks = slices.Repeat([]string{"c"}, MaxSessionChecks+over) },
		"service checks": func(s *Session, over int) {
			s.ServiceChecks = slices.Repeat([]ServiceCheck{{ID: "c"}}, MaxSessionChecks+over)
		},
		"longest TTL":    func(s *Session, over int) { s.TTL = MaxSessionTTL + time.Duration(over) },
		"shortest TTL":   func(s *Session, over int) { s.TTL = -time.Duration(over) },
		"longest delay":  func(s *Session, over int) { s.LockDelay = MaxLockDelay + time.Duration(over) },
		"shortest delay": func(s *Session, over int) { s.LockDelay = -time.Duration(over) },
		"TTL, no node":   func(s *Session, over int) { s.Node, s.TTL = NoNode[:len(NoNode)*(1-over)], time.Duration(1-over) },
	} {
		at, beyond := Session{ID: "s", Node: "n", Behavior: BehaviorRelease}, Session{ID: "s", Node: "n", Behavior: BehaviorRelease}
		set(&at, 0)
		set(&beyond, 1)
		txn := New().Txn()
		if _, err := txn.Apply(1, Command{Op: OpSessionCreate, Create: &beyond}); !errors.Is(err, ErrInvalid) {
			t.Errorf("%s: beyond the limit, got %v, want ErrInvalid", limit, err)
		}
		create, err := DecodeCommand(AppendCommand(nil, Command{Op: OpSessionCreate, Create: &at}))
		if err != nil {
			t.Fatalf("%s: %v", limit, err)
		}
		for _, c := range []Command{create, {Op: OpAcquire, Key: "k", Session: at.ID}, {Op: OpSessionDestroy, Session: at.ID}} {
			if ok, err := txn.Apply(1, c); !ok {
				t.Fatalf("%s: operation %d failed at the limit: %v", limit, c.Op, err)
			}
			txn = snapshottest.Reload(t, txn.Commit(), Load).Txn()
		}
	}
}

func TestOnlySessionWithTTLAndNoChecksIsTimed(t *testing.T) {
	for i, s := range []Session{{TTL: 1}, {}, {TTL: 1, NodeChecks: []string{"c"}}, {TTL: 1, ServiceChecks: []ServiceCheck{{ID: "c"}}}} {
		if s.Timed() != (i == 0) {
			t.Errorf("Timed() = %v for %+v", s.Timed(), s)
		}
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
		t.Errorf("after the session ended: Running(TTL) = %v, Running(lock-delay) = %v, want false, true",
			s.Running(firstTTL[0]), s.Running(firstDelay[0]))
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
