package api_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"praetor/api"
	"praetor/api/apitest"
	"praetor/internal/dev/testdepth"
	"praetor/internal/lib/slowlock"
	"praetor/internal/server"
)

// clientAgent is a caching client agent and the server it forwards to, running in
// virtual time. While serverDown is set, forwarded requests fail with 500.
type clientAgent struct {
	t          *testing.T
	store      *apitest.Store
	server     *api.API
	agent      *api.API
	requests   atomic.Int64 // number of requests forwarded to the server
	serverDown atomic.Bool
	serverHung atomic.Bool
	truncate   atomic.Bool // the server fails halfway through each response
	latency    time.Duration
	lostAt     time.Time // when gossip declared the server failed
}

// truncatingWriter drops the second half of each write while enabled is set.
type truncatingWriter struct {
	http.ResponseWriter
	enabled *atomic.Bool
}

func (w truncatingWriter) Write(b []byte) (int, error) {
	if w.enabled.Load() {
		b = b[:len(b)/2]
	}
	return w.ResponseWriter.Write(b)
}

func runCacheTest(t *testing.T, test func(c *clientAgent)) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer synctest.Wait() // wait for the background refreshes to stop
		defer cancel()
		noJitter := func(time.Duration) time.Duration { return 0 }
		c := &clientAgent{t: t, store: apitest.NewStore()}
		c.server = api.New(api.Config{Datacenter: "dc1", Agent: &apitest.Agent{}, Store: c.store, Jitter: noJitter, Context: ctx})
		c.agent = api.New(api.Config{Datacenter: "dc1", Agent: &apitest.Agent{}, Jitter: noJitter, Context: ctx,
			ServersLostAt: func() time.Time { return c.lostAt },
			Forward: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				c.requests.Add(1)
				if c.latency > 0 {
					slowlock.Sleep(r.Context(), c.latency)
				}
				if c.serverHung.Load() {
					<-r.Context().Done()
					return
				}
				if c.serverDown.Load() {
					http.Error(w, "No cluster leader", http.StatusInternalServerError)
					return
				}
				c.server.ServeHTTP(truncatingWriter{w, &c.truncate}, r)
			})})
		c.register(`{"Node":"n1","Address":"10.0.0.1","Service":{"Service":"web","Port":80}}`)
		test(c)
	})
}

func (c *clientAgent) register(body string) {
	c.t.Helper()
	w := httptest.NewRecorder()
	c.server.ServeHTTP(w, httptest.NewRequest("PUT", "/v1/catalog/register", strings.NewReader(body)))
	if w.Code != http.StatusOK {
		c.t.Fatal(w.Code, w.Body)
	}
	synctest.Wait()
}

// get sends a request with the given Cache-Control header to the client agent and
// checks the response's X-Cache and Age headers.
func (c *clientAgent) get(target, cacheControl, wantCache, wantAge string) *httptest.ResponseRecorder {
	c.t.Helper()
	r := httptest.NewRequest("GET", target, nil)
	r.Header.Set("Cache-Control", cacheControl)
	w := httptest.NewRecorder()
	c.agent.ServeHTTP(w, r)
	if got := w.Header().Get("X-Cache") + " " + w.Header().Get("Age"); got != wantCache+" "+wantAge {
		c.t.Fatalf("%s (%s): %d, X-Cache and Age are %q, want %q\n%s", target, cacheControl, w.Code, got, wantCache+" "+wantAge, w.Body)
	}
	synctest.Wait()
	return w
}

const cachedWeb = "/v1/health/service/web?cached"

func TestCacheRefreshesInBackground(t *testing.T) {
	runCacheTest(t, func(c *clientAgent) {
		first := c.get(cachedWeb, "", "MISS", "")
		before := c.requests.Load()
		again := c.get(cachedWeb+"&pretty=false", "", "HIT", "0")
		if c.requests.Load() != before {
			t.Error("cache hit sent a request to the server")
		}
		if first.Body.String() != again.Body.String() || first.Header().Get("X-Consul-Index") != "11" ||
			again.Header().Get("X-Consul-Index") != "11" {
			t.Errorf("miss: %v %s\nhit: %v %s\nwant equal bodies at index 11", first.Header(), first.Body, again.Header(), again.Body)
		}
		c.register(`{"Node":"n1","Address":"10.0.0.1","Service":{"Service":"web","Port":81}}`)
		if w := c.get(cachedWeb, "", "HIT", "0"); !strings.Contains(w.Body.String(), `"Port":81`) {
			t.Errorf("cache hit = %s, want port 81", w.Body)
		}
		c.register(`{"Node":"n1","Address":"10.0.0.1","Service":{"Service":"db"}}`)
		time.Sleep(time.Hour / 4)
		c.get(cachedWeb, "", "HIT", "0")
	})
}

func TestConcurrentMissesShareOneFetch(t *testing.T) {
	runCacheTest(t, func(c *clientAgent) {
		c.latency = time.Second
		var wg sync.WaitGroup
		for range 200 {
			wg.Go(func() {
				if body := get(c.agent, cachedWeb); !strings.Contains(body, `"Port":80`) {
					t.Errorf("response = %s, want port 80", body)
				}
			})
		}
		wg.Wait()
		synctest.Wait()
		if n := c.requests.Load(); n != 3 {
			t.Errorf("the server got %d requests, want 3: the first miss, one for all the others, and the watch", n)
		}
	})
}

func TestCachedBlockingQuerySurvivesFailedWatch(t *testing.T) {
	runCacheTest(t, func(c *clientAgent) {
		c.get(cachedWeb, "", "MISS", "")
		q := startQuery(c.agent, cachedWeb+"&index=11&wait=5m")
		time.Sleep(50 * time.Second)
		c.serverDown.Store(true) // the next background query fails, and so do its retries
		time.Sleep(20 * time.Second)
		q.wantBlocked(t)
		c.register(`{"Node":"n1","Address":"10.0.0.1","Service":{"Service":"web","Port":81}}`)
		c.serverDown.Store(false)
		time.Sleep(time.Second)
		q.wantResponse(t, 70500*time.Millisecond, "12")
	})
}

func TestCacheSharesOneWatcherAtServer(t *testing.T) {
	runCacheTest(t, func(c *clientAgent) {
		c.get(cachedWeb, "", "MISS", "")
		before := c.requests.Load()
		var watches []*pendingQuery
		for range 50 {
			watches = append(watches, startQuery(c.agent, cachedWeb+"&index=11&wait=5m"))
		}
		watches[0].wantBlocked(t)
		time.Sleep(time.Second)
		c.register(`{"Node":"n1","Address":"10.0.0.1","Service":{"Service":"web","Port":81}}`)
		for _, w := range watches {
			w.wantResponse(t, time.Second, "12")
		}
		if got := c.requests.Load() - before; got > 2 {
			t.Errorf("50 watchers caused %d server requests, want only the cache's refresh", got)
		}
		timedOut := startQuery(c.agent, cachedWeb+"&index=12&wait=10s")
		time.Sleep(10 * time.Second)
		timedOut.wantResponse(t, 10*time.Second, "12")
	})
}

// An index from before the cluster was rebuilt will never be reached, so the query
// returns immediately. An index produced by an unrelated write is valid, so the query
// blocks.
func TestCacheForwardsQueryWithUnknownIndex(t *testing.T) {
	runCacheTest(t, func(c *clientAgent) {
		c.get(cachedWeb, "", "MISS", "")
		startQuery(c.agent, cachedWeb+"&index=306&wait=8s").wantResponse(t, 0, "11")
		c.register(`{"Node":"n1","Address":"10.0.0.1","Service":{"Service":"db"}}`)
		newer := startQuery(c.agent, cachedWeb+"&index=12&wait=8s")
		newer.wantBlocked(t)
		time.Sleep(8 * time.Second)
		newer.wantResponse(t, 8*time.Second, "11")
	})
}

func TestCachedResponseAgesWhileServersAreUnreachable(t *testing.T) {
	runCacheTest(t, func(c *clientAgent) {
		c.get(cachedWeb, "", "MISS", "")
		c.serverDown.Store(true)
		time.Sleep(time.Minute) // the background query times out, and the next one fails
		synctest.Wait()
		time.Sleep(30 * time.Second)
		c.get(cachedWeb, "", "HIT", "30")
		c.get(cachedWeb, "max-age=31", "HIT", "30")
		if w := c.get(cachedWeb, "max-age=29", "MISS", ""); w.Code != http.StatusInternalServerError {
			t.Errorf("got %d for an entry older than max-age, want 500", w.Code)
		}
		c.get(cachedWeb, "max-age=29, stale-if-error=30", "HIT", "30")
		c.get(cachedWeb, "must-revalidate stale-if-error=60", "HIT", "30")
		if w := c.get(cachedWeb, "max-age=0 stale-if-error=29", "MISS", ""); w.Code != http.StatusInternalServerError {
			t.Errorf("got %d for an entry older than stale-if-error, want 500", w.Code)
		}
		c.serverDown.Store(false)
		c.get(cachedWeb, "max-age=29", "MISS", "")
		c.get(cachedWeb, "", "HIT", "0")
		if w := c.get(cachedWeb, "must-revalidate", "MISS", ""); w.Code != http.StatusOK {
			t.Errorf("got %d, want 200", w.Code)
		}
		if w := c.get(cachedWeb, "max-age=soon", "", ""); w.Code != http.StatusBadRequest {
			t.Errorf("got %d for a bad header, want 400", w.Code)
		}
	})
}

func TestCachedResponseAgesAndIsPromptWhileServersHang(t *testing.T) {
	runCacheTest(t, func(c *clientAgent) {
		c.get(cachedWeb, "", "MISS", "")
		c.serverHung.Store(true)
		time.Sleep(10 * time.Second)
		c.lostAt = time.Now()
		time.Sleep(5 * time.Second)
		c.get(cachedWeb, "", "HIT", "5")
		start := time.Now()
		if w := c.get(cachedWeb, "max-age=1, stale-if-error=600", "HIT", "5"); w.Code != http.StatusOK ||
			time.Since(start) != 250*time.Millisecond {
			t.Errorf("got %d after %v, want 200 after 250ms", w.Code, time.Since(start))
		}
		c.serverHung.Store(false)
		c.get(cachedWeb, "max-age=1, stale-if-error=600", "MISS", "")
		c.get(cachedWeb, "", "HIT", "0")
	})
}

func TestRequestedEntriesRecoverPromptlyWithoutStampede(t *testing.T) {
	runCacheTest(t, func(c *clientAgent) {
		// countStale requests 1,000 entries and returns how many lack the given text.
		countStale := func(current string) (n int) {
			for i := range 1000 {
				if !strings.Contains(get(c.agent, fmt.Sprint(cachedWeb, "&entry=", i)), current) {
					n++
				}
			}
			return n
		}
		countStale("")
		synctest.Wait()
		c.serverDown.Store(true)
		time.Sleep(5 * time.Minute) // the backoff reaches its maximum
		start, before := time.Now(), c.requests.Load()
		if n := countStale(`"Port":80`); n > 0 || time.Since(start) > 250*time.Millisecond {
			t.Errorf("in the outage, %d requests failed, and all took %v; want 0 and at most 250ms", n, time.Since(start))
		}
		time.Sleep(10 * time.Second)
		if n := c.requests.Load() - before; n > 250 {
			t.Errorf("the server got %d requests in 10 s of outage, want at most 250", n)
		}
		time.Sleep(5 * time.Minute)
		c.register(`{"Node":"n1","Address":"10.0.0.1","Service":{"Service":"web","Port":81}}`)
		c.serverDown.Store(false)
		time.Sleep(time.Second)
		start = time.Now()
		if n := countStale(`"Port":81`); n > 0 || time.Since(start) > time.Second {
			t.Errorf("after the outage, %d responses were stale, and all took %v; want 0 and at most 1s", n, time.Since(start))
		}
	})
}

func TestCacheRemovesUnusedEntries(t *testing.T) {
	runCacheTest(t, func(c *clientAgent) {
		c.get(cachedWeb, "", "MISS", "")
		time.Sleep(time.Hour)
		synctest.Wait()
		before := c.requests.Load()
		time.Sleep(time.Hour)
		synctest.Wait()
		if c.requests.Load() != before {
			t.Errorf("got %d refresh requests for an idle entry, want 0", c.requests.Load()-before)
		}
		c.get(cachedWeb, "", "MISS", "")
	})
}

func TestCacheEvictsLeastRecentlyUsed(t *testing.T) {
	testdepth.SkipIfShort(t, "fills the cache")
	runCacheTest(t, func(c *clientAgent) {
		c.get(cachedWeb, "", "MISS", "")
		for n := range 1024 {
			time.Sleep(time.Millisecond)
			c.get("/v1/catalog/nodes?cached&node-meta=n:"+strings.Repeat("x", n), "", "MISS", "")
		}
		c.get("/v1/catalog/nodes?cached&node-meta=n:x", "", "HIT", "0")
		c.get(cachedWeb, "", "MISS", "")
	})
}

// Each watch keeps its regular expressions in a server's memory.
func TestCacheKeepsFewFiltersWithRegularExpressions(t *testing.T) {
	runCacheTest(t, func(c *clientAgent) {
		nodes := func(n int) string { return "/v1/catalog/nodes?cached&filter=Node+m%61tches+x" + strings.Repeat("x", n) }
		for n := range 128 {
			c.get(nodes(n), "", "MISS", "")
		}
		c.get(nodes(1), "", "HIT", "0")
		c.get(nodes(0), "", "MISS", "")
	})
}

// An entry with waiters is never evicted, however many other entries are requested.
// When every entry has waiters, the next query blocks on the server instead.
func TestFullCacheWakesAllWatchers(t *testing.T) {
	testdepth.SkipIfShort(t, "fills the cache")
	runCacheTest(t, func(c *clientAgent) {
		c.get(cachedWeb, "", "MISS", "")
		first := startQuery(c.agent, cachedWeb+"&index=11")
		first.wantBlocked(t)
		nodes := func(n int) string { return "/v1/catalog/nodes?cached&filter=Node!=x" + strings.Repeat("x", n) }
		for n := range 1024 {
			time.Sleep(time.Millisecond)
			c.get(nodes(n), "", "MISS", "")
		}
		c.register(`{"Node":"n1","Address":"10.0.0.1","Service":{"Service":"web","Port":81}}`)
		first.wantResponse(t, 1024*time.Millisecond, "12")

		all := []*pendingQuery{startQuery(c.agent, cachedWeb+"&index=12")}
		for n := range 1024 {
			all = append(all, startQuery(c.agent, nodes(n)+"&index=11"))
			synctest.Wait()
		}
		all[0].wantBlocked(t)
		c.register(`{"Node":"n2","Address":"10.0.0.2"}`)
		for _, w := range all[1:] {
			w.wantResponse(t, 0, "13")
		}
		all[0].cancel()
	})
}

func TestUncacheableRequestsBypassCache(t *testing.T) {
	runCacheTest(t, func(c *clientAgent) {
		c.get("/v1/kv/a?cached", "", "MISS", "")
		c.get("/v1/kv/a?cached", "", "MISS", "")
		c.get("/v1/health/service/web?cached=false", "", "", "")
		c.get("/v1/catalog/datacenters?cached", "", "MISS", "")
		c.get(cachedWeb+"&index=x", "", "", "")
		c.get(cachedWeb+"&consistent", "", "", "")
		c.get(cachedWeb+"&filter=Node", "", "MISS", "")
		c.get(cachedWeb+"&filter=Node", "", "MISS", "")
		anonymous := httptest.NewRequest("GET", cachedWeb, nil)
		withToken := httptest.NewRequest("GET", cachedWeb, nil)
		withToken.Header.Set("X-Consul-Token", "secret")
		for _, r := range []*http.Request{anonymous, withToken} {
			w := httptest.NewRecorder()
			c.agent.ServeHTTP(w, r)
			if got := w.Header().Get("X-Cache"); got != "MISS" {
				t.Errorf("first request with token %q: X-Cache = %s, want MISS", r.Header.Get("X-Consul-Token"), got)
			}
		}
	})
}

// On a server, the age of a cached response is the age of the server's state.
func TestServerCacheAgeMatchesStateAge(t *testing.T) {
	runCacheTest(t, func(c *clientAgent) {
		getHeader := func() http.Header {
			w := httptest.NewRecorder()
			c.server.ServeHTTP(w, httptest.NewRequest("GET", cachedWeb, nil))
			synctest.Wait()
			return w.Header()
		}
		if h := getHeader(); h.Get("X-Cache") != "MISS" {
			t.Error(h)
		}
		c.store.Age = 7 * time.Second
		if h := getHeader(); h.Get("X-Cache") != "HIT" || h.Get("Age") != "7" {
			t.Error(h)
		}
	})
}

// With discovery_max_stale, any sufficiently fresh server may serve a request that
// specifies no consistency mode. Requests that specify a mode are unaffected.
func TestDiscoveryMaxStaleAllowsStaleReads(t *testing.T) {
	for _, test := range []struct {
		target string
		age    time.Duration
		mode   string
	}{
		{"/v1/catalog/nodes", time.Second, "stale"},
		{"/v1/health/service/web", 5 * time.Second, "stale"},
		{"/v1/health/service/web", 5*time.Second + 1, "leader"},
		{"/v1/health/service/web", server.UnknownAge, "leader"},
		{"/v1/health/service/web?leader", time.Second, "leader"},
		{"/v1/health/service/web?consistent", time.Second, "consistent"},
		{"/v1/health/service/web?stale", time.Minute, "stale"},
		{"/v1/health/service/web?max_stale=2s", 3 * time.Second, "leader"},
		{"/v1/kv/a", time.Second, "leader"},
	} {
		s := apitest.NewStore()
		s.Age = test.age
		cfg := api.Config{Datacenter: "dc1", Agent: &apitest.Agent{}, Store: s, DiscoveryMaxStale: 5 * time.Second}
		w := httptest.NewRecorder()
		api.New(cfg).ServeHTTP(w, httptest.NewRequest("GET", test.target, nil))
		if got := w.Header().Get("X-Consul-Effective-Consistency"); got != test.mode {
			t.Errorf("%s at age %v: %q, want %q", test.target, test.age, got, test.mode)
		}
		// A client agent sends its own setting, so the server does not need to be
		// configured.
		cfg.DiscoveryMaxStale = 0
		client := api.New(api.Config{Datacenter: "dc1", Agent: &apitest.Agent{}, DiscoveryMaxStale: 5 * time.Second, Forward: api.New(cfg)})
		w = httptest.NewRecorder()
		client.ServeHTTP(w, httptest.NewRequest("GET", test.target, nil))
		if got := w.Header().Get("X-Consul-Effective-Consistency"); got != test.mode {
			t.Errorf("%s at age %v through a client: %q, want %q", test.target, test.age, got, test.mode)
		}
	}
}

func TestCacheIgnoresIncompleteResponses(t *testing.T) {
	runCacheTest(t, func(c *clientAgent) {
		want := c.get(cachedWeb, "", "MISS", "").Body.String()
		c.truncate.Store(true)
		c.register(`{"Node":"n1","Address":"10.0.0.1","Service":{"Service":"web","Port":81}}`)
		if got := c.get(cachedWeb, "", "HIT", "0").Body.String(); got != want {
			t.Errorf("cache hit = %s, want the last complete response", got)
		}
		if w := c.get(cachedWeb+"&passing", "", "MISS", ""); w.Code != http.StatusInternalServerError {
			t.Errorf("cache miss: status %d, want 500", w.Code)
		}
	})
}
