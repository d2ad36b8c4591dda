package cache

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"praetor/internal/dev/testdepth"
)

// A model is a naive cache: one list, with the most recently used entry first.
type model struct {
	limits  Limits
	entries []*modelEntry
}

type modelEntry struct {
	Result[int]
	key, pins int
	watched   bool
	changes   int // how often the index has changed or a watch has ended
}

func (m *model) usage(includes func(*modelEntry) bool) (u Limits) {
	for _, e := range m.entries {
		if includes(e) {
			u.Entries, u.Bytes = u.Entries+1, u.Bytes+e.Size
			if e.watched {
				u.Watches++
			}
		}
	}
	return u
}

func (m *model) total() Limits { return m.usage(func(*modelEntry) bool { return true }) }

func (m *model) find(key int) *modelEntry {
	if i := slices.IndexFunc(m.entries, func(e *modelEntry) bool { return e.key == key }); i >= 0 {
		return m.entries[i]
	}
	return nil
}

func (m *model) unlink(e *modelEntry) {
	m.entries = slices.DeleteFunc(m.entries, func(other *modelEntry) bool { return other == e })
}

func (m *model) remove(e *modelEntry) {
	e.unwatch()
	m.unlink(e)
}

func (e *modelEntry) unwatch() {
	if e.watched {
		e.watched = false
		e.changes++
	}
}

// put models a Put of a result that is current.
func (m *model) put(key int, r Result[int], watch bool) {
	e := m.find(key)
	if e == nil {
		e = &modelEntry{key: key}
	}
	if r.Index < e.Index {
		e.unwatch()
	}
	if r.Index != e.Index {
		e.changes++
	}
	e.Result = r
	m.unlink(e)
	fits := func() bool {
		u := m.usage(func(other *modelEntry) bool { return other.Group == r.Group })
		return u.Entries < m.limits.Entries && u.Bytes+r.Size <= m.limits.Bytes
	}
	for _, victim := range slices.Backward(slices.Clone(m.entries)) {
		if r.Size <= m.limits.Bytes && !fits() && victim.Group == r.Group && victim.pins == 0 {
			m.remove(victim)
		}
	}
	if !fits() {
		e.unwatch()
		return
	}
	m.entries = slices.Insert(m.entries, 0, e)
	e.watched = e.watched || watch && r.Index > 0 && m.total().Watches < m.limits.Watches
}

// compare checks c against the model. It returns a function that checks, after the next
// operation, that exactly the right Changed channels are closed.
func (m *model) compare(t *testing.T, c *Cache[int, int]) (checkChanged func()) {
	t.Helper()
	if got, want := c.Usage(), m.total(); got != want {
		t.Fatalf("Usage() = %+v, want %+v", got, want)
	}
	all, changes := c.All(), map[*modelEntry]int{}
	for _, e := range m.entries {
		if item := all[e.key]; item.Value != e.Value || item.Index != e.Index || item.Watched != e.watched {
			t.Fatalf("got %+v, want %+v", item, *e)
		}
		changes[e] = e.changes
	}
	return func() {
		for e, before := range changes {
			if got, want := isClosed(all[e.key].Changed), e.changes > before; got != want {
				t.Fatalf("%+v: Changed is closed = %v, want %v", *e, got, want)
			}
		}
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func TestRandomOperationsMatchModel(t *testing.T) {
	for seed := range testdepth.Pick[uint64](5, 10, 40) {
		synctest.Test(t, func(t *testing.T) { runModel(t, rand.New(rand.NewPCG(seed, 1))) })
	}
}

func runModel(t *testing.T, rng *rand.Rand) {
	m := &model{limits: Limits{Entries: 3, Bytes: 6, Watches: 3}}
	c := New[int, int](t.Context(), m.limits, noJitter)
	var running atomic.Int64
	watches := []*Watch[int]{nil, {Fetch: func(ctx context.Context, _ uint64) (Result[int], error) {
		running.Add(1)
		defer running.Add(-1)
		<-ctx.Done()
		return Result[int]{Value: -1, Index: 99}, nil // a stopped watch must store nothing
	}}}
	var unpins []func()
	for step := range 1000 {
		time.Sleep(time.Millisecond)
		checkChanged, key := m.compare(t, c), rng.IntN(8)
		switch e, op := m.find(key), rng.IntN(40); {
		case op < 22:
			r := Result[int]{Value: step + 1, Index: rng.Uint64N(4), Size: rng.IntN(1 + rng.IntN(9)), Group: rng.IntN(2)}
			w := watches[rng.IntN(2)]
			if item, outdated := c.Put(key, r, time.Now(), w); outdated || item.Value != r.Value {
				t.Fatalf("Put(%+v) = %+v, %v", r, item, outdated)
			}
			m.put(key, r, w != nil)
		case op < 28:
			if _, ok := c.Get(key); ok != (e != nil) {
				t.Fatalf("Get(%d) found = %v", key, ok)
			} else if ok {
				m.unlink(e)
				m.entries = slices.Insert(m.entries, 0, e)
			}
		case op < 33:
			unpin := c.Pin(key)
			if e == nil {
				e = new(modelEntry)
			}
			e.pins++
			unpins = append(unpins, func() { unpin(); e.pins-- })
		case op < 38 && len(unpins) > 0:
			unpins[0]()
			unpins = unpins[1:]
		case op == 38:
			c.StopWatches()
			for _, e := range m.entries {
				e.unwatch()
			}
		case op == 39:
			c.RemoveFunc(func(k int) bool { return k <= key })
			for _, e := range slices.Clone(m.entries) {
				if e.key <= key {
					m.remove(e)
				}
			}
		}
		synctest.Wait()
		if checkChanged(); running.Load() != int64(m.total().Watches) {
			t.Fatalf("%d blocking queries are running, want %d", running.Load(), m.total().Watches)
		}
	}
}
