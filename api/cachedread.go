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

// isCached reports whether a request is to be answered from the cache. This is
// possible for reads of the catalog and of health. Elsewhere ?cached has no
// effect, because an answer that was never cached is always fresh enough.
func (a *API) isCached(c *call, route *route) bool {
	if !reads(c.r.Method) || a.cfg.NoCache || !strings.Contains(c.r.URL.RawQuery, "cached") {
		return false // most requests end here, before their parameters are parsed
	}
	return c.discovers && !strings.HasPrefix(route.path, queryPath) && query{values: c.r.URL.Query()}.flag("cached")
}

// readCached answers from the cache. If the answer is missing, it fetches and
// stores it. A blocking query waits on the entry, not on a server.
func (a *API) readCached(c *call) (any, error) {
	directives, err := cacheControl(c.r.Header.Get("Cache-Control"))
	if err != nil {
		return nil, err
	}
	if a.cfg.Store != nil { // a server's cache is no better than its state
		if err := a.cfg.Store.Barrier(c.r.Context(), state.Stale); err != nil {
			return nil, err
		}
	}
	key, r := c.cacheKey()
	e := a.cache.get(key)
	hit := e != nil && directives.takes(a.age(e))
	if !hit {
		answer := a.fetch(c.r.Context(), r)
		switch {
		case answer.ok():
			if e = a.cache.put(key, r, answer); e == nil {
				return a.passUncached(c, r, answer)
			}
		case e != nil && answer.status >= http.StatusInternalServerError && a.age(e) <= directives.staleIfError:
			hit = true
		case answer.tooLarge:
			return nil, tooLargef("The answer is larger than %d bytes, which is the most that is cached: ask without ?cached", maxCachedBody)
		default:
			return passed{answer}, nil
		}
	}
	answer, _, _ := a.cache.look(e)
	asked := c.q.number("index")
	if asked > answer.index {
		return a.passUncached(c, r, answer) // only the servers know whether this index will ever exist
	}
	if asked == answer.index {
		a.cache.wait(e, +1)
		defer a.cache.wait(e, -1)
		err = a.await(c, func() (<-chan struct{}, bool) {
			var changed <-chan struct{}
			answer, _, changed = a.cache.look(e)
			return changed, answer.index > asked || changed == nil
		})
		if err = cmp.Or(err, a.judge(c, nil)); err != nil {
			return nil, err
		}
	}
	h := c.w.Header()
	if h.Set("X-Cache", "MISS"); hit {
		h.Set("X-Cache", "HIT")
		h.Set("Age", strconv.FormatInt(int64(a.age(e)/time.Second), 10))
	}
	return passed{answer}, nil
}

// passUncached answers a request without the cache. A blocking query then waits
// at a server, but at most as long as the cache's own queries do.
func (a *API) passUncached(c *call, r *http.Request, answer *fetched) (any, error) {
	if asked := c.q.number("index"); asked > 0 && answer.index <= asked {
		c.waited = true
		answer = a.fetch(c.r.Context(), past(r, asked, min(cmp.Or(c.q.duration("wait"), refreshWait), refreshWait)))
	}
	return passed{answer}, nil
}

// passed is an answer that was made elsewhere.
type passed struct{ *fetched }

// send writes the answer, indented for ?pretty.
func (p passed) send(c *call) int {
	h := c.w.Header()
	p.copyHeader(h)
	if h.Get("X-Cache") == "" {
		h.Set("X-Cache", "MISS")
	}
	body := p.body
	if c.q.flag("pretty") && h.Get("Content-Type") == "application/json" {
		body = indented(body)
	}
	c.begin(p.status, len(body))
	c.write(body)
	return p.status
}

// fetch sends a request without using the cache. It does not use the request's
// own context: that belongs to an HTTP server, where a proxy panics when its
// client disconnects. The context here just ends.
func (a *API) fetch(ctx context.Context, r *http.Request) *fetched {
	own, cancel := context.WithCancel(a.cache.ctx)
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()
	return a.cache.do(own, r)
}

// age returns how old an entry's answer is: for how long it could not be
// refreshed or, on a server, how long ago the server's state was current.
func (a *API) age(e *cached) time.Duration {
	_, failing, _ := a.cache.look(e)
	var age time.Duration
	if !failing.IsZero() {
		age = time.Since(failing)
	}
	if a.cfg.Store != nil {
		_, contact := a.cfg.Store.Contact()
		age = max(age, contact)
	}
	return age
}

// cacheKey returns the request without the parameters that only concern this
// client and this agent. Requests that are equal without them have the same
// key.
func (c *call) cacheKey() (key string, r *http.Request) {
	q := c.r.URL.Query()
	for _, own := range []string{"cached", "index", "wait", "pretty"} {
		q.Del(own)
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
	if c.who != nil { // with other rules it is another answer
		rules := sha256.New()
		for _, s := range c.who.Rules {
			fmt.Fprintln(rules, s.Text)
		}
		key += "\n" + string(rules.Sum(nil))
	}
	return key, r
}

// directives are the contents of a request's Cache-Control header.
type directives struct {
	maxAge       time.Duration // an older answer must be fetched again; -1: every answer must be
	bounded      bool          // maxAge was given
	staleIfError time.Duration // if fetching fails, an answer up to this age is good enough; -1: none is
}

// takes reports whether an answer of this age can be used without fetching it
// again.
func (d directives) takes(age time.Duration) bool { return !d.bounded || age <= d.maxAge }

// cacheControl parses a Cache-Control header. Directives are separated by
// commas or, as in Consul's documentation, by spaces. Directives that Consul
// does not know are ignored.
func cacheControl(header string) (directives, error) {
	d := directives{staleIfError: -1}
	for _, word := range strings.FieldsFunc(header, func(r rune) bool { return r == ',' || r == ' ' }) {
		name, value, _ := strings.Cut(word, "=")
		switch name = strings.ToLower(name); name {
		case "must-revalidate":
			d.bounded, d.maxAge = true, -1
		case "max-age", "stale-if-error":
			seconds, err := strconv.ParseUint(value, 10, 31)
			if err != nil {
				return d, Invalidf("Invalid Cache-Control header %q: expected %s=SECONDS", header, name)
			}
			age := time.Duration(seconds) * time.Second
			switch {
			case name == "stale-if-error":
				d.staleIfError = age
			case seconds == 0:
				d.bounded, d.maxAge = true, -1
			case !d.bounded:
				d.bounded, d.maxAge = true, age
			}
		}
	}
	return d, nil
}
