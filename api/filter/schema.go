package filter

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// Schema maps JSON names to the selectable fields of a T.
type Schema[T any] map[string]Field[T]

// Field is a selectable field of a T. Create fields with Text and the other
// constructors in this package.
//
// Internally, a Field compiles one comparison, such as Service.Port == 80, into a
// predicate. m.path[:depth] names this field, and the rest of the path selects within it.
type Field[T any] func(m *match, depth int) (test[T], error)

// test is a compiled subexpression. Its first argument holds the variables of the
// enclosing quantifiers ("any" and "all"), and is nil outside them.
type test[T any] = func(in *scope, v T) bool

// New parses and compiles an expression into a predicate. Any error is an *Error.
func New[T any](text string, fields Schema[T]) (func(T) bool, error) {
	e, err := Parse(text)
	if err != nil {
		return nil, err
	}
	return Compile(e, fields)
}

// Compile compiles an expression over the given fields into a predicate that is safe
// for concurrent use. Any error is an *Error.
func Compile[T any](e *Expression, fields Schema[T]) (func(T) bool, error) {
	pred, err := compile(e.root, fields, nil)
	return func(v T) bool { return pred(nil, v) }, err
}

func compile[T any](n node, fields Schema[T], bound *binding) (test[T], error) {
	switch n := n.(type) {
	case negation:
		pred, err := compile(n.operand, fields, bound)
		return func(in *scope, v T) bool { return !pred(in, v) }, err
	case junction:
		return compileJunction(n, fields, bound)
	case *quantifier:
		collection := *n.collection
		collection.compileBody = bodyCompiler(n, fields, bound)
		pred, err := compile(&collection, fields, bound)
		return withRoot(pred), err
	}
	m := n.(*match)
	if pred, err := compileBound[T](m, bound); pred != nil || err != nil {
		return pred, err
	}
	return fields.compile(m, 0)
}

func compileJunction[T any](j junction, fields Schema[T], bound *binding) (_ test[T], err error) {
	list := make([]test[T], len(j.operands))
	for i, n := range j.operands {
		if list[i], err = compile(n, fields, bound); err != nil {
			return nil, err
		}
	}
	decisive := j.keyword == "or" // the first operand with this result decides
	return func(in *scope, v T) bool {
		return slices.ContainsFunc(list, func(pred test[T]) bool { return pred(in, v) == decisive }) == decisive
	}, nil
}

// compile compiles m using the field named by m.path[depth].
func (s Schema[T]) compile(m *match, depth int) (test[T], error) {
	if depth < len(m.path) && s[m.path[depth].name] != nil {
		return s[m.path[depth].name](m, depth+1)
	}
	names := strings.Join(slices.Sorted(maps.Keys(s)), ", ")
	if depth == len(m.path) {
		return nil, &Error{
			m.path[depth-1].pos, fmt.Sprintf("expected one of the fields of %s: %s", joinPath(m.path), names),
		}
	}
	return nil, &Error{
		m.path[depth].pos, fmt.Sprintf("expected one of the fields %s, found %q", names, m.path[depth].name),
	}
}

// Text returns a string field.
func Text[T any](get func(T) string) Field[T] {
	return leaf(get, (*match).compileString)
}

// Number returns an integer field.
func Number[T any](get func(T) int) Field[T] {
	return leaf(get, func(m *match) (func(int) bool, error) {
		want, err := strconv.ParseInt(m.value, 0, 64)
		if m.op == opEqual && err != nil {
			return nil, &Error{m.valuePos, fmt.Sprintf("expected an integer, found %q", m.value)}
		}
		return func(n int) bool { return int64(n) == want }, m.requireOp("a number", opEqual)
	})
}

// Bool returns a boolean field.
func Bool[T any](get func(T) bool) Field[T] {
	return leaf(get, func(m *match) (func(bool) bool, error) {
		want, err := strconv.ParseBool(m.value)
		if m.op == opEqual && err != nil {
			return nil, &Error{m.valuePos, fmt.Sprintf("expected true or false, found %q", m.value)}
		}
		return func(b bool) bool { return b == want }, m.requireOp("true or false", opEqual)
	})
}

// Texts returns a field that holds a list of strings.
func Texts[T any](get func(T) []string) Field[T] {
	return func(m *match, depth int) (test[T], error) {
		if m.op == opQuantify && depth == len(m.path) {
			return quantifyList(m, get, Text(Itself))
		}
		return leaf(get, (*match).compileStringList)(m, depth)
	}
}

func (m *match) compileStringList() (func([]string) bool, error) {
	pred := func(list []string) bool { return slices.Contains(list, m.value) }
	if m.op == opIsEmpty {
		pred = func(list []string) bool { return len(list) == 0 }
	}
	return pred, m.requireOp("a list", opContains, opIsEmpty)
}

// quantifyList compiles a quantifier over the list that get returns.
func quantifyList[T, S any](m *match, get func(T) []S, elem Field[S]) (test[T], error) {
	items := func(v T, yield func(int, S) bool) { slices.All(get(v))(yield) }
	return quantify(m, items, Number(func(i int) int { return i }), elem, false)
}

// leaf returns a field that has no fields of its own.
func leaf[T, V any](get func(T) V, compile func(*match) (func(V) bool, error)) Field[T] {
	return func(m *match, depth int) (test[T], error) {
		if depth < len(m.path) {
			return nil, &Error{
				m.path[depth].pos, fmt.Sprintf("expected an operator: %s has no fields", joinPath(m.path[:depth])),
			}
		}
		if m.op == opQuantify {
			return nil, &Error{
				m.path[0].pos, fmt.Sprintf("expected a list or a map: %s has no elements", joinPath(m.path)),
			}
		}
		pred, err := compile(m)
		return func(_ *scope, v T) bool { return pred(get(v)) != m.negated }, err
	}
}

// Struct returns a field that has fields of its own.
func Struct[T, S any](get func(T) S, fields Schema[S]) Field[T] { return nested(get, fields.compile) }

// nested turns a field of V into a field of T, using get to extract the V from the T.
func nested[T, V any](get func(T) V, field Field[V]) Field[T] {
	return func(m *match, depth int) (test[T], error) {
		pred, err := field(m, depth)
		return func(in *scope, v T) bool { return pred(in, get(v)) }, err
	}
}

// Each returns a field that holds a list of structs. A match is true if it holds for at
// least one element.
func Each[T, S any](get func(T) []S, fields Schema[S]) Field[T] {
	return func(m *match, depth int) (test[T], error) {
		switch {
		case depth < len(m.path):
			pred, err := fields.compile(m, depth)
			return func(in *scope, v T) bool {
				return slices.ContainsFunc(get(v), func(s S) bool { return pred(in, s) })
			}, err
		case m.op == opQuantify:
			return quantifyList(m, get, fields.compile)
		}
		return func(_ *scope, v T) bool {
			return (len(get(v)) == 0) != m.negated
		}, m.requireOp("a list of structs", opIsEmpty)
	}
}

// Map returns a field that holds a map. The value argument describes the map's values;
// for strings, pass Text(Itself).
func Map[T, V any](get func(T) map[string]V, value Field[V]) Field[T] {
	return func(m *match, depth int) (test[T], error) {
		if depth == len(m.path) {
			return compileWholeMap(m, get, value)
		}
		key := m.path[depth].name
		pred, err := value(m, depth+1)
		// a missing key satisfies "is empty" and the negation of any other operator
		ifMissing := (m.op == opIsEmpty) != m.negated
		return func(in *scope, v T) bool {
			if value, exists := get(v)[key]; exists {
				return pred(in, value)
			}
			return ifMissing
		}, err
	}
}

// Sparse returns a field that holds a map with a fixed set of possible keys. Unlike
// with Map, selecting any other key is an error, and a missing key yields the zero
// value. The "in" operator reports whether a key is present.
func Sparse[T, V any](get func(T) map[string]V, keys []string, value Field[V]) Field[T] {
	fields := Schema[T]{}
	for _, key := range keys {
		fields[key] = nested(func(v T) V { return get(v)[key] }, value)
	}
	return func(m *match, depth int) (test[T], error) {
		if depth == len(m.path) {
			return compileWholeMap(m, get, value)
		}
		return fields.compile(m, depth)
	}
}

// compileWholeMap compiles a match that selects the map itself rather than one of its
// values.
func compileWholeMap[T, V any](m *match, get func(T) map[string]V, value Field[V]) (test[T], error) {
	items := func(v T, yield func(string, V) bool) { maps.All(get(v))(yield) }
	switch m.op {
	case opQuantify:
		return quantify(m, items, Text(Itself), value, true)
	case opIsEmpty:
		return func(_ *scope, v T) bool { return (len(get(v)) == 0) != m.negated }, nil
	}
	return func(_ *scope, v T) bool {
		_, exists := get(v)[m.value]
		return exists != m.negated
	}, m.requireOp("a map", opContains, opIsEmpty)
}

// Itself is the identity function. Use Text(Itself) to describe the values of a Map of
// strings.
func Itself(s string) string { return s }

// compileString compiles a match against a string. The caller applies any negation.
func (m *match) compileString() (func(string) bool, error) {
	switch m.op {
	case opContains:
		return func(s string) bool { return strings.Contains(s, m.value) }, nil
	case opIsEmpty:
		return func(s string) bool { return s == "" }, nil
	case opMatches:
		if m.patternErr != nil {
			return nil, &Error{m.valuePos, "expected a regular expression (RE2): " + m.patternErr.Error()}
		}
		return m.pattern.MatchString, nil
	}
	return func(s string) bool { return s == m.value }, nil
}

// operators lists the spellings of each operator, for error messages.
var operators = [...]string{
	opEqual: "==, !=", opContains: "in, not in, contains, not contains",
	opMatches: "matches, not matches", opIsEmpty: "is empty, is not empty",
}

// requireOp returns an error unless the operator of m is one of ops. kind describes the
// field's type in the message.
func (m *match) requireOp(kind string, ops ...op) error {
	if slices.Contains(ops, m.op) {
		return nil
	}
	var words []string
	for _, o := range ops {
		words = append(words, operators[o])
	}
	return &Error{
		m.path[0].pos, fmt.Sprintf("expected %s: %s is %s", strings.Join(words, ", "), joinPath(m.path), kind),
	}
}
