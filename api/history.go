package api

import (
	"cmp"
	"time"

	"praetor/internal/acl"
	"praetor/internal/apitypes"
	"praetor/internal/lib/radix"
	"praetor/internal/state"
)

// historyRoutes returns the routes for health history and key history. The routes that
// take a key set putDeletes, which preserves the key's slashes and rejects a write with
// a misspelled parameter.
func (a *API) historyRoutes() []route {
	return []route{
		{path: "/v1/history/health", audience: anyone, methods: get("limit since", perInstanceRead, a.historyHealth)},
		{path: "/v1/history/service/", audience: anyone, missing: noServiceName,
			methods: get("limit since", perInstanceRead, a.historyService)},
		{path: "/v1/history/node/", audience: anyone, missing: noNodeName,
			methods: get("limit since", perInstanceRead, a.historyNode)},
		{path: "/v1/history/kv/", audience: anyone, putDeletes: true, methods: []method{
			{"GET", "limit recurse since", keyHistoryRead, a.historyKeys},
			{"DELETE", "recurse", historyPurge, a.historyPurge},
		}},
		{path: "/v1/history/tracked", audience: anyone, methods: get("", perPrefixRead, a.historyTracked)},
		{path: "/v1/history/tracked/", audience: anyone, putDeletes: true, methods: []method{
			{"PUT", "", prefixWrite, a.historyTrack},
			{"DELETE", "", historyUntrack, a.historyUntrack},
		}},
		{path: "/v1/history/revert/", audience: anyone, putDeletes: true,
			methods: put("cas dry-run recurse to", keyDelete, a.historyRevert)},
	}
}

// Permissions for key history. Erasing it also requires operator write, so that a token
// cannot remove the record of its own writes.
var (
	keyHistoryRead = &permission{keyRead.text, func(a *API, c *call) []acl.Request {
		if !c.params.flag("recurse") { // ?keys must not waive this, as it does for /v1/kv/
			return []acl.Request{acl.Key.Read(c.pathArg)}
		}
		return keyReadRequests(a, c)
	}}
	perPrefixRead = &permission{text: "rows: key read on the prefix"}
	prefixWrite   = pathPermission("key write on the prefix and in every rule under it", acl.DeleteTree)

	historyUntrack = withOperatorWrite(prefixWrite)
	historyPurge   = withOperatorWrite(keyDelete)
)

func withOperatorWrite(p *permission) *permission {
	return &permission{"operator write, and " + p.text, func(a *API, c *call) []acl.Request {
		return append(p.requests(a, c), acl.Operator.Write(""))
	}}
}

// The default and the maximum of ?limit, which counts writes.
const (
	defaultHistoryLimit = 1000
	maxHistoryLimit     = 1_000_000
)

// historyQuery parses ?limit and ?since.
func (a *API) historyQuery(c *call) (q state.HistoryQuery, err error) {
	limit := c.params.number("limit")
	if limit == 0 && c.params.text("limit") != "" {
		return q, Invalidf("Invalid ?limit: it must be at least 1")
	}
	q.Limit = int(min(cmp.Or(limit, defaultHistoryLimit), maxHistoryLimit))
	since := c.params.text("since")
	if since == "" {
		return q, nil
	}
	if age, err := time.ParseDuration(since); err == nil && age > 0 {
		q.Since = a.cfg.Now().Add(-age)
		return q, nil
	}
	if q.Since, err = time.Parse(time.RFC3339, since); err != nil {
		return q, Invalidf("Invalid ?since %.40q: expected a duration such as 2h or a time such as 2030-01-02T03:00:00Z", since)
	}
	return q, nil
}

// newestWrites returns the records of the newest q.Limit writes, and reports whether
// there are older ones. It never splits a write, such as the deletion of a folder. read
// returns the newest records, up to the limit in its query.
func newestWrites[R any](
	q state.HistoryQuery, indexOf func(R) uint64, read func(state.HistoryQuery) []R,
) (_ []R, more bool) {
	limit := q.Limit
	for q.Limit++; ; q.Limit *= 8 {
		records, writes := read(q), 0
		for i, r := range records {
			if i == 0 || indexOf(r) != indexOf(records[i-1]) {
				if writes++; writes > limit {
					return records[:i], true
				}
			}
		}
		if len(records) < q.Limit {
			return records, false
		}
	}
}

func (a *API) historyHealth(c *call) (any, error) {
	return a.readHealthHistory(c, nil, (*state.View).HealthHistory)
}

func (a *API) historyService(c *call) (any, error) {
	return a.readHealthHistory(c, acl.Service.Read,
		func(v *state.View, q state.HistoryQuery, w *radix.Waiter) (state.HealthHistory, uint64) {
			return v.ServiceHistory(c.pathArg, q, w)
		})
}

func (a *API) historyNode(c *call) (any, error) {
	return a.readHealthHistory(c, acl.Node.Read,
		func(v *state.View, q state.HistoryQuery, w *radix.Waiter) (state.HealthHistory, uint64) {
			return v.NodeHistory(c.pathArg, q, w)
		})
}

// readHealthHistory serves the events that read returns. If subject is not nil, every
// event also requires that permission on the name in the path. Otherwise the events of
// a readable node would reveal that a hidden service ran on it.
func (a *API) readHealthHistory(c *call, subject func(name string) acl.Request,
	read func(*state.View, state.HistoryQuery, *radix.Waiter) (state.HealthHistory, uint64)) (any, error) {
	q, err := a.historyQuery(c)
	if err != nil {
		return nil, err
	}
	q.AllowHealth = func(node, service string) bool {
		allowed := subject == nil || c.caller.May(subject(c.pathArg))
		allowed = allowed && (node == "" || c.canReadNode(node))
		allowed = allowed && (service == "" || c.caller.May(acl.Service.Read(service)))
		return c.recordFiltered(allowed)
	}
	return a.read(c, func(v *state.View, w *radix.Waiter) (_ any, index uint64) {
		var h state.HealthHistory
		events, more := newestWrites(q, func(e state.HealthEvent) uint64 {
			return e.Index
		}, func(q state.HistoryQuery) []state.HealthEvent {
			h, index = read(v, q, w)
			return h.Events
		})
		return apitypes.HealthHistory{
			HistoryCoverage: toCoverage(h.Recording, h.Since, h.Truncated, more),
			Events: mapSlice(events, func(e state.HealthEvent) apitypes.HealthEvent {
				return apitypes.HealthEvent(e)
			}),
		}, index
	})
}

func toCoverage(recording bool, since time.Time, truncated []state.Truncation, more bool) apitypes.HistoryCoverage {
	return apitypes.HistoryCoverage{Recording: recording, Since: knownTime(since), More: more,
		Truncated: mapSlice(truncated, func(t state.Truncation) apitypes.HistoryTruncation {
			return apitypes.HistoryTruncation{
				Subject: t.Subject, Index: t.Index, Time: knownTime(t.Time), Reason: t.Reason,
			}
		})}
}

// knownTime returns nil for the zero time, which JSON then encodes as null.
func knownTime(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	return &t
}
