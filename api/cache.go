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
	"praetor/internal/lib/inprocess"
)

// cacheLimits bounds the cache for ?cached.
var cacheLimits = cache.Limits{Entries: 1024, Bytes: 128 << 20, Watches: 1024}

// maxCachedBody is the size in bytes of the largest response that can be cached.
const maxCachedBody = 8 << 20

type (
	responseCache  = cache.Cache[string, *inprocess.Response]
	cachedResponse = cache.Item[*inprocess.Response]
)

// fetch serves a request without the cache.
func (a *API) fetch(ctx context.Context, r *http.Request) (*inprocess.Response, error) {
	resp, err := inprocess.Do(ctx, http.HandlerFunc(a.serveUncached), r.Clone(ctx), maxCachedBody)
	// Config.Forward may be any handler, including one that does not abort when a server fails.
	if err == nil && isCacheable(resp) && resp.Header.Get("Content-Type") == "application/json" && !json.Valid(resp.Body) {
		return nil, inprocess.ErrIncomplete
	}
	return resp, err
}

// watchFor returns the watch that keeps the response to r current.
func (a *API) watchFor(key string, r *http.Request) *cache.Watch[*inprocess.Response] {
	fetch := func(ctx context.Context, index uint64) (none cache.Result[*inprocess.Response], _ error) {
		req := r
		if index > 0 {
			req = asBlockingQuery(r, index, cache.Wait)
		}
		switch resp, err := a.fetch(ctx, req); {
		case errors.Is(err, inprocess.ErrTooLarge), err == nil && resp.Status == http.StatusForbidden:
			return none, cache.ErrEvict
		case err != nil:
			return none, err
		case !isCacheable(resp):
			return none, errors.New(http.StatusText(resp.Status))
		default:
			return cacheResult(key, resp), nil
		}
	}
	return &cache.Watch[*inprocess.Response]{Datacenter: strings.ToLower(r.URL.Query().Get("dc")), Fetch: fetch}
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

// isCacheable reports whether r is successful and has an index for the next blocking query.
func isCacheable(r *inprocess.Response) bool { return r.Status == http.StatusOK && r.Index() > 0 }

// cacheResult returns r in the form in which it is cached under key.
func cacheResult(key string, r *inprocess.Response) cache.Result[*inprocess.Response] {
	size := cap(r.Body) + 2*len(key) // the watch's request is about as large as the key
	return cache.Result[*inprocess.Response]{Value: r, Index: r.Index(), Staleness: r.Staleness(), Size: size}
}
