package api

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"praetor/internal/state"
)

// usesCache reports whether a request should be served from the cache. Only catalog and
// health reads can be. Other routes ignore ?cached, because an uncached response is
// always fresh enough.
func (a *API) usesCache(c *call, route *route) bool {
	if !isRead(c.r.Method) || a.cfg.NoCache || !strings.Contains(c.r.URL.RawQuery, "cached") {
		return false // fast path: avoid parsing the query string
	}
	return c.isDiscovery && !strings.HasPrefix(route.path, queryPath) && query{values: c.r.URL.Query()}.flag("cached")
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
	e := a.cache.get(key)
	hit := e != nil && directives.allowsAge(a.entryAge(e))
	if !hit {
		resp := a.fetch(c.r.Context(), r)
		switch {
		case resp.cacheable():
			if e = a.cache.put(key, r, resp); e == nil {
				return a.bypassCache(c, r, resp)
			}
		case e != nil && resp.status >= http.StatusInternalServerError && a.entryAge(e) <= directives.staleIfError:
			hit = true
		case resp.tooLarge:
			return nil, tooLargef("Response is too large to cache (limit %d bytes): retry without ?cached", maxCachedBody)
		default:
			return relayedResponse{resp}, nil
		}
	}
	resp, _, _ := a.cache.load(e)
	minIndex := c.params.number("index")
	if minIndex > resp.index {
		return a.bypassCache(c, r, resp) // only the servers know whether this index will ever exist
	}
	if minIndex == resp.index {
		a.cache.addWaiters(e, +1)
		defer a.cache.addWaiters(e, -1)
		err = a.await(c, func() (<-chan struct{}, bool) {
			var changed <-chan struct{}
			resp, _, changed = a.cache.load(e)
			return changed, resp.index > minIndex || changed == nil
		})
		if err = cmp.Or(err, a.checkPermission(c, nil)); err != nil {
			return nil, err
		}
	}
	h := c.w.Header()
	if h.Set("X-Cache", "MISS"); hit {
		h.Set("X-Cache", "HIT")
		h.Set("Age", strconv.FormatInt(int64(a.entryAge(e)/time.Second), 10))
	}
	return relayedResponse{resp}, nil
}

// bypassCache serves a request without the cache. A blocking query waits on a server
// instead, for at most refreshWait.
func (a *API) bypassCache(c *call, r *http.Request, resp *bufferedResponse) (any, error) {
	if minIndex := c.params.number("index"); minIndex > 0 && resp.index <= minIndex {
		c.waited = true
		resp = a.fetch(c.r.Context(), asBlockingQuery(r, minIndex, min(cmp.Or(c.params.duration("wait"), refreshWait), refreshWait)))
	}
	return relayedResponse{resp}, nil
}

// relayedResponse is a handler result that is already encoded and is passed on to the
// client.
type relayedResponse struct{ *bufferedResponse }

// send writes the response, indenting it if ?pretty is set.
func (r relayedResponse) send(c *call) int {
	h := c.w.Header()
	r.copyHeader(h)
	if h.Get("X-Cache") == "" {
		h.Set("X-Cache", "MISS")
	}
	body := r.body
	if c.params.flag("pretty") && h.Get("Content-Type") == "application/json" {
		body = indentJSON(body)
	}
	c.writeHeader(r.status, len(body))
	c.write(body)
	return r.status
}

// fetch sends a request, bypassing the cache. The request is canceled when ctx is
// canceled, but its context is not derived from ctx. If it were, a reverse proxy would
// detect the HTTP server in the context and panic when the client disconnects.
func (a *API) fetch(ctx context.Context, r *http.Request) *bufferedResponse {
	fetchCtx, cancel := context.WithCancel(a.cache.ctx)
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()
	return a.cache.do(fetchCtx, r)
}

// entryAge returns how long e's refreshes have been failing or, on a server, the age of
// the server's state if that is greater.
func (a *API) entryAge(e *cacheEntry) time.Duration {
	_, failingSince, _ := a.cache.load(e)
	var age time.Duration
	if !failingSince.IsZero() {
		age = time.Since(failingSince)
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
	for _, name := range []string{"X-Consul-Token", "Authorization", "X-Consul-Namespace", "X-Consul-Partition", "X-Praetor-Datacenter", headerTranslate} {
		if values := c.r.Header.Values(name); len(values) > 0 {
			r.Header[name] = values
			key += "\n" + name + ": " + strings.Join(values, ", ")
		}
	}
	if c.caller != nil { // the response depends on the caller's ACL rules
		rules := sha256.New()
		for _, s := range c.caller.Rules {
			fmt.Fprintln(rules, s.Text)
		}
		key += "\n" + string(rules.Sum(nil))
	}
	return key, r
}

// cacheControl holds the parsed Cache-Control header of a request.
type cacheControl struct {
	maxAge       time.Duration // older responses must be refetched; -1 means always refetch
	hasMaxAge    bool          // whether maxAge is set
	staleIfError time.Duration // maximum age to accept if fetching fails; -1 accepts none
}

// allowsAge reports whether a response of the given age can be used without refetching
// it.
func (cc cacheControl) allowsAge(age time.Duration) bool { return !cc.hasMaxAge || age <= cc.maxAge }

// parseCacheControl parses a Cache-Control header. Directives are separated by commas
// or, as in Consul's documentation, by spaces. Directives that Consul does not support
// are ignored.
func parseCacheControl(header string) (cacheControl, error) {
	cc := cacheControl{staleIfError: -1}
	for _, word := range strings.FieldsFunc(header, func(r rune) bool { return r == ',' || r == ' ' }) {
		name, value, _ := strings.Cut(word, "=")
		switch name = strings.ToLower(name); name {
		case "must-revalidate":
			cc.hasMaxAge, cc.maxAge = true, -1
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
				cc.hasMaxAge, cc.maxAge = true, -1
			case !cc.hasMaxAge:
				cc.hasMaxAge, cc.maxAge = true, age
			}
		}
	}
	return cc, nil
}
