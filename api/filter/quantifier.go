package filter

import (
	"fmt"
	"slices"
	"strings"
	"sync"
)

// MaxQuantifiers is the maximum nesting depth of "any" and "all". An inner quantifier
// visits all its elements once per element of the outer one.
const MaxQuantifiers = 2

// quantifier tests the elements of a list or map. The expression in braces refers to
// the current element through the quantifier's variables.
//
//	any Checks as c { c.Status == critical and c.Name == "disk" }
//	all Meta as key, value { key matches "^x-" or value is not empty }
type quantifier struct {
	collection *match   // selects the collection; negated is set for "all"
	names      []string // variables: the element, or its index or key and its value; _ is ignored
	body       node
}

func (q *quantifier) format(b *strings.Builder) {
	word := "any "
	if q.collection.negated {
		word = "all "
	}
	b.WriteString(word + q.collection.selector() + " as " + strings.Join(q.names, ", ") + " { ")
	q.body.format(b)
	b.WriteString(" }")
}

// parseQuantifier parses a quantifier. It returns nil if none starts here, since "any"
// and "all" are also valid selectors and values.
func (p *parser) parseQuantifier(depth int) *quantifier {
	start := p.offset
	q := &quantifier{collection: &match{op: opQuantify, negated: p.acceptKeyword("all")}}
	if !q.collection.negated && !p.acceptKeyword("any") {
		return nil
	}
	p.skipSpace()
	if c := p.peek(); !isLetter(c) && c != '"' || slices.ContainsFunc(operatorWords, p.acceptKeyword) {
		p.offset = start
		return nil
	}
	if p.quantifierDepth++; p.quantifierDepth > MaxQuantifiers {
		p.fail(p.offset+1, fmt.Sprintf("any and all nest deeper than %d", MaxQuantifiers))
	}
	q.collection.path = p.asSelector(p.parseOperand("a selector"))
	if !p.acceptKeyword("as") {
		p.expected("as")
	}
	q.names = []string{p.parseVariable()}
	if p.acceptSymbol(",") {
		q.names = append(q.names, p.parseVariable())
	}
	if !p.acceptSymbol("{") {
		p.expected("{")
	}
	q.body = p.parseOr(depth + 1)
	if !p.acceptSymbol("}") {
		p.expected(`"and", "or" or "}"`)
	}
	p.quantifierDepth--
	return q
}

// parseVariable parses the name of a quantifier's variable.
func (p *parser) parseVariable() string {
	p.skipSpace()
	name := p.scanWhile(isWordChar)
	if name != "_" && !isWord(name) {
		p.offset -= len(name)
		p.expected("a name")
	}
	return name
}

// scope holds the current element of a quantifier during evaluation. The outermost
// scope has no element.
type scope struct {
	root       any // points to the value that the filter is applied to
	outer      *scope
	key, value any // point to the current element
}

// withRoot wraps the test of a quantifier so that it has an outermost scope. Scopes are
// pooled, because a filter may enter millions of them.
func withRoot[T any](pred test[T]) test[T] {
	pool := sync.Pool{New: func() any { return &scope{root: new(T)} }}
	return func(in *scope, v T) bool {
		if in == nil {
			in = pool.Get().(*scope)
			defer pool.Put(in)
			*in.root.(*T) = v
		}
		return pred(in, v)
	}
}

// binding maps a quantifier's variables to fields.
type binding struct {
	outer  *binding
	fields map[string]Field[*scope]
}

// bodyCompiler returns a function that compiles the expression in a quantifier's braces
// into a test of one element.
func bodyCompiler[T any](
	q *quantifier, fields Schema[T], outer *binding,
) func(elem, key, value Field[*scope]) (test[*scope], error) {
	return func(elem, key, value Field[*scope]) (test[*scope], error) {
		bound := map[string]Field[*scope]{q.names[0]: elem}
		if len(q.names) == 2 {
			bound = map[string]Field[*scope]{q.names[0]: key, q.names[1]: value}
		}
		delete(bound, "_")
		pred, err := compile(q.body, fields, &binding{outer, bound})
		return func(in, _ *scope) bool { return pred(in, *in.root.(*T)) }, err
	}
}

// quantify compiles a quantifier over the items of a T. If a quantifier over a map has
// only one variable, it is bound to the key.
func quantify[T, K, V any](
	m *match, items func(x T, yield func(K, V) bool), key Field[K], value Field[V], isMap bool,
) (test[T], error) {
	k := nested(func(s *scope) K { return *s.key.(*K) }, key)
	v := nested(func(s *scope) V { return *s.value.(*V) }, value)
	elem := v
	if isMap {
		elem = k
	}
	pred, err := m.compileBody(elem, k, v)
	type cursor struct {
		scope
		visit   func(K, V) bool
		stopped bool // "any" stops at the first element that matches, "all" at the first that does not
	}
	pool := sync.Pool{New: func() any {
		key, value := new(K), new(V)
		c := &cursor{scope: scope{key: key, value: value}}
		c.visit = func(k K, v V) bool {
			*key, *value = k, v
			c.stopped = pred(&c.scope, &c.scope) != m.negated
			return !c.stopped
		}
		return c
	}}
	return func(in *scope, x T) bool {
		c := pool.Get().(*cursor)
		defer pool.Put(c)
		c.root, c.outer, c.stopped = in.root, in, false
		items(x, c.visit)
		return c.stopped != m.negated
	}, err
}

// compileBound compiles a match whose selector starts with a variable of an enclosing
// quantifier. It returns nil for any other match.
func compileBound[T any](m *match, bound *binding) (test[T], error) {
	for levelsUp := 0; bound != nil; bound, levelsUp = bound.outer, levelsUp+1 {
		field := bound.fields[m.path[0].name]
		if field == nil {
			continue
		}
		pred, err := field(m, 1)
		return func(in *scope, _ T) bool {
			s := in
			for range levelsUp {
				s = s.outer
			}
			return pred(in, s)
		}, err
	}
	return nil, nil
}
