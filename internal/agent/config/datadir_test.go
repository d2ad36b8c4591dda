package config

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// If a state file is missing from stateFiles, an agent whose data directory is also its
// configuration directory fails to restart.
func TestStateFilesAreComplete(t *testing.T) {
	literal := regexp.MustCompile(`"([\w-]+\.(?:json|hcl))"`)
	err := filepath.WalkDir("..", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".go" || strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := os.ReadFile(path)
		for _, m := range literal.FindAllStringSubmatch(string(text), -1) {
			if !slices.Contains(stateFiles, m[1]) {
				t.Errorf("%s names %s, which is not in stateFiles", path, m[1])
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
