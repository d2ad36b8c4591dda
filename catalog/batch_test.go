package catalog

import (
	"math/rand/v2"
	"testing"

	"praetor/internal/dev/testdepth"
	"praetor/internal/lib/radix"
)

// A waiter wakes if and only if the index of its result advances, regardless of how
// commands are batched.
func TestBatchWakesWaitersWhoseIndexChanged(t *testing.T) {
	rng := rand.New(rand.NewPCG(7, 7))
	s, reads := New(), newTrackedReads()
	woken := 0
	commands := testdepth.Pick(300, 1200, 3000)
	for index := uint64(0); index < uint64(commands); {
		for _, q := range reads {
			q.w = radix.NewWaiter(nil)
			_, q.index = q.run(s, q.w)
		}
		allWaiter := radix.NewWaiter(nil)
		_, before := s.AllInstances(allWaiter)
		txn := s.Txn()
		for range 1 + rng.IntN(6) {
			c := randomCommand(rng, index)
			for c.Op == OpReap {
				c = randomCommand(rng, index)
			}
			index++
			_ = txn.Apply(index, c) // a rejected command changes nothing
		}
		s = txn.Commit()
		txn.Notify()
		for _, q := range reads {
			_, newIndex := q.run(s, nil)
			if q.w.Fired() != (newIndex != q.index) {
				t.Fatalf("%d: %c%q: index %d after %d, fired %v", index, q.topic, q.name, newIndex, q.index, q.w.Fired())
			}
			if q.w.Fired() {
				woken++
			}
			q.w.Stop()
		}
		if _, newIndex := s.AllInstances(nil); newIndex < before || allWaiter.Fired() != (newIndex != before) {
			t.Fatalf("%d: all instances: index %d after %d, fired %v", index, newIndex, before, allWaiter.Fired())
		}
		allWaiter.Stop()
	}
	if woken < commands/3 {
		t.Errorf("only %d waiters woke, too few for adequate coverage", woken)
	}
}

// AllInstances returns the instances of every service. Its index is the highest of
// their indexes and the index of the service list.
func TestAllInstancesAgreesWithInstances(t *testing.T) {
	rng := rand.New(rand.NewPCG(8, 8))
	s := New()
	for index := uint64(1); index <= 2000; index++ {
		txn := s.Txn()
		_ = txn.Apply(index, randomCommand(rng, index))
		s = txn.Commit()
		all, gotIndex := s.AllInstances(nil)
		_, want := s.Services(nil)
		count := 0
		for _, name := range []string{"web", "db"} { // "web" also matches "Web"
			list, i := s.Instances(name, nil)
			if count += len(list); len(list) > 0 {
				want = max(want, i)
			}
		}
		if len(all) != count || gotIndex != want {
			t.Fatalf("%d: %d instances at %d, want %d at %d", index, len(all), gotIndex, count, want)
		}
	}
}
