package crowd

import (
	"testing"
	"time"
)

// pop must choose among the four children of a node, and never among their cousins.
func TestQueuePopKeepsHeapOrder(t *testing.T) {
	// pop descends through nodes 1 and 5. From the first child of node 5 on, the times
	// decrease up to node 37, which holds an early event from another subtree.
	var q queue
	for i := range 100 {
		at, ok := map[int]int{0: 0, 1: 1, 2: 2, 5: 50, 6: 51, 7: 52, 8: 53, 9: 10, 37: 20}[i]
		switch {
		case 21 <= i && i <= 36:
			at = 111 - i
		case !ok:
			at = 100 + i
		}
		q.heap = append(q.heap, event{at: time.Duration(at)})
	}
	q.pop()
	for i := 1; i < len(q.heap); i++ {
		if parent := (i - 1) / 4; q.heap[i].before(&q.heap[parent]) {
			t.Errorf("heap[%d] at %v precedes its parent at %v", i, q.heap[i].at, q.heap[parent].at)
		}
	}
}
