package swim

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"praetor/internal/lib/wire"
)

// The bounds of a user event, in bytes. In Consul the whole event has at most 512
// bytes; here only the payload counts.
const (
	MaxEventPayload = 512
	MaxEventName    = 128
	MaxEventFilter  = 128 // for each of the three fields
)

// maxEvents is how many user events a Pool remembers. A push-pull carries the
// newest maxEventsPushed of them.
const (
	maxEvents       = 512
	maxEventsPushed = 32
)

// maxLamport is the largest Lamport time that is accepted, so that no message
// can push the clock to its end.
const maxLamport = 1 << 48

// LamportTime orders user events. An event has a later time than all events
// that its sender had seen (Lamport, "Time, Clocks, and the Ordering of Events
// in a Distributed System", CACM 1978). Two events whose senders did not know
// of each other may have the same time.
type LamportTime uint64

// EventID identifies a user event. It is random.
type EventID [16]byte

// String writes the ID as a UUID.
func (id EventID) String() string {
	s := hex.EncodeToString(id[:])
	return s[:8] + "-" + s[8:12] + "-" + s[12:16] + "-" + s[16:20] + "-" + s[20:]
}

// A UserEvent is a short message from one member to all. Each member receives
// it at most once. Neither its arrival nor the order of events is guaranteed.
type UserEvent struct {
	Time    LamportTime // set by Fire
	ID      EventID     // set by Fire
	Name    string      // 1 to MaxEventName bytes
	Payload []byte      // at most MaxEventPayload bytes; never modified once fired
	Filter  EventFilter
}

// EventFilter says which nodes a user event is meant for. It travels with the
// event to all members. The Pool does not look at it: the program that gets
// the event must ignore it if it is not meant for that node.
type EventFilter struct{ Node, Service, Tag string }

// ErrEventTooLarge says that a part of an event is larger than its bound.
var ErrEventTooLarge = errors.New("over the bound")

// Fire sends a user event to all members, including this one, and returns it
// with its ID and time. The error wraps ErrEventTooLarge or says that this
// member is leaving.
func (p *Pool) Fire(now time.Duration, e UserEvent) (UserEvent, error) {
	p.setNow(now)
	if err := e.validate(); err != nil {
		return e, err
	}
	if p.departure.started {
		return e, fmt.Errorf("swim: fire event %q: %w", e.Name, errLeaving)
	}
	e.Time = min(p.events.clock+1, maxLamport)
	for i := range e.ID {
		e.ID[i] = byte(p.cfg.Rand.Uint32())
	}
	p.stats.Events.Fired++
	p.acceptEvent(e)
	return e, nil
}

// validate returns what is wrong with an event that is to be sent.
func (e *UserEvent) validate() error {
	if e.Name == "" {
		return errors.New("swim: fire event: it has no name")
	}
	f := &e.Filter
	for _, field := range []struct {
		name     string
		n, limit int
	}{
		{"name", len(e.Name), MaxEventName}, {"payload", len(e.Payload), MaxEventPayload},
		{"node filter", len(f.Node), MaxEventFilter}, {"service filter", len(f.Service), MaxEventFilter}, {"tag filter", len(f.Tag), MaxEventFilter},
	} {
		if field.n > field.limit {
			return fmt.Errorf("swim: fire event %.40q: its %s has %d bytes, at most %d: %w", e.Name, field.name, field.n, field.limit, ErrEventTooLarge)
		}
	}
	return nil
}

// events is what a Pool knows about user events. The clock and the recent
// events make sure, in bounded memory, that each event is accepted at most
// once:
//
//	        floor                         clock
//	----------|------------------------------|-------> Lamport time
//	too old   |  recent: is it among these?  |  new
//
// When there are too many recent events, the oldest is removed and the floor
// rises to it.
type events struct {
	clock  LamportTime // the latest time that this member has seen
	floor  UserEvent   // only its time and ID: events up to this one are ignored
	recent []UserEvent // sorted by time and ID
	synced bool        // this member has received the state of another
	queue  queue
}

// compare orders events by time, and events of the same time by ID.
func (e UserEvent) compare(other UserEvent) int {
	return cmp.Or(cmp.Compare(e.Time, other.Time), bytes.Compare(e.ID[:], other.ID[:]))
}

// receiveEvent accepts an event of another member, unless it is known or too old.
func (p *Pool) receiveEvent(e UserEvent) {
	if p.departure.started {
		return
	}
	if e.compare(p.events.floor) <= 0 {
		p.stats.Events.Old++
		return
	}
	if _, known := slices.BinarySearchFunc(p.events.recent, e, UserEvent.compare); !known {
		p.stats.Events.Heard++
		p.acceptEvent(e)
	}
}

// witnessClock advances the clock to that of a message (Lamport's rule IR2).
//
// All news of members carries the clock. So a member that has just heard of a
// new one also knows the clock that the new member started from. If it fires
// an event now, the event is later than the new member's floor, and the new
// member accepts it.
func (p *Pool) witnessClock(t LamportTime) { p.events.clock = max(p.events.clock, t) }

// acceptEvent accepts a new event and passes it on.
func (p *Pool) acceptEvent(e UserEvent) {
	p.events.add(e)
	p.out.UserEvents = append(p.out.UserEvents, e)
	p.trace(traceUserEvent, e.Name, e.Time, len(e.Payload))
	if !p.events.queue.put(string(e.ID[:]), appendEvent(nil, e)) {
		p.stats.Dropped.Full++
	}
	p.scheduleGossip()
}

// add adds an event to those that are known.
func (v *events) add(e UserEvent) {
	v.clock = max(v.clock, e.Time)
	pos, _ := slices.BinarySearchFunc(v.recent, e, UserEvent.compare)
	v.recent = slices.Insert(v.recent, pos, e)
	if len(v.recent) > maxEvents {
		v.floor = UserEvent{Time: v.recent[0].Time, ID: v.recent[0].ID}
		v.recent = slices.Delete(v.recent, 0, 1)
	}
}

// raiseFloor raises the floor to the clock in a host's answer. A member that is new
// to the group then ignores all earlier events.
func (v *events) raiseFloor(sections []section) {
	for i := range sections {
		if s := &sections[i]; s.kind == kindClock {
			v.floor.Time = max(v.floor.Time, s.clock)
			v.floor.ID = EventID(bytes.Repeat([]byte{0xff}, len(v.floor.ID)))
		}
	}
}

// appendState appends the clock and the newest events for a push-pull. So a
// member that was cut off gets the events that it missed.
func (v *events) appendState(dst []byte) []byte {
	dst = v.appendClock(dst)
	for _, e := range v.recent[max(0, len(v.recent)-maxEventsPushed):] {
		dst = appendEvent(dst, e)
	}
	return dst
}

// appendClock appends the clock, unless it is still zero.
func (v *events) appendClock(dst []byte) []byte {
	if v.clock == 0 {
		return dst
	}
	return appendSection(dst, kindClock, wire.AppendUvarint(nil, uint64(v.clock)))
}

// appendEvent appends the section of an event.
func appendEvent(dst []byte, e UserEvent) []byte {
	body := append(wire.AppendUvarint(nil, uint64(e.Time)), e.ID[:]...)
	body = wire.AppendBytes(wire.AppendString(body, e.Name), e.Payload)
	for _, f := range []string{e.Filter.Node, e.Filter.Service, e.Filter.Tag} {
		body = wire.AppendString(body, f)
	}
	return appendSection(dst, kindEvent, body)
}

// decodeEvent reads the body of an event. The result shares no memory with the
// message.
func decodeEvent(r *wire.Reader) UserEvent {
	e := UserEvent{Time: decodeLamport(r)}
	copy(e.ID[:], r.Take(len(e.ID)))
	e.Name = r.String(MaxEventName)
	e.Payload = bytes.Clone(r.Bytes(MaxEventPayload))
	e.Filter = EventFilter{Node: r.String(MaxEventFilter), Service: r.String(MaxEventFilter), Tag: r.String(MaxEventFilter)}
	if e.Name == "" || e.Time == 0 {
		r.Fail(fmt.Errorf("%w: event without a name or a time", wire.ErrValue))
	}
	return e
}

func decodeLamport(r *wire.Reader) LamportTime {
	t := r.Uvarint()
	if t > maxLamport {
		r.Fail(fmt.Errorf("%w: Lamport time %d", wire.ErrValue, t))
	}
	return LamportTime(t)
}
