package api

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"praetor/internal/apitypes"
	"praetor/internal/lib/radix"
	"praetor/internal/state"
	"praetor/kv"
)

// checkHistoryKey validates the key or prefix in the path.
func checkHistoryKey(c *call, isPrefix bool) error {
	switch name := c.params.firstUnknown(); {
	case c.isDelete && name != "": // it may have been meant as ?dry-run, or to limit the effect
		return Invalidf("Unknown parameter %.40q: this request does not allow unknown parameters", name)
	case c.pathArg == "" && !isPrefix:
		return Invalidf("Missing key name: add a key to the path, or use ?recurse")
	case c.pathArg == "" && c.isDelete && !strings.HasSuffix(c.r.URL.Path, "/"):
		return Invalidf("Missing prefix: to select all keys, end the path with a slash")
	case !isPrefix:
		return checkKey(c.pathArg)
	case c.pathArg != "" && kv.ValidateKey(c.pathArg) != nil && kv.ValidateKey(c.pathArg+"x") != nil:
		// "a/." is a prefix of "a/.x"
		return checkKey(c.pathArg)
	}
	return nil
}

// historyKeys returns the versions of a key, or of all keys under a prefix.
func (a *API) historyKeys(c *call) (any, error) {
	recurse := c.params.flag("recurse")
	if err := checkHistoryKey(c, recurse); err != nil {
		return nil, err
	}
	q, err := a.historyQuery(c)
	if err != nil {
		return nil, err
	}
	if recurse { // the router has authorized a single key
		q.AllowKey = func(key string) bool { return c.recordFiltered(c.canReadKey(key)) }
	}
	return a.read(c, func(v *state.View, w *radix.Waiter) (_ any, index uint64) {
		var h state.KeyHistory
		versions, more := newestWrites(q, func(v state.KeyVersion) uint64 {
			return v.Index
		}, func(q state.HistoryQuery) []state.KeyVersion {
			h, index = v.KeyHistory(c.pathArg, recurse, q, w)
			return h.Versions
		})
		if recurse && !hasVisibleTracking(c, v) {
			h.Tracked, h.Since = false, time.Time{}
		}
		return apitypes.KeyHistory{
			HistoryCoverage: toCoverage(h.Recording, h.Since, h.Truncated, more),
			Tracked:         h.Tracked,
			Versions:        toKeyVersions(v, versions),
		}, index
	})
}

// hasVisibleTracking reports whether a tracked prefix contains the requested prefix, or
// lies under it and is not hidden from the caller.
func hasVisibleTracking(c *call, v *state.View) bool {
	tracked, _ := v.TrackedPrefixes(nil)
	return slices.ContainsFunc(tracked, func(p state.TrackedPrefix) bool {
		return strings.HasPrefix(c.pathArg, p.Prefix) ||
			strings.HasPrefix(p.Prefix, c.pathArg) && c.canReadKey(p.Prefix)
	})
}

// toKeyVersions adds to each version what it replaced, which ?limit and ?since may have
// left out of the list.
func toKeyVersions(v *state.View, versions []state.KeyVersion) []apitypes.KeyVersion {
	byKey := map[string][]state.KeyVersion{}
	return mapSlice(versions, func(version state.KeyVersion) apitypes.KeyVersion {
		out := apitypes.KeyVersion{Key: version.Key, Index: version.Index,
			Time: knownTime(version.Time), AccessorID: version.AccessorID,
			Deleted: version.Deleted, KeyContent: apitypes.KeyContent{Flags: version.Flags, Value: version.Value}}
		all, ok := byKey[version.Key]
		if !ok {
			h, _ := v.KeyHistory(version.Key, false, state.HistoryQuery{}, nil)
			all, byKey[version.Key] = h.Versions, h.Versions
		}
		switch i := slices.IndexFunc(all, func(older state.KeyVersion) bool { return older.Index < version.Index }); {
		case i >= 0 && !all[i].Deleted:
			out.Previous = &apitypes.KeyContent{Flags: all[i].Flags, Value: all[i].Value}
		case i >= 0:
			out.Created = true
		case out.Time != nil && !version.Deleted: // it is new if the history covers the time before it
			_, _, err := v.PlanRevert(state.Revert{Key: version.Key, To: version.Index - 1})
			out.Created = err == nil
		}
		return out
	})
}

func (a *API) historyTracked(c *call) (any, error) {
	return a.read(c, func(v *state.View, w *radix.Waiter) (any, uint64) {
		tracked, index := v.TrackedPrefixes(w)
		tracked = filterByACL(c, tracked, func(p state.TrackedPrefix) bool { return c.canReadKey(p.Prefix) })
		return mapSlice(tracked, func(p state.TrackedPrefix) apitypes.TrackedPrefix {
			return apitypes.TrackedPrefix(p)
		}), index
	})
}

func (a *API) historyTrack(c *call) (any, error) {
	return a.writeHistory(c, true, state.TrackCommand(c.pathArg))
}

func (a *API) historyUntrack(c *call) (any, error) {
	return a.writeHistory(c, true, state.UntrackCommand(c.pathArg))
}

func (a *API) historyPurge(c *call) (any, error) {
	recurse := c.params.flag("recurse")
	return a.writeHistory(c, recurse, state.PurgeCommand(c.pathArg, recurse))
}

func (a *API) writeHistory(c *call, isPrefix bool, cmd []byte) (any, error) {
	if err := checkHistoryKey(c, isPrefix); err != nil {
		return nil, err
	}
	return a.write(c, cmd)
}

// historyRevert restores a key, or all keys under a prefix, to their state at ?to. The
// write is conditional on the state that the plan was made from, so the response lists
// exactly what changed.
func (a *API) historyRevert(c *call) (any, error) {
	r := state.Revert{Key: c.pathArg, Recurse: c.params.flag("recurse"), To: c.params.number("to")}
	switch err := checkHistoryKey(c, r.Recurse); {
	case err != nil:
		return nil, err
	case r.To == 0:
		return nil, Invalidf("Missing ?to: specify the index whose state to restore")
	case c.params.has("cas") && c.params.number("cas") == 0:
		return nil, Invalidf("Invalid ?cas: it must be at least 1; use the Index of a dry run")
	}
	if err := a.cfg.Store.Barrier(c.r.Context(), state.Default); err != nil {
		return nil, err
	}
	v := a.cfg.Store.View()
	r.CAS = c.params.number("cas")
	changes, err := planRevert(v, r)
	if err != nil {
		return nil, err
	}
	r.CAS = v.ClientIndex()
	result := apitypes.Revert{
		Index: r.CAS, Changes: mapSlice(changes, func(change state.RevertChange) apitypes.RevertChange {
			return toRevertChange(v, change)
		}),
	}
	if len(changes) == 0 || c.params.flag("dry-run") {
		return result, nil
	}
	switch res, err := a.submit(c, state.RevertUnlockedCommand(r)); {
	case err != nil:
		return nil, err
	case !res.OK:
		_, reason := planRevert(a.cfg.Store.View(), r)
		return nil, cmp.Or(reason, revertConflict(""))
	default:
		result.Index = res.Index
		return result, nil
	}
}

// planRevert returns the changes that r would make in v, or the reason to refuse it.
func planRevert(v *state.View, r state.Revert) ([]state.RevertChange, error) {
	changes, index, err := v.PlanRevert(r)
	newest, _ := v.KeyHistory(r.Key, r.Recurse, state.HistoryQuery{Limit: 1}, nil)
	partIsLost := func(t state.Truncation) bool { return t.Index > r.To && len(t.Subject) > len(r.Key) }
	switch locked := state.FirstLocked(v.KV, changes); {
	case err != nil && slices.ContainsFunc(newest.Truncated, partIsLost):
		return nil, Invalidf("%v. Revert the other subfolders or keys one by one", err)
	case err != nil:
		return nil, invalid(err)
	case r.CAS != 0 && len(newest.Versions) > 0 && newest.Versions[0].Index > r.CAS:
		return nil, revertConflict(fmt.Sprintf(" (%q at index %d)", newest.Versions[0].Key, newest.Versions[0].Index))
	case r.CAS != 0 && index > r.CAS: // a backup was restored
		return nil, revertConflict("")
	case locked != nil:
		return nil, &Error{http.StatusConflict,
			fmt.Sprintf("Nothing was reverted because a session holds the lock on %q: "+
				"revert the other subfolders or keys one by one, or wait until the lock is released", locked.Key)}
	}
	return changes, nil
}

func revertConflict(detail string) error {
	return &Error{
		http.StatusConflict, "Nothing was reverted because a key has changed in the meantime" + detail +
			": review the history and try again",
	}
}

func toRevertChange(v *state.View, change state.RevertChange) apitypes.RevertChange {
	out := apitypes.RevertChange{Key: change.Key, Action: "delete"}
	if !change.Delete {
		out.Action, out.To = "set", &apitypes.KeyContent{Flags: change.Flags, Value: change.Value}
	}
	if e, _ := v.KV.Get(change.Key, nil); e != nil {
		out.From = &apitypes.KeyContent{Flags: e.Flags, Value: e.Value}
	}
	return out
}
