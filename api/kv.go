package api

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"reflect"
	"strings"

	"praetor/internal/lib/radix"
	"praetor/internal/state"
	"praetor/kv"
)

const kvPath = "/v1/kv/"

// kvRoutes returns the routes for the key/value store. The rest of the path is the key,
// which may be any string and may contain slashes and dots.
func (a *API) kvRoutes() []route {
	return []route{{path: kvPath, audience: anyone, methods: []method{
		{"GET", "after changes keys limit raw recurse separator", keyRead, a.kvGet},
		{"PUT", "acquire cas flags release", keyWrite, a.kvPut},
		{"DELETE", "recurse cas", keyDelete, a.kvDelete},
	}}}
}

// kvGet reads keys. If nothing is found and the path contains a double slash, it
// redirects to the cleaned path. (Consul always redirects such paths.)
func (a *API) kvGet(c *call) (any, error) {
	value, err := a.kvRead(c)
	if value == (notFound{}) && hasDoubleSlash(c.r) && c.params.text("after") == "" {
		location := url.URL{Path: c.r.URL.Path, RawQuery: c.r.URL.RawQuery}
		for strings.Contains(location.Path, "//") {
			location.Path = strings.ReplaceAll(location.Path, "//", "/")
		}
		c.w.Header().Set("Location", location.String())
		return withStatus{http.StatusMovedPermanently, nil}, nil
	}
	return value, err
}

// kvRead reads a key. With ?recurse or ?keys it reads all keys under the prefix, and
// with ?changes it reads the changes under the prefix.
func (a *API) kvRead(c *call) (any, error) {
	key := c.pathArg
	if err := checkPaging(c.params, key); err != nil {
		return nil, err
	}
	switch {
	case c.params.flag("changes"):
		return a.kvChanges(c)
	case c.params.flag("keys"), c.params.flag("recurse"):
		return a.kvList(c)
	}
	if err := checkKey(key); err != nil {
		return nil, err
	}
	return a.read(c, func(v *state.View, w *radix.Waiter) (any, uint64) {
		e, index := v.KV.Get(key, w)
		switch {
		case e == nil:
			return notFound{}, index
		case c.params.flag("raw"):
			return rawValue(e.Value), index
		}
		return []*kv.Entry{e}, index
	})
}

func (c *call) canReadEntry(e *kv.Entry) bool { return c.canReadKey(e.Key) }

// kvPut writes a key and returns true. It returns false if the ?cas check fails, if
// ?acquire does not get the lock, or if the session in ?release does not hold the lock.
func (a *API) kvPut(c *call) (any, error) {
	if err := checkKey(c.pathArg); err != nil {
		return nil, err
	}
	value, err := c.body(int64(a.cfg.MaxValue))
	if err != nil {
		return nil, err
	}
	cmd := kv.Command{Op: kv.OpSet, Key: c.pathArg, Value: value, Flags: c.params.number("flags")}
	if c.params.has("ttl") {
		c.warn("ignored parameter ?ttl: keys do not expire; to delete one after a time, acquire it with a session that has a TTL and Behavior delete")
	}
	if err := setCondition(&cmd, c.params); err != nil {
		return nil, err
	}
	return a.writeKV(c, cmd)
}

// writeKV validates and writes a command, and reports whether its condition held. As in
// Consul, a rejection has the status 500, which means "try again": the session, node or
// check that the command names may soon exist.
func (a *API) writeKV(c *call, cmd kv.Command) (bool, error) {
	if err := cmd.Validate(); err != nil {
		return false, invalid(err)
	}
	res, err := a.submit(c, state.KVCommand(cmd))
	if res.Err != "" {
		err = errors.New(res.Err)
	}
	return res.OK, err
}

// setCondition makes cmd conditional on the key's index or lock if the query contains
// ?cas, ?acquire or ?release.
func setCondition(cmd *kv.Command, q query) error {
	cas, acquire, release := q.has("cas"), q.has("acquire"), q.has("release")
	switch {
	case cas && acquire, cas && release, acquire && release:
		return Invalidf("Conflicting flags: specify only one of ?cas, ?acquire and ?release")
	case cas:
		cmd.Op, cmd.CAS = kv.OpCAS, q.number("cas")
		return nil
	case acquire:
		cmd.Op, cmd.Session = kv.OpAcquire, q.text("acquire")
	case release:
		cmd.Op, cmd.Session = kv.OpRelease, q.text("release")
	default:
		return nil
	}
	if cmd.Session == "" {
		return Invalidf("Missing session: ?acquire and ?release require a session ID")
	}
	return nil
}

// kvDelete deletes a key or, with ?recurse, all keys under a prefix. It returns false
// if the ?cas check fails, and true otherwise.
func (a *API) kvDelete(c *call) (any, error) {
	cmd := kv.Command{Op: kv.OpDelete, Key: c.pathArg}
	if c.params.flag("recurse") {
		cmd.Op = kv.OpDeleteTree // an empty prefix matches all keys
		switch name := c.params.firstUnknown(); {
		case name != "": // a parameter such as ?prefix may have been intended to limit the deletion
			return nil, Invalidf("Unknown parameter %.40q: a recursive delete does not allow unknown parameters", name)
		case c.pathArg == "" && !strings.HasSuffix(c.r.URL.Path, "/"):
			return nil, Invalidf("Missing key name: to delete all keys, use /v1/kv/ with the trailing slash")
		case c.params.has("cas"):
			return nil, Invalidf("Cannot specify ?recurse with ?cas: check-and-set applies to a single key")
		}
	} else if err := checkKey(c.pathArg); err != nil {
		return nil, err
	}
	if c.params.has("cas") {
		cmd.Op, cmd.CAS = kv.OpDeleteCAS, c.params.number("cas")
	}
	return a.write(c, state.KVCommand(cmd))
}

// checkKey rejects a key that the store would reject.
func checkKey(key string) error {
	if key == "" {
		return Invalidf("Missing key name: the path is /v1/kv/KEY")
	}
	return invalid(kv.ValidateKey(key))
}

// changesResponse is the response to ?changes. It lists the changes under a prefix
// since the client's index. The client passes Index in its next request.
//
//	{"Index":20,"Since":12,"Complete":true,"Added":[],"Updated":[{...}],"Deleted":[{"Key":"a/x","ModifyIndex":17}]}
//
// If Complete is false, Added contains every existing key and replaces the client's
// copy. This happens on the first request, when the tombstones since the client's index
// have been reaped, and when the client has seen a newer state than this server has.
type changesResponse struct {
	kv.Changes
	// index is the index of the state that was read, rather than that of the last change
	// under the prefix. Otherwise, the index of a client that watches an idle prefix would
	// become older than the oldest tombstone, and the client would have to download all
	// keys again.
	index uint64
	since uint64
}

// appendJSON appends the changes as JSON. The first response may contain every key, so
// the lists may be flushed in chunks.
func (c changesResponse) appendJSON(b []byte, out *chunkWriter) ([]byte, error) {
	b = fmt.Appendf(b, `{"Index":%d,"Since":%d,"Complete":%t`, c.index, c.since, c.Complete)
	b = appendKeys(append(b, `,"Added":`...), c.Added, out)
	b = appendKeys(append(b, `,"Updated":`...), c.Updated, out)
	b, err := appendList(append(b, `,"Deleted":`...), reflect.ValueOf(c.Deleted), out)
	return append(b, '}'), err
}

// kvChanges returns the changes under a prefix since ?index. Like any blocking query,
// it waits if there are none.
func (a *API) kvChanges(c *call) (any, error) {
	if !c.params.flag("recurse") || c.params.flag("keys") || c.params.flag("raw") {
		return nil, Invalidf("Invalid use of ?changes: it requires ?recurse and cannot be combined with ?keys or ?raw")
	}
	return a.read(c, func(v *state.View, w *radix.Waiter) (any, uint64) {
		since := c.params.number("index")
		from := since
		if since > v.ClientIndex() {
			from = 0 // the client's index is ahead of this state
		}
		if c.caller != nil && v.ACL.Index > since {
			from = 0 // an ACL change may have revealed or hidden old keys
		}
		delta, index := v.KV.Changes(c.pathArg, from, w)
		delta.Added = filterByACL(c, delta.Added, c.canReadEntry)
		delta.Updated = filterByACL(c, delta.Updated, c.canReadEntry)
		delta.Deleted = filterByACL(c, delta.Deleted, func(d kv.Deletion) bool { return c.canReadKey(d.Key) })
		return changesResponse{delta, max(v.ClientIndex(), 1), since}, index
	})
}
