package kv

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"praetor/internal/dev/testdepth"
	"praetor/internal/lib/radix"
)

// randomLocks returns a state with keys, sessions and locks, up to an index.
func randomLocks(t *testing.T, rng *rand.Rand) (s *State, index uint64) {
	s = New()
	for index = 1; index < 80; index++ {
		txn := s.Txn()
		if _, err := txn.Apply(index, randomLocking(rng, index, s)); err == nil {
			s = txn.Commit()
		}
	}
	return s, index
}

// restored returns the keys that Restore must make of two states.
func restored(index uint64, now, then *State) (want []Entry) {
	old, _ := then.List("", nil)
	for _, e := range old {
		again := Entry{Key: e.Key, Value: e.Value, Flags: e.Flags, LockIndex: e.LockIndex, CreateIndex: index, ModifyIndex: index}
		switch here, _ := now.Get(e.Key, nil); {
		case here != nil && here.Session != "":
			again.Session, again.LockIndex = here.Session, max(e.LockIndex, here.LockIndex)
		case e.Session != "":
			if x, _ := then.Session(e.Session, nil); x.Behavior == BehaviorDelete {
				continue
			}
		}
		want = append(want, again)
	}
	return want
}

func TestRestoreReplacesTheKeysAndKeepsTheLocks(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 4))
	for range testdepth.Pick(25, 150, 500) {
		now, _ := randomLocks(t, rng)
		then, _ := randomLocks(t, rng)
		var saved bytes.Buffer
		if err := then.Save(&saved); err != nil {
			t.Fatal(err)
		}
		const at = 1000
		keys, err := LoadKeys(&saved, at)
		if err != nil {
			t.Fatal(err)
		}
		s, timers := now.Restore(at, keys)
		s.check(t)
		reload(t, s).check(t)

		var got []Entry
		all, _ := s.List("", nil)
		for _, e := range all {
			got = append(got, *e)
		}
		if d := cmp.Diff(restored(at, now, then), got); d != "" {
			t.Fatalf("keys: %s", d)
		}
		before, _ := now.Sessions(nil)
		after, _ := s.Sessions(nil)
		if d := cmp.Diff(before, after); d != "" {
			t.Fatalf("sessions: %s", d)
		}
		lost := 0
		for _, x := range before {
			for _, key := range now.Held(x.ID) {
				if e, _ := s.Get(key, nil); e == nil && x.LockDelay > 0 {
					lost++
					if d, ok := s.Delay(key); !ok || d.For != x.LockDelay {
						t.Fatalf("key %s is gone and not held back", key)
					}
				}
			}
		}
		if len(timers) != lost {
			t.Fatalf("%d locks are lost, %d timers began", lost, len(timers))
		}
		if _, index := s.Get("never was", nil); index != at {
			t.Fatalf("a key that may have been deleted has index %d", index)
		}
		if c, _ := s.Changes("", at-1, nil); c.Complete {
			t.Fatal("who follows is not told to begin anew")
		}
	}
}

func TestMergeKeepsLockedKeysWhole(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 4))
	for range testdepth.Pick(25, 150, 500) {
		now, _ := randomLocks(t, rng)
		then, _ := randomLocks(t, rng)
		var saved bytes.Buffer
		if err := then.Save(&saved); err != nil {
			t.Fatal(err)
		}
		keys, err := LoadKeys(&saved, 1000)
		if err != nil {
			t.Fatal(err)
		}
		noted := map[string]bool{}
		s := now.Merge(1000, keys, func(key, _ string) { noted[key] = true })
		s.check(t)
		reload(t, s).check(t)
		before, _ := now.List("", nil)
		backup, _ := then.List("", nil)
		for _, e := range slices.Concat(before, backup) {
			here, _ := now.Get(e.Key, nil)
			old, _ := then.Get(e.Key, nil)
			got, _ := s.Get(e.Key, nil)
			if now.holder(e.Key) != "" && !cmp.Equal(got, here) {
				t.Fatalf("the locked key %+v became %+v", here, got)
			}
			same := got == old || got != nil && old != nil && bytes.Equal(got.Value, old.Value) && got.Flags == old.Flags && got.Session == old.Session
			if same == noted[e.Key] {
				t.Fatalf("%+v was restored as %+v, noted: %v", old, got, noted[e.Key])
			}
		}
	}
}

func TestRestoreWakesOnlyTheWaitersForKeys(t *testing.T) {
	s := New()
	var woken []string
	s.Get("a", radix.NewWaiter(func() { woken = append(woken, "key") }))
	s.List("b", radix.NewWaiter(func() { woken = append(woken, "list") }))
	s.Sessions(radix.NewWaiter(func() { woken = append(woken, "sessions") }))
	next, _ := s.Restore(10, New())
	if len(woken) > 0 {
		t.Fatalf("%v are woken before the new state is published", woken)
	}
	s.AbandonKeys()
	if slices.Sort(woken); !slices.Equal(woken, []string{"key", "list"}) {
		t.Errorf("woken are %v", woken)
	}
	txn := next.Txn()
	if _, err := txn.Apply(11, Command{Op: OpSessionCreate, Create: &Session{ID: "s", Node: "n", Behavior: BehaviorRelease}}); err != nil {
		t.Fatal(err)
	}
	txn.Commit()
	txn.Notify()
	if len(woken) != 3 {
		t.Error("who waits for sessions is forgotten")
	}
}
