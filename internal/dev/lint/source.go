package lint

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// module is the path of the module, and the prefix of its packages' paths.
const module = "praetor"

// Finding is one violation of a rule.
type Finding struct {
	File   string // relative to the module, with slashes
	Line   int
	Rule   string // what is wrong
	Remedy string // what to do about it
}

// String returns the finding as "file:line: rule: remedy".
func (f Finding) String() string {
	return fmt.Sprintf("%s:%d: %s: %s", f.File, f.Line, f.Rule, f.Remedy)
}

// Source is one parsed Go file.
type Source struct {
	Path string // relative to the module, with slashes
	AST  *ast.File
	fset *token.FileSet
	text string
}

// Dir returns the file's directory, which is its package's path within the module.
func (s *Source) Dir() string { return path.Dir(s.Path) }

// IsTest reports whether the file is part of a test.
func (s *Source) IsTest() bool { return strings.HasSuffix(s.Path, "_test.go") }

// line returns the line of a position.
func (s *Source) line(p token.Pos) int { return s.fset.Position(p).Line }

// newFinding returns a finding at position p.
func (s *Source) newFinding(p token.Pos, remedy, rule string, args ...any) Finding {
	return Finding{File: s.Path, Line: s.line(p), Rule: fmt.Sprintf(rule, args...), Remedy: remedy}
}

// imports returns the file's import paths, keyed by their local names.
func (s *Source) imports() map[string]string {
	names := make(map[string]string)
	for _, spec := range s.AST.Imports {
		p := importPath(spec)
		name := path.Base(p)
		if name == "v2" {
			name = path.Base(path.Dir(p))
		}
		if spec.Name != nil {
			name = spec.Name.Name
		}
		names[name] = p
	}
	return names
}

func importPath(spec *ast.ImportSpec) string { return strings.Trim(spec.Path.Value, "`\"") }

// Parse parses one file.
func Parse(fset *token.FileSet, name string, src []byte) (*Source, error) {
	f, err := parser.ParseFile(fset, name, src, parser.ParseComments)
	if err != nil {
		return nil, err
	}
	return &Source{Path: name, AST: f, fset: fset, text: string(src)}, nil
}

// Load parses all Go files under the module root. It skips testdata directories,
// directories whose names start with a dot, and nested modules.
func Load(root string) ([]*Source, error) {
	fset := token.NewFileSet()
	var out []*Source
	err := filepath.WalkDir(root, func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && name != root && isIgnoredDir(name):
			return filepath.SkipDir
		case d.IsDir() || !strings.HasSuffix(name, ".go"):
			return nil
		}
		src, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(root, name)
		if err != nil {
			return err
		}
		s, err := Parse(fset, filepath.ToSlash(rel), src)
		if err != nil {
			return err
		}
		out = append(out, s)
		return nil
	})
	return out, err
}

// isIgnoredDir reports whether dir holds test data, is hidden or belongs to another module.
func isIgnoredDir(dir string) bool {
	base := filepath.Base(dir)
	return base == "testdata" || strings.HasPrefix(base, ".") || isModule(dir)
}

// isModule reports whether dir is the root of a module.
func isModule(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "go.mod"))
	return err == nil
}

// Check runs all rules over the sources of a module.
func Check(sources []*Source) []Finding {
	var out []Finding
	for _, s := range sources {
		out = slices.Concat(out, CheckImports(s), CheckCalls(s), CheckInjection(s), CheckFileWrites(s), CheckStyle(s),
			CheckLineWidths(s))
	}
	out = slices.Concat(out, CheckMapOrder(sources), CheckPackageComments(sources))
	slices.SortFunc(out, func(a, b Finding) int {
		return cmp.Or(cmp.Compare(a.File, b.File), cmp.Compare(a.Line, b.Line), cmp.Compare(a.Rule, b.Rule))
	})
	return out
}
