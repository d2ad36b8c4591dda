package kv

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"praetor/internal/dev/snapshottest"
	"praetor/internal/lib/radix"
)

// The random commands in this file feed the tests of hashes, listings and tombstones.
// Package sim/model compares the results of commands with a reference implementation.

var keySegments = []string{"a", "b", "ab", "c"}

func randomKey(rng *rand.Rand) string {
	parts := make([]string, 1+rng.IntN(3))
	for i := range parts {
		parts[i] = keySegments[rng.IntN(len(keySegments))]
	}
	return strings.Join(parts, "/")
}

func randomCommand(rng *rand.Rand, index uint64, s *State) Command {
	c := Command{Key: randomKey(rng), Op: OpSet}
	switch n := rng.IntN(100); {
	case n < 50:
	case n < 60:
		c.Op = OpCAS
	case n < 80:
		c.Op = OpDelete
	case n < 90:
		c.Op = OpDeleteCAS
	case n < 97:
		c.Op = OpDeleteTree
		c.Key = c.Key[:rng.IntN(len(c.Key)+1)]
	default:
		return Command{Op: OpReap, CAS: index - min(index, rng.Uint64N(40))}
	}
	// Two times out of three, a check-and-set on an existing key uses the correct
	// index.
	if e, _ := s.Get(c.Key, nil); e != nil && rng.IntN(3) > 0 {
		c.CAS = e.ModifyIndex
	}
	if c.Op <= OpCAS {
		c.Value = []byte(fmt.Sprint(rng.IntN(3)))
		c.Flags = rng.Uint64N(2)
	}
	return c
}

func randomLockCommand(rng *rand.Rand, index uint64, s *State) Command {
	c := Command{Key: fmt.Sprint("k", rng.IntN(6)), Session: fmt.Sprint("s", rng.IntN(8))}
	c.Value, c.Flags = []byte(fmt.Sprint(rng.IntN(2))), index/4%2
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

// A keyQuery is a read of a key or prefix, with its last index and a waiter for the
// next change.
type keyQuery struct {
	key      string
	isPrefix bool
	index    uint64
	w        *radix.Waiter
}

func (q *keyQuery) run(s *State, w *radix.Waiter) (result []Entry, index uint64) {
	if q.isPrefix {
		entries, index := s.List(q.key, w)
		for _, e := range entries {
			result = append(result, *e)
		}
		return result, index
	}
	e, index := s.Get(q.key, w)
	if e != nil {
		result = append(result, *e)
	}
	return result, index
}

func equalEntries(a, b Entry) bool {
	return a.Key == b.Key && bytes.Equal(a.Value, b.Value) && a.Flags == b.Flags &&
		a.CreateIndex == b.CreateIndex && a.ModifyIndex == b.ModifyIndex
}

// readAll returns the results and indexes of reads of every kind.
func readAll(s *State, since uint64) (lines []string) {
	add := func(values ...any) {
		line, _ := json.Marshal(values)
		lines = append(lines, string(line))
	}
	for _, key := range []string{"", "a", "a/b", "ab/", "c/c", "k", "k1", "never"} {
		add(s.Get(key, nil))
		add(s.List(key, nil))
		add(s.Keys(key, "/", nil))
		add(s.Changes(key, since, nil))
	}
	for i := range 9 {
		add(s.Session(fmt.Sprint("s", i), nil))
		add(s.NodeSessions(fmt.Sprint("N", i), nil))
		add(s.Held(fmt.Sprint("s", i)))
	}
	add(s.Sessions(nil))
	add(s.Timers(), s.Len(), s.Tombstones(), s.NumSessions(), s.HasSessions())
	return lines
}

func TestReplicasWithSameLogHaveSameHash(t *testing.T) {
	rng := rand.New(rand.NewPCG(2, 2))
	unbatched, batched := New(), New()
	txn := batched.Txn()
	for index := uint64(1); index <= 3000; index++ {
		c := randomCommand(rng, index, unbatched)
		if rng.IntN(2) == 0 {
			c = randomLockCommand(rng, index, unbatched)
		}
		single := unbatched.Txn()
		single.Apply(index, c)
		unbatched = single.Commit()
		unbatched.checkInvariants(t)
		txn.Apply(index, c)
		if index%50 == 0 { // commit the batch and restart from a snapshot
			batched = snapshottest.Reload(t, txn.Commit(), Load)
			batched.checkInvariants(t)
			if unbatched.Hash() != batched.Hash() {
				t.Fatalf("hashes differ at index %d", index)
			}
			if d := cmp.Diff(readAll(unbatched, index-20), readAll(batched, index-20)); d != "" {
				t.Fatalf("reads differ at index %d (-original +loaded):\n%s", index, d)
			}
			txn = batched.Txn()
		}
	}
	txn.Apply(3001, Command{Op: OpSet, Key: "one more"})
	if batched = txn.Commit(); unbatched.Hash() == batched.Hash() {
		t.Error("different states have the same hash")
	}
}
