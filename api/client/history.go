package client

import (
	"context"
	"errors"
	"strconv"
	"time"

	"praetor/internal/apitypes"
)

// The results of History's methods.
type (
	HistoryCoverage   = apitypes.HistoryCoverage
	HistoryTruncation = apitypes.HistoryTruncation
	HealthHistory     = apitypes.HealthHistory
	HealthEvent       = apitypes.HealthEvent
	KeyHistory        = apitypes.KeyHistory
	KeyVersion        = apitypes.KeyVersion
	KeyContent        = apitypes.KeyContent
	TrackedPrefix     = apitypes.TrackedPrefix
	Revert            = apitypes.Revert
	RevertChange      = apitypes.RevertChange
)

// History reads past health events and key versions, and restores old versions. An
// agent that predates history responds with an error for which IsNotFound is true.
type History struct{ c *Client }

const historyPath = "/v1/history/"

// HistoryOptions selects part of a history. The zero value selects the newest 1,000
// writes.
type HistoryOptions struct {
	QueryOptions
	Limit int           // maximum number of writes; the records of one write are never split
	Since time.Duration // maximum age of a record; 0 means any age
}

func (o HistoryOptions) params() params {
	return o.QueryOptions.params().with("limit", o.Limit).with("since", o.Since)
}

// Health returns the events of all nodes and services.
func (h History) Health(ctx context.Context, o HistoryOptions) (HealthHistory, QueryMeta, error) {
	return getWithMeta[HealthHistory](ctx, h.c, historyPath+"health", o.params())
}

// Service returns the events of a service's instances and of the nodes that they run on.
func (h History) Service(ctx context.Context, name string, o HistoryOptions) (HealthHistory, QueryMeta, error) {
	return getWithMeta[HealthHistory](ctx, h.c, historyPath+"service/"+name, o.params())
}

// Node returns the events of a node and its services.
func (h History) Node(ctx context.Context, name string, o HistoryOptions) (HealthHistory, QueryMeta, error) {
	return getWithMeta[HealthHistory](ctx, h.c, historyPath+"node/"+name, o.params())
}

// Key returns the versions of a key.
func (h History) Key(ctx context.Context, key string, o HistoryOptions) (KeyHistory, QueryMeta, error) {
	return getWithMeta[KeyHistory](ctx, h.c, historyPath+"kv/"+key, o.params())
}

// Tree returns the versions of all keys that start with prefix.
func (h History) Tree(ctx context.Context, prefix string, o HistoryOptions) (KeyHistory, QueryMeta, error) {
	return getWithMeta[KeyHistory](ctx, h.c, historyPath+"kv/"+prefix, o.params().flag("recurse", true))
}

// Tracked returns the tracked prefixes, sorted.
func (h History) Tracked(ctx context.Context, o QueryOptions) ([]TrackedPrefix, QueryMeta, error) {
	return getWithMeta[[]TrackedPrefix](ctx, h.c, historyPath+"tracked", o.params())
}

// Track starts recording the changes of the keys that start with prefix. An empty prefix
// matches every key.
func (h History) Track(ctx context.Context, prefix string) error {
	return h.write(ctx, "PUT", "tracked/"+prefix, nil)
}

// Untrack undoes Track, and discards the versions that no other tracked prefix covers.
func (h History) Untrack(ctx context.Context, prefix string) error {
	return h.write(ctx, "DELETE", "tracked/"+prefix, nil)
}

// Purge erases the old values of a key from its history.
func (h History) Purge(ctx context.Context, key string) error {
	return h.write(ctx, "DELETE", "kv/"+key, nil)
}

// PurgeTree is like Purge for all keys that start with prefix, which must not be empty.
func (h History) PurgeTree(ctx context.Context, prefix string) error {
	if prefix == "" {
		return errors.New("purge history by prefix: the prefix is empty and would match every key")
	}
	return h.write(ctx, "DELETE", "kv/"+prefix, params{"recurse": {""}})
}

func (h History) write(ctx context.Context, method, path string, v params) error {
	var ok bool // decoding it rejects a response that did not come from an agent
	_, err := h.c.send(ctx, method, historyPath+path, v, nil, &ok)
	return err
}

// RevertOptions configures History.Revert.
type RevertOptions struct {
	To      uint64 // restore the state as of this index
	Recurse bool   // revert all keys that start with the key
	CAS     uint64 // if not 0, fail with status 409 if a key changed after this index
	DryRun  bool   // only report what would change
}

// Revert atomically restores a key, or all keys under a prefix, to an earlier state.
func (h History) Revert(ctx context.Context, key string, o RevertOptions) (r Revert, err error) {
	query := params{"to": {strconv.FormatUint(o.To, 10)}}.with("cas", o.CAS)
	query.flag("recurse", o.Recurse).flag("dry-run", o.DryRun)
	_, err = h.c.send(ctx, "PUT", historyPath+"revert/"+key, query, nil, &r)
	return r, err
}
