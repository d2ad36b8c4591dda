package model

import (
	"bytes"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"praetor/catalog"
	"praetor/internal/dev/testdepth"
	"praetor/internal/history"
	"praetor/internal/state"
	"praetor/kv"
)

// harness applies commands to a real state and to the model.
type harness struct {
	*testing.T
	*Replay
	rng     *rand.Rand
	log     []state.Entry
	results []state.Result
}

func newHarness(t *testing.T, seed uint64) *harness {
	return &harness{t, NewReplay(state.NewMachine().View), rand.New(rand.NewPCG(seed, 1)), nil, nil}
}

func (h *harness) requireNoProblem(p *Problem) {
	h.Helper()
	if p != nil {
		h.Fatalf("index %d: %s", h.view.Index, p.Text)
	}
}

func (h *harness) apply(command []byte) state.Result {
	h.Helper()
	v, result, wake, err := h.view.Apply(command)
	if err != nil {
		h.Fatal(err)
	}
	wake()
	h.log, h.results = append(h.log, state.Entry{Index: v.Index, Command: command}), append(h.results, result)
	h.requireNoProblem(h.Step(command, v, result))
	return result
}

func (h *harness) save(write func(*bytes.Buffer) error) []byte {
	var b bytes.Buffer
	if err := write(&b); err != nil {
		h.Fatal(err)
	}
	return b.Bytes()
}

func TestStoresMatchModel(t *testing.T) {
	outcomes, reaped := map[Status]int{}, 0
	seeds := testdepth.Pick(1, 4, 20)
	for seed := range uint64(seeds) {
		h := newHarness(t, seed)
		var backup []byte
		for n := 1; n <= 600; n++ {
			c := Draw(h.rng, h.view)
			h.requireNoProblem(CheckRoundTrip(c))
			before := h.view
			outcomes[OutcomeOf(h.apply(c.Encode())).Status]++
			if c.Catalog != nil && c.Catalog.Op == catalog.OpReap {
				reaped += before.Catalog.Tombstones() - h.view.Catalog.Tombstones()
			}
			// In every 100 commands, take a backup, restore it 20 commands later, and
			// finally check a snapshot round trip.
			switch n % 100 {
			case 0:
				loaded, err := state.LoadView(bytes.NewReader(h.save(func(b *bytes.Buffer) error { return state.SaveView(b, h.view) })))
				if err != nil {
					t.Fatal(err)
				}
				h.requireNoProblem(Compare(loaded, h.view))
			case 40:
				backup = h.save(func(b *bytes.Buffer) error { return state.SaveState(b, h.view) })
			case 60:
				for _, command := range Restore(uint64(n), backup, 1000) {
					if result := h.apply(command); !result.OK {
						t.Fatalf("seed %d: restore: %+v", seed, result)
					}
				}
			}
		}
	}
	if outcomes[Done] < 300*seeds || outcomes[Unmet] < 30*seeds || outcomes[Refused] < 30*seeds {
		t.Errorf("outcome counts = %v, want enough of each status to test it", outcomes)
	}
	if reaped == 0 {
		t.Error("no tombstone of the catalog was reaped")
	}
}

// A large deletion is stored in another form, and its waiters are woken and its memory is
// freed in steps. None of that may show in the results of the commands that follow.
func TestLargeDeletionMatchesModel(t *testing.T) {
	h, m := newHarness(t, 1), state.NewMachine()
	m.View, m.WakeBatch = h.view, 1000
	wakeSteps, tidySteps := 0, 0
	apply := func(c Command) {
		command := c.Encode()
		results, notify, err := m.Apply([]state.Entry{{Index: m.View.Index + 1, Command: command}})
		if err != nil {
			t.Fatal(err)
		}
		for notify(); len(m.PendingWakeups) > 0; wakeSteps++ {
			m.WakeSome()
		}
		if m.View.KV.NeedsCompaction() && h.rng.IntN(2) == 0 {
			m.FreeDeleted()
			tidySteps++
		}
		h.requireNoProblem(h.Step(command, m.View, results[0]))
	}
	for range 100 {
		apply(Draw(h.rng, h.view))
	}
	for _, c := range Flood() {
		apply(c)
	}
	for n := 0; m.View.KV.Tombstones() > 1000 && n < 2000; n++ { // until they are reaped
		apply(Draw(h.rng, h.view))
	}
	if left := m.View.KV.Tombstones(); wakeSteps < 2 || tidySteps < 2 || left > 1000 {
		t.Errorf("%d steps woke waiters and %d freed memory, and %d tombstones are left", wakeSteps, tidySteps, left)
	}
}

func TestBatchingDoesNotChangeResults(t *testing.T) {
	for seed := range testdepth.Pick[uint64](1, 3, 10) {
		h := newHarness(t, seed)
		for range 400 {
			h.apply(Draw(h.rng, h.view).Encode())
		}
		m := state.NewMachine()
		for start := 0; start < len(h.log); {
			batch := h.log[start:min(start+1+h.rng.IntN(8), len(h.log))]
			results, _, err := m.Apply(batch)
			if want := h.results[start : start+len(batch)]; err != nil || !equivalent(results, want) {
				t.Fatalf("seed %d, batch at index %d: got %+v, %v; want %+v", seed, start+1, results, err, want)
			}
			start += len(batch)
		}
		h.requireNoProblem(Compare(m.View, h.view))
	}
}

// The limits are small, so that every one of them evicts records.
func TestHistoryMatchesModel(t *testing.T) {
	small := history.Limits{Records: 5, StreamBytes: 1000, TotalBytes: 6000, Age: 100 * time.Second}
	seen := map[string]bool{}
	for seed := range testdepth.Pick[uint64](2, 4, 10) {
		h, now := newHarness(t, seed), time.Unix(1e9, 0)
		submit := func(command []byte) state.Result {
			now = now.Add(time.Duration(h.rng.IntN(2000)-500) * time.Millisecond) // leaders' clocks differ
			return h.apply(state.Stamp(command, now, []string{"", "alice", "bob"}[h.rng.IntN(3)]))
		}
		var backup []byte
		for n := range 600 {
			c := Draw(h.rng, h.view)
			if n%5 == 0 {
				c = DrawHistory(h.rng, h.view)
			}
			h.requireNoProblem(CheckRoundTrip(c))
			if status := OutcomeOf(submit(c.Encode())).Status; c.History != nil {
				seen[c.History.Op+" "+string(status)] = true
			}
			switch {
			case n%100 == 10 && seed%4 != 1:
				small.Records, small.TotalBytes = 3+h.rng.IntN(4), 2000<<h.rng.IntN(4)
				submit(state.SweepCommand(state.HistoryLimits{Health: small, Keys: small}))
			case n%200 == 40:
				backup = h.save(func(b *bytes.Buffer) error { return state.SaveState(b, h.view) })
			case n%200 == 80:
				for _, command := range Restore(uint64(n), backup, 1<<20) {
					submit(command)
				}
			case n%20 == 0:
				for _, loss := range append(readHealth(h.view).truncated, readKeys(h.view).truncated...) {
					seen[loss.Reason] = true
				}
			}
		}
	}
	for _, want := range []string{"count", "bytes", "age", "purge", "restore", "untrack done", "revert done", "revert refused"} {
		if !seen[want] {
			t.Errorf("no run covered %q", want)
		}
	}
}

// In each case, the real state deviates from the logged command.
func TestReplayDetectsEachProblemKind(t *testing.T) {
	set := func(value string) []byte { return state.KVCommand(kv.Command{Key: "u/a", Value: []byte(value)}) }
	node := state.RegisterCommand(catalog.Registration{Node: catalog.Node{Node: "x1", Address: addresses[0]}})
	for _, c := range []struct {
		logged, applied []byte
		wakes           bool
		want            Kind
		text            string
	}{
		{set("1"), state.KVCommand(kv.Command{Op: kv.OpCAS, Key: "u/a", CAS: 7}), true, WrongOutcome, "unmet"},
		{node, state.DeregisterCommand(catalog.Deregistration{Node: "x2"}), true, WrongAnswer, "x1"},
		{set("1"), set("1"), false, NotWoken, "the key u/a"},
	} {
		h := newHarness(t, 1)
		v, result, wake, _ := h.view.Apply(c.applied)
		if c.wakes {
			wake()
		}
		p := h.Step(c.logged, v, result)
		for index := uint64(0); p == nil && index < readStride; index++ {
			p = h.compareReads(index)
		}
		if p == nil || p.Kind != c.want || !strings.Contains(p.Text, c.text) {
			t.Errorf("got %+v, want kind %d with %q", p, c.want, c.text)
		}
	}
}
