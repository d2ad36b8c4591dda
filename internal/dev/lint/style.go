package lint

import (
	"go/ast"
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

// unfinishedMarker matches the markers for deferred work. The words are split so that a
// search for them does not find this line.
var unfinishedMarker = regexp.MustCompile(`\b(TO` + `DO|FIX` + `ME|XX` + `X)\b`)

// CheckStyle checks the length of a file and its functions, and that no comment marks
// unfinished work.
func CheckStyle(s *Source) []Finding {
	var out []Finding
	if n := s.line(s.AST.FileEnd - 1); n > maxFileLines {
		out = append(out, s.newFinding(s.AST.FileEnd-1, "split it by topic", "file has %d lines, limit is %d", n, maxFileLines))
	}
	for _, d := range s.AST.Decls {
		f, ok := d.(*ast.FuncDecl)
		if !ok {
			continue
		}
		if n := s.line(f.End()) - s.line(f.Pos()) + 1; n > maxFunctionLines {
			out = append(out, s.newFinding(f.Pos(), "extract its steps into functions", "function %s has %d lines, limit is %d", f.Name.Name, n, maxFunctionLines))
		}
	}
	for _, g := range s.AST.Comments {
		for _, c := range g.List {
			if m := unfinishedMarker.FindString(c.Text); m != "" {
				out = append(out, s.newFinding(c.Pos(), "finish the work, or explain in docs why it is not done", "comment contains %s", m))
			}
		}
	}
	return out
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
			out = append(out, first[dir].newFinding(first[dir].AST.Package, "add a doc.go with an overview", "package %s has no comment", dir))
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
