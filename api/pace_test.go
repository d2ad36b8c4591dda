package api

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"praetor/catalog"
	"praetor/internal/lib/pace"
	"praetor/internal/lib/radix"
	"praetor/internal/state"
	"praetor/kv"
)

// leaderStore is a viewStore on a leader.
type leaderStore struct{ viewStore }

func (*leaderStore) Contact() (bool, time.Duration) { return true, 0 }

// newPacedAPI returns an API whose keys take several chunks to list, and their route.
func newPacedAPI(t *testing.T) (*API, *leaderStore, *route) {
	store := &leaderStore{}
	store.view.Store(&state.View{Index: 1, KV: kv.New(), Catalog: catalog.New()})
	for i := range 1000 {
		store.put(t, fmt.Sprint("k", i))
	}
	a := New(Config{Store: store})
	return a, store, a.router.exact[kvPath]
}

// startGet sends a request, and returns a channel for its complete response.
func startGet(ctx context.Context, a *API, target string) <-chan *httptest.ResponseRecorder {
	done := make(chan *httptest.ResponseRecorder, 1)
	go func() {
		w := httptest.NewRecorder()
		a.ServeForwarded(w, httptest.NewRequestWithContext(ctx, "GET", target, nil))
		done <- w
	}()
	synctest.Wait()
	return done
}

// occupy takes all the slots of l.
func occupy(l *pace.Lane) {
	for range cap(l.Slots) {
		l.Acquire()
	}
}

func TestWokenQueriesQueueWithoutDelayingReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, store, keys := newPacedAPI(t)
		var queries []<-chan *httptest.ResponseRecorder
		for range 200 {
			queries = append(queries, startGet(t.Context(), a, fmt.Sprint("/v1/kv/k1?index=", store.View().Index)))
		}
		occupy(keys.background) // possible only if the waiting queries hold no slot
		store.put(t, "k1")
		if w := <-startGet(t.Context(), a, "/v1/kv/k1"); w.Code != http.StatusOK {
			t.Errorf("a plain read: status %d, want 200", w.Code)
		}
		if n := keys.background.Waiting.Load(); n != 200 {
			t.Errorf("%d queries wait for a slot, want 200", n)
		}
		keys.background.Release()
		for _, q := range queries {
			if w := <-q; w.Code != http.StatusOK {
				t.Fatalf("a blocking query: status %d, want 200", w.Code)
			}
		}
	})
}

func TestLongResponseNeedsSlotForEachChunk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, _, keys := newPacedAPI(t)
		occupy(keys.background)
		list := startGet(t.Context(), a, "/v1/kv/?recurse")
		if len(list) > 0 || len(keys.reads.Slots) > 0 {
			t.Errorf("finished = %v with %d slots for reads; want it to wait without one", len(list) > 0, len(keys.reads.Slots))
		}
		keys.background.Release()
		if n := strings.Count((<-list).Body.String(), `"Key"`); n != 1000 {
			t.Errorf("listed %d keys, want 1000", n)
		}
	})
}

// stalledWriter accepts the given number of writes, and then blocks until done is closed.
type stalledWriter struct {
	http.ResponseWriter
	accepts int
	done    <-chan struct{}
}

func (w *stalledWriter) Write(b []byte) (int, error) {
	if w.accepts--; w.accepts < 0 {
		<-w.done
	}
	return len(b), nil
}

func TestStalledReadersHoldNoSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, _, keys := newPacedAPI(t)
		for _, target := range []string{"k1", "k1?raw", "?recurse", "?keys", "?recurse&pretty", "?recurse&index=1"} {
			for accepts := range 3 {
				w := &stalledWriter{httptest.NewRecorder(), accepts, t.Context().Done()}
				go a.ServeForwarded(w, httptest.NewRequest("GET", kvPath+target, nil))
			}
			if synctest.Wait(); len(keys.reads.Slots)+len(keys.background.Slots) > 0 {
				t.Fatalf("a stalled reader of %s holds a slot", target)
			}
		}
	})
}

func TestReadCanceledInQueueIsNotEvaluated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, _, keys := newPacedAPI(t)
		occupy(keys.reads)
		ctx, cancel := context.WithCancel(t.Context())
		read := startGet(ctx, a, "/v1/kv/k1")
		cancel()
		keys.reads.Release()
		if w := <-read; w.Code != http.StatusInternalServerError {
			t.Errorf("status %d, want 500", w.Code)
		}
	})
}

func TestFilterCompilesAndRunsInSlots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, _, _ := newPacedAPI(t)
		nodes := a.router.exact["/v1/catalog/nodes"]
		occupy(nodes.reads)
		invalid := startGet(t.Context(), a, "/v1/catalog/nodes?filter=(")
		if len(invalid) > 0 {
			t.Error("the filter was parsed without a slot")
		}
		nodes.reads.Release()
		<-invalid

		c := &call{r: httptest.NewRequest("GET", "/", nil), pacing: pacing{lane: nodes.reads, background: nodes.background}}
		c.params, _ = parseQuery("filter=Node==a", nodes.methods[0], false)
		matches, err := parseFilter(c, nodeFields)
		if err != nil {
			t.Fatal(err)
		}
		c.withSlot(func(*state.View, *radix.Waiter) (any, uint64) {
			for _, want := range []*pace.Lane{nodes.reads, nodes.reads, nodes.background} {
				if !matches(&catalog.Node{Node: "a"}) || c.slot != want {
					t.Errorf("a slow filter must match, and leave the lane for reads after %v", maxSlotTime)
				}
				time.Sleep(maxSlotTime * 2 / 3)
			}
			return nil, 0
		})(nil, nil)
		if len(nodes.background.Slots) > 0 || len(nodes.reads.Slots) == cap(nodes.reads.Slots) {
			t.Error("the read has kept a slot")
		}
	})
}

func TestOnlyFullLaneRejectsRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, _, keys := newPacedAPI(t)
		keys.background.Waiting.Store(2 * DefaultMaxWaiting) // all queries have woken, and as many arrive
		if w := <-startGet(t.Context(), a, "/v1/kv/k1?index=1"); w.Code != http.StatusOK {
			t.Errorf("below the limit: status %d, want 200", w.Code)
		}
		keys.background.Waiting.Store(pace.MaxWaiting)
		w := <-startGet(t.Context(), a, "/v1/kv/k1?index=1")
		if w.Code != http.StatusTooManyRequests || !strings.Contains(w.Body.String(), state.ErrBusy.Error()) {
			t.Errorf("at the limit: %d %s, want 429 %v", w.Code, w.Body, state.ErrBusy)
		}
		if w := <-startGet(t.Context(), a, "/v1/kv/k1"); w.Code != http.StatusOK {
			t.Errorf("in another lane: status %d, want 200", w.Code)
		}
	})
}
