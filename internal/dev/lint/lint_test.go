package lint

import (
	"fmt"
	"go/token"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"praetor/internal/dev/testdepth"
)

func TestModuleHasNoFindings(t *testing.T) {
	testdepth.SkipIfShort(t, "it type-checks the module, which can run the go command")
	const root = "../../.."
	sources, err := Load(root)
	if err != nil {
		t.Fatal(err)
	}
	findings, err := CheckTopLevelDirs(root)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range append(findings, Check(sources)...) {
		t.Error(f)
	}
}

// lintSource lints src and returns its findings as "line: rule".
func lintSource(t *testing.T, name, src string) []string {
	t.Helper()
	s, err := Parse(token.NewFileSet(), name, []byte(src))
	if err != nil {
		t.Fatal(err)
	}
	var out []string
	for _, f := range Check([]*Source{s}) {
		if f.Remedy == "" || f.File != name {
			t.Errorf("finding has no remedy or the wrong file: %+v", f)
		}
		out = append(out, fmt.Sprintf("%d: %s", f.Line, f.Rule))
	}
	return out
}

// TestRules violates each rule once. Every line that should produce a finding ends in
// "// want" followed by a prefix of the rule. No other line may produce one.
func TestRules(t *testing.T) {
	testdepth.SkipIfShort(t, "it type-checks its samples, which can run the go command")
	files, err := filepath.Glob("testdata/*.go.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no sources: %v", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".go.txt"), func(t *testing.T) {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			for _, part := range strings.Split(string(text), "-- ")[1:] {
				name, src, ok := strings.Cut(part, " --\n")
				if !ok {
					t.Fatalf("malformed section: %.40q", part)
				}
				checkWants(t, name, src)
			}
		})
	}
}

func checkWants(t *testing.T, name, src string) {
	t.Helper()
	var wants []string
	for i, line := range strings.Split(src, "\n") {
		if _, want, ok := strings.Cut(line, "// want "); ok {
			wants = append(wants, fmt.Sprintf("%d: %s", i+1, want))
		}
	}
	got := lintSource(t, name, src)
	for i := range max(len(got), len(wants)) {
		var g, w string
		if i < len(got) {
			g = got[i]
		}
		if i < len(wants) {
			w = wants[i]
		}
		if w == "" || !strings.HasPrefix(g, w) {
			t.Errorf("%s:\n got %q\nwant %q", name, got, wants)
			return
		}
	}
}

func TestLengthLimits(t *testing.T) {
	const header = "// Package kv is a stub.\npackage kv\n"
	lines := func(n int) string { return strings.Repeat("\t_ = 0\n", n) }
	for _, c := range []struct {
		name, src string
		want      int
	}{
		{"a file of 600 lines", header + strings.Repeat("\n", 597) + "var x int\n", 0},
		{"a file of 601 lines", header + strings.Repeat("\n", 598) + "var x int\n", 1},
		{"a function of 80 lines", header + "func f() {\n" + lines(78) + "}\n", 0},
		{"a function of 81 lines", header + "func f() {\n" + lines(79) + "}\n", 1},
	} {
		if got := lintSource(t, "kv/x.go", c.src); len(got) != c.want {
			t.Errorf("%s: got %q, want %d findings", c.name, got, c.want)
		}
	}
}

func TestUnfinishedWorkMarkers(t *testing.T) {
	for _, marker := range []string{"TO" + "DO", "FIX" + "ME", "XX" + "X"} {
		src := "// Package kv is a stub.\npackage kv\n\n// " + marker + ": more\n"
		if got := lintSource(t, "kv/x.go", src); len(got) != 1 || got[0] != "4: comment contains "+marker {
			t.Errorf("%s: got %q, want one finding on line 4", marker, got)
		}
	}
}

func TestTopLevelDirs(t *testing.T) {
	root := t.TempDir()
	for _, name := range []string{"raft", ".git", "utils"} {
		if err := os.Mkdir(filepath.Join(root, name), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	got, err := CheckTopLevelDirs(root)
	if err != nil || len(got) != 1 || got[0].File != "utils" {
		t.Errorf("got %v, %v; want one finding for utils", got, err)
	}
}

func TestLineWidthLimits(t *testing.T) {
	x := func(n int) string { return strings.Repeat("x", n) }
	for _, c := range []struct {
		name, file, line string
		want             int
	}{
		{"120 columns", "kv/x.go", "\t" + x(112) + " int", 0},
		{"121 columns", "kv/x.go", "\t" + x(113) + " int", 1},
		{"121 columns in a test", "kv/x_test.go", "\t" + x(113) + " int", 0},
		{"141 columns in a test", "kv/x_test.go", "\t" + x(133) + " int", 1},
		{"a long comment", "kv/x.go", "\t// " + x(120), 1},
		{"a long string", "kv/x.go", "\tx = \"" + x(200) + "\"", 0},
		{"a long string beside other code", "kv/x.go", "\t" + x(40) + " = \"" + x(200) + "\"", 1},
	} {
		src := "// Package kv is a stub.\npackage kv\n\nvar (\n" + c.line + "\n)\n"
		if got := lintSource(t, c.file, src); len(got) != c.want {
			t.Errorf("%s: got %q, want %d findings", c.name, got, c.want)
		}
	}
}
