package client

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strconv"

	"praetor/kv"
)

// KV reads and writes the key/value store.
type KV struct{ c *Client }

// Get returns the entry of a key, or nil if the key does not exist.
func (k KV) Get(ctx context.Context, key string, o QueryOptions) (*kv.Entry, QueryMeta, error) {
	list, meta, err := k.read(ctx, key, o.values())
	if err != nil || len(list) == 0 {
		return nil, meta, err
	}
	return &list[0], meta, nil
}

// List returns the entries whose keys begin with prefix, sorted by key.
func (k KV) List(ctx context.Context, prefix string, o QueryOptions) ([]kv.Entry, QueryMeta, error) {
	v := o.values()
	v.Set("recurse", "")
	return k.read(ctx, prefix, v)
}

func (k KV) read(ctx context.Context, key string, v url.Values) ([]kv.Entry, QueryMeta, error) {
	var list []kv.Entry
	h, err := k.c.get(ctx, "/v1/kv/"+key, v, &list)
	if IsMissing(err) {
		err = nil
	}
	return list, parseQueryMeta(h), err
}

// Keys returns the keys that begin with prefix, sorted. Each key is cut after
// the first separator that follows the prefix, and repetitions are left out. ""
// means no separator.
func (k KV) Keys(ctx context.Context, prefix, separator string, o QueryOptions) ([]string, QueryMeta, error) {
	v := o.values()
	v.Set("keys", "")
	if separator != "" {
		v.Set("separator", separator)
	}
	var list []string
	h, err := k.c.get(ctx, "/v1/kv/"+prefix, v, &list)
	if IsMissing(err) {
		err = nil
	}
	return list, parseQueryMeta(h), err
}

// Changes is what has changed under a prefix since an index.
type Changes struct {
	Complete bool // if false, Added contains every key, and replaces all that was known
	Added    []kv.Entry
	Updated  []kv.Entry
	Deleted  []DeletedKey
}

// DeletedKey is a deleted key and the index of its deletion.
type DeletedKey struct {
	Key         string
	ModifyIndex uint64
}

// Changes waits until something has changed under a prefix since o.Index, and
// returns only the changes. If o.Index is 0, or if the deletions since then are
// no longer remembered, the answer is not Complete and contains all keys. With
// Watch, a program can keep a copy of the keys at little cost.
func (k KV) Changes(ctx context.Context, prefix string, o QueryOptions) (ch Changes, meta QueryMeta, err error) {
	v := o.values()
	v.Set("recurse", "")
	v.Set("changes", "")
	h, err := k.c.get(ctx, "/v1/kv/"+prefix, v, &ch)
	return ch, parseQueryMeta(h), err
}

// Put writes a key. The caller may use flags as it likes.
func (k KV) Put(ctx context.Context, key string, value []byte, flags uint64) error {
	_, err := k.write(ctx, "PUT", key, flagValues(flags), value)
	return err
}

// CAS writes the value and flags of e if the key's ModifyIndex is still
// e.ModifyIndex. If e.ModifyIndex is 0, the key must not exist. CAS reports
// whether it has written.
func (k KV) CAS(ctx context.Context, e kv.Entry) (bool, error) {
	v := flagValues(e.Flags)
	v.Set("cas", strconv.FormatUint(e.ModifyIndex, 10))
	return k.write(ctx, "PUT", e.Key, v, e.Value)
}

// Delete removes a key, if it exists.
func (k KV) Delete(ctx context.Context, key string) error {
	_, err := k.write(ctx, "DELETE", key, nil, nil)
	return err
}

// DeleteCAS removes a key if its ModifyIndex is index, and reports whether it
// did.
func (k KV) DeleteCAS(ctx context.Context, key string, index uint64) (bool, error) {
	return k.write(ctx, "DELETE", key, url.Values{"cas": {strconv.FormatUint(index, 10)}}, nil)
}

// DeleteTree removes every key that begins with prefix. An empty prefix is an
// error, because it would remove all keys: see DeleteAll.
func (k KV) DeleteTree(ctx context.Context, prefix string) error {
	if prefix == "" {
		return errors.New("delete keys with a prefix: the prefix is empty, which every key has")
	}
	_, err := k.write(ctx, "DELETE", prefix, url.Values{"recurse": {""}}, nil)
	return err
}

// DeleteAll removes all keys.
func (k KV) DeleteAll(ctx context.Context) error {
	_, err := k.write(ctx, "DELETE", "", url.Values{"recurse": {""}}, nil)
	return err
}

// Acquire writes the value and flags of e and gives the key's lock to the
// session e.Session, if no other session holds it. It reports whether it did.
// false means that another session holds the lock, or that its lock-delay is
// not over. The holder may acquire the lock again.
func (k KV) Acquire(ctx context.Context, e kv.Entry) (bool, error) {
	v := flagValues(e.Flags)
	v.Set("acquire", e.Session)
	return k.write(ctx, "PUT", e.Key, v, e.Value)
}

// Release writes the value and flags of e and releases the key's lock, if the
// session e.Session holds it. It reports whether it did.
func (k KV) Release(ctx context.Context, e kv.Entry) (bool, error) {
	v := flagValues(e.Flags)
	v.Set("release", e.Session)
	return k.write(ctx, "PUT", e.Key, v, e.Value)
}

func (k KV) write(ctx context.Context, method, key string, v url.Values, body []byte) (bool, error) {
	b, _, err := k.c.do(ctx, request{method, "/v1/kv/" + key, v, body})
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

func flagValues(flags uint64) url.Values {
	v := url.Values{}
	if flags != 0 {
		v.Set("flags", strconv.FormatUint(flags, 10))
	}
	return v
}
