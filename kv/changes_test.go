package kv

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"praetor/internal/dev/snapshottest"
	"praetor/internal/dev/testdepth"
	"praetor/internal/lib/radix"
)

// A mirror maintains a copy of the keys under a prefix by applying changes.
type mirror struct {
	prefix  string
	since   uint64
	entries map[string]Entry
}

// update fetches and applies the changes from s, which has applied the log up to index.
// It reports whether it had to replace the whole copy.
func (m *mirror) update(s *State, index uint64) (replaced bool) {
	since := m.since
	if since > index {
		since = 0 // s is older than the copy
	}
	c, _ := s.Changes(m.prefix, since, nil)
	if !c.Complete {
		m.entries = map[string]Entry{}
	}
	for _, d := range c.Deleted {
		delete(m.entries, d.Key)
	}
	for _, e := range slices.Concat(c.Added, c.Updated) {
		m.entries[e.Key] = *e
	}
	m.since = index
	return !c.Complete
}

// A client that applies the changes ends up with the same keys as the store. This holds
// after arbitrary commands, after reaps, after restoring a saved state, and when some
// responses come from a lagging server.
func TestApplyingChangesReproducesStore(t *testing.T) {
	testdepth.SkipIfShort(t, "runs many random cases")
	rng := rand.New(rand.NewPCG(5, 5))
	s := New()
	states := []*State{s} // by index
	var mirrors []*mirror
	for range 20 {
		prefix := randomKey(rng)
		mirrors = append(mirrors, &mirror{prefix: prefix[:rng.IntN(len(prefix)+1)]})
	}
	updates, fullUpdates := 0, 0
	for index := uint64(1); index <= 6000; index++ {
		txn := s.Txn()
		if rng.IntN(300) == 0 {
			txn.Replace(index, states[rng.IntN(len(states))])
		} else if _, err := txn.Apply(index, randomCommand(rng, index, s)); err != nil {
			t.Fatal(err)
		}
		s = txn.Commit()
		states = append(states, s)
		for _, m := range mirrors {
			serverIndex := index
			switch rng.IntN(20) {
			default:
				continue
			case 0:
				serverIndex -= min(serverIndex, rng.Uint64N(10)) // a lagging server
			// The mirror updates from an up-to-date server.
			case 1, 2:
			}
			updates++
			if m.update(states[serverIndex], serverIndex) {
				fullUpdates++
			}
			want := map[string]Entry{}
			list, _ := states[serverIndex].List(m.prefix, nil)
			for _, e := range list {
				want[e.Key] = *e
			}
			if !maps.EqualFunc(m.entries, want, equalEntries) {
				t.Fatalf("index %d, prefix %q: mirror has %v, want %v", serverIndex, m.prefix, m.entries, want)
			}
		}
	}
	if fullUpdates < updates/20 || fullUpdates > updates/2 {
		t.Errorf("%d of %d updates were full listings: either full or incremental updates lack coverage", fullUpdates, updates)
	}
}

// changesByFullScan returns the same result as Changes by reading every key.
func changesByFullScan(s *State, prefix string, since uint64) (c Changes, index uint64) {
	list, index := s.List(prefix, nil)
	if c.Complete = since > 0 && since >= s.deleted.floor; !c.Complete {
		c.Added = list
		return c, index
	}
	for _, e := range list {
		if e.CreateIndex > since {
			c.Added = append(c.Added, e)
		} else if e.ModifyIndex > since {
			c.Updated = append(c.Updated, e)
		}
	}
	for key, tomb := range s.deleted.since(0, prefix) {
		if tomb > since {
			c.Deleted = append(c.Deleted, Deletion{key, tomb})
		}
	}
	return c, max(index, since)
}

// Changes must agree with a full scan regardless of how the log is batched, and after
// reaps and both kinds of restore. For an up-to-date client it must visit no keys. The
// result's index exceeds the client's if and only if something has changed.
func TestChangesMatchFullScan(t *testing.T) {
	testdepth.SkipIfShort(t, "runs many random cases")
	rng := rand.New(rand.NewPCG(6, 6))
	s := New()
	saved, index := s, uint64(0)
	for range 6000 {
		txn := s.Txn()
		for range 1 + rng.IntN(4) {
			index++
			if rng.IntN(400) == 0 {
				txn.Replace(index, saved)
			} else if _, err := txn.Apply(index, randomCommand(rng, index, s)); err != nil {
				t.Fatal(err)
			}
		}
		s = txn.Commit()
		switch rng.IntN(40) {
		case 0:
			saved = s
		case 1:
			s = snapshottest.Reload(t, s, Load)
		}
		for key := range s.entries.Since(index, "", nil) {
			t.Fatalf("index %d: Since yields entry %q, want nothing", index, key)
		}
		for key := range s.deleted.tombs.Since(index, "", nil) {
			t.Fatalf("index %d: Since yields tombstone %q, want nothing", index, key)
		}
		since := index - rng.Uint64N(min(index, []uint64{4, 60}[rng.IntN(2)]))
		prefix := randomKey(rng)
		prefix = prefix[:rng.IntN(len(prefix)+1)]
		got, gotIndex := s.Changes(prefix, since, nil)
		want, wantIndex := changesByFullScan(s, prefix, since)
		if d := cmp.Diff(want, got); d != "" || gotIndex != wantIndex {
			t.Fatalf("%d: changes of %q since %d: index %d, want %d\n%s", index, prefix, since, gotIndex, wantIndex, d)
		}
		changed := !got.Complete || len(got.Added)+len(got.Updated)+len(got.Deleted) > 0
		if changed != (gotIndex > since) {
			t.Fatalf("%d: changes of %q since %d: result %+v is inconsistent with its index %d", index, prefix, since, got, gotIndex)
		}
	}
}

// A waiter wakes if and only if the index of its result advances, regardless of how
// commands are batched. The only exception is a reap, which wakes no waiters.
func TestBatchWakesWaitersWhoseIndexAdvanced(t *testing.T) {
	testdepth.SkipIfShort(t, "runs many random cases")
	rng := rand.New(rand.NewPCG(7, 7))
	s := New()
	var queries []*keyQuery
	for range 30 {
		queries = append(queries, &keyQuery{key: randomKey(rng), isPrefix: rng.IntN(2) == 0})
	}
	woken := 0
	for index := uint64(0); index < 12_000; {
		for _, q := range queries {
			q.w = radix.NewWaiter(nil)
			_, q.index = q.run(s, q.w)
		}
		txn := s.Txn()
		for range 1 + rng.IntN(6) {
			index++
			c := randomCommand(rng, index, s)
			for c.Op == OpReap {
				c = randomCommand(rng, index, s)
			}
			if _, err := txn.Apply(index, c); err != nil {
				t.Fatal(err)
			}
		}
		s = txn.Commit()
		txn.Notify()
		for _, q := range queries {
			_, newIndex := q.run(s, nil)
			if q.w.Fired() != (newIndex != q.index) {
				t.Fatalf("%d: %q (prefix %v): index %d after %d, fired %v", index, q.key, q.isPrefix, newIndex, q.index, q.w.Fired())
			}
			if q.w.Fired() {
				woken++
			}
			q.w.Stop()
		}
		if rng.IntN(20) == 0 {
			txn := s.Txn()
			index++
			txn.Apply(index, Command{Op: OpReap, CAS: index - min(index, 40)})
			s = txn.Commit()
			txn.Notify()
		}
	}
	if woken < 1000 {
		t.Errorf("only %d waiters woke, want at least 1000 for adequate coverage", woken)
	}
}
