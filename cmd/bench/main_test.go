package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A workload name without -only selects nothing, and flag parsing stops at it, so it
// must be reported as an error.
func TestPositionalArgumentsAreRejected(t *testing.T) {
	err := new(bench).run(t.Context(), options{start: true, extraArgs: []string{"kv-put", "-rounds=3"}})
	if err == nil || !strings.Contains(err.Error(), ": kv-put -rounds=3;") {
		t.Errorf("run() = %v, want an error that lists the arguments", err)
	}
}

func TestFailedStartReturnsErrorAndCleansUp(t *testing.T) {
	tmp := t.TempDir()
	t.Setenv("TMPDIR", tmp)
	if _, err := (program{binary: filepath.Join(tmp, "missing")}).start(t.Context()); err == nil {
		t.Error("start() with a missing program = nil, want an error")
	}
	if files, err := os.ReadDir(tmp); err != nil || len(files) > 0 {
		t.Errorf("temporary files = %v, %v; want none", files, err)
	}
}
