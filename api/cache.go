package api

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"

	"praetor/internal/lib/cache"
)

// cacheLimits bounds the cache for ?cached.
var cacheLimits = cache.Limits{Entries: 1024, Bytes: 128 << 20, Watches: 1024}

// maxCachedBody is the size in bytes of the largest response that can be cached.
const maxCachedBody = 8 << 20

type (
	responseCache  = cache.Cache[string, *bufferedResponse]
	cachedResponse = cache.Item[*bufferedResponse]
)

// fetch sends a request, bypassing the cache. The request is canceled when ctx is
// canceled, but its context is not derived from ctx. If it were, a reverse proxy would
// detect the HTTP server in the context and panic when the client disconnects.
func (a *API) fetch(ctx context.Context, r *http.Request) *bufferedResponse {
	fetchCtx, cancel := context.WithCancel(a.cfg.Context)
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()
	resp := &bufferedResponse{header: http.Header{}}
	a.serveUncached(resp, r.Clone(fetchCtx))
	resp.index, _ = strconv.ParseUint(resp.header.Get("X-Consul-Index"), 10, 64)
	// If a server fails in the middle of a response, the proxy has no connection to abort.
	if resp.cacheable() && resp.header.Get("Content-Type") == "application/json" && !json.Valid(resp.body) {
		resp = &bufferedResponse{header: http.Header{}}
		http.Error(resp, "The server's response is incomplete; try again", http.StatusInternalServerError)
	}
	return resp
}

// watchFor returns the watch that keeps the response to r current.
func (a *API) watchFor(key string, r *http.Request) *cache.Watch[*bufferedResponse] {
	fetch := func(ctx context.Context, index uint64) (cache.Result[*bufferedResponse], error) {
		req := r
		if index > 0 {
			req = asBlockingQuery(r, index, cache.Wait)
		}
		var err error
		resp := a.fetch(ctx, req)
		switch {
		case resp.tooLarge || resp.status == http.StatusForbidden:
			err = cache.ErrEvict
		case !resp.cacheable():
			err = errors.New(http.StatusText(resp.status))
		}
		return resp.result(key), err
	}
	return &cache.Watch[*bufferedResponse]{Datacenter: strings.ToLower(r.URL.Query().Get("dc")), Fetch: fetch}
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

// result returns the response in the form in which it is cached under key.
func (r *bufferedResponse) result(key string) cache.Result[*bufferedResponse] {
	staleness, _ := time.ParseDuration(r.header.Get("X-Consul-Lastcontact") + "ms")
	size := cap(r.body) + 2*len(key) // the watch's request is about as large as the key
	return cache.Result[*bufferedResponse]{Value: r, Index: r.index, Staleness: staleness, Size: size}
}
