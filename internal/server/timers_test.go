package server

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"praetor/internal/dev/testdepth"
	"praetor/internal/lib/sizes"
	"praetor/kv"
)

// TestTimersMatchReferenceModel compares timers with a simple model that stores the deadlines
// in a map and scans all of them at every step.
func TestTimersMatchReferenceModel(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 3))
	ts, deadlines := newTimers(sizes.Overrides{TimerSweep: 2}), map[string]time.Duration{}
	state, now := kv.New(), time.Duration(0)
	for index := uint64(1); index < testdepth.Pick[uint64](1000, 5000, 20_000); index++ {
		now += time.Duration(rng.IntN(50)) * time.Millisecond
		id := fmt.Sprint("s", rng.IntN(400))
		cmd := kv.Command{Op: kv.OpSessionDestroy, Session: id}
		sess, _ := state.Session(id, nil)
		switch roll := rng.IntN(10); {
		case sess == nil:
			ttl := time.Duration(1+rng.IntN(20)) * time.Second
			cmd = kv.Command{Op: kv.OpSessionCreate, Create: &kv.Session{ID: id, Node: "n", TTL: ttl, Behavior: kv.BehaviorRelease}}
			deadlines[id] = now + ttl + ttl/2
		case roll < 8:
			ts.restart(now, ts.bySession[id])
			deadlines[id] = now + sess.TTL + sess.TTL/2
			cmd = kv.Command{Op: kv.OpReap}
		default:
			delete(deadlines, id)
		}
		state = applyKVCommand(t, state, index, cmd, func(started []kv.Timer) { ts.start(now, started) })
		ts.sweep(state)

		var want, got []string
		for _, id := range slices.Sorted(maps.Keys(deadlines)) {
			if deadlines[id] <= now {
				want = append(want, id)
				delete(deadlines, id)
			}
		}
		for _, e := range ts.popExpired(now, state) {
			got = append(got, e.Session)
			e.expiring = true
			ts.expiring = append(ts.expiring, e)
			state = applyKVCommand(t, state, index, kv.Command{Op: kv.OpSessionDestroy, Session: e.Session}, func([]kv.Timer) {})
		}
		ts.sweep(state)
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Fatalf("at %v: expired sessions = %v, want %v", now, got, want)
		}
		if index < 300 || index%50 == 0 {
			if err := ts.check(state); err != nil {
				t.Fatalf("at %v: %v", now, err)
			}
		}
		if len(ts.heap) > minSweepSize || len(ts.bySession) > len(ts.heap) {
			t.Fatalf("timers are leaking: %d timers and %d TTLs for %d sessions", len(ts.heap), len(ts.bySession), len(deadlines))
		}
	}
}

// A sweep drops the timers of destroyed sessions from anywhere in the heap, once the heap has
// reached its minimum size, and again when it has doubled.
func TestSweepKeepsOnlyRunningTimers(t *testing.T) {
	for destroyed := range 1 << 6 { // a bit for each session
		ts, state, index := newTimers(sizes.Overrides{TimerSweep: 6}), kv.New(), uint64(0)
		apply := func(c kv.Command) {
			index++
			state = applyKVCommand(t, state, index, c, func(started []kv.Timer) { ts.start(0, started) })
		}
		add := func(id string, ttl int, destroy bool) {
			session := &kv.Session{ID: id, Node: "n", TTL: time.Duration(ttl) * time.Second, Behavior: kv.BehaviorRelease}
			if apply(kv.Command{Op: kv.OpSessionCreate, Create: session}); destroy {
				apply(kv.Command{Op: kv.OpSessionDestroy, Session: id})
			}
			ts.sweep(state)
			if err := ts.check(state); err != nil {
				t.Fatalf("sessions %06b destroyed: %v", destroyed, err)
			}
		}
		for i, ttl := range []int{10, 40, 20, 50, 60, 30} {
			add(fmt.Sprint("s", i), ttl, destroyed>>i&1 == 1)
		}
		running, added := len(state.Timers()), 0
		for ; added == 0 || len(ts.heap) > running && added < 20; added++ {
			add("brief", 10, true)
		}
		if want := max(6, 2*running) - running; added != want || len(ts.bySession) != running {
			t.Errorf("%d running timers: swept after %d more, leaving %d; want after %d", running, added, len(ts.bySession), want)
		}
	}
}

// applyKVCommand applies one command to s and passes the timers that it starts to onStart.
func applyKVCommand(t *testing.T, s *kv.State, index uint64, c kv.Command, onStart func([]kv.Timer)) *kv.State {
	t.Helper()
	txn := s.Txn()
	if _, err := txn.Apply(index, c); err != nil {
		t.Fatal(err)
	}
	onStart(txn.StartedTimers())
	return txn.Commit()
}

// BenchmarkRenewal measures the leader's cost of renewing one of 50,000 sessions.
func BenchmarkRenewal(b *testing.B) {
	const sessions = 50_000
	ts, started := newTimers(sizes.Overrides{}), make([]kv.Timer, sessions)
	for i := range started {
		started[i] = kv.Timer{Session: fmt.Sprint("s", i), Index: uint64(i), After: 10 * time.Second}
	}
	ts.start(0, started)
	rng, now := rand.New(rand.NewPCG(1, 1)), time.Duration(0)
	for b.Loop() {
		now += 100 * time.Microsecond // 10,000 a second
		ts.restart(now, ts.bySession[started[rng.IntN(sessions)].Session])
	}
}
