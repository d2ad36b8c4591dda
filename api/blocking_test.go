package api_test

import (
	"cmp"
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"praetor/api"
	"praetor/api/apitest"
	"praetor/internal/state"
	"praetor/kv"
)

// pendingQuery is a blocking query that runs in the background.
type pendingQuery struct {
	*httptest.ResponseRecorder
	done    atomic.Bool // once true, elapsed is set and the response is complete
	elapsed time.Duration
	cancel  context.CancelFunc
}

// startQuery starts a cancelable GET request in the background.
func startQuery(a *api.API, target string) *pendingQuery {
	ctx, cancel := context.WithCancel(context.Background())
	q := &pendingQuery{ResponseRecorder: httptest.NewRecorder(), cancel: cancel}
	r := httptest.NewRequest("GET", target, nil).WithContext(ctx)
	startTime := time.Now()
	go func() {
		a.ServeHTTP(q, r)
		q.elapsed = time.Since(startTime)
		q.done.Store(true)
	}()
	return q
}

// get sends a GET request and returns the response body.
func get(h http.Handler, target string) string {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest("GET", target, nil))
	return w.Body.String()
}

// put sends a PUT request and fails the test unless it succeeds.
func put(t *testing.T, h http.Handler, path, body string) {
	t.Helper()
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest("PUT", path, strings.NewReader(body)))
	if w.Code != http.StatusOK {
		t.Fatal(w.Code, w.Body)
	}
}

// wantBlocked fails the test if the query has returned.
func (q *pendingQuery) wantBlocked(t *testing.T) {
	t.Helper()
	synctest.Wait()
	if q.done.Load() {
		t.Fatalf("query returned after %v with %d %s, want it to block", q.elapsed, q.Code, q.Body)
	}
}

// wantResponse fails the test unless the query returned after exactly elapsed, with the
// given X-Consul-Index.
func (q *pendingQuery) wantResponse(t *testing.T, elapsed time.Duration, index string) {
	t.Helper()
	synctest.Wait()
	if !q.done.Load() {
		t.Fatal("query is still blocked, want a response")
	}
	if q.elapsed != elapsed || q.Header().Get("X-Consul-Index") != index {
		t.Fatalf("query returned after %v with index %q, want after %v with index %q",
			q.elapsed, q.Header().Get("X-Consul-Index"), elapsed, index)
	}
}

// runBlockingTest runs test in virtual time against a store that has key a at index 11.
// Afterward, it checks that no query is still counted as waiting.
func runBlockingTest(t *testing.T, cfg api.Config, test func(t *testing.T, a *api.API, s *apitest.Store)) {
	synctest.Test(t, func(t *testing.T) {
		s := apitest.NewStore()
		cfg.Datacenter, cfg.Store, cfg.Agent = "dc1", s, &apitest.Agent{}
		if cfg.Jitter == nil {
			cfg.Jitter = func(time.Duration) time.Duration { return 0 }
		}
		a := api.New(cfg)
		s.Put("a", "x")
		test(t, a, s)
		synctest.Wait()
		const noneWaiting = "\nconsul_http_blocking_queries 0\n"
		if m := get(a, "/v1/agent/metrics?format=prometheus"); !strings.Contains(m, noneWaiting) {
			t.Errorf("metrics still report waiting queries:\n%s", m)
		}
	})
}

func TestBlockingQueryWakesWhenKeyChanges(t *testing.T) {
	runBlockingTest(t, api.Config{}, func(t *testing.T, a *api.API, s *apitest.Store) {
		w := startQuery(a, "/v1/kv/a?raw&index=11")
		w.wantBlocked(t)
		time.Sleep(time.Second)
		s.Put("a", "y")
		w.wantResponse(t, time.Second, "12")
		if got := w.Body.String(); got != "y" {
			t.Errorf("got %q, want the new value", got)
		}
	})
}

func TestBlockingQueryIgnoresUnrelatedWrites(t *testing.T) {
	runBlockingTest(t, api.Config{}, func(t *testing.T, a *api.API, s *apitest.Store) {
		key, tree := startQuery(a, "/v1/kv/a?index=11"), startQuery(a, "/v1/kv/a?recurse&index=11")
		s.Put("b", "1")
		key.wantBlocked(t)
		tree.wantBlocked(t)
		s.Put("a/below", "1") // a different key under the same prefix
		key.wantBlocked(t)
		tree.wantResponse(t, 0, "13")
		key.cancel()
	})
}

func TestBlockingQueryOnMissingKeyWakesWhenKeyIsCreated(t *testing.T) {
	runBlockingTest(t, api.Config{}, func(t *testing.T, a *api.API, s *apitest.Store) {
		w := startQuery(a, "/v1/kv/new?raw&index=1")
		w.wantBlocked(t)
		s.Put("new", "here")
		w.wantResponse(t, 0, "12")
	})
}

func TestBlockingQueryWakesOnDeletionUnderItsPrefix(t *testing.T) {
	runBlockingTest(t, api.Config{}, func(t *testing.T, a *api.API, s *apitest.Store) {
		w := startQuery(a, "/v1/kv/?recurse&index=11")
		w.wantBlocked(t)
		_, err := s.Write(t.Context(), state.KVCommand(kv.Command{Op: kv.OpDelete, Key: "a"}))
		if err != nil {
			t.Fatal(err)
		}
		w.wantResponse(t, 0, "12")
		if w.Code != http.StatusNotFound {
			t.Errorf("got %d, want 404 after the last key was deleted", w.Code)
		}
	})
}

func TestBlockingQueryWithOldIndexReturnsImmediately(t *testing.T) {
	runBlockingTest(t, api.Config{}, func(t *testing.T, a *api.API, s *apitest.Store) {
		startQuery(a, "/v1/kv/a?index=10").wantResponse(t, 0, "11")
		startQuery(a, "/v1/kv/a?index=12").wantResponse(t, 0, "11") // an index from before the cluster was rebuilt
	})
}

// laggingStore simulates a server that has not received the latest writes. A barrier
// that contacts the leader brings it up to date.
type laggingStore struct {
	*apitest.Store
	staleView atomic.Pointer[state.View]
}

func (s *laggingStore) View() *state.View { return cmp.Or(s.staleView.Load(), s.Store.View()) }

func (s *laggingStore) Barrier(ctx context.Context, mode state.ReadMode) error {
	if mode == state.Stale {
		return nil
	}
	err := s.Store.Barrier(ctx, mode)
	if err == nil {
		s.staleView.Store(nil)
	}
	return err
}

// A client that watches a key with ?stale may reach a different server each time. A
// slightly lagging server must not return data older than the client has already seen.
func TestStaleQueryOnLaggingServerIsMonotonic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &laggingStore{Store: apitest.NewStore()}
		a := api.New(api.Config{Datacenter: "dc1", Store: s, Agent: &apitest.Agent{},
			Jitter: func(time.Duration) time.Duration { return 0 }})
		s.Put("a", "x")
		s.staleView.Store(s.Store.View())
		s.Put("a", "y")
		w := startQuery(a, "/v1/kv/a?raw&stale&index=12")
		w.wantBlocked(t)
		s.Put("a", "z")
		w.wantResponse(t, 0, "13")
		startQuery(a, "/v1/kv/a?stale&index=99").wantResponse(t, 0, "13") // an index from before the cluster was rebuilt

		s.Fail = state.ErrNoLeader // the server cannot find out whether it is lagging
		w = startQuery(a, "/v1/kv/a?stale&index=14&wait=10s")
		w.wantBlocked(t)
		time.Sleep(10 * time.Second)
		w.wantResponse(t, 10*time.Second, "13")
	})
}

// ?wait defaults to 5 minutes and is capped at 10, plus up to 1/16 of jitter.
func TestWaitHasLimitAndJitter(t *testing.T) {
	for _, test := range []struct {
		query string
		want  time.Duration
	}{
		{"", 5*time.Minute + 5*time.Minute/16},
		{"&wait=0s", 5*time.Minute + 5*time.Minute/16},
		{"&wait=16s", 17 * time.Second},
		{"&wait=24h", 10*time.Minute + 10*time.Minute/16},
		{"&wait=1ns", time.Nanosecond},
	} {
		maxJitter := func(max time.Duration) time.Duration { return max }
		runBlockingTest(t, api.Config{Jitter: maxJitter}, func(t *testing.T, a *api.API, s *apitest.Store) {
			w := startQuery(a, "/v1/kv/a?index=11"+test.query)
			time.Sleep(test.want)
			w.wantResponse(t, test.want, "11")
		})
	}
}

func TestBlockingQueryEndsWhenClientDisconnects(t *testing.T) {
	runBlockingTest(t, api.Config{}, func(t *testing.T, a *api.API, s *apitest.Store) {
		w := startQuery(a, "/v1/kv/a?index=11")
		w.wantBlocked(t)
		w.cancel()
		synctest.Wait()
		if !w.done.Load() || w.Code != http.StatusInternalServerError {
			t.Fatalf("done=%v status %d, want done with status 500", w.done.Load(), w.Code)
		}
	})
}

func TestTooManyBlockingQueriesAreRejected(t *testing.T) {
	runBlockingTest(t, api.Config{MaxWaiting: 2}, func(t *testing.T, a *api.API, s *apitest.Store) {
		first, second := startQuery(a, "/v1/kv/a?index=11"), startQuery(a, "/v1/kv/a?index=11")
		first.wantBlocked(t)
		second.wantBlocked(t)
		third := startQuery(a, "/v1/kv/a?index=11")
		synctest.Wait()
		if third.Code != http.StatusTooManyRequests {
			t.Errorf("got %d, want 429", third.Code)
		}
		// A nonblocking read does not count toward the limit, and canceling a query
		// frees its slot.
		startQuery(a, "/v1/kv/a").wantResponse(t, 0, "11")
		first.cancel()
		synctest.Wait()
		fourth := startQuery(a, "/v1/kv/a?index=11")
		fourth.wantBlocked(t)
		second.cancel()
		fourth.cancel()
	})
}

func TestHealthQueryWakesWhenCheckChanges(t *testing.T) {
	runBlockingTest(t, api.Config{}, func(t *testing.T, a *api.API, s *apitest.Store) {
		register := func(body string) { put(t, a, "/v1/catalog/register", body) }
		register(`{"Node":"n1","Address":"10.0.0.1","Service":{"Service":"web"},"Check":{"Name":"up","ServiceID":"web","Status":"passing"}}`)
		w := startQuery(a, "/v1/health/service/web?passing&index=12")
		w.wantBlocked(t)
		register(`{"Node":"n1","Address":"10.0.0.1","Service":{"Service":"db"}}`)
		w.wantBlocked(t)
		register(`{"Node":"n1","Address":"10.0.0.1","Check":{"Name":"up","ServiceID":"web","Status":"critical"}}`)
		w.wantResponse(t, 0, "14")
		if got := w.Body.String(); got != "[]" {
			t.Errorf("got %s, want no passing instance", got)
		}
	})
}

func TestBlockingQueryForChangesWakesOnChange(t *testing.T) {
	runBlockingTest(t, api.Config{}, func(t *testing.T, a *api.API, s *apitest.Store) {
		w := startQuery(a, "/v1/kv/a?recurse&changes&index=11")
		w.wantBlocked(t)
		s.Put("b", "1")
		w.wantBlocked(t)
		s.Put("a/new", "1")
		w.wantResponse(t, 0, "13")
		const want = `{"Index":13,"Since":11,"Complete":true,"Added":[{"LockIndex":0,"Key":"a/new",`
		if got := w.Body.String(); !strings.HasPrefix(got, want) {
			t.Errorf("got %s, want prefix %s", got, want)
		}
	})
}

// When a ?changes query times out, the response carries the current index of the state,
// so writes to other keys do not leave the client behind.
func TestChangesIndexAdvancesForIdlePrefix(t *testing.T) {
	runBlockingTest(t, api.Config{}, func(t *testing.T, a *api.API, s *apitest.Store) {
		w := startQuery(a, "/v1/kv/a?recurse&changes&index=11&wait=1s")
		w.wantBlocked(t)
		s.Put("b", "1")
		time.Sleep(time.Second)
		w.wantResponse(t, time.Second, "12")
	})
}

func TestBlockingQueryWakesOnFilteredFields(t *testing.T) {
	runBlockingTest(t, api.Config{}, func(t *testing.T, a *api.API, s *apitest.Store) {
		register := func(body string) { put(t, a, "/v1/catalog/register", body) }
		register(`{"Node":"n1","Address":"10.0.0.1","NodeMeta":{"rack":"a"},"Service":{"Service":"web","Port":80},"Check":{"Name":"up"}}`)
		names := startQuery(a, "/v1/catalog/services?index=12")
		byPort := startQuery(a, "/v1/catalog/services?index=12&filter=ServicePort==81")
		byMeta := startQuery(a, "/v1/health/state/any?index=12&node-meta=rack:b")
		register(`{"Node":"n1","Address":"10.0.0.1","NodeMeta":{"rack":"a"},"Service":{"Service":"web","Port":81}}`)
		names.wantBlocked(t)
		byMeta.wantBlocked(t)
		byPort.wantResponse(t, 0, "13")
		if got := byPort.Body.String(); got != `{"web":[]}` {
			t.Errorf("got %s, want only service web", got)
		}
		register(`{"Node":"n1","Address":"10.0.0.1","NodeMeta":{"rack":"b"}}`)
		names.wantBlocked(t)
		byMeta.wantResponse(t, 0, "14")
		names.cancel()
	})
}

// A query with ?hash blocks until the agent's service differs from the client's copy.
func TestQueryWithHashBlocksUntilServiceChanges(t *testing.T) {
	runBlockingTest(t, api.Config{}, func(t *testing.T, a *api.API, s *apitest.Store) {
		const path = "/v1/agent/service/web"
		put(t, a, "/v1/agent/service/register", `{"Name":"web","Port":80}`)
		first := startQuery(a, path)
		synctest.Wait()
		hash := first.Header().Get("X-Consul-ContentHash")
		if hash == "" || !strings.Contains(first.Body.String(), hash) {
			t.Fatalf("content hash = %q, want a nonempty hash that appears in the body %s", hash, first.Body)
		}
		startQuery(a, path+"?hash=another").wantResponse(t, 0, "")

		w := startQuery(a, path+"?hash="+hash)
		w.wantBlocked(t)
		put(t, a, "/v1/agent/service/register", `{"Name":"db"}`)
		w.wantBlocked(t)
		time.Sleep(time.Second)
		put(t, a, "/v1/agent/service/register", `{"Name":"web","Port":81}`)
		w.wantResponse(t, time.Second, "")
		newHash := w.Header().Get("X-Consul-ContentHash")
		if newHash == hash || !strings.Contains(w.Body.String(), `"Port":81`) {
			t.Errorf("hash = %s (was %s), body = %s; want a new hash and port 81", newHash, hash, w.Body)
		}

		timedOut := startQuery(a, path+"?wait=5s&hash="+newHash)
		time.Sleep(5 * time.Second)
		timedOut.wantResponse(t, 5*time.Second, "")
		deregistered := startQuery(a, path+"?hash="+newHash)
		deregistered.wantBlocked(t)
		put(t, a, "/v1/agent/service/deregister/web", "")
		deregistered.wantResponse(t, 0, "")
		if deregistered.Code != http.StatusNotFound {
			t.Errorf("got %d for a deregistered service, want 404", deregistered.Code)
		}
		startQuery(a, "/v1/agent/service/none?hash=x").wantResponse(t, 0, "")
	})
}

// A node can be looked up by its ID or by a unique prefix of its ID.
func TestNodeServicesAreFoundByNodeID(t *testing.T) {
	runBlockingTest(t, api.Config{}, func(t *testing.T, a *api.API, s *apitest.Store) {
		register := func(body string) { put(t, a, "/v1/catalog/register", body) }
		const id = "0b1c1f6e-9d5d-4d6b-8a43-1a1f0c7e5a01"
		paths := []string{id, strings.ToUpper(id), id[:35], "0b"}
		var queries []*pendingQuery
		startAll := func(index string) {
			for _, p := range paths {
				w := startQuery(a, "/v1/catalog/node/"+p+"?index="+index)
				w.wantBlocked(t)
				queries = append(queries, w)
			}
		}
		wantAll := func(index, want string) {
			t.Helper()
			for i, w := range queries {
				if w.wantResponse(t, 0, index); !strings.Contains(w.Body.String(), want) {
					t.Errorf("%s: got %s, want it to contain %s", paths[i], w.Body, want)
				}
			}
			queries = nil
		}
		startAll("11")
		register(`{"Node":"n0","Address":"10.0.0.1","ID":"1b1c1f6e-9d5d-4d6b-8a43-1a1f0c7e5a01"}`)
		for _, w := range queries {
			w.wantBlocked(t)
		}
		register(`{"Node":"n1","Address":"10.0.0.1","ID":"` + id + `"}`)
		wantAll("13", `"Node":"n1"`)
		startAll("13")
		register(`{"Node":"n1","Address":"10.0.0.1","ID":"` + id + `","Service":{"Service":"web"}}`)
		wantAll("14", `"web":{`)
		if got := get(a, "/v1/catalog/node-services/"+id); !strings.Contains(got, `"Service":"web"`) {
			t.Errorf("got %s, want service web", got)
		}
		for _, badID := range []string{"0", id + "0", "2b"} {
			if got := get(a, "/v1/catalog/node/"+badID); got != "null" {
				t.Errorf("%s: got %s, want null", badID, got)
			}
		}
		register(`{"Node":"n2","Address":"10.0.0.2","ID":"0b2c1f6e-9d5d-4d6b-8a43-1a1f0c7e5a01"}`)
		if got := get(a, "/v1/catalog/node/0b"); got != "null" {
			t.Errorf("ambiguous ID prefix: got %s, want null", got)
		}
		register(`{"Node":"0b","Address":"10.0.0.3"}`)
		if got := get(a, "/v1/catalog/node/0b"); !strings.Contains(got, `"Node":"0b"`) {
			t.Errorf("got %s, want the node name to take precedence over an ID prefix", got)
		}
		paths = paths[:2]
		startAll("14")
		put(t, a, "/v1/catalog/deregister", `{"Node":"n1"}`)
		wantAll("17", "null")
	})
}
