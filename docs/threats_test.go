package docs

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestThreatModelCitesExistingTests(t *testing.T) {
	tests := map[string]bool{}
	declaration := regexp.MustCompile(`(?m)^func (Test\w+)\(`)
	err := filepath.WalkDir("..", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := os.ReadFile(path)
		for _, m := range declaration.FindAllStringSubmatch(string(text), -1) {
			tests[m[1]] = true
		}
		return err
	})
	page, readErr := os.ReadFile("manual/security.md")
	if err != nil || readErr != nil {
		t.Fatal(err, readErr)
	}
	_, table, _ := strings.Cut(string(page), "| tested by |\n|---|---|---|---|\n")
	table, _, _ = strings.Cut(table, "\n\n")
	for _, row := range strings.Split(table, "\n") {
		names := regexp.MustCompile(`Test\w+`).FindAllString(row, -1)
		if len(names) == 0 {
			t.Errorf("threat model row %q cites no test", row)
		}
		for _, name := range names {
			if !tests[name] {
				t.Errorf("threat model cites %s, which does not exist", name)
			}
		}
	}
}
