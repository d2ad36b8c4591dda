package api

import (
	"strconv"
	"strings"

	"praetor/internal/header"
	"praetor/internal/lib/radix"
	"praetor/internal/state"
	"praetor/kv"
)

// A keyPage is the result of listing keys. A blocking query responds when any of its
// fields changes.
type keyPage struct {
	names   []string    // with ?keys
	entries []*kv.Entry // otherwise
	more    bool
}

// kvList lists the names (?keys) or entries (?recurse) under a prefix. Every page has
// the index of the whole prefix.
func (a *API) kvList(c *call) (any, error) {
	l := kv.Listing{Prefix: c.pathArg, After: c.params.text("after"), NamesOnly: c.params.flag("keys")}
	if l.NamesOnly {
		l.Separator = c.params.text("separator")
	}
	value, err := a.read(c, func(v *state.View, w *radix.Waiter) (any, uint64) {
		if l.Visible = nil; c.caller != nil {
			// The header describes the whole prefix. If it described the page, a caller
			// could vary ?after to work out the names of hidden keys.
			c.recordFiltered(!v.KV.Hides(l.Prefix, c.caller.MayReadKeysFrom))
			l.Visible = c.caller.MayReadKeysFrom
		}
		return readKeyPage(v.KV, l, c.params.number("limit")), v.KV.PrefixIndex(l.Prefix, w)
	})
	if err != nil {
		return nil, err
	}
	page := value.(keyPage)
	if c.params.isPaged() {
		c.w.Header().Set(header.More, strconv.FormatBool(page.more))
	}
	switch {
	case len(page.entries) > 0:
		return page.entries, nil
	case len(page.names) > 0, l.NamesOnly && l.Prefix == "": // listing all keys never returns 404
		return orEmpty(page.names), nil
	}
	return notFound{}, nil
}

// readKeyPage returns the first limit names or entries of a listing, or all of them if
// limit is 0.
func readKeyPage(s *kv.State, l kv.Listing, limit uint64) (page keyPage) {
	for name, e := range s.Scan(l) {
		switch {
		case limit > 0 && uint64(len(page.names)+len(page.entries)) == limit:
			page.more = true
			return page
		case l.NamesOnly:
			page.names = append(page.names, name)
		default:
			page.entries = append(page.entries, e)
		}
	}
	return page
}

// isPaged reports whether a read of keys asks for a page.
func (q query) isPaged() bool { return q.has("limit") || q.has("after") }

// checkPaging rejects a ?limit or ?after that cannot have the intended effect.
func checkPaging(q query, prefix string) error {
	switch after := q.text("after"); {
	case !q.isPaged():
	case q.flag("changes"):
		return Invalidf("Cannot specify ?limit or ?after with ?changes: a partial list of changes cannot be applied")
	case q.has("after") && !q.flag("keys") && !q.flag("recurse"): // a single key is within any limit
		return Invalidf("Invalid use of ?after: it requires ?keys or ?recurse")
	case after != "" && !strings.HasPrefix(after, prefix):
		return Invalidf("Invalid ?after: %.100q does not begin with the prefix %.100q; pass the last name of the previous page", after, prefix)
	}
	return nil
}
