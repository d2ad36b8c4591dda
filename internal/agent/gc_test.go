package agent

import "testing"

func TestGCPercentShrinksAsTheHeapGrows(t *testing.T) {
	for liveMiB, want := range map[uint64]int{0: 50, 20: 50, 128: 50, 192: 33, 256: 25, 8192: 25} {
		if got := gcPercentFor(liveMiB<<20, false); got != want {
			t.Errorf("GOGC for a live heap of %d MiB = %d, want %d", liveMiB, got, want)
		}
	}
}
