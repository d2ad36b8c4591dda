package kv

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"praetor/internal/dev/snapshottest"
	"praetor/internal/dev/testdepth"
	"praetor/internal/lib/radix"
)

// randomLockedState returns a state with random keys, sessions and locks, and the next
// unused index.
func randomLockedState(t *testing.T, rng *rand.Rand) (s *State, index uint64) {
	s = New()
	for index = 1; index < 80; index++ {
		txn := s.Txn()
		if _, err := txn.Apply(index, randomLockCommand(rng, index, s)); err == nil {
			s = txn.Commit()
		}
	}
	return s, index
}

// wantRestored returns the entries expected after restoring backup onto current.
func wantRestored(index uint64, current, backup *State) (want []Entry) {
	savedEntries, _ := backup.List("", nil)
	for _, e := range savedEntries {
		restored := Entry{Key: e.Key, Value: e.Value, Flags: e.Flags, LockIndex: e.LockIndex, CreateIndex: index, ModifyIndex: index}
		switch live, _ := current.Get(e.Key, nil); {
		case live != nil && live.Session != "":
			restored.Session, restored.LockIndex = live.Session, max(e.LockIndex, live.LockIndex)
		case e.Session != "":
			if sess, _ := backup.Session(e.Session, nil); sess.Behavior == BehaviorDelete {
				continue
			}
		}
		want = append(want, restored)
	}
	return want
}

func TestRestoreReplacesKeysAndKeepsLocks(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 4))
	for range testdepth.Pick(25, 150, 500) {
		current, _ := randomLockedState(t, rng)
		backup, _ := randomLockedState(t, rng)
		var saved bytes.Buffer
		if err := backup.Save(&saved); err != nil {
			t.Fatal(err)
		}
		const restoreIndex = 1000
		keys, err := LoadKeys(&saved, restoreIndex)
		if err != nil {
			t.Fatal(err)
		}
		s, timers := current.Restore(restoreIndex, keys)
		s.checkInvariants(t)
		snapshottest.Reload(t, s, Load).checkInvariants(t)

		var got []Entry
		all, _ := s.List("", nil)
		for _, e := range all {
			got = append(got, *e)
		}
		if d := cmp.Diff(wantRestored(restoreIndex, current, backup), got); d != "" {
			t.Fatalf("keys: %s", d)
		}
		before, _ := current.Sessions(nil)
		after, _ := s.Sessions(nil)
		if d := cmp.Diff(before, after); d != "" {
			t.Fatalf("sessions: %s", d)
		}
		lost := 0
		for _, sess := range before {
			for _, key := range current.Held(sess.ID) {
				if e, _ := s.Get(key, nil); e == nil && sess.LockDelay > 0 {
					lost++
					if d, ok := s.Delay(key); !ok || d.For != sess.LockDelay {
						t.Fatalf("locked key %s was deleted without its session's lock-delay", key)
					}
				}
			}
		}
		if len(timers) != lost {
			t.Fatalf("%d locks were lost, but %d timers started", lost, len(timers))
		}
		if _, index := s.Get("never was", nil); index != restoreIndex {
			t.Fatalf("index of an absent key = %d, want the index of the restore", index)
		}
		if c, _ := s.Changes("", restoreIndex-1, nil); c.Complete {
			t.Fatal("Changes since before the restore is Complete, want a full listing")
		}
	}
}

func TestMergeLeavesLockedKeysUnchanged(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 4))
	for range testdepth.Pick(25, 150, 500) {
		current, _ := randomLockedState(t, rng)
		savedState, _ := randomLockedState(t, rng)
		var saved bytes.Buffer
		if err := savedState.Save(&saved); err != nil {
			t.Fatal(err)
		}
		keys, err := LoadKeys(&saved, 1000)
		if err != nil {
			t.Fatal(err)
		}
		reported := map[string]bool{}
		s := current.Merge(1000, keys, func(key, _ string) { reported[key] = true })
		s.checkInvariants(t)
		snapshottest.Reload(t, s, Load).checkInvariants(t)
		before, _ := current.List("", nil)
		backup, _ := savedState.List("", nil)
		for _, e := range slices.Concat(before, backup) {
			live, _ := current.Get(e.Key, nil)
			old, _ := savedState.Get(e.Key, nil)
			got, _ := s.Get(e.Key, nil)
			if current.holder(e.Key) != "" && !cmp.Equal(got, live) {
				t.Fatalf("Merge changed locked key %+v to %+v", live, got)
			}
			same := got == old || got != nil && old != nil && bytes.Equal(got.Value, old.Value) &&
				got.Flags == old.Flags && got.Session == old.Session
			// A key must be reported if and only if it differs from its saved state.
			if same == reported[e.Key] {
				t.Fatalf("%+v was restored as %+v, reported: %v", old, got, reported[e.Key])
			}
		}
	}
}

// A semaphore's list of holders is kept, and reported once, if it has any contender.
func TestMergeKeepsHoldersOfSemaphoresInUse(t *testing.T) {
	txn := New().Txn()
	for _, id := range []string{"s1", "s2"} {
		txn.Apply(1, Command{Op: OpSessionCreate, Create: &Session{ID: id, Node: "n", Behavior: BehaviorRelease}})
	}
	for key, id := range map[string]string{"both/s1": "s1", "both/s2": "s2", "second/s2": "s2", "other/s2": "s1", "bare/s1": "s1"} {
		txn.Apply(2, Command{Op: OpAcquire, Key: key, Session: id})
	}
	for _, prefix := range []string{"both/", "second/", "other/", "idle/"} {
		txn.Apply(3, Command{Op: OpSet, Key: prefix + semaphoreKey})
	}
	var reported []string
	s := txn.Commit().Merge(10, New(), func(key, _ string) { reported = append(reported, key) })
	s.checkInvariants(t)
	want := []string{"bare/s1", "both/.lock", "both/s1", "both/s2", "other/s2", "second/.lock", "second/s2"}
	slices.Sort(reported)
	if keys, _ := s.Keys("", "", nil); !slices.Equal(keys, want) || !slices.Equal(reported, want) {
		t.Errorf("kept %q and reported %q, want %q", keys, reported, want)
	}
}

// withoutIndexes returns the keys, sessions and timers of s, with all indexes set to 0.
func withoutIndexes(s *State) (all []any) {
	for _, e := range s.Scan(Listing{}) {
		e.CreateIndex, e.ModifyIndex = 0, 0
		all = append(all, e)
	}
	for _, stored := range s.sessions.byID.All("", nil) {
		sess := *stored
		sess.CreateIndex, sess.ModifyIndex = 0, 0
		all = append(all, sess)
	}
	for _, timer := range s.Timers() {
		timer.Index = 0
		all = append(all, timer)
	}
	return all
}

func TestReplaceReproducesSavedStateAndRestartsTimers(t *testing.T) {
	rng := rand.New(rand.NewPCG(5, 6))
	for round := range 60 {
		current, index := randomLockedState(t, rng)
		saved, _ := randomLockedState(t, rng)
		if round%2 == 0 { // most records are the same in both
			saved = current
		}
		txn := current.Txn()
		for range 10 {
			txn.Apply(index, randomLockCommand(rng, index, current))
			index++
		}
		created := map[string]uint64{}
		for key, e := range txn.All("") {
			created[key] = e.CreateIndex
		}
		txn.Replace(index, saved)
		s := txn.Commit()
		for key, e := range s.Scan(Listing{}) {
			if old, existed := created[key]; existed && e.CreateIndex != old || !existed && e.CreateIndex != index {
				t.Fatalf("round %d: restored %+v at %d; its CreateIndex was %d", round, e, index, old)
			}
		}
		for key, d := range s.sessions.delays.All("", nil) {
			if d.Index != index {
				t.Fatalf("round %d: the lock-delay of %q started at %d, want at the restore", round, key, d.Index)
			}
		}
		s.checkInvariants(t)
		if d := cmp.Diff(withoutIndexes(saved), withoutIndexes(s)); d != "" {
			t.Fatalf("round %d (-saved +restored):\n%s", round, d)
		}
		started, running := txn.StartedTimers(), s.Timers()
		if !sameTimers(started, running) {
			t.Fatalf("round %d: started the timers %+v, want %+v", round, started, running)
		}
	}
}

func TestReplaceComparesEveryFieldOfSession(t *testing.T) {
	withSession := func(sess Session) *State {
		txn := New().Txn()
		txn.Apply(1, Command{Op: OpSessionCreate, Create: &sess})
		return txn.Commit()
	}
	for i, edit := range []func(*Session){
		func(*Session) {},
		func(s *Session) { s.Name = "job" },
		func(s *Session) { s.Node = "n2" },
		func(s *Session) { s.Behavior = BehaviorDelete },
		func(s *Session) { s.LockDelay = 1 },
		func(s *Session) { s.TTL = 1 },
		func(s *Session) { s.NodeChecks = []string{"c"} },
		func(s *Session) { s.ServiceChecks = []ServiceCheck{{ID: "c"}} },
	} {
		sess := Session{ID: "s", Node: "n1", Behavior: BehaviorRelease}
		txn := withSession(sess).Txn()
		edit(&sess)
		txn.Replace(2, withSession(sess))
		sess.CreateIndex, sess.ModifyIndex = uint64(min(i+1, 2)), uint64(min(i+1, 2))
		if got, _ := txn.Commit().Session("s", nil); !cmp.Equal(got, &sess) {
			t.Errorf("restored %+v, want %+v", got, sess)
		}
	}
}

func TestImportKeepsEntriesAndTheirIndexes(t *testing.T) {
	entries := []*Entry{{Key: "a/1", CreateIndex: 2, ModifyIndex: 90, Flags: 1}, {Key: "a/2", ModifyIndex: 5}, {Key: "b", ModifyIndex: 99}}
	s, err := Import(entries)
	if err != nil {
		t.Fatal(err)
	}
	s.checkInvariants(t)
	if got, _ := s.List("", nil); !cmp.Equal(got, entries) {
		t.Errorf("imported %+v, want %+v", got, entries)
	}
	for _, bad := range []*Entry{{Key: "c", Session: "s"}, {Key: "c/.."}, {Key: "c", Value: make([]byte, MaxValue+1)}} {
		if _, err := Import(append(entries, bad)); err == nil {
			t.Errorf("imported the invalid entry %q", bad.Key)
		}
	}
}

func TestRestoreWakesOnlyKeyWaiters(t *testing.T) {
	s := New()
	var woken []string
	s.Get("a", radix.NewWaiter(func() { woken = append(woken, "key") }))
	s.List("b", radix.NewWaiter(func() { woken = append(woken, "list") }))
	s.Sessions(radix.NewWaiter(func() { woken = append(woken, "sessions") }))
	next, _ := s.Restore(10, New())
	if len(woken) > 0 {
		t.Fatalf("waiters %v woke before the new state was published", woken)
	}
	s.WakeKeyWaiters()
	if slices.Sort(woken); !slices.Equal(woken, []string{"key", "list"}) {
		t.Errorf("woken waiters = %v, want [key list]", woken)
	}
	txn := next.Txn()
	if _, err := txn.Apply(11, Command{Op: OpSessionCreate, Create: &Session{ID: "s", Node: "n", Behavior: BehaviorRelease}}); err != nil {
		t.Fatal(err)
	}
	txn.Commit()
	txn.Notify()
	if len(woken) != 3 {
		t.Error("waiter on sessions did not fire for a session created after the restore")
	}
}
