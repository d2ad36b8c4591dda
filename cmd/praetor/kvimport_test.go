package main

import (
	"strings"
	"testing"
)

func TestImportOfFileNameSuggestsAtSign(t *testing.T) {
	if _, stderr, code := runCLI(t, "kv", "import", "main.go"); code == 0 || !strings.Contains(stderr, "use @main.go") {
		t.Errorf("exit %d: %s", code, stderr)
	}
}
