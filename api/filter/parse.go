package filter

import (
	"fmt"
	"strconv"
	"strings"

	"praetor/internal/lib/pattern"
)

// Parse parses an expression. Any error is an *Error.
func Parse(text string) (*Expression, error) {
	if len(text) > MaxLength {
		return nil, &Error{
			MaxLength + 1, fmt.Sprintf("filter is too long: the limit is %d bytes, got %d", MaxLength, len(text)),
		}
	}
	p := &parser{text: text}
	root := p.parseOr(0)
	if p.skipSpace(); p.offset < len(text) {
		p.expected(`"and", "or" or end of input`)
	}
	if p.err != nil {
		return nil, p.err
	}
	return &Expression{root}, nil
}

// parser is a recursive-descent parser with one method per grammar rule. Each method
// advances the position past the text that it parses.
type parser struct {
	text            string
	offset          int
	quantifierDepth int
	patterns        pattern.Budget // shared by all regular expressions
	err             error          // the first error; once it is set, results are meaningless
}

// operatorWords are the keywords that can start an operator.
var operatorWords = []string{"in", "not", "is", "contains", "matches"}

// fail records an error at a 1-based position, unless there is an earlier one. It skips the
// rest of the text, so that every rule returns promptly.
func (p *parser) fail(pos int, reason string) {
	if p.err == nil {
		p.err = &Error{pos, reason}
	}
	p.offset = len(p.text)
}

// expected fails with an error that names what was expected at the current position and
// what was found instead.
func (p *parser) expected(what string) {
	p.skipSpace()
	p.fail(p.offset+1, "expected "+what+", found "+p.describeNext())
}

// describeNext describes the token at the current position for an error message.
func (p *parser) describeNext() string {
	rest := p.text[p.offset:]
	if rest == "" {
		return "end of input"
	}
	n := 1
	if isLetter(rest[0]) || isDigit(rest[0]) {
		for n < len(rest) && isWordChar(rest[n]) {
			n++
		}
	} else if end := strings.IndexAny(rest[1:], " \t\r\n()"); end >= 0 {
		n += end
	} else {
		n = len(rest)
	}
	const maxLen = 32
	if n > maxLen {
		return strconv.Quote(rest[:maxLen]) + "..."
	}
	return strconv.Quote(rest[:n])
}

func (p *parser) skipSpace() { p.scanWhile(isSpace) }

// acceptSymbol consumes the symbol s, such as "==", and reports whether it was present.
func (p *parser) acceptSymbol(s string) bool {
	p.skipSpace()
	if !strings.HasPrefix(p.text[p.offset:], s) {
		return false
	}
	p.offset += len(s)
	return true
}

// acceptKeyword consumes the word w and reports whether it was present. It does not
// match a prefix of a longer word or of a selector.
func (p *parser) acceptKeyword(w string) bool {
	p.skipSpace()
	rest, ok := strings.CutPrefix(p.text[p.offset:], w)
	continues := rest != "" && (isWordChar(rest[0]) || rest[0] == '.' || rest[0] == '[')
	if !ok || continues {
		return false
	}
	p.offset += len(w)
	return true
}

func (p *parser) parseOr(depth int) node  { return p.parseJunction("or", p.parseAnd, depth) }
func (p *parser) parseAnd(depth int) node { return p.parseJunction("and", p.parseNot, depth) }

// parseJunction parses one or more operands that are separated by keyword.
func (p *parser) parseJunction(keyword string, parseOperand func(depth int) node, depth int) node {
	operands := []node{parseOperand(depth)}
	for p.acceptKeyword(keyword) {
		operands = append(operands, parseOperand(depth))
	}
	if len(operands) == 1 {
		return operands[0]
	}
	return junction{keyword, operands}
}

func (p *parser) parseNot(depth int) node {
	switch {
	case depth > MaxDepth:
		p.fail(p.offset+1, fmt.Sprintf("negations, parentheses and braces nest deeper than %d", MaxDepth))
		return nil
	case p.acceptKeyword("not"):
		return negation{p.parseNot(depth + 1)}
	case p.acceptSymbol("("):
		n := p.parseOr(depth + 1)
		if !p.acceptSymbol(")") {
			p.expected(`"and", "or" or ")"`)
		}
		return n
	}
	if q := p.parseQuantifier(depth); q != nil {
		return q
	}
	return p.parseMatch()
}

// parseMatch parses a comparison. The operator determines whether the first operand is
// the selector or the value.
func (p *parser) parseMatch() node {
	first, m := p.parseOperand("a selector or a value"), &match{}
	switch {
	case p.acceptSymbol("=="):
	case p.acceptSymbol("!="):
		m.negated = true
	case p.acceptKeyword("is"):
		m.op, m.negated = opIsEmpty, p.acceptKeyword("not")
		if !p.acceptKeyword("empty") {
			p.expected("empty")
		}
		m.path = p.asSelector(first)
		return m
	default:
		m.negated = p.acceptKeyword("not")
		if p.acceptKeyword("in") {
			m.op, m.value, m.valuePos = opContains, first.text, first.pos
			m.path = p.asSelector(p.parseOperand("a selector"))
			return m
		}
		m.op = p.parseWordOperator(m.negated)
	}
	second := p.parseOperand("a value")
	m.path, m.value, m.valuePos = p.asSelector(first), second.text, second.pos
	if m.op == opMatches {
		m.pattern, m.patternErr = p.patterns.Compile(m.value)
	}
	return m
}

// parseWordOperator parses "contains" or "matches". negated reports whether "not"
// preceded it.
func (p *parser) parseWordOperator(negated bool) op {
	switch {
	case p.acceptKeyword("matches"):
		return opMatches
	case p.acceptKeyword("contains"):
	case negated:
		p.expected("in, contains or matches")
	default:
		p.expected("an operator (==, !=, in, not in, contains, not contains, matches, not matches, is empty, is not empty)")
	}
	return opContains
}

// asSelector returns the path of o, and fails if o is not a selector.
func (p *parser) asSelector(o operand) []segment {
	if o.path == nil {
		p.fail(o.pos, "expected a selector such as Meta.key, found "+strconv.Quote(o.text))
	}
	return o.path
}

// operand is the text on one side of an operator.
type operand struct {
	text string    // the operand as a value
	path []segment // the operand as a selector, or nil if it is not one
	pos  int
}

func (p *parser) parseOperand(what string) operand {
	p.skipSpace()
	o := operand{pos: p.offset + 1}
	switch c := p.peek(); {
	case isLetter(c):
		o.path = p.parseSelector()
		o.text = p.text[o.pos-1 : p.offset]
	case isDigit(c), c == '-':
		o.text = p.parseNumber()
	case c == '"', c == '`':
		if o.text = p.parseString(); strings.HasPrefix(o.text, "/") {
			o.path = parsePointer(o.text, o.pos)
		}
	default:
		p.expected(what)
	}
	return o
}

// peek returns the next byte, or 0 at the end.
func (p *parser) peek() byte {
	if p.offset == len(p.text) {
		return 0
	}
	return p.text[p.offset]
}

// scanWhile consumes and returns bytes as long as accept returns true.
func (p *parser) scanWhile(accept func(byte) bool) string {
	start := p.offset
	for p.offset < len(p.text) && accept(p.text[p.offset]) {
		p.offset++
	}
	return p.text[start:p.offset]
}

// parseSelector parses a selector that starts with a letter.
func (p *parser) parseSelector() []segment {
	path := []segment{{pos: p.offset + 1}}
	path[0].name = p.scanWhile(isWordChar)
	for {
		// The position is 1-based and skips the "." or "[" that precedes the segment.
		s := segment{pos: p.offset + 2}
		switch p.peek() {
		case '.':
			p.offset++
			if isLetter(p.peek()) {
				s.name = p.scanWhile(isWordChar)
			} else if s.name = p.scanWhile(isDigit); s.name == "" {
				p.expected("a name")
			}
		case '[':
			s.name = p.parseIndex()
		default:
			return path
		}
		path = append(path, s)
	}
}

// parseIndex parses ["key"].
func (p *parser) parseIndex() string {
	p.offset++
	p.skipSpace()
	if c := p.peek(); c != '"' && c != '`' {
		p.expected("a quoted key")
		return ""
	}
	key := p.parseString()
	if !p.acceptSymbol("]") {
		p.expected("]")
	}
	return key
}

// parseString parses a quoted string.
func (p *parser) parseString() string {
	start, quote := p.offset, p.text[p.offset]
	for p.offset++; p.offset < len(p.text) && p.text[p.offset] != quote; p.offset++ {
		if quote == '"' && p.text[p.offset] == '\\' {
			p.offset++
		}
	}
	if p.offset >= len(p.text) {
		p.fail(start+1, "expected a string, but its closing "+string(quote)+" is missing")
		return ""
	}
	p.offset++
	literal := p.text[start:p.offset]
	if quote == '`' {
		return literal[1 : len(literal)-1]
	}
	s, err := strconv.Unquote(literal)
	if err != nil {
		p.fail(start+1, "invalid string: it contains a line break or an escape sequence that is not valid in Go")
	}
	return s
}

// parseNumber parses a number and returns its text.
func (p *parser) parseNumber() string {
	start := p.offset
	if p.peek() == '-' {
		p.offset++
	}
	whole := p.scanWhile(isDigit)
	ok := whole != ""
	if p.peek() == '.' {
		p.offset++
		ok = p.scanWhile(isDigit) != "" && ok
	}
	c := p.peek()
	if delimited := c == 0 || c == ')' || c == '}' || isSpace(c); !ok || !delimited {
		p.offset = start
		p.expected("a number (quote any other value that starts with a digit)")
	}
	return p.text[start:p.offset]
}

var unescapePointer = strings.NewReplacer("~1", "/", "~0", "~")

// parsePointer splits a JSON pointer such as "/a/b" into segments. It returns nil if
// any segment is empty.
func parsePointer(text string, pos int) []segment {
	var path []segment
	pos++ // skip the opening quote
	for name := range strings.SplitSeq(text[1:], "/") {
		if name == "" {
			return nil
		}
		path = append(path, segment{unescapePointer.Replace(name), pos + 1})
		pos += 1 + len(name)
	}
	return path
}
