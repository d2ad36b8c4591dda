package lint

import (
	"go/ast"
	"go/build"
	"go/importer"
	"go/token"
	"go/types"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
)

const orderRemedy = "sort the keys first, or explain why the order does not matter " +
	"in an // unordered: or // ordered: comment on the loop"

// orderComment matches a comment that justifies a loop over a map.
var orderComment = regexp.MustCompile(`^// ?(un)?ordered: \w`)

// CheckMapOrder checks, as far as is statically possible, that no loop in a core
// depends on map iteration order. Each loop over a map must either have a comment that
// explains why the order does not matter, or only collect keys that are then sorted.
// The iterators from package maps must be passed directly to a sort.
//
// CheckMapOrder type-checks the cores. A package with compile errors is checked as far
// as possible.
func CheckMapOrder(sources []*Source) []Finding {
	l := &loader{
		files: make(map[string][]*Source), loaded: make(map[string]*types.Package), info: make(map[string]*types.Info),
	}
	for _, s := range sources {
		if !s.IsTest() {
			l.fset = s.fset
			l.files[s.Dir()] = append(l.files[s.Dir()], s)
		}
	}
	var out []Finding
	for _, dir := range cores {
		if len(l.files[dir]) == 0 {
			continue
		}
		l.Import(module + "/" + dir)
		for _, s := range l.files[dir] {
			m := mapChecker{Source: s, info: l.info[dir], importsByName: s.imports(), sorted: make(map[ast.Expr]bool)}
			ast.Inspect(s.AST, m.visit)
			out = append(out, m.findings...)
		}
	}
	return out
}

// loader type-checks packages of the module from their parsed sources.
type loader struct {
	fset   *token.FileSet
	files  map[string][]*Source // by directory
	loaded map[string]*types.Package
	info   map[string]*types.Info // by directory
	std    types.Importer
}

// Import implements types.Importer. It ignores type errors.
func (l *loader) Import(p string) (*types.Package, error) {
	if pkg := l.loaded[p]; pkg != nil {
		return pkg, nil
	}
	dir, inModule := strings.CutPrefix(p, module+"/")
	if !inModule {
		return l.importStd(p)
	}
	info := &types.Info{Types: make(map[ast.Expr]types.TypeAndValue)}
	conf := types.Config{Importer: l, Error: func(error) {}}
	var files []*ast.File
	for _, s := range l.files[dir] {
		files = append(files, s.AST)
	}
	pkg, _ := conf.Check(p, l.fset, files, info)
	l.loaded[p], l.info[dir] = pkg, info
	return pkg, nil
}

// importStd returns a standard library package. It loads only the packages whose
// functions return maps that cores use. All others are left empty, which is much
// faster; expressions whose types are unknown as a result are assumed not to be maps.
func (l *loader) importStd(p string) (*types.Package, error) {
	if p == "maps" || p == "slices" {
		if l.std == nil {
			if build.Default.GOROOT == "" { // this program was built with -trimpath
				root, err := exec.Command("go", "env", "GOROOT").Output()
				if err != nil {
					return nil, err
				}
				build.Default.GOROOT = strings.TrimSpace(string(root))
			}
			l.std = importer.ForCompiler(l.fset, "source", nil)
		}
		return l.std.Import(p)
	}
	pkg := types.NewPackage(p, path.Base(strings.TrimSuffix(p, "/v2")))
	pkg.MarkComplete()
	l.loaded[p] = pkg
	return pkg, nil
}

// mapChecker inspects the uses of maps in one file.
type mapChecker struct {
	*Source
	info          *types.Info
	importsByName map[string]string // import paths by local name
	// sorted holds the arguments of calls for which order does not matter. A call is
	// visited before its arguments.
	sorted   map[ast.Expr]bool
	findings []Finding
}

func (m *mapChecker) visit(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.BlockStmt:
		m.checkStatements(n.List)
	case *ast.CaseClause:
		m.checkStatements(n.Body)
	case *ast.CallExpr:
		m.checkCall(n)
	}
	return true
}

// checkStatements checks the loops in a list of statements.
func (m *mapChecker) checkStatements(list []ast.Stmt) {
	for i, stmt := range list {
		if l, ok := stmt.(*ast.LabeledStmt); ok {
			stmt = l.Stmt
		}
		loop, ok := stmt.(*ast.RangeStmt)
		if !ok || !m.isMap(loop.X) || m.isExplained(loop.Pos()) || m.isSortedLater(loop, list[i+1:]) {
			continue
		}
		m.findings = append(m.findings, m.newFinding(loop.Pos(), orderRemedy, "core ranges over a map"))
	}
}

func (m *mapChecker) isMap(x ast.Expr) bool {
	t := m.info.TypeOf(x)
	if t == nil {
		return false
	}
	_, ok := t.Underlying().(*types.Map)
	return ok
}

// isExplained reports whether a comment on the same line, or one that ends on the
// previous line, explains why the order does not matter.
func (m *mapChecker) isExplained(p token.Pos) bool {
	line := m.line(p)
	for _, g := range m.AST.Comments {
		if end := m.line(g.End()); end != line && end != line-1 {
			continue
		}
		for _, c := range g.List {
			if orderComment.MatchString(c.Text) {
				return true
			}
		}
	}
	return false
}

// isSortedLater reports whether the loop only appends to a variable that a later
// statement sorts.
func (m *mapChecker) isSortedLater(loop *ast.RangeStmt, after []ast.Stmt) bool {
	body := loop.Body.List
	// The append may be wrapped in an if statement without an else.
	if len(body) == 1 {
		if f, ok := body[0].(*ast.IfStmt); ok && f.Else == nil {
			body = f.Body.List
		}
	}
	if len(body) != 1 {
		return false
	}
	assign, ok := body[0].(*ast.AssignStmt)
	if !ok || len(assign.Lhs) != 1 || !isAppend(assign.Rhs[0]) {
		return false
	}
	target := types.ExprString(assign.Lhs[0])
	for _, stmt := range after {
		if e, ok := stmt.(*ast.ExprStmt); ok {
			if call, ok := e.X.(*ast.CallExpr); ok && m.isSort(call) && types.ExprString(call.Args[0]) == target {
				return true
			}
		}
	}
	return false
}

func isAppend(e ast.Expr) bool {
	call, ok := e.(*ast.CallExpr)
	if !ok {
		return false
	}
	name, ok := call.Fun.(*ast.Ident)
	return ok && name.Name == "append"
}

// isSort reports whether a call sorts its first argument.
func (m *mapChecker) isSort(call *ast.CallExpr) bool {
	pkg, name := m.callee(call)
	return len(call.Args) > 0 && (pkg == "sort" || pkg == "slices" && strings.HasPrefix(name, "Sort"))
}

// callee returns the import path and name of the package-level function that is called.
func (m *mapChecker) callee(call *ast.CallExpr) (pkg, name string) {
	c := callChecker{importsByName: m.importsByName}
	return c.resolveSelector(call.Fun)
}

// checkCall checks that an iterator from package maps is passed to a sort or to a
// function that builds another map, unless a comment explains it.
func (m *mapChecker) checkCall(call *ast.CallExpr) {
	pkg, name := m.callee(call)
	sorts := pkg == "slices" && strings.HasPrefix(name, "Sorted")
	buildsMap := pkg == "maps" && (name == "Collect" || name == "Insert")
	if sorts || buildsMap {
		for _, arg := range call.Args {
			m.sorted[arg] = true
		}
	}
	if pkg == "maps" && slices.Contains([]string{"Keys", "Values", "All"}, name) &&
		!m.sorted[call] && !m.isExplained(call.Pos()) {
		m.findings = append(m.findings, m.newFinding(call.Pos(), orderRemedy,
			"core depends on the order of maps.%s", name))
	}
}
