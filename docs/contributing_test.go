package docs

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The recipes in CONTRIBUTING.md name files, identifiers and tests. A rename must not
// leave them behind: go test -run passes silently if its pattern matches nothing.
func TestContributingGuideNamesExist(t *testing.T) {
	repo := os.DirFS(root)
	var files []string
	var source strings.Builder
	err := fs.WalkDir(repo, ".", func(file string, _ fs.DirEntry, err error) error {
		if err != nil || path.Ext(file) != ".go" {
			return err
		}
		b, err := fs.ReadFile(repo, file)
		files = append(files, "/"+file)
		source.Write(b)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	guide, err := fs.ReadFile(repo, "CONTRIBUTING.md")
	if err != nil {
		t.Fatal(err)
	}
	matches := func(pattern string) [][]string {
		return regexp.MustCompile(pattern).FindAllStringSubmatch(string(guide), -1)
	}

	for _, m := range matches("`([\\w/]+\\.go)`") {
		if !slices.ContainsFunc(files, func(f string) bool { return strings.HasSuffix(f, "/"+m[1]) }) {
			t.Errorf("CONTRIBUTING.md names the file %s, which does not exist", m[1])
		}
	}
	for _, m := range matches(`-run (\w+)`) {
		if !regexp.MustCompile(`func Test\w*` + strings.TrimPrefix(m[1], "Test")).MatchString(source.String()) {
			t.Errorf("CONTRIBUTING.md says -run %s, which matches no test", m[1])
		}
	}

	// Check camel-case identifiers in backquotes, ignoring any package or receiver
	// prefix.
	for _, m := range matches("`(?:[\\w(*)]+\\.)?(\\w*[a-z][A-Z]\\w*)`") {
		if !strings.Contains(source.String(), m[1]) && m[1] != "ServiceTeam" { // a recipe adds that one
			t.Errorf("CONTRIBUTING.md names %s, which is not in the source", m[1])
		}
	}
}
