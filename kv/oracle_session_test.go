package kv

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"praetor/internal/dev/testdepth"
	"praetor/internal/lib/radix"
)

// referenceLocks is a reference implementation of sessions and locks that uses maps and
// scans them for every query.
type referenceLocks struct {
	keys     map[string]Entry
	sessions map[string]Session
	delays   map[string]Delay
	ended    map[string]uint64 // "session/ID" or "node/NAME" -> index at which a session last ended
	floors   map[string]uint64 // "session/" or "node/" -> highest reaped index
}

// apply applies c. ok is false if Txn.Apply must return false, and rejected is true if
// it must return an error.
func (n *referenceLocks) apply(index uint64, c Command) (ok, rejected bool) {
	e, exists := n.keys[c.Key]
	_, sessionExists := n.sessions[c.Session]
	_, delayed := n.delays[c.Key]
	switch c.Op {
	case OpSet:
		n.put(index, c, e.Session, e.LockIndex)
	case OpAcquire:
		switch {
		case !sessionExists:
			return false, true
		case delayed || exists && e.Session != "" && e.Session != c.Session:
			return false, false
		case e.Session == "":
			e.LockIndex++
		}
		n.put(index, c, c.Session, e.LockIndex)
	case OpRelease:
		if !exists || e.Session != c.Session {
			return false, false
		}
		n.put(index, c, "", e.LockIndex)
	case OpDelete:
		delete(n.keys, c.Key)
	case OpSessionCreate:
		if _, ok := n.sessions[c.Create.ID]; ok {
			return false, true
		}
		sess := *c.Create
		sess.CreateIndex, sess.ModifyIndex = index, index
		n.sessions[sess.ID] = sess
		delete(n.ended, "session/"+sess.ID)
	case OpSessionDestroy:
		if sessionExists {
			n.destroy(index, c.Session)
		}
	case OpDelayOver:
		if d, ok := n.delays[c.Key]; !ok || d.Index != c.CAS {
			return false, false
		}
		delete(n.delays, c.Key)
	case OpReap:
		for key, endIndex := range n.ended {
			if kind := key[:strings.Index(key, "/")+1]; endIndex <= c.CAS {
				delete(n.ended, key)
				n.floors[kind] = max(n.floors[kind], endIndex)
			}
		}
	}
	return true, false
}

func (n *referenceLocks) put(index uint64, c Command, session string, lockIndex uint64) {
	old, exists := n.keys[c.Key]
	e := Entry{Key: c.Key, Value: c.Value, Session: session, LockIndex: lockIndex, CreateIndex: index, ModifyIndex: index}
	if exists {
		e.CreateIndex = old.CreateIndex
		if oldCopy := old; sameContent(&oldCopy, &e) {
			return
		}
	}
	n.keys[c.Key] = e
}

func (n *referenceLocks) destroy(index uint64, id string) {
	sess := n.sessions[id]
	delete(n.sessions, id)
	n.ended["session/"+id], n.ended["node/"+strings.ToLower(sess.Node)] = index, index
	for key, e := range n.keys {
		if e.Session != id {
			continue
		}
		if sess.Behavior == BehaviorDelete {
			delete(n.keys, key)
		} else {
			e.Session, e.ModifyIndex = "", index
			n.keys[key] = e
		}
		if sess.LockDelay > 0 {
			n.delays[key] = Delay{Key: key, For: sess.LockDelay, Index: index}
		}
	}
}

func (n *referenceLocks) invalidate(index uint64, node, check string) {
	for id, sess := range n.sessions {
		if strings.EqualFold(sess.Node, node) && (check == "" || slices.Contains(sess.Checks(), check)) {
			n.destroy(index, id)
		}
	}
}

// list returns the sessions that satisfy keep, and the index of the result. kind and
// name, as in sessionQuery, select the ended sessions that count toward the index.
func (n *referenceLocks) list(keep func(Session) bool, kind, name string) (all []Session, index uint64) {
	index = n.floors[kind]
	for key, endIndex := range n.ended {
		if key == kind+name || name == "" && strings.HasPrefix(key, kind) {
			index = max(index, endIndex)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(n.sessions)) {
		if sess := n.sessions[id]; keep(sess) {
			all, index = append(all, sess), max(index, sess.ModifyIndex)
		}
	}
	return all, index
}

// A sessionQuery is a read of sessions, with its last result and a waiter for the next
// change.
type sessionQuery struct {
	kind, name string // "session/" and an ID, "node/" and a name, or "node/" and "" for all sessions
	result     []Session
	index      uint64
	w          *radix.Waiter
}

func (q *sessionQuery) run(s *State, w *radix.Waiter) (result []Session, index uint64) {
	var all []*Session
	switch {
	case q.kind == "session/":
		var sess *Session
		if sess, index = s.Session(q.name, w); sess != nil {
			all = append(all, sess)
		}
	case q.name == "":
		all, index = s.Sessions(w)
	default:
		all, index = s.NodeSessions(q.name, w)
	}
	for _, sess := range all {
		result = append(result, *sess)
	}
	return result, index
}

// check reruns the query. The result must match the reference implementation, its index
// must not have decreased, and the waiter must have fired if and only if the result
// changed.
func (q *sessionQuery) check(t *testing.T, s *State, n *referenceLocks) {
	t.Helper()
	got, index := q.run(s, nil)
	want, wantIndex := n.list(func(sess Session) bool {
		return q.name == "" || q.kind == "session/" && sess.ID == q.name || q.kind == "node/" && strings.EqualFold(sess.Node, q.name)
	}, q.kind, strings.ToLower(q.name))
	if q.kind == "session/" && len(want) == 1 {
		wantIndex = want[0].ModifyIndex
	}
	if d := cmp.Diff(want, got); d != "" || index != wantIndex {
		t.Fatalf("%s%s: index %d, want %d\n%s", q.kind, q.name, index, wantIndex, d)
	}
	changed := !cmp.Equal(q.result, got)
	if index < q.index || changed && index == q.index {
		t.Fatalf("%s%s: index %d after %d, result changed: %v", q.kind, q.name, index, q.index, changed)
	}
	if q.w.Fired() != changed {
		t.Fatalf("%s%s: fired %v, result changed: %v", q.kind, q.name, q.w.Fired(), changed)
	}
	q.result, q.index = got, index
}

func randomLockCommand(rng *rand.Rand, index uint64, s *State) Command {
	c := Command{Key: fmt.Sprint("k", rng.IntN(6)), Session: fmt.Sprint("s", rng.IntN(8)), Value: []byte(fmt.Sprint(rng.IntN(2)))}
	switch n := rng.IntN(100); {
	case n < 40:
		c.Op = OpAcquire
	case n < 50:
		c.Op = OpRelease
	case n < 55:
		c.Op = OpSet
	case n < 60:
		c.Op = OpDelete
	case n < 80:
		sess := &Session{ID: c.Session, Node: []string{"n1", "N1", "n2"}[rng.IntN(3)], Behavior: BehaviorRelease}
		if rng.IntN(2) == 0 {
			sess.Behavior, sess.TTL = BehaviorDelete, 10*time.Second
		}
		if rng.IntN(2) == 0 {
			sess.LockDelay, sess.NodeChecks = time.Second, []string{fmt.Sprint("c", rng.IntN(2))}
		}
		c = Command{Op: OpSessionCreate, Create: sess}
	case n < 88:
		c.Op = OpSessionDestroy
	case n < 97:
		c.Op = OpDelayOver
		if d, ok := s.Delay(c.Key); ok {
			// Half of the time the index is wrong, and the command must have no effect.
			c.CAS = d.Index - rng.Uint64N(2)
		}
	default:
		c = Command{Op: OpReap, CAS: index - min(index, rng.Uint64N(40))}
	}
	return c
}

func TestSessionsMatchReferenceImplementation(t *testing.T) {
	rng := rand.New(rand.NewPCG(4, 4))
	s := New()
	n := &referenceLocks{
		keys: map[string]Entry{}, sessions: map[string]Session{}, delays: map[string]Delay{},
		ended: map[string]uint64{}, floors: map[string]uint64{},
	}
	queries := []*sessionQuery{{kind: "session/", name: "s1"}, {kind: "session/", name: "s2"}, {kind: "node/", name: "N1"}, {kind: "node/", name: "n2"}, {kind: "node/"}}
	for _, q := range queries {
		q.w = radix.NewWaiter(nil)
		q.run(s, q.w)
	}
	for index := uint64(1); index <= testdepth.Pick[uint64](400, 2000, 10_000); index++ {
		txn := s.Txn()
		if rng.IntN(20) == 0 {
			node, check := fmt.Sprint("n", 1+rng.IntN(2)), []string{"", "c0", "c1"}[rng.IntN(3)]
			txn.Invalidate(index, node, check)
			n.invalidate(index, node, check)
		} else {
			c := randomLockCommand(rng, index, s)
			ok, err := txn.Apply(index, c)
			if want, rejected := n.apply(index, c); ok != want || (err != nil) != rejected {
				t.Fatalf("Apply(%d, %+v) = %v, %v; want %v, rejected %v", index, c, ok, err, want, rejected)
			}
		}
		s = txn.Commit()
		txn.Notify()
		compareLocks(t, index, s, n)
		for _, q := range queries {
			if q.check(t, s, n); q.w.Fired() {
				q.w.Stop()
				q.w = radix.NewWaiter(nil)
				q.run(s, q.w)
			}
		}
		s.checkInvariants(t)
		if index%100 == 0 {
			s = reload(t, s)
			for _, q := range queries { // a loaded State has no waiters
				q.w = radix.NewWaiter(nil)
				q.run(s, q.w)
			}
		}
	}
}

// compareLocks compares the keys, locks and lock-delays of s with those of n.
func compareLocks(t *testing.T, index uint64, s *State, n *referenceLocks) {
	t.Helper()
	got := map[string]Entry{}
	for key, e := range s.Scan(Listing{}) {
		got[key] = *e
	}
	delays := map[string]Delay{}
	for key, d := range s.sessions.delays.All("", nil) {
		delays[key] = d
	}
	if d := cmp.Diff(n.keys, got) + cmp.Diff(n.delays, delays); d != "" {
		t.Fatalf("%d: -want +got\n%s", index, d)
	}
}

// BenchmarkSessions creates a session, acquires a lock with it and destroys it, in a
// store with 10,000 other sessions.
func BenchmarkSessions(b *testing.B) {
	index := uint64(0)
	apply := func(txn *Txn, c Command) {
		index++
		if ok, err := txn.Apply(index, c); !ok || err != nil {
			b.Fatal(ok, err)
		}
	}
	create := func(id string) Command {
		return Command{Op: OpSessionCreate, Create: &Session{ID: id, Node: "n1", Behavior: BehaviorDelete, TTL: time.Minute, NodeChecks: []string{"serfHealth"}}}
	}
	txn := New().Txn()
	for i := range 10_000 {
		apply(txn, create(fmt.Sprint("s", i)))
	}
	s := txn.Commit()
	for b.Loop() {
		txn := s.Txn()
		apply(txn, create("new"))
		apply(txn, Command{Op: OpAcquire, Key: "lock", Session: "new"})
		apply(txn, Command{Op: OpSessionDestroy, Session: "new"})
		apply(txn, Command{Op: OpReap, CAS: index})
		s = txn.Commit()
	}
}
