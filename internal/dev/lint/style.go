package lint

import (
	"go/ast"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// These limits are far above a reasonable length. They catch only files and functions
// that have grown unchecked for a long time.
const (
	maxFileLines     = 600
	maxFunctionLines = 80
)

// maxMixedOperands limits an expression that contains both && and ||. A plain list that
// uses only one of them is easy to read at any length.
const maxMixedOperands = 4

// unfinishedMarker matches the markers for deferred work. The words are split so that a
// search for them does not find this line.
var unfinishedMarker = regexp.MustCompile(`\b(TO` + `DO|FIX` + `ME|XX` + `X)\b`)

// CheckStyle checks the length of a file and its functions, that no comment marks
// unfinished work and, except in tests, that long conditions are split into named parts.
func CheckStyle(s *Source) []Finding {
	var out []Finding
	if n := s.line(s.AST.FileEnd - 1); n > maxFileLines {
		out = append(out, s.newFinding(s.AST.FileEnd-1, "split it by topic", "file has %d lines, limit is %d",
			n, maxFileLines))
	}
	for _, d := range s.AST.Decls {
		f, ok := d.(*ast.FuncDecl)
		if !ok {
			continue
		}
		if n := s.line(f.End()) - s.line(f.Pos()) + 1; n > maxFunctionLines {
			out = append(out, s.newFinding(f.Pos(), "extract its steps into functions",
				"function %s has %d lines, limit is %d", f.Name.Name, n, maxFunctionLines))
		}
	}
	for _, g := range s.AST.Comments {
		for _, c := range g.List {
			if m := unfinishedMarker.FindString(c.Text); m != "" {
				out = append(out, s.newFinding(c.Pos(), "finish the work, or explain in docs why it is not done",
					"comment contains %s", m))
			}
		}
	}
	if !s.IsTest() {
		out = append(out, checkConditions(s, s.AST)...)
	}
	return out
}

// checkConditions reports the expressions under root that mix && and || and have too many
// operands.
func checkConditions(s *Source, root ast.Node) (out []Finding) {
	ast.Inspect(root, func(n ast.Node) bool {
		e, ok := n.(*ast.BinaryExpr)
		if !ok || e.Op != token.LAND && e.Op != token.LOR {
			return true
		}
		operands, operators := flattenCondition(e)
		mixed := slices.Contains(operators, token.LAND) && slices.Contains(operators, token.LOR)
		if mixed && len(operands) > maxMixedOperands {
			out = append(out, s.newFinding(e.Pos(), "give a part of it a name, or return early",
				"condition mixes && and || and has %d operands, limit is %d", len(operands), maxMixedOperands))
		}
		for _, operand := range operands { // a call or a function literal may contain more conditions
			out = append(out, checkConditions(s, operand)...)
		}
		return false
	})
	return out
}

// flattenCondition splits e at every && and ||, looking through parentheses and negations.
func flattenCondition(e ast.Expr) (operands []ast.Expr, operators []token.Token) {
	switch e := ast.Unparen(e).(type) {
	case *ast.UnaryExpr:
		if e.Op == token.NOT {
			return flattenCondition(e.X)
		}
	case *ast.BinaryExpr:
		if e.Op == token.LAND || e.Op == token.LOR {
			left, leftOperators := flattenCondition(e.X)
			right, rightOperators := flattenCondition(e.Y)
			return append(left, right...), slices.Concat(leftOperators, []token.Token{e.Op}, rightOperators)
		}
	}
	return []ast.Expr{e}, nil
}

// CheckPackageComments checks that every package has a doc comment.
func CheckPackageComments(sources []*Source) []Finding {
	first := make(map[string]*Source)
	documented := make(map[string]bool)
	var dirs []string
	for _, s := range sources {
		if s.IsTest() {
			continue
		}
		if first[s.Dir()] == nil {
			first[s.Dir()] = s
			dirs = append(dirs, s.Dir())
		}
		documented[s.Dir()] = documented[s.Dir()] || s.AST.Doc != nil
	}
	var out []Finding
	for _, dir := range dirs {
		if !documented[dir] {
			out = append(out, first[dir].newFinding(first[dir].AST.Package, "add a doc.go with an overview",
				"package %s has no comment", dir))
		}
	}
	return out
}

// topLevelDirs lists the permitted top-level directories, including build output.
var topLevelDirs = []string{
	"api", "catalog", "cmd", "dns", "docs", "internal", "kv", "raft", "sim", "swim", "ui",
	"bin", "data",
}

// CheckTopLevelDirs checks that the module root contains only known directories.
func CheckTopLevelDirs(root string) ([]Finding, error) {
	entries, err := os.ReadDir(filepath.Clean(root))
	if err != nil {
		return nil, err
	}
	var out []Finding
	for _, e := range entries {
		if e.IsDir() && !strings.HasPrefix(e.Name(), ".") && !slices.Contains(topLevelDirs, e.Name()) {
			out = append(out, Finding{File: e.Name(), Line: 1, Rule: "unknown top-level directory",
				Remedy: "move it under internal, or add it to the layout and to internal/dev/lint"})
		}
	}
	return out, nil
}
