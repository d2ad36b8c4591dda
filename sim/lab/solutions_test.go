package lab

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"praetor/internal/dev/testdepth"
	"praetor/sim/bugs"
	"praetor/sim/command"
)

// This file tests the labs on right and wrong solutions. For each lab, testdata has:
//
//	NAME.solution.txt  a solution written from the stubs, which logs nothing and differs
//	                   from the real functions wherever the rules allow
//	NAME.mistakes.txt  edits that break it. Each is a line "== WHAT IT DOES", a line
//	                   "rule: PHRASE" from the rule that the failure must quote, and a diff.
//
// To compile only once, one copy of the module holds all labs and all variants of their
// functions, and an environment variable selects the variant.

const variantSwitch = "PRAETOR_LAB_VARIANT"

// A variant replaces some functions of the solutions in testdata.
type variant struct {
	name      string
	functions []function
	want      string // a phrase in the failure report, such as the rule that a mistake breaks
}

func parse(t *testing.T, src string) []function {
	t.Helper()
	all, err := parseFunctions([]byte(src))
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func (l lab) solution(t *testing.T) string { return read(t, "testdata/"+l.name+".solution.txt") }

// replaces reports whether the lab replaces the package's function f.
func (l lab) replaces(f function) bool {
	typ, name, isMethod := strings.Cut(f.name, ".")
	declaration := "func " + f.name + "("
	if isMethod {
		declaration = "*" + typ + ") " + name + "("
	}
	return strings.Contains(l.text(".go.txt")+l.text(".support.go.txt"), declaration)
}

// originals returns the real functions that the lab replaces.
func (l lab) originals(t *testing.T) (all []function) {
	files, _ := filepath.Glob(filepath.Join(root, l.pkg, "*.go"))
	for _, file := range files {
		all = append(all, slices.DeleteFunc(parse(t, read(t, file)), func(f function) bool { return !l.replaces(f) })...)
	}
	return all
}

// correct returns solutions that the lab must accept.
func (l lab) correct(t *testing.T) []variant {
	edited := func(all []function, pattern, replacement string) []function {
		for i, f := range all {
			all[i].source = regexp.MustCompile(pattern).ReplaceAllString(f.source, replacement)
		}
		return all
	}
	// These are the log lines that triggers and checkers react to.
	noise := "r.trace(becomesLeader); r.trace(sendsSnapshot); r.trace(campaigns)"
	if l.pkg == "swim" {
		noise = "p.trace(StepSuspected, p.self); p.trace(StepSuspected, p.self); p.trace(StepFailed)"
	}
	noisy := edited(parse(t, l.solution(t)), `(?m)^func \((r \*Raft|p \*Pool)\).*{$`, "$0\n"+noise)
	return []variant{
		{name: l.name + ": the real functions without logging",
			functions: edited(l.originals(t), `(?m)^\t+(\w\.trace\(.*|\w+\.Hit\(\))$`, "")},
		{name: l.name + ": another solution with extra logging", functions: edited(noisy, `(?m)^func .*{$`, "$0\nprintln(\"here\")")},
	}
}

// mistakes returns the wrong solutions in testdata.
func (l lab) mistakes(t *testing.T) (all []variant) {
	for _, section := range strings.Split("\n"+read(t, "testdata/"+l.name+".mistakes.txt"), "\n== ")[1:] {
		lines := strings.SplitN(section, "\n", 3)
		b, err := bugs.Parse(lines[0], fmt.Sprintf("what: %s\n%s\nedit lab.go\n%s", lines[0], lines[1], lines[2]))
		if err != nil {
			t.Fatal(err)
		}
		planted, err := b.Plant(func(string) ([]byte, error) { return []byte(l.solution(t)), nil })
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, variant{l.name + ": " + b.What, parse(t, planted["lab.go"]), b.Rule})
	}
	return all
}

// plantedBugs returns the bugs from sim/bugs that change only the lab's functions.
func (l lab) plantedBugs(t *testing.T) (all []variant) {
	known, err1 := bugs.All()
	blind, err2 := bugs.In(os.DirFS("../bugs/blind"))
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	originals := l.originals(t)
	for _, b := range slices.Concat(known, blind) {
		functions, patched := slices.Clone(originals), 0
		for _, e := range b.Edits {
			i := slices.IndexFunc(functions, func(f function) bool { return strings.Contains(f.source, "\n"+e.Old) })
			if i >= 0 && filepath.Dir(e.File) == l.pkg {
				functions[i].source = strings.Replace(functions[i].source, "\n"+e.Old, "\n"+e.New, 1)
				patched++
			}
		}
		if patched == len(b.Edits) {
			all = append(all, variant{name: l.name + ": " + b.Name, functions: functions})
		}
	}
	return all
}

var functionParts = regexp.MustCompile(`(?ms)^(func .*?\{)(.*)\}\z`)

// withVariants returns a Go file in which each function switches between its own body
// and those of the variants.
func withVariants(t *testing.T, src string, variants []variant) string {
	for _, f := range parse(t, src) {
		own := functionParts.FindStringSubmatch(f.source)
		cases := map[string][]string{} // the names of the variants, by body
		for _, v := range variants {
			if i := slices.IndexFunc(v.functions, func(g function) bool { return g.name == f.name }); i >= 0 {
				body := functionParts.FindStringSubmatch(v.functions[i].source)[2]
				cases[body] = append(cases[body], fmt.Sprintf("%q", v.name))
			}
		}
		text := own[1] + "\nswitch labVariant {\n"
		for _, body := range slices.Sorted(maps.Keys(cases)) {
			text += "case " + strings.Join(cases[body], ", ") + ":" + body
		}
		src = strings.Replace(src, own[0], text+"default:"+own[2]+"}\n}", 1)
	}
	return strings.Replace(src, "\n", "\nimport \"slices\"\n", 1) + "\nvar _ = slices.Max[[]int]\n"
}

// unfinished returns the stages of a solution that is written from top to bottom.
func (l lab) unfinished(t *testing.T) (all []variant) {
	stubs := parse(t, l.text(".go.txt"))
	for i, h := range l.hints() {
		all = append(all, variant{l.name + ": stops before " + h.function, stubs[i:], h.function + " is not written yet"})
	}
	return all
}

// installVariants sets up every lab in dir, with all of its variants.
func installVariants(t *testing.T, dir string) {
	for _, l := range labs {
		if err := l.addStubs(dir); err != nil {
			t.Fatal(err)
		}
		variants := slices.Concat(l.correct(t), l.mistakes(t), l.plantedBugs(t), l.unfinished(t))
		prefix := filepath.Join(dir, l.pkg, "lab_"+l.name)
		write(t, prefix+"_solution.go", withVariants(t, l.solution(t), variants))
		if support := l.text(".support.go.txt"); support != "" {
			write(t, prefix+".go", withVariants(t, support, variants))
		}
		write(t, l.file(dir), fmt.Sprintf("package %s\nimport \"os\"\nvar labVariant = os.Getenv(%q)\n", l.pkg, variantSwitch))
	}
}

// requireStubsCompile sets up each lab by itself, in a copy of its package.
func requireStubsCompile(t *testing.T, dir string) {
	args := []string{"build"}
	for _, l := range labs {
		original := l.pkg
		l.pkg = "alone/" + l.name
		args = append(args, "./"+l.pkg)
		if err := errors.Join(os.CopyFS(filepath.Join(dir, l.pkg), os.DirFS(filepath.Join(dir, original))), l.addStubs(dir)); err != nil {
			t.Fatal(err)
		}
	}
	if out, err := run(t.Context(), buildTimeout, dir, "go", args...); err != nil {
		t.Fatalf("the stubs do not compile: %v\n%s", err, out)
	}
}

func TestEveryMistakeStillApplies(t *testing.T) {
	for _, l := range labs {
		if len(l.mistakes(t)) == 0 {
			t.Errorf("lab %s has no mistakes", l.name)
		}
	}
}

func TestSolutions(t *testing.T) {
	testdepth.SkipUnlessFull(t, "it compiles a copy of the module")
	dir, tmp := t.TempDir(), t.TempDir()
	if err := errors.Join(copyModule(root, dir), ignoreLogging(t.Context(), dir, "raft"),
		ignoreLogging(t.Context(), dir, "swim")); err != nil {
		t.Fatal(err)
	}
	requireStubsCompile(t, dir)
	installVariants(t, dir)
	for _, l := range labs {
		c := checker{lab: l, dir: dir, tmp: tmp, out: io.Discard}
		for _, v := range l.correct(t) {
			t.Run(v.name, func(t *testing.T) { requireAccepted(t, c, v) })
		}
		for _, v := range slices.Concat(l.mistakes(t), l.plantedBugs(t)) {
			t.Run(v.name, func(t *testing.T) {
				report := requireRejected(t, c, v)
				rule, details, _ := strings.Cut(report, "\n\n> ")
				if v.want != "" && !strings.Contains(strings.Join(strings.Fields(rule), " "), v.want) {
					t.Errorf("the report does not start with the rule %q:\n%s", v.want, report)
				}
				if v.want != "" && !strings.Contains(details, "n1") || strings.Contains(report, "goroutine") {
					t.Errorf("the report must name the server, without a stack trace:\n%s", report)
				}
			})
		}
		for _, v := range l.unfinished(t) {
			t.Run(v.name, func(t *testing.T) {
				if report := requireRejected(t, c, v); !strings.Contains(report, v.want) {
					t.Errorf("the report does not say %q:\n%s", v.want, report)
				}
			})
		}
	}
}

func requireAccepted(t *testing.T, c checker, v variant) {
	t.Setenv(variantSwitch, v.name)
	var out strings.Builder
	c.out = &out
	err := c.checkScripts(t.Context())
	if err == nil {
		err = c.checkSimulator(t.Context(), 3)
	}
	if err != nil {
		t.Errorf("%v:\n%s", err, &out)
	}
}

// requireRejected requires that the scripts reject v, and returns the report.
func requireRejected(t *testing.T, c checker, v variant) string {
	t.Setenv(variantSwitch, v.name)
	var out strings.Builder
	c.out = &out
	if _, err := os.Stat(c.program(c.pkg)); err != nil { // -run has skipped the correct solutions
		c.checkScripts(t.Context())
		out.Reset()
	}
	if err := c.runScripts(t.Context()); !errors.Is(err, command.ErrFailed) {
		t.Fatalf("runScripts() = %v, want ErrFailed:\n%s", err, &out)
	}
	t.Log(&out)
	return out.String()
}
