package search

import (
	"testing"
)

// TestInOrderDeliversResultsInOrder checks the order and the early stop with various
// numbers of workers.
func TestInOrderDeliversResultsInOrder(t *testing.T) {
	for _, workers := range []int{0, 1, 2, 7} {
		var got []int
		InOrder(workers, func(i int) func() bool {
			return func() bool {
				got = append(got, i)
				return i < 99
			}
		})
		for i, n := range got {
			if i != n {
				t.Fatalf("%d workers: got result %d, want %d", workers, n, i)
			}
		}
		if len(got) != 100 {
			t.Errorf("%d workers: %d results, want 100", workers, len(got))
		}
	}
}

func TestInOrderStopsOnNilResult(t *testing.T) {
	n := 0
	InOrder(3, func(i int) func() bool {
		if i >= 5 {
			return nil
		}
		return func() bool { n++; return true }
	})
	if n != 5 {
		t.Errorf("%d results, want 5", n)
	}
}
