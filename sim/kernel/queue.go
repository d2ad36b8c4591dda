package kernel

import "time"

// Event is a function that is called at a virtual time.
type Event struct {
	At  time.Duration
	seq uint64
	Do  func()
}

// before orders events by time and breaks ties by insertion order, so a run never
// depends on the layout of the heap.
func (e Event) before(f Event) bool { return e.At < f.At || e.At == f.At && e.seq < f.seq }

// Queue is a binary heap of future events. The parent of heap[i] is
// heap[(i-1)/2], and happens before it.
type Queue struct {
	heap []Event
	seq  uint64 // sequence number of the last event added
}

// Add adds an event that calls do at the given time.
func (q *Queue) Add(at time.Duration, do func()) {
	q.seq++
	e := Event{at, q.seq, do}
	q.heap = append(q.heap, e)
	i := len(q.heap) - 1
	for i > 0 {
		parent := (i - 1) / 2
		if !e.before(q.heap[parent]) {
			break
		}
		q.heap[i] = q.heap[parent]
		i = parent
	}
	q.heap[i] = e
}

// Next returns the time of the first event, if there is one.
func (q *Queue) Next() (time.Duration, bool) {
	if len(q.heap) == 0 {
		return 0, false
	}
	return q.heap[0].At, true
}

// Take removes and returns the first event. The queue must not be empty.
func (q *Queue) Take() Event {
	n := len(q.heap) - 1
	first, last := q.heap[0], q.heap[n]
	q.heap[n] = Event{} // so that the garbage collector can free the closure
	q.heap = q.heap[:n]
	if n > 0 {
		q.siftDown(last)
	}
	return first
}

// siftDown places e at the root of the heap and moves it down until the heap is
// ordered.
func (q *Queue) siftDown(e Event) {
	i := 0
	for {
		child := 2*i + 1
		if child >= len(q.heap) {
			break
		}
		if child+1 < len(q.heap) && q.heap[child+1].before(q.heap[child]) {
			child++
		}
		if !q.heap[child].before(e) {
			break
		}
		q.heap[i] = q.heap[child]
		i = child
	}
	q.heap[i] = e
}
