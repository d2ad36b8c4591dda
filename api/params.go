package api

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"praetor/internal/apitypes"
	"praetor/internal/lib/spelling"
	"praetor/internal/state"
)

// paramType is the syntax of a query parameter's value.
type paramType uint8

const (
	text        paramType = iota
	flag                  // ?name or ?name=true; ?name=false is the same as omitting it
	boolean               // ?name=true or ?name=false; the value is required
	number                // an unsigned 64-bit integer
	positive              // a number other than 0
	duration              // "10s", "5m"
	pair                  // key:value; may be repeated
	defaultOnly           // "default" or empty; no other value is supported
)

// knownParams lists all query parameters of Consul's API, plus Praetor's own. As in
// Consul, other parameters are ignored, unless they look like misspellings.
var knownParams = map[string]paramType{
	"acquire": text, "address": text, "after": text, "cas": number, "changes": flag, "cluster": text,
	"connect": flag, "enable": boolean, "filter": text, "flags": number,
	"format": text, "global": flag, "hash": text, "id": text, "keys": flag, "limit": number, "local-only": flag,
	"logjson": flag, "loglevel": text,
	"merge-central-config": flag, "name": text, "near": text, "node": text,
	"node-meta": pair, "note": text, "passing": flag,
	"prune": flag, "raw": flag, "reason": text, "recent": flag, "recurse": flag,
	"relay-factor": number, "release": text,
	"replace-existing-checks": flag, "segment": text, "separator": text, "service": text, "sg": text, "tag": text,
	"wan": flag,

	"dry-run": flag, "no-history": flag, "since": text, "to": number,

	"access": text, "as": text, "authmethod": text, "expanded": flag, "policy": text,
	"resource": text, "role": text, "servicename": text,

	// These parameters are accepted everywhere, because they are harmless where they
	// have no effect: a write satisfies every consistency mode, an uncached response is
	// fresh enough for ?cached, and only the default namespace and partition exist.
	"cached": flag, "consistent": flag, "datacenter": text, "dc": text, "index": number, "leader": flag,
	"max_stale": duration, "ns": defaultOnly, "partition": defaultOnly,
	"peer": defaultOnly, "pretty": flag, "stale": flag,
	"token": text, "wait": duration,
}

// commonParams lists the parameters that every method of every route accepts.
const commonParams = "cached consistent datacenter dc index leader max_stale ns partition peer pretty stale token wait"

// blankAllowedParams lists the numeric and duration parameters for which an empty value
// is the same as omitting the parameter. For example, a script that stores the last
// index in a variable sends an empty index the first time. ?cas is not listed: a write
// with an empty ?cas is rejected.
const blankAllowedParams = "index limit max_stale relay-factor wait"

// ignorableOnDelete lists the parameters that a delete can safely ignore, because they
// would not limit what is deleted.
const ignorableOnDelete = "connect format global hash merge-central-config near pretty raw recent relay-factor"

// writeGuards lists the parameters that must not be ignored on a write, because the
// write could then overwrite a value unintentionally.
const writeGuards = "acquire cas datacenter dc release"

// paramTypes holds the name of each parameter type, for the reference, and a description of
// its valid values, for error messages.
var paramTypes = [...]struct{ name, hint string }{
	text:        {"text", ""},
	flag:        {"flag", "true or false, or no value for true"},
	boolean:     {"boolean", "true or false"},
	number:      {"number", "a number between 0 and 18446744073709551615"},
	positive:    {"number", "a number between 1 and 18446744073709551615"},
	duration:    {"duration", "a duration such as 10s or 5m"},
	pair:        {"key:value", "a pair such as key:value"},
	defaultOnly: {"default", "default or an empty value, because Praetor does not support namespaces, partitions or peers"},
}

// query is a request's validated query string.
type query struct {
	params  []param // sorted by name; the values of one name are in request order
	mode    state.ReadMode
	ignored []string // parameters that had no effect, reported in a warning
}

// A param is one name=value pair of a query string.
type param struct{ name, value string }

// maxParams limits the parameters of a request, because each unknown name is compared
// with all known ones.
const maxParams = 1024

// splitQuery is like url.ParseQuery, but avoids building a map for a few parameters.
func splitQuery(raw string) (q query, _ error) {
	n := strings.Count(raw, "&") + 1
	if n > maxParams {
		return q, fmt.Errorf("%d parameters, limit is %d", n, maxParams)
	}
	if strings.Contains(raw, ";") {
		return q, errors.New("invalid semicolon separator in query")
	}
	q.params = make([]param, 0, n)
	for pair := range strings.SplitSeq(raw, "&") {
		name, value, _ := strings.Cut(pair, "=")
		name, nameErr := url.QueryUnescape(name)
		value, valueErr := url.QueryUnescape(value)
		if err := cmp.Or(nameErr, valueErr); err != nil {
			return query{}, err
		} else if pair != "" {
			q.params = append(q.params, param{name, value})
		}
	}
	slices.SortStableFunc(q.params, func(a, b param) int { return strings.Compare(a.name, b.name) })
	return q, nil
}

// parseQuery validates every parameter that the method uses, so the accessors of the
// returned query cannot fail. Other parameters are ignored if that is harmless. A write
// is rejected if it misspells one of writeGuards, and a delete is rejected if an unused
// parameter may have been intended to limit it.
func parseQuery(raw string, m method, isDelete bool) (query, error) {
	if raw == "" {
		return query{}, nil
	}
	q, err := splitQuery(raw)
	if err != nil {
		return query{}, Invalidf("Invalid query string: %v", err)
	}
	for _, p := range q.params {
		name := p.name
		_, known := knownParams[name]
		suggestion := ""
		if !known {
			suggestion = suggestParam(name, m)
		}
		switch {
		case containsWord(m.params, name) || containsWord(commonParams, name):
			if err := checkValue(name, m.paramType(name), p.value,
				isDelete && containsWord(m.params, name)); err != nil {
				return query{}, err
			}
		case suggestion != "" && (isRead(m.name) || !isDelete && !containsWord(writeGuards, suggestion)):
			q.ignored = append(q.ignored, fmt.Sprintf("?%s, did you mean ?%s", name, suggestion))
		case suggestion != "":
			return query{}, Invalidf("Unknown parameter %.40q, did you mean %q?", name, suggestion)
		case known && isDelete && !containsWord(ignorableOnDelete, name):
			return query{}, Invalidf("Parameter %q is not supported here: %s accepts %s",
				name, m.name, cmp.Or(strings.ReplaceAll(m.params, " ", ", "), "only the common parameters"))
		case known:
			q.ignored = append(q.ignored, "?"+name)
		}
	}
	q.ignored = slices.Compact(q.ignored)
	q.mode, err = q.consistency()
	return q, err
}

// namespacelessPaths matches the paths that concern agents and servers and therefore do
// not depend on a namespace.
var namespacelessPaths = regexp.MustCompile(
	`^/v1/(status/|operator/|coordinate/|catalog/datacenters|agent/(members|self|host|version|metrics|monitor|reload|join))`)

// withoutNamespace returns u's query string, with ?ns removed if the path does not
// depend on a namespace. Clients add ?ns to every request when $CONSUL_NAMESPACE is
// set.
func withoutNamespace(u *url.URL) string {
	if !strings.Contains(u.RawQuery, "ns=") || !namespacelessPaths.MatchString(u.Path) {
		return u.RawQuery
	}
	return strings.Join(slices.DeleteFunc(strings.Split(u.RawQuery, "&"), func(p string) bool {
		return strings.HasPrefix(p, "ns=")
	}), "&")
}

// withoutCached returns r without its ?cached parameter.
func withoutCached(r *http.Request) *http.Request {
	isCached := func(p string) bool { return p == "cached" || strings.HasPrefix(p, "cached=") }
	r = r.Clone(r.Context())
	r.URL.RawQuery = strings.Join(slices.DeleteFunc(strings.Split(r.URL.RawQuery, "&"), isCached), "&")
	return r
}

// paramType returns the type of one of m's parameters. The size of a page must be
// positive, whereas Consul's other uses of ?limit accept 0 or nothing for no limit.
func (m method) paramType(name string) paramType {
	if name == "limit" && containsWord(m.params, "after") {
		return positive
	}
	return knownParams[name]
}

// checkValue validates a value of a parameter. As in Consul, a flag may have any
// value; Python, for example, sends a valueless flag as ?recurse=None. If strict is
// set, a flag's value must be recognizably true or false.
func checkValue(name string, typ paramType, v string, strict bool) error {
	if !typ.accepts(v, strict) && (v != "" || typ == positive || !containsWord(blankAllowedParams, name)) {
		return Invalidf("Invalid value %.1000q for parameter %q: expected %s", v, name, paramTypes[typ].hint)
	}
	return nil
}

// suggestParam returns the parameter of m that the unknown name is most likely a
// misspelling of, or "". It requires a closer match than the suggestions in other
// errors do, because users add their own parameters, such as ?ts and ?user, for caches
// and proxies.
func suggestParam(name string, m method) string {
	maxDistance := 0
	switch {
	case len(name) >= 6:
		maxDistance = 2
	case len(name) >= 4:
		maxDistance = 1
	}
	names := strings.Fields(m.params + " " + commonParams)
	normalize := func(s string) string { return strings.ReplaceAll(apitypes.FoldName(s), "-", "") }
	suggestion := spelling.NearestWithin(maxDistance, normalize(name), names, normalize)
	if suggestion == "" && len(name) >= 3 { // ?csa has the same letters as ?cas
		letters := func(s string) string { return string(slices.Sorted(slices.Values([]byte(normalize(s))))) }
		suggestion = spelling.NearestWithin(0, letters(name), names, letters)
	}
	return suggestion
}

// firstUnknown returns the name of the first unknown parameter, or "".
func (q query) firstUnknown() string {
	for _, p := range q.params {
		if _, known := knownParams[p.name]; !known {
			return p.name
		}
	}
	return ""
}

// accepts reports whether v is a valid value of this type. A flag accepts any value
// unless strict is set.
func (t paramType) accepts(v string, strict bool) bool {
	var err error
	switch t {
	case flag:
		_, recognized := parseFlag(v)
		return recognized || !strict
	case boolean:
		_, recognized := parseFlag(v)
		return recognized && v != ""
	case number:
		_, err = strconv.ParseUint(v, 10, 64)
	case positive:
		n, err := strconv.ParseUint(v, 10, 64)
		return err == nil && n > 0
	case duration:
		d, err := time.ParseDuration(v)
		return err == nil && d >= 0
	case defaultOnly:
		return v == "" || v == "default"
	case pair:
		key, _, ok := strings.Cut(v, ":")
		return ok && key != ""
	}
	return err == nil
}

// consistency returns the requested read mode. ?max_stale implies a stale read.
// Specifying more than one mode is an error.
func (q query) consistency() (state.ReadMode, error) {
	stale, consistent, leader := q.flag("stale") || q.duration("max_stale") > 0, q.flag("consistent"), q.flag("leader")
	const conflict = "Cannot specify ?%s with ?%s, conflicting semantics: choose one"
	switch {
	case stale && consistent:
		return 0, Invalidf(conflict, "stale", "consistent")
	case stale && leader:
		return 0, Invalidf(conflict, "stale", "leader")
	case consistent && leader:
		return 0, Invalidf(conflict, "consistent", "leader")
	case consistent && q.flag("cached"):
		return 0, Invalidf(conflict, "cached", "consistent")
	case stale:
		return state.Stale, nil
	case consistent:
		return state.Consistent, nil
	}
	return state.Default, nil
}

// lookup returns the parameter's first value, and whether it was given.
func (q query) lookup(name string) (value string, ok bool) {
	for _, p := range q.params {
		if p.name == name {
			return p.value, true
		}
	}
	return "", false
}

// all returns all values of a parameter.
func (q query) all(name string) (values []string) {
	for _, p := range q.params {
		if p.name == name {
			values = append(values, p.value)
		}
	}
	return values
}

// has reports whether the parameter was given, with any value.
func (q query) has(name string) bool { _, ok := q.lookup(name); return ok }

// text returns the parameter's first value, or "".
func (q query) text(name string) string { v, _ := q.lookup(name); return v }

// flag reports whether the parameter was given and is not false.
func (q query) flag(name string) bool {
	v, ok := q.lookup(name)
	on, _ := parseFlag(v)
	return ok && on
}

// parseFlag parses the value of a flag. Any value that does not mean false counts as
// true. recognized reports whether v is a conventional spelling of true or false.
func parseFlag(v string) (on, recognized bool) {
	switch strings.ToLower(v) {
	case "0", "f", "false", "n", "no", "off":
		return false, true
	case "", "1", "t", "true", "y", "yes", "on":
		return true, true
	}
	return true, false
}

// number returns the parameter's value, or 0 if it was not given.
func (q query) number(name string) uint64 {
	if !q.has(name) {
		return 0
	}
	n, _ := strconv.ParseUint(q.text(name), 10, 64)
	return n
}

// duration returns the parameter's value, or 0 if it was not given.
func (q query) duration(name string) time.Duration {
	if !q.has(name) {
		return 0
	}
	d, _ := time.ParseDuration(q.text(name))
	return d
}

// containsWord reports whether the space-separated list words contains word.
func containsWord(words, word string) bool {
	for w := range strings.SplitSeq(words, " ") {
		if w == word {
			return true
		}
	}
	return false
}
