package bugs

import (
	"bytes"
	"encoding/json"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"praetor/internal/dev/testdepth"
	"praetor/sim"
)

const root = "../.."

func readModule(file string) ([]byte, error) {
	return os.ReadFile(filepath.Join(root, filepath.FromSlash(file)))
}

func mustAll(t *testing.T) []Bug {
	t.Helper()
	all, err := All()
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// allWithExtras returns the built-in bugs plus those in the subdirectories.
func allWithExtras(t *testing.T) []Bug {
	t.Helper()
	all := mustAll(t)
	for _, dir := range []string{"blind", "agents", "unseen"} {
		more, err := load(dir)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, more...)
	}
	return all
}

func TestEveryBugStillApplies(t *testing.T) {
	for _, b := range allWithExtras(t) {
		if _, err := b.Plant(readModule); err != nil {
			t.Error(err)
		}
	}
}

// Each bug is type-checked on its own against the compiled bug-free packages. That
// takes milliseconds, whereas a build takes seconds.
func TestEveryBugCompiles(t *testing.T) {
	testdepth.SkipUnlessFull(t, "it type-checks a package for each bug")
	all := allWithExtras(t)
	c := newTypeChecker(t, all)
	for _, b := range all {
		planted, err := b.Plant(readModule)
		if err != nil {
			continue // TestEveryBugStillApplies reports this
		}
		var dirs []string
		for file := range planted {
			dirs = append(dirs, path.Dir(file))
		}
		slices.Sort(dirs)
		for _, dir := range slices.Compact(dirs) {
			if err := c.check(dir, planted); err != nil {
				t.Errorf("%s: %v", b.Name, err)
			}
		}
	}
}

// A typeChecker type-checks packages of the module.
type typeChecker struct {
	fset  *token.FileSet
	types types.Config
	files map[string][]string  // file names by package directory
	ast   map[string]*ast.File // cache of parsed, unmodified files
}

func newTypeChecker(t *testing.T, all []Bug) *typeChecker {
	t.Helper()
	testdepth.SkipIfShort(t, "it runs the go command")
	var dirs []string
	for _, b := range all {
		for _, e := range b.Edits {
			dirs = append(dirs, "./"+path.Dir(e.File))
		}
	}
	slices.Sort(dirs)
	cmd := exec.Command("go", append([]string{"list", "-export", "-deps", "-json=Dir,ImportPath,GoFiles,Export"},
		slices.Compact(dirs)...)...)
	cmd.Dir, cmd.Stderr = root, os.Stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	c := &typeChecker{fset: token.NewFileSet(), files: map[string][]string{}, ast: map[string]*ast.File{}}
	exports := map[string]string{}
	for d := json.NewDecoder(bytes.NewReader(out)); d.More(); {
		var p struct {
			Dir, ImportPath, Export string
			GoFiles                 []string
		}
		if err := d.Decode(&p); err != nil {
			t.Fatal(err)
		}
		exports[p.ImportPath] = p.Export
		if dir, ok := strings.CutPrefix(p.ImportPath, "praetor/"); ok {
			c.files[dir] = p.GoFiles
		}
	}
	c.types.Importer = importer.ForCompiler(c.fset, "gc", func(p string) (io.ReadCloser, error) { return os.Open(exports[p]) })
	return c
}

// check type-checks a package with the planted files replacing the originals.
func (c *typeChecker) check(dir string, planted map[string]string) error {
	var files []*ast.File
	for _, name := range c.files[dir] {
		file := path.Join(dir, name)
		f, err := c.parse(file, planted[file])
		if err != nil {
			return err
		}
		files = append(files, f)
	}
	_, err := c.types.Check("praetor/"+dir, c.fset, files, nil)
	return err
}

// parse parses text, or the file on disk if text is empty.
func (c *typeChecker) parse(file, text string) (*ast.File, error) {
	if text != "" {
		return parser.ParseFile(c.fset, file, text, 0)
	}
	if f := c.ast[file]; f != nil {
		return f, nil
	}
	f, err := parser.ParseFile(c.fset, filepath.Join(root, filepath.FromSlash(file)), nil, 0)
	c.ast[file] = f
	return f, err
}

// All bugs that change only function bodies can be merged into one program.
func TestMostBugsCanBeMerged(t *testing.T) {
	testdepth.SkipIfShort(t, "it runs the go command")
	all := mustAll(t)
	files, unmerged, err := merge(all, readModule)
	if err != nil {
		t.Fatal(err)
	}
	for _, b := range unmerged {
		t.Logf("%s needs its own build", b.Name)
	}
	if len(unmerged) > len(all)/10 {
		t.Errorf("%d of %d bugs need their own build, want at most a tenth", len(unmerged), len(all))
	}
	c := newTypeChecker(t, all)
	for file := range files {
		if path.Base(file) == "planted_bug.go" {
			c.files[path.Dir(file)] = append(c.files[path.Dir(file)], path.Base(file))
		}
	}
	for file := range files {
		if path.Base(file) == "planted_bug.go" {
			if err := c.check(path.Dir(file), files); err != nil {
				t.Error(err)
			}
		}
	}
}

// Several steps of CI build the merged simulator, and they share the build cache only
// if its source is the same each time.
func TestMergeIsDeterministic(t *testing.T) {
	var source string
	b := Bug{Name: "b"}
	for _, name := range strings.Fields("a b c d e f g h i j k l") {
		old := "func " + name + "() { println(1) }\n"
		source += old
		b.Edits = append(b.Edits, Edit{"p/f.go", old, strings.Replace(old, "1", "2", 1)})
	}
	merged := func() string {
		files, _, err := merge([]Bug{b}, func(string) ([]byte, error) { return []byte("package p\n" + source), nil })
		if err != nil || files["p/f.go"] == "" {
			t.Fatalf("merge() = %v, %v", files, err)
		}
		return files["p/f.go"]
	}
	if first, second := merged(), merged(); first != second {
		t.Errorf("two merges differ:\n%s\n%s", first, second)
	}
}

func TestParseRejectsMalformedBug(t *testing.T) {
	const head = "what: a\nrule: b\nsection: c\nchecker: d\nscope: raft\n"
	for text, want := range map[string]string{
		"":                   ", want ",
		"what: a\nrule: b\n": "ends after",
		"rule: b\n":          ", want ",
		strings.Replace(head, "raft", "sea", 1) + "edit f.go\n-a\n": "unknown scope",
		head:                         "ends after",
		head + "-a\n":                "before any edit",
		head + "edit f.go\n":         "changes nothing",
		head + "edit f.go\n-a\n+a\n": "changes nothing",
		head + "edit f.go\na\n":      "must start with",
	} {
		if _, err := Parse("x", text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Parse(%q) error = %v, want it to contain %q", text, err, want)
		}
	}
}

func TestParseMinimalBug(t *testing.T) {
	const text = "what: a\nrule: b\n\nedit f.go\n-a\n+b\n"
	for _, saved := range []string{text, "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n")} {
		b, err := Parse("x", saved)
		if err != nil || b.Scope != "" || !slices.Equal(b.Edits, []Edit{{"f.go", "a\n", "b\n"}}) {
			t.Errorf("Parse(%q) = %+v, %v; want one edit and no scope", saved, b, err)
		}
	}
	if _, err := load(t.TempDir()); err == nil || !strings.Contains(err.Error(), "no file NAME.txt") {
		t.Errorf("load(empty directory) error = %v, want one about missing files", err)
	}
}

func TestEditMustMatchExactlyOnce(t *testing.T) {
	for src, ok := range map[string]bool{"x\na\ny\n": true, "x\ny\n": false, "a\na\n": false, "xa\n": false, "a\n": true} {
		b := Bug{Name: "b", Edits: []Edit{{File: "f.go", Old: "a\n", New: "b\n"}}}
		got, err := b.Plant(func(string) ([]byte, error) { return []byte(src), nil })
		if (err == nil) != ok || ok && got["f.go"] != strings.Replace(src, "a", "b", 1) {
			t.Errorf("Plant on %q returned unexpected result %q, %v", src, got["f.go"], err)
		}
	}
}

func TestScoreCountsOnlySearch(t *testing.T) {
	m := Matrix{Limit: 10, Kills: []Kill{
		{Bug: Bug{Name: "a"}, Rule: "r", Seeds: 7},
		{Bug: Bug{Name: "b"}, Scenario: "only-a-scenario", ScenarioRule: "r"},
		{Bug: Bug{Name: "c"}, Rule: "r", Seeds: 1},
		{Bug: Bug{Name: "d"}, Rule: "s", Seeds: 3},
		{Bug: Bug{Name: "e"}},
		{Bug: Bug{Name: "f", Rare: "it is"}},
	}}
	if got, want := m.Summary(), "killed 3 of 6, median 3 seeds"; got != want {
		t.Errorf("Summary() = %q, want %q", got, want)
	}
	if got := m.survivors(); !slices.Equal(got, []string{"e"}) {
		t.Errorf("survivors() = %v, want [e]", got)
	}
	if got := m.Checkers(); !strings.Contains(got, "\nr: a, b, c\n") || !strings.Contains(got, "\ns: d\n") {
		t.Errorf("Checkers() = %q, want a, b, c under r and d under s", got)
	}
}

func TestStrictFailsOnUndetectedBugInEitherFormat(t *testing.T) {
	m := Matrix{Limit: 10, Kills: []Kill{{Bug: Bug{Name: "caught"}, Rule: "r", Seeds: 1}, {Bug: Bug{Name: "missed"}}}}
	for _, asJSON := range []bool{false, true} {
		for _, strict := range []bool{false, true} {
			var out bytes.Buffer
			err := Command{Out: &out}.printResult(m, asJSON, strict)
			if (err != nil) != strict || strict && !strings.HasSuffix(err.Error(), "undetected: missed") {
				t.Errorf("-json=%v -strict=%v: error = %v, want one that names the missed bug only with -strict", asJSON, strict, err)
			}
			if out.Len() == 0 || json.Valid(out.Bytes()) != asJSON {
				t.Errorf("-json=%v -strict=%v: unexpected output %q", asJSON, strict, &out)
			}
		}
	}
}

func TestEveryBugNamesExistingInvariant(t *testing.T) {
	for _, b := range mustAll(t) {
		if !slices.ContainsFunc(sim.Rules(), func(r sim.Rule) bool { return r.Name == b.Checker }) {
			t.Errorf("%s: the simulator has no invariant %q", b.Name, b.Checker)
		}
	}
}

// A story that fails without its bug demonstrates nothing.
func TestStoriesPassWithoutBugs(t *testing.T) {
	testdepth.SkipIfShort(t, "it runs a scenario for each bug")
	for _, b := range mustAll(t) {
		if b.Story == "" {
			continue
		}
		s, err := sim.Parse(b.Name, b.Story)
		if err != nil {
			t.Error(err)
			continue
		}
		if r, err := s.Play(sim.Options{Seed: 1}); err != nil || r.Failure != nil {
			t.Errorf("%s: error %v, failure %v", b.Name, err, r.Failure)
		}
	}
}

func TestParseStory(t *testing.T) {
	b, err := Parse("x", "what: a\nrule: b\nsection: c\nchecker: d\nscope: raft\nstory:\n\tservers 1\n\twait 1s\n\nedit f.go\n-a\n")
	if err != nil || b.Story != "servers 1\nwait 1s\n" || len(b.Edits) != 1 {
		t.Errorf("Parse() = %+v, %v; want a two-line story and one edit", b, err)
	}
}

func TestParseAcceptsReleasedInvariantName(t *testing.T) {
	b, err := Parse("x", "what: a\nrule: b\nchecker: news is passed on\n\nedit f.go\n-a\n")
	if want := "updates are gossiped"; err != nil || b.Checker != want {
		t.Errorf("Parse() = %+v, %v; want the checker %q", b, err, want)
	}
}
