package api_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"praetor/api"
	"praetor/api/apitest"
	"praetor/api/archive"
	"praetor/internal/lib/sizes"
	"praetor/internal/state"
)

// newRequest parses a request of the form that world.send takes.
func newRequest(ctx context.Context, request string) *http.Request {
	parts := append(strings.SplitN(request, " ", 3), "")
	return httptest.NewRequestWithContext(ctx, parts[0], "/v1/"+parts[1], strings.NewReader(parts[2]))
}

// serveOrAbort serves a request, and tolerates a handler that aborts the connection.
func serveOrAbort(h http.Handler, w http.ResponseWriter, r *http.Request) {
	defer func() {
		if p := recover(); p != nil && p != http.ErrAbortHandler {
			panic(p)
		}
	}()
	h.ServeHTTP(w, r)
}

func TestRequestsReleaseEverythingHoweverTheyEnd(t *testing.T) {
	requests := slices.Sorted(slices.Values(slices.Concat(slices.Collect(maps.Values(requestsByPermission))...)))
	requests = slices.DeleteFunc(requests, func(r string) bool { return strings.Contains(r, "cached") }) // its watch remains
	requests = append([]string{"GET catalog/nodes?filter=(", "GET health/service/web?filter=Node.Node==n1", "GET kv/app/x?index=99"},
		append(requests, putAuthMethod("name"), loginRequest)...)
	for _, fault := range []string{"none", "no leader", "no token", "canceled", "timeout", "broken connection"} {
		synctest.Test(t, func(t *testing.T) {
			w := newACLWorld(sizes.With(t.Context(), sizes.Overrides{ResponseChunk: 64}), false, false).bootstrap()
			w.mustSend(t, setupRequests...)
			for _, request := range requests {
				if strings.HasPrefix(request, "DELETE") && fault != "no leader" { // later requests need the data
					continue
				}
				request, _, _ = strings.Cut(request, " => ")
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				r, rec := newRequest(ctx, request), http.ResponseWriter(httptest.NewRecorder())
				r.Header.Set("X-Consul-Token", "root")
				switch fault {
				case "no leader":
					w.store.Fail = state.ErrNoLeader
				case "no token":
					r.Header.Del("X-Consul-Token")
				case "canceled":
					cancel()
				case "timeout":
					r.URL.RawQuery += fmt.Sprint("&index=", w.store.View().Index)
				case "broken connection":
					r.Header.Set("Accept-Encoding", "gzip")
					rec = &brokenWriter{httptest.NewRecorder()}
				}
				serveOrAbort(w.api, rec, r)
				cancel()
				if held := w.api.Held(); held != "" {
					t.Fatalf("%s with fault %q still holds %s", request, fault, held)
				}
			}
		})
	}
}

// resumedStore is a server that has restarted and has not heard from a leader since.
type resumedStore struct{ *apitest.Store }

func (resumedStore) Resumed() bool { return true }

func TestResumedServerServesDataButDoesNotReportAbsence(t *testing.T) {
	w, empty := newWorld(), newWorld()
	w.mustSend(t, setupRequests...)
	w.mustSend(t, "PUT kv/app/empty", `POST query {"Name":"nobody","Service":{"Service":"none"}}`)
	w.api = api.New(api.Config{Datacenter: "dc1", Agent: w.agent, Store: resumedStore{w.store}})
	empty.api = api.New(api.Config{Datacenter: "dc1", Agent: w.agent, Store: resumedStore{empty.store}})
	txn := func(ops ...string) string {
		for i, op := range ops {
			verb, key, _ := strings.Cut(op, " ")
			ops[i] = fmt.Sprintf(`{"KV":{"Verb":%q,"Key":%q}}`, verb, key)
		}
		return "PUT txn?stale [" + strings.Join(ops, ",") + "]"
	}
	present := []string{txn("get app/x"), txn("get-tree app/"), txn("get app/empty", "get-or-empty app/x", "get-tree app/x"),
		`PUT txn?stale [{"Node":{"Verb":"get","Node":{"Node":"n1"}}}]`,
		`PUT txn?stale [{"Service":{"Verb":"get","Node":"n1","Service":{"ID":"web"}}}]`,
		`PUT txn?stale [{"Check":{"Verb":"get","Check":{"Node":"n1","CheckID":"up"}}}]`}
	for path := range strings.FieldsSeq(`kv/app/x? kv/app/empty?raw& kv/?keys& kv/app?recurse& kv/app?recurse&limit=1&
		catalog/nodes? catalog/services? catalog/services?filter=Node==n1& catalog/service/web? catalog/node/n1?
		catalog/node-services/n1? health/node/n1? health/checks/web? health/service/web? health/state/any? internal/ui/nodes?
		internal/ui/services? coordinate/nodes? coordinate/node/n1? session/list? session/node/n1? session/info/` + testSessionID + `?
		query? query/` + testQueryID + `? query/q/execute? query/q/explain? history/tracked?`) {
		present = append(present, "GET "+path+"stale")
	}
	wantRejected := func(w *world, request string) {
		if rec := w.send("", request); rec.Code != http.StatusInternalServerError {
			t.Errorf("%s without the data: got %d %s, want 500", request, rec.Code, rec.Body)
		}
	}
	for _, request := range present {
		w.mustSend(t, request)
		wantRejected(empty, request)
	}
	for _, request := range []string{
		"GET query/nobody/execute?stale", "GET health/service/web?stale&tag=none", txn("check-not-exists none"),
		txn("get app/x", "get none"), txn("get app/x", "get-tree none"),
		txn("get-or-empty none"), txn("get-tree app/", "get-tree none"), txn("get-tree app/", "check-not-exists none"),
	} {
		wantRejected(w, request)
	}
	if rec := w.send("", "GET snapshot?stale"); rec.Code != http.StatusOK || rec.Header().Get("Warning") == "" {
		t.Errorf("snapshot: got %d with the headers %v, want 200 and a warning", rec.Code, rec.Header())
	}
}

// faultyStore takes a second for each write, and calls before at its start.
type faultyStore struct {
	*apitest.Store
	level  state.Level
	before func(n int) error
	writes [][]byte
}

func (s *faultyStore) Level() state.Level { return s.level }

func (s *faultyStore) Write(ctx context.Context, cmd []byte) (state.Result, error) {
	if err := ctx.Err(); err != nil {
		return state.Result{}, err
	}
	s.writes = append(s.writes, cmd)
	if err := s.before(len(s.writes)); err != nil {
		return state.Result{}, err
	}
	time.Sleep(time.Second)
	return s.Store.Write(ctx, cmd)
}

// Whichever write of a restore fails, the client gets an error, the state is unchanged, and the
// servers are told to discard the chunks, even if the client has disconnected.
func TestFailedRestoreIsAborted(t *testing.T) {
	source := newWorld()
	source.store.Put("k", strings.Repeat("x", 10_000))
	backup := source.send("", "GET snapshot").Body.String()
	for level, abort := range map[state.Level][]byte{
		state.FirstLevel: state.AbortRestoreCommand(1), state.BackupLevel: state.AbortBackupCommand(1),
		state.MergeLevel: state.AbortBackupCommand(1),
	} {
		const writes = 5 // three chunks, the commit, and a command before or after the chunks
		for failing := 1; failing <= writes+1; failing++ {
			synctest.Test(t, func(t *testing.T) {
				ctx, disconnect := context.WithCancel(t.Context())
				defer disconnect()
				s := &faultyStore{Store: apitest.NewStore(), level: level, before: func(n int) error {
					if n != failing {
						return nil
					}
					if failing%2 == 0 {
						disconnect()
					}
					return state.ErrLeadershipLost
				}}
				a := api.New(api.Config{Datacenter: "dc1", Store: s, Seed: func() (zero [32]byte) { return zero },
					Context: sizes.With(t.Context(), sizes.Overrides{RestoreChunk: 4096})})
				rec := httptest.NewRecorder()
				a.ServeHTTP(rec, newRequest(ctx, "PUT snapshot "+backup))
				e, _ := s.View().KV.Get("k", nil)
				wantOK, aborted := failing > writes, bytes.Equal(s.writes[len(s.writes)-1], abort)
				wantAborted := !wantOK && (failing > 1 || level > state.FirstLevel)
				if (rec.Code == http.StatusOK) != wantOK || (e != nil) != wantOK || aborted != wantAborted || len(s.writes) > failing+1 {
					t.Errorf("level %d, write %d of %d fails: got %d %s, restored = %v, aborted = %v",
						level, failing, len(s.writes), rec.Code, rec.Body, e != nil, aborted)
				}
			})
		}
	}
}

func TestSnapshotDescribesServersAndFormat(t *testing.T) {
	w := newWorld()
	w.store.Health.Servers[1].Voter = false
	for _, test := range []struct {
		query   string
		old     bool
		version int
	}{{"", false, archive.OwnVersion}, {"?format=1", false, archive.SharedVersion}, {"", true, archive.SharedVersion}} {
		w.store.Old = test.old
		meta, _, err := archive.Read(w.send("", "GET snapshot"+test.query).Body, 1<<20)
		const servers = "[{0 id-1 10.0.0.1:8300} {1 id-2 10.0.0.2:8300} {0 id-3 10.0.0.3:8300}]"
		if err != nil || meta.Version != test.version || meta.ConfigurationIndex != 7 || fmt.Sprint(meta.Configuration.Servers) != servers {
			t.Errorf("%+v: got %+v, %v", test, meta, err)
		}
	}
}

// However a blocking query on a cached response ends, the entry expires once nobody uses it.
func TestCachedBlockingQueryReleasesItsEntry(t *testing.T) {
	for name, end := range map[string]func(*clientAgent, *pendingQuery){
		"timeout":  func(*clientAgent, *pendingQuery) {},
		"canceled": func(_ *clientAgent, q *pendingQuery) { q.cancel() },
		"changed": func(c *clientAgent, _ *pendingQuery) {
			c.register(`{"Node":"n1","Address":"10.0.0.1","Service":{"Service":"web","Port":81}}`)
		},
	} {
		t.Run(name, func(t *testing.T) {
			runCacheTest(t, func(c *clientAgent) {
				q := startQuery(c.agent, cachedWeb+"&index=11")
				q.wantBlocked(c.t)
				end(c, q)
				time.Sleep(2 * time.Hour)
				if synctest.Wait(); c.agent.Held()+c.server.Held() != "" {
					t.Errorf("the agent holds %q, and the server %q", c.agent.Held(), c.server.Held())
				}
				c.get(cachedWeb, "", "MISS", "")
			})
		})
	}
}

func TestCacheControlLimitsAreExact(t *testing.T) {
	runCacheTest(t, func(c *clientAgent) {
		c.get(cachedWeb, "", "MISS", "")
		c.get(cachedWeb, "max-age=0", "MISS", "")
		c.get(cachedWeb, "Must-Revalidate, max-age=60", "MISS", "")
		c.get(cachedWeb, "max-age=60, max-age=0", "MISS", "")
		c.latency = time.Second // slow servers are no reason to use the cached response
		c.get(cachedWeb, "max-age=0, stale-if-error=600", "MISS", "")
		c.latency = 0
		c.serverDown.Store(true) // the watch has not noticed
		c.get(cachedWeb, "max-age=0", "MISS", "")
		c.get(cachedWeb, "max-age=0, stale-if-error=0", "HIT", "0")
		c.lostAt = time.Now()
		time.Sleep(5 * time.Second)
		c.get(cachedWeb, "max-age=5", "HIT", "5")
		c.get(cachedWeb, "max-age=4", "MISS", "")
	})
}

// A response is cached for each token and each datacenter's view of the addresses.
func TestCacheSeparatesRequestsByHeader(t *testing.T) {
	runCacheTest(t, func(c *clientAgent) {
		for _, want := range []string{"MISS", "HIT"} {
			for _, value := range []string{"a", "b"} {
				for _, name := range []string{"X-Consul-Token", "Authorization", "translation"} {
					h, r, rec := http.Handler(c.agent), httptest.NewRequest("GET", cachedWeb, nil), httptest.NewRecorder()
					if r.Header.Set(name, "Bearer "+value); name == "translation" {
						h = api.TranslateAddresses(value, h)
					}
					if h.ServeHTTP(rec, r); rec.Header().Get("X-Cache") != want {
						t.Errorf("%s %s: got %d with the headers %v, want a %s", name, value, rec.Code, rec.Header(), want)
					}
				}
			}
		}
	})
}

// A server that may no longer serve stale reads does not serve what it has cached or waited for.
func TestServerThatStopsServingRejectsCachedAndWaitingReads(t *testing.T) {
	runCacheTest(t, func(c *clientAgent) {
		get(c.server, cachedWeb)
		q := startQuery(c.server, "/v1/kv/a?stale&index=11&wait=1s")
		q.wantBlocked(c.t)
		c.store.Fail = state.ErrNoLeader
		c.store.Modes() // orders the change before the next barrier
		time.Sleep(time.Second)
		q.wantResponse(c.t, time.Second, "")
		startQuery(c.server, cachedWeb).wantResponse(c.t, 0, "")
	})
}

func TestRequestsThatNeedStoreFailWithoutLeader(t *testing.T) {
	w := newWorld()
	w.mustSend(t, setupRequests...)
	w.store.Fail = state.ErrNoLeader
	leaderless := regexp.MustCompile(`^\w+ (agent|event|status|acl|internal/acl|internal/ui/gossip|catalog/datacenters|` +
		`operator/(keyring|wan|datacenter))|^PUT snapshot`)
	for _, requests := range requestsByPermission {
		for _, request := range requests {
			if request, _, _ = strings.Cut(request, " => "); !leaderless.MatchString(request) {
				w.want(t, "", request, "500: "+state.ErrNoLeader.Error())
			}
		}
	}
}

// blockedWriter blocks its writes until release is closed, and then fails them.
type blockedWriter struct {
	*httptest.ResponseRecorder
	started, release chan struct{}
}

func (w blockedWriter) Write([]byte) (int, error) {
	select {
	case w.started <- struct{}{}:
		<-w.release
	case <-w.release:
	}
	return 0, http.ErrHandlerTimeout
}

// When stalled clients hold all compressors, others get an uncompressed response.
func TestCompressorsOfStalledClientsAreReturned(t *testing.T) {
	w := newWorld()
	w.store.Put("k", strings.Repeat("x", 64<<10))
	serve := func(rec http.ResponseWriter) string {
		r := httptest.NewRequest("GET", "/v1/kv/k", nil)
		r.Header.Set("Accept-Encoding", "gzip")
		serveOrAbort(w.api, rec, r)
		return rec.Header().Get("Content-Encoding")
	}
	var stalled sync.WaitGroup
	writer := blockedWriter{started: make(chan struct{}), release: make(chan struct{})}
	for range 16 {
		client := writer
		client.ResponseRecorder = httptest.NewRecorder()
		stalled.Go(func() { serve(client) })
		<-writer.started
	}
	if coding := serve(httptest.NewRecorder()); coding != "" {
		t.Errorf("with every compressor in use: got Content-Encoding %q", coding)
	}
	close(writer.release)
	stalled.Wait()
	if coding := serve(httptest.NewRecorder()); coding != "gzip" || w.api.Held() != "" {
		t.Errorf("afterward: got Content-Encoding %q, and the API holds %q", coding, w.api.Held())
	}
}

// A response that the servers no longer permit, or that has grown too large, leaves the cache.
func TestCacheDropsResponseThatItCannotKeepCurrent(t *testing.T) {
	for status, body := range map[int]string{http.StatusForbidden: "", http.StatusRequestEntityTooLarge: strings.Repeat(" ", 8<<20+1)} {
		synctest.Test(t, func(t *testing.T) {
			var changed atomic.Bool
			w := &world{api: api.New(api.Config{Datacenter: "dc1", Agent: &apitest.Agent{}, Context: t.Context(),
				Forward: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					if r.URL.Query().Has("index") {
						time.Sleep(time.Second)
						changed.Store(true)
					}
					w.Header().Set("X-Consul-Index", "1")
					if changed.Load() && body == "" {
						w.WriteHeader(status)
					} else if changed.Load() {
						io.WriteString(w, body)
					}
				})})}
			w.want(t, "", "GET catalog/nodes?cached", "200: ")
			time.Sleep(10 * time.Second)
			w.want(t, "", "GET catalog/nodes?cached", fmt.Sprint(status, ": "))
		})
	}
}
