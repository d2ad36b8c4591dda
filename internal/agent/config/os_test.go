package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Load must behave the same with the real file system as with fakeMachine.
func TestLoadFromRealFileSystem(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"b.json": `{"node_name": "b", "datacenter": "b"}`,
		"a.json": `{"node_name": "a", "log_level": "warn"}`,
		"c.txt":  `not read`,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Mkdir(filepath.Join(dir, "d.json"), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, flag := range []string{"-config-dir", "-config-file"} {
		c, warnings, err := Load([]string{"-dev", flag, dir}, OS())
		if err != nil || len(warnings) > 0 {
			t.Fatal(flag, warnings, err)
		}
		if c.Node.Name != "b" || c.Node.Datacenter != "b" || c.Log.Level.String() != "WARN" {
			t.Errorf("%s: got %+v %+v, want b.json to override a.json", flag, c.Node, c.Log)
		}
	}
	c, _, err := Load([]string{"-dev", "-config-dir", filepath.Join(dir, "a.json")}, OS())
	if err != nil || c.Node.Name != "a" {
		t.Errorf("Load with a file as -config-dir = %v, %v; want node a", c, err)
	}

	huge := filepath.Join(dir, "huge.json")
	if err := os.WriteFile(huge, make([]byte, maxFileSize+1), 0o600); err != nil {
		t.Fatal(err)
	}
	_, _, err = Load([]string{"-dev", "-config-file", huge}, OS())
	if err == nil || !strings.Contains(err.Error(), "larger than") {
		t.Errorf("Load with an oversized file = %v, want a size error", err)
	}
	if _, err := OS().Interfaces(); err != nil {
		t.Error(err)
	}
	if _, err := OS().Hostname(); err != nil {
		t.Error(err)
	}
}
