package kernel

import "testing"

// TestStreamsAreIndependent checks that consuming one link's stream does not affect
// another's.
func TestStreamsAreIndependent(t *testing.T) {
	a, b := Stream(7, "link n1 n2"), Stream(7, "link n2 n1")
	first := b.Uint64()
	for range 10 {
		a.Uint64()
	}
	if again := Stream(7, "link n2 n1").Uint64(); again != first {
		t.Errorf("same seed and name produced %d, then %d", first, again)
	}
	if Stream(7, "link n1 n2").Uint64() == first || Stream(8, "link n2 n1").Uint64() == first {
		t.Error("streams with different names or seeds produced the same number")
	}
}
