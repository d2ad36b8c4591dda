package lint

import (
	"go/ast"
	"go/token"
	"strings"
	"unicode/utf8"
)

const (
	maxColumns     = 120
	maxTestColumns = 140 // a row of a table is easier to read on one line

	// A long string stays in one piece, so that a search finds the message. Its line may
	// be of any width if the rest of the line is no wider than this.
	maxColumnsBesideString = 40
)

// columns returns the width of text, with a tab as four columns.
func columns(text string) int { return utf8.RuneCountInString(text) + 3*strings.Count(text, "\t") }

// CheckLineWidths checks that no line is too wide to read.
func CheckLineWidths(s *Source) []Finding {
	widestString := map[int]int{} // by line
	ast.Inspect(s.AST, func(n ast.Node) bool {
		if lit, ok := n.(*ast.BasicLit); ok && lit.Kind == token.STRING {
			for i, part := range strings.Split(lit.Value, "\n") {
				line := s.line(lit.Pos()) + i
				widestString[line] = max(widestString[line], columns(part))
			}
		}
		return true
	})
	limit := maxColumns
	if s.IsTest() {
		limit = maxTestColumns
	}
	var out []Finding
	for i, text := range strings.Split(s.text, "\n") {
		if n := columns(text); n > limit && n-widestString[i+1] > maxColumnsBesideString {
			start := s.fset.File(s.AST.Pos()).LineStart(i + 1)
			out = append(out, s.newFinding(start, "break it, or name one of its parts",
				"line has %d columns, limit is %d", n, limit))
		}
	}
	return out
}
