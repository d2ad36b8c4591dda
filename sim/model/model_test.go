package model

import (
	"bytes"
	"math/rand/v2"
	"strings"
	"testing"

	"praetor/catalog"
	"praetor/internal/dev/testdepth"
	"praetor/internal/state"
	"praetor/kv"
)

// run applies commands to a real state and to the model.
type run struct {
	*testing.T
	*Replay
	rng     *rand.Rand
	log     []state.Entry
	results []state.Result
}

func newRun(t *testing.T, seed uint64) *run {
	return &run{t, NewReplay(state.NewMachine().View), rand.New(rand.NewPCG(seed, 1)), nil, nil}
}

func (r *run) must(p *Problem) {
	r.Helper()
	if p != nil {
		r.Fatalf("index %d: %s", r.view.Index, p.Text)
	}
}

func (r *run) apply(command []byte) state.Result {
	r.Helper()
	v, result, wake, err := r.view.Apply(command)
	if err != nil {
		r.Fatal(err)
	}
	wake()
	r.log, r.results = append(r.log, state.Entry{Index: v.Index, Command: command}), append(r.results, result)
	r.must(r.Step(command, v, result))
	return result
}

func (r *run) save(write func(*bytes.Buffer) error) []byte {
	var b bytes.Buffer
	if err := write(&b); err != nil {
		r.Fatal(err)
	}
	return b.Bytes()
}

func TestStoresMatchModel(t *testing.T) {
	outcomes := map[Status]int{}
	seeds := testdepth.Pick(1, 4, 20)
	for seed := range uint64(seeds) {
		r := newRun(t, seed)
		var backup []byte
		for n := 1; n <= 600; n++ {
			c := Draw(r.rng, r.view)
			r.must(Lost(c))
			outcomes[OutcomeOf(r.apply(c.Encode())).Status]++
			switch n % 100 {
			case 0:
				loaded, err := state.LoadView(bytes.NewReader(r.save(func(b *bytes.Buffer) error { return state.SaveView(b, r.view) })))
				if err != nil {
					t.Fatal(err)
				}
				r.must(Compare(loaded, r.view))
			case 40:
				backup = r.save(func(b *bytes.Buffer) error { return state.SaveState(b, r.view) })
			case 60:
				for _, command := range Restore(uint64(n), backup, 1000) {
					if result := r.apply(command); !result.OK {
						t.Fatalf("seed %d: restore: %+v", seed, result)
					}
				}
			}
		}
	}
	if outcomes[Done] < 300*seeds || outcomes[Unmet] < 30*seeds || outcomes[Refused] < 30*seeds {
		t.Errorf("outcome counts = %v, want enough of each status to test it", outcomes)
	}
}

func TestBatchingDoesNotChangeResults(t *testing.T) {
	for seed := range testdepth.Pick[uint64](1, 3, 10) {
		r := newRun(t, seed)
		for range 400 {
			r.apply(Draw(r.rng, r.view).Encode())
		}
		m := state.NewMachine()
		for start := 0; start < len(r.log); {
			batch := r.log[start:min(start+1+r.rng.IntN(8), len(r.log))]
			results, _, err := m.Apply(batch)
			if want := r.results[start : start+len(batch)]; err != nil || !same(results, want) {
				t.Fatalf("seed %d, batch at index %d: got %+v, %v; want %+v", seed, start+1, results, err, want)
			}
			start += len(batch)
		}
		r.must(Compare(m.View, r.view))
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
		r := newRun(t, 1)
		v, result, wake, _ := r.view.Apply(c.applied)
		if c.wakes {
			wake()
		}
		p := r.Step(c.logged, v, result)
		for turn := uint64(0); p == nil && turn < readStride; turn++ {
			p = r.compareReads(turn)
		}
		if p == nil || p.Kind != c.want || !strings.Contains(p.Text, c.text) {
			t.Errorf("got %+v, want kind %d with %q", p, c.want, c.text)
		}
	}
}
