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

// naiveLocks is a simple implementation of sessions and locks: maps, and a scan
// for every question.
type naiveLocks struct {
	keys     map[string]Entry
	sessions map[string]Session
	delays   map[string]Delay
	ended    map[string]uint64 // "session/ID" and "node/NAME": index of the last end
	floors   map[string]uint64 // "session/" and "node/": highest forgotten index
}

func (n *naiveLocks) apply(index uint64, c Command) (ok, refused bool) {
	e, there := n.keys[c.Key]
	_, lives := n.sessions[c.Session]
	_, delayed := n.delays[c.Key]
	switch c.Op {
	case OpSet:
		n.put(index, c, e.Session, e.LockIndex)
	case OpAcquire:
		switch {
		case !lives:
			return false, true
		case delayed || there && e.Session != "" && e.Session != c.Session:
			return false, false
		case e.Session == "":
			e.LockIndex++
		}
		n.put(index, c, c.Session, e.LockIndex)
	case OpRelease:
		if !there || e.Session != c.Session {
			return false, false
		}
		n.put(index, c, "", e.LockIndex)
	case OpDelete:
		delete(n.keys, c.Key)
	case OpSessionCreate:
		if _, ok := n.sessions[c.Create.ID]; ok {
			return false, true
		}
		x := *c.Create
		x.CreateIndex, x.ModifyIndex = index, index
		n.sessions[x.ID] = x
		delete(n.ended, "session/"+x.ID)
	case OpSessionDestroy:
		if lives {
			n.end(index, c.Session)
		}
	case OpDelayOver:
		if d, ok := n.delays[c.Key]; !ok || d.Index != c.CAS {
			return false, false
		}
		delete(n.delays, c.Key)
	case OpReap:
		for what, at := range n.ended {
			if kind := what[:strings.Index(what, "/")+1]; at <= c.CAS {
				delete(n.ended, what)
				n.floors[kind] = max(n.floors[kind], at)
			}
		}
	}
	return true, false
}

func (n *naiveLocks) put(index uint64, c Command, session string, locks uint64) {
	old, there := n.keys[c.Key]
	e := Entry{Key: c.Key, Value: c.Value, Session: session, LockIndex: locks, CreateIndex: index, ModifyIndex: index}
	if there {
		e.CreateIndex = old.CreateIndex
		if same := old; sameContent(&same, &e) {
			return
		}
	}
	n.keys[c.Key] = e
}

func (n *naiveLocks) end(index uint64, id string) {
	x := n.sessions[id]
	delete(n.sessions, id)
	n.ended["session/"+id], n.ended["node/"+strings.ToLower(x.Node)] = index, index
	for key, e := range n.keys {
		if e.Session != id {
			continue
		}
		if x.Behavior == BehaviorDelete {
			delete(n.keys, key)
		} else {
			e.Session, e.ModifyIndex = "", index
			n.keys[key] = e
		}
		if x.LockDelay > 0 {
			n.delays[key] = Delay{Key: key, For: x.LockDelay, Index: index}
		}
	}
}

func (n *naiveLocks) invalidate(index uint64, node, check string) {
	for id, x := range n.sessions {
		if strings.EqualFold(x.Node, node) && (check == "" || slices.Contains(x.Checks(), check)) {
			n.end(index, id)
		}
	}
}

// list returns the sessions that keep accepts, and the index of the answer.
func (n *naiveLocks) list(keep func(Session) bool, kind, name string) (all []Session, index uint64) {
	index = n.floors[kind]
	for what, at := range n.ended {
		if what == kind+name || name == "" && strings.HasPrefix(what, kind) {
			index = max(index, at)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(n.sessions)) {
		if x := n.sessions[id]; keep(x) {
			all, index = append(all, x), max(index, x.ModifyIndex)
		}
	}
	return all, index
}

// lookup is a question about sessions, with its last answer and a waiter for
// the next.
type lookup struct {
	kind, name string // "session/" and an ID, "node/" and a name, or "node/" and "": all
	answer     []Session
	index      uint64
	w          *radix.Waiter
}

func (l *lookup) ask(s *State, w *radix.Waiter) (answer []Session, index uint64) {
	var all []*Session
	switch {
	case l.kind == "session/":
		var x *Session
		if x, index = s.Session(l.name, w); x != nil {
			all = append(all, x)
		}
	case l.name == "":
		all, index = s.Sessions(w)
	default:
		all, index = s.NodeSessions(l.name, w)
	}
	for _, x := range all {
		answer = append(answer, *x)
	}
	return answer, index
}

// check asks again. The answer must be that of the naive sessions, its index
// must not have moved backwards, and the waiter must have fired if and only if
// the answer has changed.
func (l *lookup) check(t *testing.T, s *State, n *naiveLocks) {
	t.Helper()
	got, index := l.ask(s, nil)
	want, wantIndex := n.list(func(x Session) bool {
		return l.name == "" || l.kind == "session/" && x.ID == l.name || l.kind == "node/" && strings.EqualFold(x.Node, l.name)
	}, l.kind, strings.ToLower(l.name))
	if l.kind == "session/" && len(want) == 1 {
		wantIndex = want[0].ModifyIndex
	}
	if d := cmp.Diff(want, got); d != "" || index != wantIndex {
		t.Fatalf("%s%s: index %d, want %d\n%s", l.kind, l.name, index, wantIndex, d)
	}
	changed := !cmp.Equal(l.answer, got)
	if index < l.index || changed && index == l.index {
		t.Fatalf("%s%s: index %d after %d, answer changed: %v", l.kind, l.name, index, l.index, changed)
	}
	if l.w.Fired() != changed {
		t.Fatalf("%s%s: fired %v, answer changed: %v", l.kind, l.name, l.w.Fired(), changed)
	}
	l.answer, l.index = got, index
}

func randomLocking(rng *rand.Rand, index uint64, s *State) Command {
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
		x := &Session{ID: c.Session, Node: []string{"n1", "N1", "n2"}[rng.IntN(3)], Behavior: BehaviorRelease}
		if rng.IntN(2) == 0 {
			x.Behavior, x.TTL = BehaviorDelete, 10*time.Second
		}
		if rng.IntN(2) == 0 {
			x.LockDelay, x.NodeChecks = time.Second, []string{fmt.Sprint("c", rng.IntN(2))}
		}
		c = Command{Op: OpSessionCreate, Create: x}
	case n < 88:
		c.Op = OpSessionDestroy
	case n < 97:
		c.Op = OpDelayOver
		if d, ok := s.Delay(c.Key); ok {
			c.CAS = d.Index - rng.Uint64N(2)
		}
	default:
		c = Command{Op: OpReap, CAS: index - min(index, rng.Uint64N(40))}
	}
	return c
}

func TestSessionsAgreeWithNaiveOnes(t *testing.T) {
	rng := rand.New(rand.NewPCG(4, 4))
	s := New()
	n := &naiveLocks{
		keys: map[string]Entry{}, sessions: map[string]Session{}, delays: map[string]Delay{},
		ended: map[string]uint64{}, floors: map[string]uint64{},
	}
	lookups := []*lookup{{kind: "session/", name: "s1"}, {kind: "session/", name: "s2"}, {kind: "node/", name: "N1"}, {kind: "node/", name: "n2"}, {kind: "node/"}}
	for _, l := range lookups {
		l.w = radix.NewWaiter(nil)
		l.ask(s, l.w)
	}
	for index := uint64(1); index <= testdepth.Pick[uint64](400, 2000, 10_000); index++ {
		txn := s.Txn()
		if rng.IntN(20) == 0 {
			node, check := fmt.Sprint("n", 1+rng.IntN(2)), []string{"", "c0", "c1"}[rng.IntN(3)]
			txn.Invalidate(index, node, check)
			n.invalidate(index, node, check)
		} else {
			c := randomLocking(rng, index, s)
			ok, err := txn.Apply(index, c)
			if want, refused := n.apply(index, c); ok != want || (err != nil) != refused {
				t.Fatalf("%d: %+v: %v, %v; want %v, refused %v", index, c, ok, err, want, refused)
			}
		}
		s = txn.Commit()
		txn.Notify()
		compareLocks(t, index, s, n)
		for _, l := range lookups {
			if l.check(t, s, n); l.w.Fired() {
				l.w.Stop()
				l.w = radix.NewWaiter(nil)
				l.ask(s, l.w)
			}
		}
		s.check(t)
		if index%100 == 0 {
			s = reload(t, s)
			for _, l := range lookups { // a loaded State has no waiters
				l.w = radix.NewWaiter(nil)
				l.ask(s, l.w)
			}
		}
	}
}

// compareLocks compares the keys, with their locks, and the delays.
func compareLocks(t *testing.T, index uint64, s *State, n *naiveLocks) {
	t.Helper()
	got := map[string]Entry{}
	for key, e := range s.entries.All("", nil) {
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

// BenchmarkSessions creates a session, takes a lock for it and ends it, among
// 10,000 others.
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
