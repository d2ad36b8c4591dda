package api

import (
	"context"
	"net/http/httptest"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"praetor/catalog"
	"praetor/internal/lib/radix"
	"praetor/internal/state"
	"praetor/kv"
)

func TestWakerWakesEveryWatchOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w waker
		const rounds, watchesPerRound = 3, 5 * wakeBatchSize
		var all []*watch
		for range rounds {
			for range watchesPerRound {
				wt := newWatch(&w)
				all = append(all, wt)
				w.wake(wt)
			}
			synctest.Wait()
			if w.running || len(w.queue) > 0 {
				t.Fatalf("queue length = %d, running = %v; want 0, false", len(w.queue), w.running)
			}
		}
		for i, wt := range all {
			if len(wt.changed) != 1 {
				t.Fatalf("waiter %d of %d was woken %d times, want once", i, len(all), len(wt.changed))
			}
		}
	})
}

// The goroutine that applies a write does not wake blocking queries itself. It only
// queues them for the waker.
func TestWriteQueuesWatchInWaker(t *testing.T) {
	w := waker{running: true} // prevents the waker from starting its goroutine
	wt := newWatch(&w)
	tree := radix.New[int]()
	tree.Get("a", wt.waiter)
	txn := tree.Txn()
	txn.Insert("a", 1)
	txn.Commit()
	txn.Notify()
	if len(w.queue) != 1 || w.queue[0] != wt || len(wt.changed) > 0 {
		t.Errorf("got %d queued and %d woken, want 1 and 0", len(w.queue), len(wt.changed))
	}
}

// viewStore is a minimal Store that only serves views.
type viewStore struct {
	Store
	view atomic.Pointer[state.View]
}

func (s *viewStore) View() *state.View { return s.view.Load() }

func (*viewStore) Barrier(context.Context, state.ReadMode) error { return nil }

func (s *viewStore) put(t *testing.T, key string) {
	next, _, notify, err := s.View().Apply(state.KVCommand(kv.Command{Key: key, Value: []byte{byte(s.View().Index)}}))
	if err != nil {
		t.Fatal(err)
	}
	s.view.Store(next)
	notify()
}

// However a blocking query ends, it must remove its watches from the Store's trees.
// Otherwise they would remain there until the watched data changed.
func TestBlockingQueryReleasesWatches(t *testing.T) {
	for name, endQuery := range map[string]func(index *uint64, store *viewStore, cancel func()){
		"changed":   func(index *uint64, store *viewStore, _ func()) { *index = 12; store.put(t, "a") },
		"timed out": func(*uint64, *viewStore, func()) { time.Sleep(time.Hour) }, // virtual time
		"canceled":  func(_ *uint64, _ *viewStore, cancel func()) { cancel() },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				store := &viewStore{}
				store.view.Store(&state.View{Index: 11, KV: kv.New(), Catalog: catalog.New()})
				store.put(t, "a")
				a := New(Config{Store: store})
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				var index uint64
				var waiters []weak.Pointer[radix.Waiter]
				go func() {
					c := &call{r: httptest.NewRequest("GET", "/", nil).WithContext(ctx)}
					c.params, _ = parseQuery("index=11", method{}, false)
					_, _, _ = a.evalBlocking(c, func(v *state.View, w *radix.Waiter) (any, uint64) {
						v.KV.List("a", w)
						v.KV.List("b", w)
						if w != nil { // w is nil in the final evaluation after a timeout
							waiters = append(waiters, weak.Make(w))
						}
						return index, index
					})
				}()
				synctest.Wait()
				store.put(t, "a") // triggers a second evaluation
				synctest.Wait()
				endQuery(&index, store, cancel)
				synctest.Wait()
				runtime.GC()
				for i, w := range waiters {
					if w.Value() != nil {
						t.Errorf("created %d watches; the tree still references watch %d", len(waiters), i)
					}
				}
				if len(waiters) < 2 {
					t.Errorf("query was evaluated %d times, want at least 2", len(waiters))
				}
				runtime.KeepAlive(store)
			})
		})
	}
}
