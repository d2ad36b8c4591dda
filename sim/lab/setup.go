package lab

import (
	"context"
	"fmt"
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
func (l lab) setUp(ctx context.Context, root, dir string) error {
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
	if err := ignoreLogging(ctx, tmp, l.pkg); err != nil {
		return err
	}
	if err := l.addStubs(tmp); err != nil {
		return err
	}
	return os.Rename(tmp, dir)
}

// ignoreLogging changes a package in a copy of the module so that no test depends on
// what the reader's code logs, or in which order it calls code that logs:
//
//   - The package's own code logs through logStep. The reader gets a trace method that
//     only prints, so it cannot reach a scenario's triggers or the simulator's checkers.
//   - The scripts are recorded again, from the real functions, without log lines.
func ignoreLogging(ctx context.Context, dir, pkg string) error {
	err := editPackage(dir, pkg, func(src string) (string, error) {
		return traceCall.ReplaceAllString(src, "logStep("), nil
	})
	if err != nil {
		return err
	}
	for name, text := range map[string]string{
		"lab_trace.go": fmt.Sprintf(traceFile, pkg, traceMethods[pkg]),
		"lab_test.go":  fmt.Sprintf(testFile, pkg),
	} {
		if err := os.WriteFile(filepath.Join(dir, pkg, name), []byte(text), 0o644); err != nil {
			return err
		}
	}
	if out, err := run(ctx, buildTimeout, dir, "go", "test", "-vet=off", "./"+pkg,
		"-run", "TestScripts", "-rewrite"); err != nil {
		return fmt.Errorf("run the tests of package %s before the lab starts: %w\n%s",
			pkg, err, lastLines(out, maxReportLines))
	}
	return nil
}

var traceCall = regexp.MustCompile(`\btrace\(`)

const traceFile = `package %s

import "praetor/internal/lib/tracepoint"

// trace prints a message for debugging. The tests ignore it.
%s
`

var traceMethods = map[string]string{
	"raft": "func (r *Raft) trace(k *tracepoint.Kind, args ...any) { println(r.cfg.ID, k.Sentence(args...)) }",
	"swim": "func (p *Pool) trace(k *tracepoint.Kind, args ...any) { println(p.self.Name, k.Sentence(args...)) }",
}

const testFile = `package %s

import "praetor/internal/dev/script"

func init() { script.Lab = true }
`

// addStubs writes the lab's stubs and its support file to a copy of the module, and
// removes the real functions that they replace.
func (l lab) addStubs(dir string) error {
	for file, text := range map[string]string{
		l.file(dir): l.text(".go.txt"),
		filepath.Join(dir, l.pkg, "lab_"+l.name+".go"): l.text(".support.go.txt"),
	} {
		if text == "" {
			continue
		}
		replacements, err := parseFunctions([]byte(text))
		if err != nil {
			return err
		}
		err = editPackage(dir, l.pkg, func(src string) (string, error) {
			return removeFunctions(src, replacements, filepath.Base(file))
		})
		if err != nil {
			return err
		}
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// editPackage replaces the text of each Go file in a package with the result of edit.
func editPackage(dir, pkg string, edit func(src string) (string, error)) error {
	names, err := fs.Glob(os.DirFS(dir), pkg+"/*.go")
	if err != nil {
		return err
	}
	for _, name := range names {
		file := filepath.Join(dir, name)
		src, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		text, err := edit(string(src))
		if err != nil {
			return &fs.PathError{Op: "edit", Path: file, Err: err}
		}
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// copyModule copies the module's sources, skipping the output of builds and runs.
func copyModule(from, to string) error {
	return fs.WalkDir(os.DirFS(from), ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || path == "." {
			return err
		}
		skipped := path == "bin" || path == "data" || path == "praetor" ||
			d.Name() == "node_modules" || d.Name()[0] == '.'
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
		all = append(all, function{name: name, source: string(source)})
	}
	return all, nil
}

// removeFunctions returns a Go file without the functions that have moved to another
// file, and without the imports that only they used.
func removeFunctions(src string, moved []function, to string) (string, error) {
	all, err := parseFunctions([]byte(src))
	if err != nil {
		return "", err
	}
	text := src
	for _, f := range all {
		if slices.ContainsFunc(moved, func(m function) bool { return m.name == f.name }) {
			text = strings.Replace(text, f.source, "// "+f.name+" is in "+to+".", 1)
		}
	}
	for _, m := range importLine.FindAllStringSubmatch(text, -1) {
		if use := m[1] + "."; strings.Contains(src, use) && !strings.Contains(text, use) {
			text = strings.Replace(text, m[0], "", 1)
		}
	}
	return text, nil
}

// importLine matches an import of a package such as "slices".
var importLine = regexp.MustCompile(`(?m)^\t"(\w+)"\r?\n`)
