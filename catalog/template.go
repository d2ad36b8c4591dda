package catalog

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"praetor/internal/lib/pattern"
)

// A template is a prepared query with variables in its strings. It matches every name
// that begins with the query's name:
//
//	Name "geo-db", Regexp "^geo-db-(.*?)-([^\-]+?)$",
//	Service "mysql-${match(1)}", Tags ["${match(2)}"]
//
//	a request for geo-db-customer-primary expands to:
//	Service "mysql-customer", Tags ["primary"]
type template struct {
	query *Query
	re    *regexp.Regexp // nil if there is none or this release cannot compile it
}

func newTemplate(q *Query) *template {
	re, _ := CompileRegexp(q.Template.Regexp)
	return &template{q, re}
}

// CompileRegexp compiles the regular expression of a template, and returns nil if re is
// empty. Call it when a client submits a query, but not when applying the log, because
// which expressions compile depends on the release.
func CompileRegexp(re string) (*regexp.Regexp, error) {
	if re == "" {
		return nil, nil
	}
	compiled, err := pattern.Compile(re)
	if err != nil {
		return nil, fmt.Errorf("%w: Template.Regexp: %v", ErrInvalid, err)
	}
	return compiled, nil
}

// instantiate expands the template for a name that it matches.
func (t *template) instantiate(requested string) (*Query, error) {
	vars := variables{full: requested, prefix: t.query.Name}
	if len(foldName(requested)) == len(requested) { // lowercasing preserved the byte offsets
		vars.suffix = requested[len(foldName(t.query.Name)):]
	} else {
		vars.suffix = foldName(requested)[len(foldName(t.query.Name)):]
	}
	if t.re != nil {
		vars.groups = t.re.FindStringSubmatch(requested)
	}
	q := *t.query
	var err error
	q.Service, err = q.Service.mapStrings(func(s string) (string, error) { return expand(s, vars.value) })
	if q.Template.RemoveEmptyTags {
		q.Service.Tags = slices.DeleteFunc(q.Service.Tags, func(tag string) bool { return tag == "" })
	}
	return &q, err
}

// variables holds the values that are substituted into a template.
type variables struct {
	full, prefix, suffix string   // the requested name and its two parts
	groups               []string // regexp submatches; nil if there is no match
}

// value returns the value of a variable, or an error if there is no such
// variable. The value of a missing group is "".
func (v variables) value(name string) (string, error) {
	switch name {
	case "name.full":
		return v.full, nil
	case "name.prefix":
		return v.prefix, nil
	case "name.suffix":
		return v.suffix, nil
	case "agent.segment":
		return "", nil // network segments are not supported; the default one has no name
	}
	n, ok := groupNumber(name)
	if !ok {
		return "", fmt.Errorf("%w: unknown variable ${%s}; use name.full, name.prefix, name.suffix, match(N) or agent.segment",
			ErrInvalid, abbreviate(name))
	}
	if n < len(v.groups) {
		return v.groups[n], nil
	}
	return "", nil
}

// groupNumber parses "match(N)" and returns N.
func groupNumber(name string) (n int, ok bool) {
	arg, isMatch := strings.CutPrefix(name, "match")
	arg, hasOpen := strings.CutPrefix(strings.TrimSpace(arg), "(")
	arg, hasClose := strings.CutSuffix(arg, ")")
	n, err := strconv.Atoi(strings.TrimSpace(arg))
	return n, isMatch && hasOpen && hasClose && err == nil && n >= 0
}

// expand replaces each ${NAME} in s by the value of NAME. "$${" becomes "${".
func expand(s string, value func(name string) (string, error)) (string, error) {
	var b strings.Builder
	for inserted := 0; ; {
		before, rest, found := strings.Cut(s, "${")
		b.WriteString(before)
		if !found {
			return b.String(), nil
		}
		if strings.HasSuffix(before, "$") {
			b.WriteString("{")
			s = rest
			continue
		}
		variable, after, closed := strings.Cut(rest, "}")
		if !closed {
			return "", fmt.Errorf("%w: %q has a ${ without a closing }", ErrInvalid, abbreviate(s))
		}
		text, err := value(strings.TrimSpace(variable))
		if err != nil {
			return "", err
		}
		if inserted <= MaxName { // more would cost memory, and cannot be part of a name or tag
			b.WriteString(text)
			inserted += len(text)
		}
		s = after
	}
}

// mapStrings returns a copy of s with f applied to each of its strings, and the first
// error that f returned. Map keys are not changed.
func (s ServiceQuery) mapStrings(f func(string) (string, error)) (ServiceQuery, error) {
	var firstErr error
	rewriteString := func(in string) string {
		out, err := f(in)
		firstErr = cmp.Or(firstErr, err)
		return out
	}
	rewriteList := func(in []string) (out []string) {
		for _, e := range in {
			out = append(out, rewriteString(e))
		}
		return out
	}
	rewriteMap := func(in map[string]string) map[string]string {
		if in == nil {
			return nil
		}
		out := make(map[string]string, len(in))
		for _, k := range sortedKeys(in) {
			out[k] = rewriteString(in[k])
		}
		return out
	}
	s.Service, s.Near = rewriteString(s.Service), rewriteString(s.Near)
	s.IgnoreCheckIDs, s.Tags = rewriteList(s.IgnoreCheckIDs), rewriteList(s.Tags)
	s.NodeMeta, s.ServiceMeta = rewriteMap(s.NodeMeta), rewriteMap(s.ServiceMeta)
	s.Failover.Datacenters = rewriteList(s.Failover.Datacenters)
	s.Failover.Targets = slices.Clone(s.Failover.Targets)
	for i := range s.Failover.Targets {
		t := &s.Failover.Targets[i]
		t.Peer, t.Datacenter = rewriteString(t.Peer), rewriteString(t.Datacenter)
	}
	return s, firstErr
}
