package filter

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Limits on the size of an expression.
const (
	MaxLength = 8192 // bytes
	MaxDepth  = 64   // maximum nesting of "not", parentheses and braces
)

// Error describes a problem in an expression and its position.
type Error struct {
	Position int // 1-based byte offset; len+1 means the end of the input
	Reason   string
}

func (e *Error) Error() string { return fmt.Sprintf("at position %d: %s", e.Position, e.Reason) }

// Expression is a parsed filter whose fields have not yet been checked against a
// schema. It is immutable.
type Expression struct{ root node }

// String returns the expression fully parenthesized and quoted. Parsing the result
// yields the same expression.
func (e *Expression) String() string {
	var b strings.Builder
	e.root.format(&b)
	return b.String()
}

// node is a syntax tree node: junction, negation, *quantifier or *match.
type node interface{ format(*strings.Builder) }

// junction combines at least two operands with "and" or "or".
type junction struct {
	keyword  string
	operands []node
}

type negation struct{ operand node }

// match compares one field with a value.
type match struct {
	op         op
	negated    bool
	path       []segment
	value      string // unused by opIsEmpty and opQuantify
	valuePos   int
	pattern    *regexp.Regexp // for opMatches: the compiled value, unless patternErr is set
	patternErr error
	// for opQuantify: compiles the per-element test
	compileBody func(elem, key, value Field[*scope]) (test[*scope], error)
}

// segment is one component of a selector.
type segment struct {
	name string
	pos  int
}

// op is the comparison operator of a match.
type op uint8

const (
	opEqual op = iota
	opContains
	opMatches
	opIsEmpty
	opQuantify // applies a quantifier to the elements
)

func (j junction) format(b *strings.Builder) {
	b.WriteByte('(')
	for i, n := range j.operands {
		if i > 0 {
			b.WriteString(" " + j.keyword + " ")
		}
		n.format(b)
	}
	b.WriteByte(')')
}

func (n negation) format(b *strings.Builder) {
	b.WriteString("not ")
	if _, ok := n.operand.(*match); ok {
		b.WriteByte('(')
		defer b.WriteByte(')')
	}
	n.operand.format(b)
}

func (m *match) format(b *strings.Builder) {
	selector, value, not := m.selector(), strconv.Quote(m.value), ""
	if m.negated {
		not = "not "
	}
	switch m.op {
	case opEqual:
		sign := " == "
		if m.negated {
			sign = " != "
		}
		b.WriteString(selector + sign + value)
	case opContains:
		b.WriteString(value + " " + not + "in " + selector)
	case opMatches:
		b.WriteString(selector + " " + not + "matches " + value)
	case opIsEmpty:
		b.WriteString(selector + " is " + not + "empty")
	}
}

// selector returns the selector in dotted form, or as a JSON pointer if it has no
// dotted form or would be parsed as an operator.
func (m *match) selector() string {
	if !isWord(m.path[0].name) || len(m.path) == 1 && slices.Contains(operatorWords, m.path[0].name) {
		escape := strings.NewReplacer("~", "~0", "/", "~1")
		var b strings.Builder
		for _, s := range m.path {
			b.WriteString("/" + escape.Replace(s.name))
		}
		return strconv.Quote(b.String())
	}
	return joinPath(m.path)
}

// joinPath formats path as a selector, such as a.b["c d"].
func joinPath(path []segment) string {
	var b strings.Builder
	for i, s := range path {
		switch {
		case i == 0:
			b.WriteString(s.name)
		case isWord(s.name), isDigits(s.name):
			b.WriteString("." + s.name)
		default:
			b.WriteString("[" + strconv.Quote(s.name) + "]")
		}
	}
	return b.String()
}

func isWord(s string) bool {
	for i := range len(s) {
		if !(isLetter(s[i]) || i > 0 && isWordChar(s[i])) {
			return false
		}
	}
	return s != ""
}

func isDigits(s string) bool { return s != "" && strings.Trim(s, "0123456789") == "" }

// Setting bit 0x20 converts an ASCII letter to lower case.
func isLetter(c byte) bool   { return 'a' <= c|0x20 && c|0x20 <= 'z' }
func isDigit(c byte) bool    { return '0' <= c && c <= '9' }
func isSpace(c byte) bool    { return c == ' ' || c == '\t' || c == '\r' || c == '\n' }
func isWordChar(c byte) bool { return isLetter(c) || isDigit(c) || c == '_' || c == '/' }
