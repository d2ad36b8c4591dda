package kv

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/google/go-cmp/cmp"

	"praetor/internal/dev/snapshottest"
	"praetor/internal/dev/testdepth"
	"praetor/internal/lib/radix"
)

// A replicaPair is two replicas of the same log. The first uses prefix tombstones
// wherever possible; the second never does.
type replicaPair [2]*State

// forEach calls f for each replica, with minPrefixTombstoneKeys set to that replica's
// threshold.
func (p *replicaPair) forEach(t *testing.T, f func(i int)) {
	t.Helper()
	defer func(n int) { minPrefixTombstoneKeys = n }(minPrefixTombstoneKeys)
	for i := range p {
		minPrefixTombstoneKeys = []int{1, math.MaxInt}[i]
		f(i)
	}
}

// A prefix tombstone must be indistinguishable from per-key tombstones in snapshots,
// read results, indexes and waiter notifications.
func TestPrefixTombstoneMatchesPerKeyTombstones(t *testing.T) {
	rng := rand.New(rand.NewPCG(12, 12))
	p := replicaPair{New(), New()}
	peak, total, compactions, nextFill := 0, 0, 0, uint64(200)
	commands := testdepth.Pick(1200, 3600, 12_000)
	for index := uint64(1); index <= uint64(commands); {
		var batch []Command
		if index >= nextFill {
			batch, nextFill = fillPrefixTombstones(), index+400
		}
		for range 1 + rng.IntN(3) {
			c := randomLockCommand(rng, index, p[0])
			switch rng.IntN(20) {
			default:
				c = randomCommand(rng, index, p[0])
			case 0:
				c = Command{Op: OpDeleteTree, Key: "k"} // the prefix of the keys that randomLockCommand locks
			// Keep the lock command.
			case 1, 2, 3, 4, 5, 6, 7, 8, 9:
			}
			batch = append(batch, c)
		}
		prefix := randomKey(rng)
		prefix = prefix[:rng.IntN(len(prefix)+1)]
		var fired [2][]bool
		p.forEach(t, func(i int) {
			if index%50 == 0 {
				p[i] = snapshottest.Reload(t, p[i], Load)
			}
			var waiters []*radix.Waiter
			newWaiter := func() *radix.Waiter {
				waiters = append(waiters, radix.NewWaiter(nil))
				return waiters[len(waiters)-1]
			}
			for _, a := range keySegments {
				p[i].List(a, newWaiter())
				for _, b := range keySegments {
					p[i].Get(a+"/"+b, newWaiter())
				}
			}
			txn := p[i].Txn()
			for n, c := range batch {
				txn.Apply(index+uint64(n), c)
			}
			p[i] = txn.Commit()
			for !txn.NotifySome(1) {
			}
			for _, w := range waiters {
				fired[i] = append(fired[i], w.Fired())
				w.Stop()
			}
			p[i].checkInvariants(t)
		})
		if d := cmp.Diff(fired[1], fired[0]); d != "" {
			t.Fatalf("%d: batch %+v wakes different waiters on the two replicas\n%s", index, batch, d)
		}
		index += uint64(len(batch))
		compareReplicas(t, index, p, prefix, index-rng.Uint64N(min(index, 60)))

		total += len(p[0].deleted.prefixes)
		if len(p[1].deleted.prefixes) > 0 {
			t.Fatal("the second replica has prefix tombstones, want none")
		}
		peak = max(peak, len(p[0].deleted.prefixes))
		if p[0].NeedsCompaction() && rng.IntN(3) == 0 {
			p[0] = p[0].Compact(1 + rng.IntN(3))
			compactions++
		}
	}
	if peak != maxPrefixTombstones || total < commands/12 || compactions < commands/24 {
		t.Errorf("insufficient coverage: peak of %d prefix tombstones, %d across all States, %d calls to Tidy", peak, total, compactions)
	}
}

// compareReplicas fails the test if the replicas return different results.
func compareReplicas(t *testing.T, index uint64, p replicaPair, prefix string, since uint64) {
	t.Helper()
	var saved [2]bytes.Buffer
	var results [2]string
	for i, s := range p {
		if err := s.Save(&saved[i]); err != nil {
			t.Fatal(err)
		}
		changes, changesIndex := s.Changes(prefix, since, nil)
		_, prefixIndex := s.List(prefix, nil)
		_, keyIndex := s.Get(prefix, nil)
		results[i] = fmt.Sprintf("%+v at %d\nindex of prefix %d, of key %d\n%d tombstones\nheld: %q %q",
			changes.Deleted, changesIndex, prefixIndex, keyIndex, s.Tombstones(), s.Held("s1"), s.Held("s2"))
	}
	if d := cmp.Diff(results[1], results[0]); d != "" || !bytes.Equal(saved[0].Bytes(), saved[1].Bytes()) {
		t.Fatalf("%d: replicas differ for %q since %d; snapshots equal: %v\n%s",
			index, prefix, since, bytes.Equal(saved[0].Bytes(), saved[1].Bytes()), d)
	}
}

// fillPrefixTombstones returns more tree deletions than can leave a prefix tombstone.
func fillPrefixTombstones() (batch []Command) {
	for n := range maxPrefixTombstones + 2 {
		key := fmt.Sprintf("a/b/%02d", n)
		batch = append(batch, Command{Op: OpSet, Key: key}, Command{Op: OpDeleteTree, Key: key})
	}
	return batch
}

// If every key of a prefix tombstone has been re-created, there is nothing to reap.
func TestReapingEmptyPrefixTombstoneKeepsFloor(t *testing.T) {
	p := replicaPair{New(), New()}
	p.forEach(t, func(i int) {
		txn := p[i].Txn()
		for n, c := range []Command{{Op: OpSet, Key: "a"}, {Op: OpDeleteTree}, {Op: OpSet, Key: "a"}, {Op: OpReap, CAS: 2}} {
			txn.Apply(uint64(n+1), c)
		}
		p[i] = txn.Commit()
		if _, index := p[i].Get("b", nil); index != 0 {
			t.Errorf("replica %d: index of a key that never existed = %d, want 0", i, index)
		}
	})
}

func TestTidyFreesDeletedEntries(t *testing.T) {
	p := replicaPair{New(), New()}
	p.forEach(t, func(i int) {
		txn := p[i].Txn()
		for n := range 10 {
			txn.Apply(uint64(n+1), Command{Op: OpSet, Key: fmt.Sprint("a/", n), Value: []byte("large")})
		}
		txn.Apply(11, Command{Op: OpDeleteTree, Key: "a/"})
		txn.Apply(12, Command{Op: OpSet, Key: "a/3"})
		p[i] = txn.Commit()
	})
	p.forEach(t, func(i int) {
		if snapshottest.Reload(t, p[i], Load).NeedsCompaction() {
			t.Error("a loaded state needs compaction")
		}
	})
	s, calls := p[0], 0
	for ; s.NeedsCompaction(); calls++ {
		s = s.Compact(4)
	}
	for key, e := range s.deleted.prefixes[0].keys.All("", nil) {
		if e != nil {
			t.Errorf("entry for %q was not dropped", key)
		}
	}
	if !p[0].NeedsCompaction() {
		t.Error("Compact changed the State that it started from")
	}
	if n := s.Tombstones(); n != 9 || calls != 3 {
		t.Errorf("got %d tombstones after %d calls to Tidy, want 9 after 3", n, calls)
	}
}
