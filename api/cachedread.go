package api

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"

	"praetor/internal/header"
	"praetor/internal/lib/cache"
	"praetor/internal/lib/inprocess"
	"praetor/internal/lib/pattern"
	"praetor/internal/lib/progress"
	"praetor/internal/state"
)

// usesCache reports whether a request should be served from the cache. Only catalog and
// health reads can be. Other routes ignore ?cached, because an uncached response is
// always fresh enough.
func (a *API) usesCache(c *call, route *route) bool {
	if !isRead(c.r.Method) || a.cfg.NoCache || !strings.Contains(c.r.URL.RawQuery, "cached") {
		return false // fast path: avoid parsing the query string
	}
	q, _ := splitQuery(c.r.URL.RawQuery) // the handler reports an error
	return c.isDiscovery && !strings.HasPrefix(route.path, queryPath) && q.flag("cached")
}

// readCached serves a request from the cache, fetching and storing the response on a
// miss. A blocking query waits on the cache entry rather than on a server.
func (a *API) readCached(c *call) (any, error) {
	directives, err := parseCacheControl(c.r.Header.Get("Cache-Control"))
	if err != nil {
		return nil, err
	}
	if a.cfg.Store != nil { // a server's cache is only as fresh as its state
		if err := a.cfg.Store.Barrier(c.r.Context(), state.Stale); err != nil {
			return nil, err
		}
	}
	key, r := c.cacheKey()
	e, _ := a.cache.Get(key)
	if !e.FailingSince.IsZero() && a.entryAge(e) <= directives.maxAge { // the servers may be back
		ctx, cancel := context.WithTimeout(c.r.Context(), revalidateWait)
		a.cache.Refresh(ctx, key)
		cancel()
		e, _ = a.cache.Get(key)
	}
	hit := e.Watched && a.entryAge(e) <= directives.maxAge
	if !hit {
		sent := time.Now()
		resp, gaveUp, err := a.revalidate(c.r.Context(), key, r, e, directives)
		switch {
		case errors.Is(err, inprocess.ErrTooLarge):
			return nil, tooLargef("Response is too large to cache (limit %d bytes): retry without ?cached",
				maxCachedBody)
		case err == nil && isCacheable(resp):
			if e, _ = a.cache.Put(key, cacheResult(key, resp), sent, a.watchFor(key, r)); !e.Watched {
				return a.bypassCache(c, r, e.Value)
			}
		case gaveUp:
			hit = true
		case (err != nil || resp.Status >= http.StatusInternalServerError) && e.Watched &&
			a.entryAge(e) <= directives.staleIfError:
			hit = true
		case err != nil:
			c.w.Header().Set("X-Cache", "MISS")
			return nil, err
		default:
			return relayedResponse{resp}, nil
		}
	}
	minIndex := c.params.number("index")
	if minIndex > e.Index {
		return a.bypassCache(c, r, e.Value) // only the servers know whether this index will ever exist
	}
	if minIndex == e.Index {
		defer a.cache.Pin(key)()
		reload := func() (<-chan struct{}, bool) {
			latest, ok := a.cache.Get(key)
			if ok {
				e = latest
			}
			return e.Changed, !latest.Watched || e.Index != minIndex
		}
		err = a.await(c, reload)
		reload() // the watch may have begun to fail, which changes the age
		if err = cmp.Or(err, a.checkPermission(c, nil)); err != nil {
			return nil, err
		}
	}
	h := c.w.Header()
	if h.Set("X-Cache", "MISS"); hit {
		h.Set("X-Cache", "HIT")
		h.Set("Age", strconv.FormatInt(int64(a.entryAge(e)/time.Second), 10))
	}
	return relayedResponse{e.Value}, nil
}

// revalidateWait is how long a request waits for servers that are already failing, if it
// accepts the cached response instead.
const revalidateWait = 250 * time.Millisecond

// revalidate fetches a response to replace e. It gives up early if e's watch is failing
// and stale-if-error permits e. Concurrent calls for one key share requests.
func (a *API) revalidate(ctx context.Context, key string, r *http.Request, e cachedResponse,
	cc cacheControl) (resp *inprocess.Response, gaveUp bool, err error) {
	mayGiveUp := e.Watched && !e.FailingSince.IsZero() && a.entryAge(e)+revalidateWait <= cc.staleIfError
	if mayGiveUp {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, revalidateWait)
		defer cancel()
	}
	shared, turn := a.refills.Join(ctx, key)
	if shared != nil {
		return *shared, false, nil
	}
	defer turn.End()
	if resp, err = a.fetch(ctx, r); err == nil && ctx.Err() == nil {
		turn.Share(resp)
	}
	return resp, mayGiveUp && ctx.Err() != nil, err
}

// bypassCache serves a request without the cache. A blocking query waits on a server
// instead, for at most cache.Wait.
func (a *API) bypassCache(c *call, r *http.Request, resp *inprocess.Response) (_ any, err error) {
	if minIndex := c.params.number("index"); minIndex > 0 && resp.Index() <= minIndex {
		c.waited = true
		ctx := progress.UntilHangup(c.w, c.r)
		resp, err = a.fetch(ctx, asBlockingQuery(r, minIndex,
			min(cmp.Or(c.params.duration("wait"), cache.Wait), cache.Wait)))
		if ctx.Err() != nil { // the client may still be waiting for a response
			resp, err = a.fetch(c.r.Context(), r)
		}
	}
	return relayedResponse{resp}, err
}

// relayedResponse is a handler result that is already encoded and is passed on to the
// client.
type relayedResponse struct{ *inprocess.Response }

// send writes the response, indenting it if ?pretty is set.
func (r relayedResponse) send(c *call) int {
	h := c.w.Header()
	for name, values := range r.Header {
		if strings.HasPrefix(name, "X-Consul-") || strings.HasPrefix(name, "X-Content-") || name == "Content-Type" {
			h[name] = values
		}
	}
	if h.Get("X-Cache") == "" {
		h.Set("X-Cache", "MISS")
	}
	body := r.Body
	if c.params.flag("pretty") && h.Get("Content-Type") == "application/json" {
		body = indentJSON(body)
	}
	c.writeHeader(r.Status, len(body))
	c.write(body)
	return r.Status
}

// entryAge returns how long e's refreshes have been failing or, on a server, the age of
// the server's state if that is greater.
func (a *API) entryAge(e cachedResponse) time.Duration {
	var age time.Duration
	if !e.FailingSince.IsZero() {
		age = time.Since(e.FailingSince)
	}
	if a.cfg.Store != nil {
		_, stateAge := a.cfg.Store.Contact()
		age = max(age, stateAge)
	}
	return age
}

// cacheKey returns the request's cache key and a copy of the request for fetching the
// entry. Both omit the parameters that affect only this client and this agent.
func (c *call) cacheKey() (key string, r *http.Request) {
	q := c.r.URL.Query()
	for _, param := range []string{"cached", "index", "wait", "pretty"} {
		q.Del(param)
	}
	url := *c.r.URL
	url.RawQuery = q.Encode()
	r = &http.Request{Method: http.MethodGet, URL: &url, Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Host: c.r.Host, Header: http.Header{}, Body: http.NoBody}
	key = url.Path + "?" + url.RawQuery
	for _, name := range []string{
		"X-Consul-Token", "Authorization", "X-Consul-Namespace", "X-Consul-Partition", header.FromDatacenter,
		header.Translate,
	} {
		if values := c.r.Header.Values(name); len(values) > 0 {
			r.Header[name] = values
			key += "\n" + name + ": " + strings.Join(values, ", ")
		}
	}
	return key + "\n" + c.caller.Fingerprint(), r
}

// cacheControl holds the parsed Cache-Control header of a request.
type cacheControl struct {
	maxAge       time.Duration // older responses must be refetched; -1 means always refetch
	staleIfError time.Duration // maximum age to accept if fetching fails; -1 accepts none
}

// anyAge is the maxAge of a request that does not set one.
const anyAge = math.MaxInt64

// parseCacheControl parses a Cache-Control header. Directives are separated by commas
// or, as in Consul's documentation, by spaces. Directives that Consul does not support
// are ignored.
func parseCacheControl(header string) (cacheControl, error) {
	cc := cacheControl{maxAge: anyAge, staleIfError: -1}
	for _, word := range strings.FieldsFunc(header, func(r rune) bool { return r == ',' || r == ' ' }) {
		name, value, _ := strings.Cut(word, "=")
		switch name = strings.ToLower(name); name {
		case "must-revalidate":
			cc.maxAge = -1
		case "max-age", "stale-if-error":
			// 31 bits keep the duration from overflowing.
			seconds, err := strconv.ParseUint(value, 10, 31)
			if err != nil {
				return cc, Invalidf("Invalid Cache-Control header %q: expected %s=SECONDS", header, name)
			}
			age := time.Duration(seconds) * time.Second
			switch {
			case name == "stale-if-error":
				cc.staleIfError = age
			case seconds == 0:
				cc.maxAge = -1
			case cc.maxAge == anyAge:
				cc.maxAge = age
			}
		}
	}
	return cc, nil
}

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
	if err == nil && isCacheable(resp) && resp.Header.Get("Content-Type") == "application/json" &&
		!json.Valid(resp.Body) {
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
	if pattern.MayBeIn(key) {
		size += 1 << 20 // the watch keeps the compiled expressions in a server's memory
	}
	return cache.Result[*inprocess.Response]{Value: r, Index: r.Index(), Staleness: r.Staleness(), Size: size}
}
