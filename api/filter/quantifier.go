package filter

import (
	"fmt"
	"slices"
	"strings"
)

// MaxQuantifiers is how deeply any and all may nest. The inner one visits all
// its elements for each element of the outer one.
const MaxQuantifiers = 2

// quantifier tests the elements of a list or map. The expression in its braces
// refers to an element by the names that the quantifier gives it.
//
//	any Checks as c { c.Status == critical and c.Name == "disk" }
//	all Meta as key, value { key matches "^x-" or value is not empty }
type quantifier struct {
	over  *match   // ranges over the elements; its not is set for all
	names []string // one for the element, or two for its index or key and its value; _ names nothing
	inner node
}

func (q *quantifier) format(b *strings.Builder) {
	word := "any "
	if q.over.negated {
		word = "all "
	}
	b.WriteString(word + q.over.selector() + " as " + strings.Join(q.names, ", ") + " { ")
	q.inner.format(b)
	b.WriteString(" }")
}

// parseQuantifier parses a quantifier. It returns nil if there is none, because any
// and all may also be selectors or values.
func (p *parser) parseQuantifier(depth int) (*quantifier, error) {
	start := p.offset
	q := &quantifier{over: &match{op: opRange, negated: p.acceptKeyword("all")}}
	if !q.over.negated && !p.acceptKeyword("any") {
		return nil, nil
	}
	p.skipSpace()
	if c := p.peek(); !isLetter(c) && c != '"' || slices.ContainsFunc(operatorWords, p.acceptKeyword) {
		p.offset = start
		return nil, nil
	}
	if p.quantifierDepth++; p.quantifierDepth > MaxQuantifiers {
		return nil, &Error{p.offset + 1, fmt.Sprintf("any and all nest deeper than %d", MaxQuantifiers)}
	}
	defer func() { p.quantifierDepth-- }()
	selector, err := p.parseOperand("a selector")
	if err == nil {
		err = q.over.setSelector(selector)
	}
	if err == nil && !p.acceptKeyword("as") {
		err = p.expected("as")
	}
	if err == nil {
		q.names, err = p.parseVariables()
	}
	if err == nil && !p.acceptSymbol("{") {
		err = p.expected("{")
	}
	if err == nil {
		q.inner, err = p.parseOr(depth + 1)
	}
	if err == nil && !p.acceptSymbol("}") {
		err = p.expected("and, or, or }")
	}
	return q, err
}

// parseVariables parses the names of an element: one name, or two with a comma.
func (p *parser) parseVariables() ([]string, error) {
	var names []string
	for {
		p.skipSpace()
		name := p.scanWhile(isWordChar)
		if name != "_" && !isWord(name) {
			p.offset -= len(name)
			return nil, p.expected("a name")
		}
		if names = append(names, name); len(names) == 2 || !p.acceptSymbol(",") {
			return names, nil
		}
	}
}

// scope is the current element of a quantifier. The outermost scope has no
// element.
type scope struct {
	root       any // the value that the filter is applied to
	outer      *scope
	key, value any // of the element
}

// binding maps the names in a quantifier to fields.
type binding struct {
	outer  *binding
	fields map[string]Field[*scope]
}

// bodyCompiler returns a function that compiles the expression in a quantifier's
// braces into a test of one element.
func bodyCompiler[T any](q *quantifier, fields Schema[T], outer *binding) func(elem, key, value Field[*scope]) (test[*scope], error) {
	return func(elem, key, value Field[*scope]) (test[*scope], error) {
		bound := map[string]Field[*scope]{q.names[0]: elem}
		if len(q.names) == 2 {
			bound = map[string]Field[*scope]{q.names[0]: key, q.names[1]: value}
		}
		delete(bound, "_")
		ok, err := compile(q.inner, fields, &binding{outer, bound})
		return func(in, _ *scope) bool { return ok(in, in.root.(T)) }, err
	}
}

// quantify returns the test of a quantifier over the items of a T. If a
// quantifier over a map has only one name, it names the key.
func quantify[T, K, V any](m *match, items func(T) func(yield func(K, V) bool), key Field[K], value Field[V], isMap bool) (test[T], error) {
	k := scopeField(key, func(s *scope) any { return s.key })
	v := scopeField(value, func(s *scope) any { return s.value })
	elem := v
	if isMap {
		elem = k
	}
	ok, err := m.body(elem, k, v)
	return func(in *scope, x T) bool {
		for key, value := range items(x) {
			if s := (&scope{in.root, in, key, value}); ok(s, s) != m.negated {
				return !m.negated
			}
		}
		return m.negated
	}, err
}

// scopeField turns a field of a V into a field of a scope. of returns the V.
func scopeField[V any](f Field[V], get func(*scope) any) Field[*scope] {
	return func(m *match, depth int) (test[*scope], error) {
		ok, err := f(m, depth)
		return func(in, s *scope) bool { return ok(in, get(s).(V)) }, err
	}
}

// compileBound returns the test of a match whose selector begins with a name
// from a surrounding quantifier. Without such a name it returns nil.
func compileBound[T any](m *match, bound *binding) (test[T], error) {
	for up := 0; bound != nil; bound, up = bound.outer, up+1 {
		field := bound.fields[m.path[0].name]
		if field == nil {
			continue
		}
		ok, err := field(m, 1)
		return func(in *scope, _ T) bool {
			s := in
			for range up {
				s = s.outer
			}
			return ok(in, s)
		}, err
	}
	return nil, nil
}
