package world

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// The test compares a fifo with a plain slice, and checks that its capacity does not
// grow with the number of elements that pass through it.
func TestFifoIsQueueWithBoundedMemory(t *testing.T) {
	const maxLen = 20
	rng := rand.New(rand.NewPCG(1, 2))
	var q fifo[int]
	var model []int
	for i := range 10_000 {
		if push := rng.IntN(2) == 0; push && len(model) < maxLen || len(model) == 0 {
			q.push(i)
			model = append(model, i)
		} else {
			if got := q.pop(); got != model[0] {
				t.Fatalf("step %d: pop() = %d, want %d", i, got, model[0])
			}
			model = model[1:]
		}
		if !slices.Equal(q.all(), model) || q.len() != len(model) {
			t.Fatalf("step %d: all() = %v, len() = %d, want %v", i, q.all(), q.len(), model)
		}
	}
	if cap(q.list) > 4*maxLen {
		t.Errorf("capacity is %d, although the length never exceeded %d", cap(q.list), maxLen)
	}
}
