package former

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"

	"praetor/internal/dev/testdepth"
)

// source returns the non-test Go source of the simulator and the cores, with
// concatenated string literals joined.
func source(t *testing.T) string {
	var all strings.Builder
	root := os.DirFS("../../..")
	for _, dir := range []string{"internal", "raft", "sim", "swim"} {
		err := fs.WalkDir(root, dir, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			b, err := fs.ReadFile(root, path)
			all.Write(b)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return regexp.MustCompile(`" ?\+\s*"`).ReplaceAllString(all.String(), "")
}

func TestCurrentTextsExist(t *testing.T) {
	testdepth.SkipIfShort(t, "reads the whole source tree")
	code := strings.ReplaceAll(source(t), `\"`, `"`)
	for _, e := range invariants() {
		if !strings.Contains(code, `NewRule("`+e.current+`"`) {
			t.Errorf("no invariant is named %q", e.current)
		}
		if strings.Contains(code, `NewRule("`+e.released+`"`) {
			t.Errorf("the released name %q hides a current invariant", e.released)
		}
	}
	for _, e := range parse(lineTable) {
		// A leading or trailing %s may stand for text that the code concatenates.
		format := strings.TrimSuffix(strings.TrimPrefix(e.current, "%s"), "%s")
		if !strings.Contains(code, strings.TrimSpace(format)) {
			t.Errorf("the format %q is not in the source", e.current)
		}
	}
}

func TestEveryLineConverts(t *testing.T) {
	for _, r := range rewordings() {
		current, want := strings.Join(r.current, "X"), strings.Join(r.released, "X")
		if len(r.current) != len(r.released) {
			t.Fatalf("%q and %q take different numbers of arguments", current, want)
		}
		if got := Line(current); got != want {
			t.Errorf("Line(%q) = %q, want %q", current, got, want)
		}
	}
}

func TestLine(t *testing.T) {
	for current, want := range map[string]string{
		"raft: becomes leader":                             "raft: becomes leader",
		"stops: left the cluster":                          "stops: it has left",
		"swim: n2 failed at incarnation 3, reported by n1": "swim: n2 failed at incarnation 3, says n1",
		"cluster: n4 has caught up; promoting it to voter": "cluster: n4 has caught up and votes",

		"cluster: n4 is no longer a server; removing it from the configuration": "cluster: n4 is no server any more and is taken out",
		"disk: f at offset 9: discarded a torn write (record header is incomplete)": "" +
			"disk: f at offset 9: cut off an unfinished write (header of a record is not finished)",
	} {
		if got := Line(current); got != want {
			t.Errorf("Line(%q) = %q, want %q", current, got, want)
		}
	}
}

func TestEveryReleasedScenarioAndBugResolves(t *testing.T) {
	text, err := os.ReadFile("testdata/released.txt")
	if err != nil {
		t.Fatal(err)
	}
	_, names, _ := strings.Cut(string(text), "\n")
	dir, unused := "", RenamedFiles()
	for name := range strings.FieldsSeq(names) {
		if heading, ok := strings.CutSuffix(name, ":"); ok {
			dir = "../../" + heading + "/"
			continue
		}
		delete(unused, name)
		current := CurrentFile(name)
		if _, err := os.Stat(dir + current + ".txt"); err != nil {
			t.Errorf("the released name %s needs an entry in files.txt: %v", name, err)
		}
		if got := ReleasedFile(current); got != name {
			t.Errorf("ReleasedFile(%q) = %q, want %q", current, got, name)
		}
		if _, err := os.Stat(dir + name + ".txt"); err == nil && current != name {
			t.Errorf("the alias %s hides a file of that name", name)
		}
	}
	if len(unused) > 0 {
		t.Errorf("files.txt has aliases that were never released: %v", unused)
	}
}
