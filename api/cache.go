package api

import (
	"bytes"
	"context"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Limits on an agent's cache. Each entry costs memory for its body, a goroutine, and a
// blocking query on a server.
const (
	maxCacheEntries   = 1024             // the least recently used entry is evicted first
	maxCachedBody     = 8 << 20          // bytes; larger responses are not cached
	cacheIdleTimeout  = 20 * time.Minute // an entry is removed this long after its last use
	refreshWait       = time.Minute      // wait time of the blocking query that refreshes an entry
	minRefreshBackoff = time.Second      // initial backoff after a failed refresh; doubles each time
	maxRefreshBackoff = time.Minute
)

// cache stores responses from the servers and keeps each one fresh with a background
// blocking query. However many of an agent's clients read or watch the same data, the
// servers see only one watcher.
//
//	client            agent                       server
//	GET ?cached --->  miss      --------------->  "x" at index 7
//	            <---  stores "x" <--------------
//	                  index=7 ------------------>  (waits for a change)
//	GET ?cached --->  hit
//	            <---  "x", Age: 0
//	                  stores "y" <---------------  "y" at index 9
//	                  index=9 ------------------>  (waits)
type cache struct {
	ctx      context.Context // context for background queries
	upstream http.Handler    // serves requests, bypassing the cache
	mu       sync.Mutex      // guards everything below, including the entries' fields
	entries  map[string]*cacheEntry
}

// A cacheEntry is a cached response and its refresh state.
type cacheEntry struct {
	resp         *bufferedResponse
	lastUsed     time.Time
	failingSince time.Time     // when refreshes began to fail; zero if the entry is fresh
	changed      chan struct{} // closed when resp is replaced; nil once the entry is removed
	waiting      int           // number of blocking queries waiting on changed
	stop         context.CancelFunc
}

func newCache(ctx context.Context, upstream http.Handler) *cache {
	return &cache{ctx: ctx, upstream: upstream, entries: map[string]*cacheEntry{}}
}

// get returns the entry for key, or nil.
func (c *cache) get(key string) *cacheEntry {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[key]
	if e != nil {
		e.lastUsed = time.Now()
	}
	return e
}

// load returns an entry's response and the time at which its refreshes began to fail.
// changed is closed when the response is replaced, and is nil if the entry has been
// removed.
func (c *cache) load(e *cacheEntry) (resp *bufferedResponse, failingSince time.Time, changed <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return e.resp, e.failingSince, e.changed
}

// addWaiters adds delta to the number of blocking queries waiting on e. An entry with
// waiters is not evicted.
func (c *cache) addWaiters(e *cacheEntry, delta int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e.waiting += delta
	e.lastUsed = time.Now()
}

// put stores a newly fetched response and starts refreshing it in the background. It
// returns nil if the cache is full and no entry can be evicted.
func (c *cache) put(key string, r *http.Request, resp *bufferedResponse) *cacheEntry {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[key]
	if e == nil {
		if !c.makeRoom() {
			return nil
		}
		ctx, stop := context.WithCancel(c.ctx)
		e = &cacheEntry{changed: make(chan struct{}), stop: stop}
		c.entries[key] = e
		go c.refresh(ctx, key, e, r.Clone(ctx), resp.index)
	}
	e.lastUsed = time.Now()
	c.replace(e, resp)
	return e
}

// replace stores a new response in e. The caller must hold c.mu.
func (c *cache) replace(e *cacheEntry, resp *bufferedResponse) {
	e.failingSince = time.Time{}
	if e.resp == nil || e.resp.index != resp.index || !bytes.Equal(e.resp.body, resp.body) {
		close(e.changed)
		e.changed = make(chan struct{})
	}
	e.resp = resp
}

// makeRoom evicts the least recently used entry if the cache is full. It returns false
// if every entry has waiters. The caller must hold c.mu.
func (c *cache) makeRoom() bool {
	if len(c.entries) < maxCacheEntries {
		return true
	}
	oldest := ""
	for key, e := range c.entries {
		if e.waiting == 0 && (oldest == "" || e.lastUsed.Before(c.entries[oldest].lastUsed)) {
			oldest = key
		}
	}
	if oldest == "" {
		return false
	}
	c.drop(oldest)
	return true
}

// drop removes an entry. A query that is about to wait on the entry sees that changed
// is nil. The caller must hold c.mu.
func (c *cache) drop(key string) {
	e := c.entries[key]
	delete(c.entries, key)
	e.stop()
	close(e.changed)
	e.changed = nil
}

// refresh keeps e fresh until ctx is canceled or e is removed.
func (c *cache) refresh(ctx context.Context, key string, e *cacheEntry, r *http.Request, index uint64) {
	defer e.stop()
	backoff := minRefreshBackoff
	for {
		resp := c.do(ctx, asBlockingQuery(r, index, refreshWait))
		if ctx.Err() != nil {
			return
		}
		if !c.recordRefresh(key, e, resp, index) {
			return
		}
		if resp.cacheable() {
			backoff = minRefreshBackoff
			// A query with ?index=0 would not block.
			if index = resp.index; index < 1 {
				index = 1
			}
			continue
		}
		select {
		case <-time.After(backoff):
			backoff = min(2*backoff, maxRefreshBackoff)
		case <-ctx.Done():
			return
		}
	}
}

// recordRefresh records the response to a background query that waited for a change
// after index. It reports whether the entry remains in the cache.
//
// A response that is older than the cached one is discarded, because the entry was
// refetched while the query was waiting. The exception is a response that is even older
// than index, which means that the cluster was rebuilt and its indexes were reset.
func (c *cache) recordRefresh(key string, e *cacheEntry, resp *bufferedResponse, index uint64) (retained bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entries[key] != e {
		return false
	}
	if e.waiting == 0 && time.Since(e.lastUsed) > cacheIdleTimeout || resp.tooLarge || resp.status == http.StatusForbidden {
		c.drop(key)
		return false
	}
	switch {
	case !resp.cacheable():
		if e.failingSince.IsZero() {
			e.failingSince = time.Now()
		}
	case resp.index >= e.resp.index || resp.index < index:
		c.replace(e, resp)
	default:
		e.failingSince = time.Time{}
	}
	return true
}

// asBlockingQuery returns a copy of r that waits for a change after index.
func asBlockingQuery(r *http.Request, index uint64, wait time.Duration) *http.Request {
	r = r.Clone(r.Context())
	q := r.URL.Query()
	q.Set("index", strconv.FormatUint(index, 10))
	q.Set("wait", wait.String())
	r.URL.RawQuery = q.Encode()
	return r
}

// do sends a request and returns the response.
func (c *cache) do(ctx context.Context, r *http.Request) *bufferedResponse {
	r = r.Clone(ctx)
	resp := &bufferedResponse{header: http.Header{}}
	c.upstream.ServeHTTP(resp, r)
	resp.index, _ = strconv.ParseUint(resp.header.Get("X-Consul-Index"), 10, 64)
	return resp
}

// bufferedResponse is an http.ResponseWriter that stores the response in memory.
type bufferedResponse struct {
	header   http.Header
	status   int
	body     []byte
	index    uint64
	tooLarge bool // the body is incomplete
}

// Header implements http.ResponseWriter.
func (r *bufferedResponse) Header() http.Header { return r.header }

// WriteHeader implements http.ResponseWriter.
func (r *bufferedResponse) WriteHeader(status int) {
	if r.status == 0 {
		r.status = status
	}
}

// Write implements http.ResponseWriter. It always succeeds, but discards data once the
// body would exceed maxCachedBody.
func (r *bufferedResponse) Write(b []byte) (int, error) {
	r.WriteHeader(http.StatusOK)
	if r.tooLarge = r.tooLarge || len(r.body)+len(b) > maxCachedBody; !r.tooLarge {
		r.body = append(r.body, b...)
	}
	return len(b), nil
}

// cacheable reports whether the response is complete and successful, and has an index
// for the next blocking query.
func (r *bufferedResponse) cacheable() bool {
	return r.status == http.StatusOK && r.index > 0 && !r.tooLarge
}

// copyHeader copies the X-Consul and content type headers to h.
func (r *bufferedResponse) copyHeader(h http.Header) {
	for name, values := range r.header {
		if strings.HasPrefix(name, "X-Consul-") || strings.HasPrefix(name, "X-Content-") || name == "Content-Type" {
			h[name] = values
		}
	}
}
