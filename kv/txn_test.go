package kv

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// An entryCopy is an Observer that maintains a copy of the entries.
type entryCopy struct {
	t       *testing.T
	entries map[string]Entry
}

func (m entryCopy) KeyChanged(before, after Entry) {
	key := max(before.Key, after.Key)
	if !equalEntries(m.entries[key], before) {
		m.t.Fatalf("%+v is reported to replace %+v, but the entry was %+v", after, before, m.entries[key])
	}
	if m.entries[key] = after; after.Key == "" {
		delete(m.entries, key)
	}
}

func (m entryCopy) DeletingTree(prefix string) {
	maps.DeleteFunc(m.entries, func(key string, _ Entry) bool { return strings.HasPrefix(key, prefix) })
}

// sameTimers reports whether got has the distinct timers of want, in any order.
func sameTimers(got, want []Timer) bool {
	return len(got) == len(want) && !slices.ContainsFunc(want, func(timer Timer) bool { return !slices.Contains(got, timer) })
}

// A transaction reports every changed key, every ended session and every started timer.
func TestTxnReportsAllItsEffects(t *testing.T) {
	rng := rand.New(rand.NewPCG(9, 9))
	s, m := New(), entryCopy{t, map[string]Entry{}}
	for index := uint64(1); index < 1500; {
		txn := s.Txn()
		txn.Observe(m)
		var wantEnded []string
		var wantTimers []Timer
		for range 1 + rng.IntN(6) {
			c := randomLockCommand(rng, index, s)
			if rng.IntN(4) == 0 {
				c = randomCommand(rng, index, s)
			}
			single, old := s.Txn(), s
			if node, check := "N1", []string{"", "c0", "c1"}[rng.IntN(3)]; rng.IntN(15) == 0 {
				single.Invalidate(index, node, check)
				txn.Invalidate(index, node, check)
				s = single.Commit()
				for id, sess := range old.sessions.byID.All("", nil) {
					depends := sess.Node != "n2" && (check == "" || slices.Contains(sess.Checks(), check))
					if txn.HasSession(id) == depends {
						t.Fatalf("index %d: after invalidating %q, HasSession = %v for %+v", index, check, depends, sess)
					}
				}
			} else {
				single.Apply(index, c)
				txn.Apply(index, c)
				s = single.Commit()
			}
			for id := range old.sessions.byID.All("", nil) {
				if sess, _ := s.Session(id, nil); sess == nil {
					wantEnded = append(wantEnded, id)
				}
			}
			wantTimers = append(wantTimers, slices.DeleteFunc(s.Timers(), old.Running)...)
			index++
		}
		ended, started := txn.TakeEnded(), txn.StartedTimers()
		slices.Sort(ended)
		if slices.Sort(wantEnded); !slices.Equal(ended, wantEnded) || txn.TakeEnded() != nil {
			t.Fatalf("index %d: the ended sessions are %q, want %q, once", index, ended, wantEnded)
		}
		if !sameTimers(started, wantTimers) {
			t.Fatalf("index %d: the started timers are %+v, want %+v", index, started, wantTimers)
		}
		entries := map[string]Entry{}
		for key, e := range txn.All("") {
			entries[key] = *e
		}
		if !maps.EqualFunc(entries, m.entries, equalEntries) {
			t.Fatalf("index %d: the observer missed a change:\n%s", index, cmp.Diff(entries, m.entries))
		}
	}
}
