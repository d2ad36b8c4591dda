package bugs

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path"
	"slices"
	"strings"
)

// Switch is the environment variable that selects the bug to enable in a merged
// simulator. It may list several, separated by commas.
const Switch = "PRAETOR_PLANTED"

// merge combines many bugs into one simulator, which saves a build per bug (mutant
// schemata: Untch, Offutt and Harrold, "Mutation Analysis Using Mutant Schemata", ISSTA
// 1993). Each function that a bug changes is copied under a new name, and the original
// calls the copy if that bug is enabled:
//
//	func (l *leadership) ready(log *log) bool {
//		if planted("reads-too-early") {
//			return l.ready_bug7(log)
//		}
//		...
//
// merge returns the changed files, keyed by their path in the module, plus one new file
// per package that declares the switch. It also returns the bugs that cannot be merged
// because they change more than function bodies.
func merge(all []Bug, read func(file string) ([]byte, error)) (files map[string]string, unmerged []Bug, err error) {
	m, unmerged, err := mergeAll(all, read)
	return m.files(), unmerged, err
}

// enabledExpr returns the Go expression that is true if Switch selects the bug.
func (b Bug) enabledExpr() string {
	var tests []string
	for _, name := range b.names() {
		tests = append(tests, fmt.Sprintf("planted(%q)", name))
	}
	return strings.Join(tests, " || ")
}

type merger struct {
	read    func(file string) ([]byte, error)
	sources map[string]*source
	changed map[string][]string // the functions that each merged bug changes
}

// mergeAll adds the bugs to a new merger, and returns those that cannot be merged.
func mergeAll(all []Bug, read func(file string) ([]byte, error)) (m *merger, unmerged []Bug, err error) {
	m = &merger{read: read, sources: map[string]*source{}, changed: map[string][]string{}}
	for i, b := range all {
		ok, err := m.add(i, b)
		if err != nil {
			return m, nil, err
		}
		if !ok {
			unmerged = append(unmerged, b)
		}
	}
	return m, unmerged, nil
}

// switchFile is the file that declares the switch in a package.
const switchFile = `package %s

import (
	"os"
	"slices"
	"strings"
)

var plantedBugs = strings.Split(os.Getenv(%q), ",")

func planted(name string) bool { return slices.Contains(plantedBugs, name) }
`

// files returns the changed files, and the declaration of the switch for each package.
func (m *merger) files() map[string]string {
	files := map[string]string{}
	for file, s := range m.sources {
		if s != nil && len(s.changes) > 0 {
			files[file] = s.merged()
			files[path.Dir(file)+"/planted_bug.go"] = fmt.Sprintf(switchFile, s.pkg, Switch)
		}
	}
	return files
}

// A source is a parsed file and the changes that the bugs make to it.
type source struct {
	text     string
	pkg      string
	skeleton string // the text without the functions
	funcs    map[string]function
	changes  []change
}

// A function holds the offsets of a function declaration in its file.
type function struct {
	decl       *ast.FuncDecl
	start, end int
	nameEnd    int // offset just after the name
	bodyStart  int // offset just after the opening brace
}

// A change is text to insert at an offset.
type change struct {
	at   int
	text string
}

// add merges a bug. If the bug cannot be merged, add changes nothing and returns false.
func (m *merger) add(number int, b Bug) (bool, error) {
	planted, err := b.Plant(m.read)
	if err != nil {
		return false, err
	}
	pending := map[*source][]change{}
	var changed []string
	for file, text := range planted {
		s, err := m.source(file)
		if err != nil {
			return false, err
		}
		plantedSrc, err := parseSource(file, text)
		if err != nil || plantedSrc.skeleton != s.skeleton {
			return false, nil
		}
		for _, name := range slices.Sorted(maps.Keys(s.funcs)) { // a fixed order lets builds use the cache
			f, plantedFunc := s.funcs[name], plantedSrc.funcs[name]
			if s.text[f.start:f.end] == plantedSrc.text[plantedFunc.start:plantedFunc.end] {
				continue
			}
			suffix := fmt.Sprintf("_bug%d", number)
			call, ok := f.call(suffix)
			if !ok || f.signature(s) != plantedFunc.signature(plantedSrc) {
				return false, nil
			}
			changed = append(changed, file+" "+name)
			pending[s] = append(pending[s],
				change{f.bodyStart, fmt.Sprintf("\n\tif %s {\n\t\t%s\n\t}\n", b.enabledExpr(), call)},
				change{
					len(s.text), "\n" + plantedSrc.text[plantedFunc.start:plantedFunc.nameEnd] + suffix +
						plantedSrc.text[plantedFunc.nameEnd:plantedFunc.end] + "\n",
				})
		}
	}
	for s, changes := range pending {
		s.changes = append(s.changes, changes...)
	}
	m.changed[b.Name] = changed
	return true, nil
}

// source returns the parsed form of a file in the module.
func (m *merger) source(file string) (*source, error) {
	if s := m.sources[file]; s != nil {
		return s, nil
	}
	text, err := m.read(file)
	if err != nil {
		return nil, err
	}
	s, err := parseSource(file, string(text))
	m.sources[file] = s
	return s, err
}

// parseSource splits a file into its functions and the text between them.
func parseSource(file, text string) (*source, error) {
	fset := token.NewFileSet()
	tree, err := parser.ParseFile(fset, file, text, 0)
	if err != nil {
		return nil, fmt.Errorf("bugs: %w", err)
	}
	s := &source{text: text, pkg: tree.Name.Name, funcs: map[string]function{}}
	offset := func(p token.Pos) int { return fset.Position(p).Offset }
	last := 0
	for _, d := range tree.Decls {
		f, ok := d.(*ast.FuncDecl)
		if !ok || f.Body == nil {
			continue
		}
		fn := function{
			decl: f, start: offset(f.Pos()), end: offset(f.End()), nameEnd: offset(f.Name.End()),
			bodyStart: offset(f.Body.Lbrace) + 1,
		}
		s.funcs[text[fn.start:fn.nameEnd]] = fn // the key includes the receiver
		s.skeleton += text[last:fn.start] + text[fn.start:fn.nameEnd]
		last = fn.end
	}
	s.skeleton += text[last:]
	return s, nil
}

// signature returns the text between the function's name and its body.
func (f function) signature(s *source) string { return s.text[f.nameEnd:f.bodyStart] }

// call returns a statement that passes the function's arguments to the copy with the
// given suffix. ok is false if the receiver or a parameter is unnamed.
func (f function) call(suffix string) (text string, ok bool) {
	target := f.decl.Name.Name + suffix
	if f.decl.Recv != nil {
		names := f.decl.Recv.List[0].Names
		if len(names) != 1 || names[0].Name == "_" {
			return "", false
		}
		target = names[0].Name + "." + target
	}
	var args []string
	for _, p := range f.decl.Type.Params.List {
		if len(p.Names) == 0 {
			return "", false
		}
		for _, n := range p.Names {
			if n.Name == "_" {
				return "", false
			}
			args = append(args, n.Name)
		}
		if _, variadic := p.Type.(*ast.Ellipsis); variadic {
			args[len(args)-1] += "..."
		}
	}
	text = target + "(" + strings.Join(args, ", ") + ")"
	if f.decl.Type.Results != nil {
		return "return " + text, true
	}
	return text + "\n\t\treturn", true
}

// merged returns the file's text with all changes applied.
func (s *source) merged() string {
	slices.SortStableFunc(s.changes, func(a, b change) int { return a.at - b.at })
	var b strings.Builder
	last := 0
	for _, c := range s.changes {
		b.WriteString(s.text[last:c.at])
		b.WriteString(c.text)
		last = c.at
	}
	b.WriteString(s.text[last:])
	return b.String()
}
