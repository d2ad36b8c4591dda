package main

import (
	"strings"
	"testing"
)

// Without -only before them, workloads are no choice, and options behind them
// are not read.
func TestPositionalArgumentsAreRejected(t *testing.T) {
	err := new(bench).run(t.Context(), options{start: true, stray: []string{"kv-put", "-rounds=3"}})
	if err == nil || !strings.Contains(err.Error(), ": kv-put -rounds=3;") {
		t.Errorf("got %v", err)
	}
}
