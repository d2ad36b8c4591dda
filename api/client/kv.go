package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"praetor/internal/header"
	"praetor/kv"
)

// KV reads and writes the key/value store.
type KV struct{ c *Client }

// Get returns the entry of a key, or nil if the key does not exist.
func (k KV) Get(ctx context.Context, key string, o QueryOptions) (*kv.Entry, QueryMeta, error) {
	return getOne[kv.Entry](ctx, k.c, "/v1/kv/"+key, o.params())
}

// List returns the entries whose keys begin with prefix, sorted by key.
func (k KV) List(ctx context.Context, prefix string, o QueryOptions) ([]kv.Entry, QueryMeta, error) {
	page, meta, err := k.ListPage(ctx, prefix, PageOptions{}, o)
	return page.Items, meta, err
}

// Keys returns the sorted keys that start with prefix. If separator is not empty, each
// key is truncated after the first separator that follows the prefix, and duplicates
// are removed.
func (k KV) Keys(ctx context.Context, prefix, separator string, o QueryOptions) ([]string, QueryMeta, error) {
	page, meta, err := k.KeysPage(ctx, prefix, separator, PageOptions{}, o)
	return page.Items, meta, err
}

// PageOptions selects part of a listing. The zero value selects all of it.
type PageOptions struct {
	After string // start after this name, usually Page.Next; it must begin with the prefix
	Limit int    // maximum number of items; 0 means no limit
}

// A Page is part of a listing. Each page is read from one state of the store, but
// successive pages may be read from different states.
type Page[T any] struct {
	Items []T
	Next  string // PageOptions.After for the next page; "" if this page is the last
}

// ListPage is like List, but returns one page of the entries.
func (k KV) ListPage(
	ctx context.Context, prefix string, p PageOptions, o QueryOptions,
) (Page[kv.Entry], QueryMeta, error) {
	return readPage(ctx, k.c, prefix, o.params().flag("recurse", true), p, func(e kv.Entry) string { return e.Key })
}

// KeysPage is like Keys, but returns one page of the names.
func (k KV) KeysPage(
	ctx context.Context, prefix, separator string, p PageOptions, o QueryOptions,
) (Page[string], QueryMeta, error) {
	v := o.params().flag("keys", true).with("separator", separator)
	return readPage(ctx, k.c, prefix, v, p, func(name string) string { return name })
}

// readPage requests a page of the listing that v describes. A server that does not
// support paging sends the whole listing, so readPage then selects the page itself.
func readPage[T any](
	ctx context.Context, c *Client, prefix string, v params, p PageOptions, nameOf func(T) string,
) (Page[T], QueryMeta, error) {
	if p.Limit < 0 {
		return Page[T]{}, QueryMeta{}, fmt.Errorf("list keys under %q: the limit is %d, but must not be negative",
			prefix, p.Limit)
	}
	if p.After != "" && !strings.HasPrefix(p.After, prefix) {
		return Page[T]{}, QueryMeta{}, fmt.Errorf(
			"list keys under %q: cannot start after %q, which does not begin with the prefix", prefix, p.After)
	}
	var page Page[T]
	h, err := c.send(ctx, "GET", "/v1/kv/"+prefix, v.with("limit", p.Limit).with("after", p.After), nil, &page.Items)
	if err != nil && !IsNotFound(err) {
		return Page[T]{}, parseQueryMeta(h), err
	}
	more := h.Get(header.More) == "true"
	page.Items = slices.DeleteFunc(page.Items, func(item T) bool { return nameOf(item) <= p.After })
	if p.Limit > 0 && len(page.Items) > p.Limit {
		page.Items, more = page.Items[:p.Limit], true
	}
	if more && len(page.Items) > 0 {
		page.Next = nameOf(page.Items[len(page.Items)-1])
	}
	return page, parseQueryMeta(h), nil
}

// Changes lists the changes under a prefix since a given index.
type Changes struct {
	Complete bool // the lists are a complete diff; if false, Added holds every key and replaces the caller's copy
	Added    []kv.Entry
	Updated  []kv.Entry
	Deleted  []DeletedKey
}

// DeletedKey is a deleted key and the index of its deletion.
type DeletedKey struct {
	Key         string
	ModifyIndex uint64
}

// Changes blocks until a key under prefix has changed since o.Index, and returns only
// the changes. If o.Index is 0, or the server no longer has a record of the deletions
// since then, the result has Complete set to false and contains all keys. Combined with
// Watch, Changes lets a program maintain a local copy of the keys cheaply.
func (k KV) Changes(ctx context.Context, prefix string, o QueryOptions) (ch Changes, meta QueryMeta, err error) {
	return getWithMeta[Changes](ctx, k.c, "/v1/kv/"+prefix, o.params().flag("recurse", true).flag("changes", true))
}

// Put writes a key. flags is an opaque value for the caller's own use.
func (k KV) Put(ctx context.Context, key string, value []byte, flags uint64) error {
	_, err := k.write(ctx, "PUT", key, params{}.with("flags", flags), value)
	return err
}

// CAS writes the value and flags of e if the key's ModifyIndex is still e.ModifyIndex.
// If e.ModifyIndex is 0, the key must not exist. CAS reports whether the write was
// applied.
func (k KV) CAS(ctx context.Context, e kv.Entry) (bool, error) {
	return k.write(ctx, "PUT", e.Key, casParams(e.ModifyIndex).with("flags", e.Flags), e.Value)
}

// Delete removes a key, if it exists.
func (k KV) Delete(ctx context.Context, key string) error {
	_, err := k.write(ctx, "DELETE", key, nil, nil)
	return err
}

// DeleteCAS removes a key if its ModifyIndex is index, and reports whether it
// did.
func (k KV) DeleteCAS(ctx context.Context, key string, index uint64) (bool, error) {
	return k.write(ctx, "DELETE", key, casParams(index), nil)
}

// DeleteTree removes every key that starts with prefix. An empty prefix is an error
// because it would remove all keys; use DeleteAll for that.
func (k KV) DeleteTree(ctx context.Context, prefix string) error {
	if prefix == "" {
		return errors.New("delete keys by prefix: the prefix is empty and would match every key")
	}
	_, err := k.write(ctx, "DELETE", prefix, params{"recurse": {""}}, nil)
	return err
}

// DeleteAll removes all keys.
func (k KV) DeleteAll(ctx context.Context) error {
	_, err := k.write(ctx, "DELETE", "", params{"recurse": {""}}, nil)
	return err
}

// Acquire locks the key for the session e.Session, writes the value and flags of e, and
// reports whether it succeeded. It returns false if another session holds the lock or a
// lock-delay is still in effect. The current holder may acquire the lock again.
func (k KV) Acquire(ctx context.Context, e kv.Entry) (bool, error) {
	return k.write(ctx, "PUT", e.Key, params{"acquire": {e.Session}}.with("flags", e.Flags), e.Value)
}

// Release writes the value and flags of e and releases the key's lock, if the
// session e.Session holds it. It reports whether it did.
func (k KV) Release(ctx context.Context, e kv.Entry) (bool, error) {
	return k.write(ctx, "PUT", e.Key, params{"release": {e.Session}}.with("flags", e.Flags), e.Value)
}

func (k KV) write(ctx context.Context, method, key string, v params, body []byte) (bool, error) {
	b, _, err := k.c.do(ctx, method, "/v1/kv/"+key, v, body)
	if err != nil {
		return false, err
	}
	switch string(b) {
	case "true":
		return true, nil
	case "false":
		return false, nil
	}
	return false, fmt.Errorf("%s /v1/kv/%s: expected true or false, got %.40q", method, key, b)
}

// casParams makes a write conditional on a ModifyIndex, which may be 0.
func casParams(index uint64) params { return params{"cas": {strconv.FormatUint(index, 10)}} }
