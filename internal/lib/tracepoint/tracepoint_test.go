package tracepoint

import (
	"slices"
	"testing"
)

// resetKinds lets a test begin with no kinds at all.
func resetKinds(t *testing.T) {
	old := kinds
	kinds = nil
	t.Cleanup(func() { kinds = old })
}

func TestTracepointIsMissedUntilHit(t *testing.T) {
	resetKinds(t)
	b, a := New("test: b"), New("test: a")
	if got := Missed(); !slices.Equal(got, []string{"test: a", "test: b"}) {
		t.Errorf("missed %v", got)
	}
	b.Hit()
	b.Hit()
	if got := Missed(); !slices.Equal(got, []string{"test: a"}) {
		t.Errorf("missed %v", got)
	}
	a.Hit()
	if got := Missed(); got != nil {
		t.Errorf("missed %v", got)
	}
}

func TestMessageOmitsPackagePrefix(t *testing.T) {
	resetKinds(t)
	if got := New("test: votes for %s: %d").Sentence("n1", 2); got != "votes for n1: 2" {
		t.Errorf("the sentence is %q", got)
	}
}

func TestDuplicateNamePanics(t *testing.T) {
	resetKinds(t)
	New("test: once")
	defer func() {
		if recover() == nil {
			t.Error("two kinds of one name are allowed")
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
