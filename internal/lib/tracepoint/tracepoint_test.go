package tracepoint

import (
	"slices"
	"testing"
)

// resetKinds clears the registered tracepoints for the duration of a test.
func resetKinds(t *testing.T) {
	old := kinds
	kinds = nil
	t.Cleanup(func() { kinds = old })
}

func TestTracepointIsMissedUntilHit(t *testing.T) {
	resetKinds(t)
	b, a := New("test: b"), New("test: a")
	if got := Missed(); !slices.Equal(got, []string{"test: a", "test: b"}) {
		t.Errorf("Missed() = %v, want both tracepoints", got)
	}
	b.Hit()
	b.Hit()
	if got := Missed(); !slices.Equal(got, []string{"test: a"}) {
		t.Errorf("Missed() = %v, want [test: a]", got)
	}
	a.Hit()
	if got := Missed(); got != nil {
		t.Errorf("Missed() = %v, want none", got)
	}
}

func TestMessageOmitsPackagePrefix(t *testing.T) {
	resetKinds(t)
	if got := New("test: votes for %s: %d").Sentence("n1", 2); got != "votes for n1: 2" {
		t.Errorf("Sentence() = %q, want it without the package prefix", got)
	}
}

func TestDuplicateNamePanics(t *testing.T) {
	resetKinds(t)
	New("test: once")
	defer func() {
		if recover() == nil {
			t.Error("New with a duplicate name did not panic")
		}
	}()
	New("test: once")
}

func BenchmarkHit(b *testing.B) {
	k := New("test: benchmark")
	for b.Loop() {
		k.Hit()
	}
}
