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
	to, from  *Member
	data      []byte
	id        swim.StreamID
	kind      eventKind
	postponed bool // postponed because the member was stalled
}

// enqueue arranges for e to be handled at its time, after the events that are already
// queued for that time.
func (c *Crowd) enqueue(e event) {
	c.queue.Add(e.at, func() { c.handle(&e) })
}
