// Package pattern compiles regular expressions that come from requests. It limits the
// memory that they take, which their length does not: the 3 kB of "(aaa...){1000}"
// compile to three million instructions, and each \pL to a table of 5 kB.
package pattern

import (
	"errors"
	"regexp"
	"regexp/syntax"
	"strings"
	"unicode/utf8"
)

// ErrTooLarge rejects an expression that does not fit into its Budget.
var ErrTooLarge = errors.New("the regular expressions are too large: use lower repetition counts, fewer groups or fewer Unicode classes")

// Estimates of the bytes that package regexp allocates, and their limit.
const (
	maxBytes         = 5 << 20
	instructionBytes = 320 // to compile and run one instruction
	groupBytes       = 16  // for each instruction, to track one capturing group
	rangeBytes       = 24  // to parse or copy one range of a character class
	unicodeRanges    = 750 // in the largest Unicode class
)

// A Budget is the estimated memory, in bytes, of the expressions compiled so far. The
// zero value is an unused budget.
type Budget int64

// Compile compiles one expression with a budget of its own.
func Compile(expr string) (*regexp.Regexp, error) { return new(Budget).Compile(expr) }

// Compile is like regexp.Compile, but returns ErrTooLarge if the expression and the
// earlier ones together exceed the budget.
func (b *Budget) Compile(expr string) (*regexp.Regexp, error) {
	if *b += parseCost(expr); *b > maxBytes {
		return nil, ErrTooLarge
	}
	tree, err := syntax.Parse(expr, syntax.Perl)
	if err != nil {
		return nil, err
	}
	if *b += instructions(tree) * Budget(instructionBytes+groupBytes*tree.MaxCap()); *b > maxBytes {
		return nil, ErrTooLarge
	}
	// The empty group prevents the one-pass analysis of expressions that start with ^,
	// whose memory is cubic in the number of instructions.
	return regexp.Compile("(?:)" + expr)
}

// MayBeIn reports whether a filter may contain a regular expression, without parsing it.
func MayBeIn(filter string) bool { return strings.Contains(filter, "matches") }

// parseCost estimates the memory for the character classes of expr, which the parser
// builds before anything can be counted. Each enclosing group may copy them.
func parseCost(expr string) Budget {
	classes := strings.Count(expr, `\p`) + strings.Count(expr, `\P`)
	ranges := len(expr) - utf8.RuneCountInString(expr) // at least the number of non-ASCII characters
	for i := range len(expr) - 1 {
		// With case folding, a range that ends beyond ASCII is as large as a class.
		if expr[i] == '-' && (expr[i+1] >= utf8.RuneSelf || strings.HasPrefix(expr[i+1:], `\x{`)) &&
			strings.Contains(expr[:i], "(?") {
			classes++
		}
	}
	return Budget(ranges+classes*unicodeRanges) * rangeBytes * Budget(5+strings.Count(expr, "("))
}

// instructions estimates the size of re's program. An optional repetition counts twice,
// because each one is first expanded into a syntax tree.
func instructions(re *syntax.Regexp) (n Budget) {
	for _, sub := range re.Sub {
		n += instructions(sub)
	}
	switch re.Op {
	case syntax.OpLiteral:
		return Budget(len(re.Rune))
	case syntax.OpConcat:
		return n
	case syntax.OpRepeat:
		return n*Budget(max(re.Min, re.Max, 1)) + 2*Budget(max(re.Max-re.Min, 1))
	}
	return n + Budget(len(re.Sub)) + 1
}
