package crowd

import (
	"time"

	"praetor/swim"
)

// eventKind is the type of an event.
type eventKind uint8

const (
	eventTick    eventKind = iota // a member's timer
	eventPacket                   // a datagram arrives
	eventRequest                  // a stream request arrives
	eventReply                    // a stream response arrives; nil data means it failed
)

// event is something that happens to a member.
type event struct {
	at        time.Duration
	seq       uint64
	to, from  *Member
	data      []byte
	id        swim.StreamID
	kind      eventKind
	postponed bool // postponed because the member was stalled
}

func (e *event) before(other *event) bool {
	return e.at < other.at || e.at == other.at && e.seq < other.seq
}

// queue is a 4-ary heap of future events, which is shallower than a binary heap. The
// children of heap[i] are heap[4*i+1] to heap[4*i+4].
type queue struct {
	heap []event
	seq  uint64 // sequence number of the last event added
}

func (q *queue) add(e event) {
	q.seq++
	e.seq = q.seq
	q.heap = append(q.heap, e)
	i := len(q.heap) - 1
	for i > 0 {
		parent := (i - 1) / 4
		if !e.before(&q.heap[parent]) {
			break
		}
		q.heap[i] = q.heap[parent]
		i = parent
	}
	q.heap[i] = e
}

// pop removes and returns the first event. The queue must not be empty.
func (q *queue) pop() event {
	first := q.heap[0]
	last := len(q.heap) - 1
	e := q.heap[last]
	q.heap[last] = event{}
	q.heap = q.heap[:last]
	if last == 0 {
		return first
	}
	i := 0
	for {
		child := 4*i + 1
		if child >= last {
			break
		}
		for k, end := child+1, min(child+4, last); k < end; k++ {
			if q.heap[k].before(&q.heap[child]) {
				child = k
			}
		}
		if !q.heap[child].before(&e) {
			break
		}
		q.heap[i] = q.heap[child]
		i = child
	}
	q.heap[i] = e
	return first
}
