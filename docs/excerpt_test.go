package docs

import (
	"fmt"
	"go/ast"
	"go/format"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// maxExcerptLines is the maximum number of lines in an excerpt, chosen so that it can
// be read at a glance.
const maxExcerptLines = 25

// Ellipsis lines, which mark omitted lines in a block.
const (
	goEllipsis   = "// ..."
	textEllipsis = "..."
)

// checkExcerpt compares an excerpt with its source and returns the lines that the block
// should contain. If rewrite is set, it returns updated lines where possible. Otherwise
// the error describes what to fix by hand.
func checkExcerpt(root string, b *block, rewrite bool) ([]string, error) {
	s := goStyle
	want, err := []string(nil), error(nil)
	if b.kind == "go" {
		if len(b.args) < 2 {
			return nil, fmt.Errorf("an excerpt must name a file and a definition: go %s NAME", b.args[0])
		}
		want, err = findDefinition(root, b.args[0], b.args[1], b.hasArg("+doc"))
	} else {
		s = fileStyle
		want, err = fileLines(root, b.args[0])
	}
	if err != nil {
		return nil, err
	}
	body, err := s.refresh(b.body, want, rewrite)
	if err != nil {
		return nil, err
	}
	if len(body) > maxExcerptLines {
		return nil, fmt.Errorf("excerpt has %d lines, want at most %d; replace some with the line %q",
			len(body), maxExcerptLines, s.ellipsis)
	}
	return body, nil
}

func fileLines(root, file string) ([]string, error) {
	text, err := os.ReadFile(filepath.Join(root, file))
	if err != nil {
		return nil, err
	}
	return strings.Split(strings.TrimRight(string(text), "\n"), "\n"), nil
}

// findDefinition returns the lines of a definition in a Go file. The name may refer to
// a function (Append), a method ((*Log).Append or Log.Append), a type, or a constant or
// variable, in which case the whole group is returned. FIRST..LAST refers to two
// definitions and all between them. If withDoc is set, the doc comment is included.
func findDefinition(root, file, name string, withDoc bool) ([]string, error) {
	src, err := os.ReadFile(filepath.Join(root, file))
	if err != nil {
		return nil, err
	}
	fset := token.NewFileSet()
	f, err := parser.ParseFile(fset, file, src, parser.ParseComments)
	if err != nil {
		return nil, err
	}
	var names []string
	name, last, isRange := strings.Cut(name, "..")
	from := token.NoPos
	for _, d := range f.Decls {
		for _, def := range definitionsIn(d) {
			names = append(names, def.names...)
			if !slices.Contains(def.names, name) {
				continue
			}
			if from == token.NoPos {
				if from = def.node.Pos(); withDoc && def.doc != nil {
					from = def.doc.Pos()
				}
			}
			if isRange {
				name, isRange = last, false
				continue
			}
			lines := strings.Split(string(src), "\n")
			return dedent(lines[fset.Position(from).Line-1 : fset.Position(def.node.End()).Line]), nil
		}
	}
	return nil, fmt.Errorf("%s does not define %s; it defines %s", file, name, strings.Join(names, ", "))
}

// A definition is a declaration together with the names that an excerpt can use to
// refer to it.
type definition struct {
	names []string
	node  ast.Node
	doc   *ast.CommentGroup
}

func definitionsIn(d ast.Decl) []definition {
	switch d := d.(type) {
	case *ast.FuncDecl:
		return []definition{{names: funcNames(d), node: d, doc: d.Doc}}
	case *ast.GenDecl:
		group := definition{node: d, doc: d.Doc}
		var types []definition
		for _, spec := range d.Specs {
			switch s := spec.(type) {
			case *ast.TypeSpec:
				types = append(types, definition{names: []string{s.Name.Name}, node: s, doc: s.Doc})
			case *ast.ValueSpec:
				for _, n := range s.Names {
					group.names = append(group.names, n.Name)
				}
			}
		}
		if d.Tok == token.TYPE && !d.Lparen.IsValid() {
			types[0].node, types[0].doc = d, d.Doc // include the "type" keyword
		}
		return append(types, group)
	}
	return nil
}

// funcNames returns the names that an excerpt can use for a function or method.
func funcNames(d *ast.FuncDecl) []string {
	if d.Recv == nil || len(d.Recv.List) == 0 {
		return []string{d.Name.Name}
	}
	recv, isPointer := d.Recv.List[0].Type, false
	if p, ok := recv.(*ast.StarExpr); ok {
		recv, isPointer = p.X, true
	}
	switch generic := recv.(type) {
	case *ast.IndexExpr:
		recv = generic.X
	case *ast.IndexListExpr:
		recv = generic.X
	}
	id, ok := recv.(*ast.Ident)
	if !ok {
		return nil
	}
	names := []string{id.Name + "." + d.Name.Name}
	if isPointer {
		names = append([]string{"(*" + id.Name + ")." + d.Name.Name}, names...)
	}
	return names
}

// dedent removes the first line's indentation from every line.
func dedent(lines []string) []string {
	indent := len(lines[0]) - len(strings.TrimLeft(lines[0], "\t"))
	out := make([]string, len(lines))
	for i, line := range lines {
		out[i] = strings.TrimPrefix(line, strings.Repeat("\t", indent))
	}
	return out
}

// checkSnippet checks that a Go block that is not an excerpt is syntactically valid.
func checkSnippet(b *block) error {
	if _, err := format.Source([]byte(strings.Join(b.body, "\n"))); err != nil {
		return fmt.Errorf("snippet is not valid Go: %w", err)
	}
	return nil
}
