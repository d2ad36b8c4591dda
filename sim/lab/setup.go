package lab

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// setUp copies the module at root to dir and replaces the real functions with the lab's
// stubs. The directory appears only once it is complete.
func (l lab) setUp(root, dir string) error {
	if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
		return err
	}
	tmp, err := os.MkdirTemp(filepath.Dir(dir), ".draft-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(tmp)
	if err := copyModule(root, tmp); err != nil {
		return err
	}
	text, err := l.stubs()
	if err != nil {
		return err
	}
	tasks, err := parseFunctions(text)
	if err != nil {
		return err
	}
	sources, err := fs.Glob(os.DirFS(tmp), l.pkg+"/*.go")
	if err != nil {
		return err
	}
	for _, file := range sources {
		if err := removeFunctions(filepath.Join(tmp, file), tasks); err != nil {
			return err
		}
	}
	if err := os.WriteFile(l.file(tmp), text, 0o644); err != nil {
		return err
	}
	return os.Rename(tmp, dir)
}

// copyModule copies the module's sources, skipping the output of builds and runs.
func copyModule(from, to string) error {
	return fs.WalkDir(os.DirFS(from), ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || path == "." {
			return err
		}
		skipped := path == "bin" || path == "data" || path == "praetor" || d.Name() == "node_modules" || d.Name()[0] == '.'
		switch {
		case d.IsDir() && skipped:
			return fs.SkipDir
		case d.IsDir():
			return os.Mkdir(filepath.Join(to, path), 0o755)
		case skipped || !d.Type().IsRegular():
			return nil
		}
		data, err := os.ReadFile(filepath.Join(from, path))
		if err != nil {
			return err
		}
		return os.WriteFile(filepath.Join(to, path), data, 0o644)
	})
}

// function is a function or a method in a Go file.
type function struct {
	name   string // for a method, includes the type: "log.compact"
	doc    string
	source string // includes the doc comment
}

// parseFunctions returns the functions in a Go file, in order.
func parseFunctions(src []byte) ([]function, error) {
	set := token.NewFileSet()
	file, err := parser.ParseFile(set, "", src, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	var all []function
	for _, decl := range file.Decls {
		f, ok := decl.(*ast.FuncDecl)
		if !ok {
			continue
		}
		name, start := f.Name.Name, f.Pos()
		if f.Recv.NumFields() > 0 {
			name = strings.TrimPrefix(types.ExprString(f.Recv.List[0].Type), "*") + "." + name
		}
		if f.Doc != nil {
			start = f.Doc.Pos()
		}
		source := src[set.Position(start).Offset:set.Position(f.End()).Offset]
		all = append(all, function{name: name, doc: f.Doc.Text(), source: string(source)})
	}
	return all, nil
}

// removeFunctions removes from a file the functions named in tasks, and the imports
// that only they used.
func removeFunctions(file string, tasks []function) error {
	src, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	all, err := parseFunctions(src)
	if err != nil {
		return &fs.PathError{Op: "parse", Path: file, Err: err}
	}
	text := string(src)
	for _, f := range all {
		if slices.ContainsFunc(tasks, func(t function) bool { return t.name == f.name }) {
			text = strings.Replace(text, f.source, "// "+f.name+" is in lab.go.", 1)
		}
	}
	for _, m := range importLine.FindAllStringSubmatch(text, -1) {
		if use := m[1] + "."; strings.Contains(string(src), use) && !strings.Contains(text, use) {
			text = strings.Replace(text, m[0], "", 1)
		}
	}
	return os.WriteFile(file, []byte(text), 0o644)
}

// importLine matches an import of a package such as "slices".
var importLine = regexp.MustCompile(`(?m)^\t"(\w+)"\r?\n`)
