package main

import (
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
