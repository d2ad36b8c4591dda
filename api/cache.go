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

// The limits of an agent's cache. An entry costs its bytes, a goroutine and a
// blocking query at a server.
const (
	maxCached         = 1024             // entries; one more replaces the least recently used one
	maxCachedBody     = 8 << 20          // bytes of an answer; a larger one is not cached
	cacheIdle         = 20 * time.Minute // an entry is removed this long after its last use
	refreshWait       = time.Minute      // for the blocking query that keeps an entry fresh
	minRefreshBackoff = time.Second      // after a failed query; doubled each time
	maxRefreshBackoff = time.Minute
)

// cache keeps answers of the servers. A blocking query in the background keeps
// each of them fresh. If many clients of an agent read or watch the same thing,
// its servers have only one watcher.
//
//	client            agent                       server
//	GET ?cached --->  miss      --------------->  "x" at index 7
//	            <---  keeps "x" <---------------
//	                  index=7 ------------------>  (waits for a change)
//	GET ?cached --->  hit
//	            <---  "x", Age: 0
//	                  keeps "y" <----------------  "y" at index 9
//	                  index=9 ------------------>  (waits)
type cache struct {
	ctx     context.Context // of the background queries
	fetch   http.Handler    // answers requests without the cache
	mu      sync.Mutex      // guards everything below, including the entries' fields
	entries map[string]*cacheEntry
}

// cacheEntry is one entry of the cache.
type cacheEntry struct {
	resp         *bufferedResponse
	lastUsed     time.Time
	failingSince time.Time     // since when it could not be refreshed; zero: it is fresh
	changed      chan struct{} // closed when the answer is replaced; nil: the entry was removed
	waiting      int           // how many blocking queries wait for changed
	stop         context.CancelFunc
}

func newCache(ctx context.Context, fetch http.Handler) *cache {
	return &cache{ctx: ctx, fetch: fetch, entries: map[string]*cacheEntry{}}
}

// get returns the entry with this key, or nil.
func (c *cache) get(key string) *cacheEntry {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[key]
	if e != nil {
		e.lastUsed = time.Now()
	}
	return e
}

// load returns an entry's answer and since when it could not be refreshed.
// changed is closed when the answer is replaced. It is nil if the entry was
// removed.
func (c *cache) load(e *cacheEntry) (resp *bufferedResponse, failingSince time.Time, changed <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return e.resp, e.failingSince, e.changed
}

// addWaiters changes the number of blocking queries that wait on an entry. The entry
// is not removed while there are any.
func (c *cache) addWaiters(e *cacheEntry, delta int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e.waiting += delta
	e.lastUsed = time.Now()
}

// put stores an answer that was just fetched, and from then on keeps it fresh.
// It returns nil if the cache has no room.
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

// replace stores another answer in an entry. The caller holds the mutex.
func (c *cache) replace(e *cacheEntry, resp *bufferedResponse) {
	e.failingSince = time.Time{}
	if e.resp == nil || e.resp.index != resp.index || !bytes.Equal(e.resp.body, resp.body) {
		close(e.changed)
		e.changed = make(chan struct{})
	}
	e.resp = resp
}

// makeRoom removes the least recently used entry if the cache is full. It
// returns false if blocking queries wait on all entries. The caller holds the
// mutex.
func (c *cache) makeRoom() bool {
	if len(c.entries) < maxCached {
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

// drop removes an entry. A query that is about to wait on it sees that changed
// is nil. The caller holds the mutex.
func (c *cache) drop(key string) {
	e := c.entries[key]
	delete(c.entries, key)
	e.stop()
	close(e.changed)
	e.changed = nil
}

// refresh keeps an entry fresh until ctx ends or the entry is removed.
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

// recordRefresh records the result of a background query that asked for a change after
// index. It reports whether the entry stays in the cache.
func (c *cache) recordRefresh(key string, e *cacheEntry, resp *bufferedResponse, index uint64) (retained bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entries[key] != e {
		return false
	}
	if e.waiting == 0 && time.Since(e.lastUsed) > cacheIdle || resp.tooLarge || resp.status == http.StatusForbidden {
		c.drop(key)
		return false
	}
	switch {
	case !resp.cacheable():
		if e.failingSince.IsZero() {
			e.failingSince = time.Now()
		}
	case resp.index >= e.resp.index || resp.index < index:
		c.replace(e, resp) // ignore the answer if the entry has been fetched again since the query began
	default:
		e.failingSince = time.Time{}
	}
	return true
}

// asBlockingQuery returns the request as a blocking query for a change after index.
func asBlockingQuery(r *http.Request, index uint64, wait time.Duration) *http.Request {
	r = r.Clone(r.Context())
	q := r.URL.Query()
	q.Set("index", strconv.FormatUint(index, 10))
	q.Set("wait", wait.String())
	r.URL.RawQuery = q.Encode()
	return r
}

// do sends a request and returns the answer.
func (c *cache) do(ctx context.Context, r *http.Request) *bufferedResponse {
	r = r.Clone(ctx)
	f := &bufferedResponse{header: http.Header{}}
	c.fetch.ServeHTTP(f, r)
	f.index, _ = strconv.ParseUint(f.header.Get("X-Consul-Index"), 10, 64)
	return f
}

// bufferedResponse is an answer in memory. It is an http.ResponseWriter.
type bufferedResponse struct {
	header   http.Header
	status   int
	body     []byte
	index    uint64
	tooLarge bool // the body is incomplete
}

// Header implements http.ResponseWriter.
func (f *bufferedResponse) Header() http.Header { return f.header }

// WriteHeader implements http.ResponseWriter.
func (f *bufferedResponse) WriteHeader(status int) {
	if f.status == 0 {
		f.status = status
	}
}

// Write implements http.ResponseWriter. It accepts everything and keeps what
// fits.
func (f *bufferedResponse) Write(b []byte) (int, error) {
	f.WriteHeader(http.StatusOK)
	if f.tooLarge = f.tooLarge || len(f.body)+len(b) > maxCachedBody; !f.tooLarge {
		f.body = append(f.body, b...)
	}
	return len(b), nil
}

// cacheable reports whether the answer can be cached: it must be a success, and have
// an index to wait on for the next answer.
func (f *bufferedResponse) cacheable() bool {
	return f.status == http.StatusOK && f.index > 0 && !f.tooLarge
}

// copyHeader copies the headers that describe the answer: Consul's own and the
// type of the body.
func (f *bufferedResponse) copyHeader(h http.Header) {
	for name, values := range f.header {
		if strings.HasPrefix(name, "X-Consul-") || strings.HasPrefix(name, "X-Content-") || name == "Content-Type" {
			h[name] = values
		}
	}
}
