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

// Size limits for a user event, in bytes. Consul limits the whole event to 512 bytes;
// here that limit applies only to the payload.
const (
	MaxEventPayload = 512
	MaxEventName    = 128
	MaxEventFilter  = 128 // for each of the three fields
)

// maxEvents is the number of user events that a Pool retains. A push-pull carries the
// newest maxEventsPushed of them.
const (
	maxEvents       = 512
	maxEventsPushed = 32
)

// maxLamport is the largest accepted Lamport time. It prevents a message from
// overflowing the clock.
const maxLamport = 1 << 48

// LamportTime orders user events. An event's time is greater than that of every event
// its sender had seen (Lamport, "Time, Clocks, and the Ordering of Events in a
// Distributed System", CACM 1978). Concurrent events may have the same time.
type LamportTime uint64

// EventID identifies a user event. It is random.
type EventID [16]byte

// String formats the ID as a UUID.
func (id EventID) String() string {
	s := hex.EncodeToString(id[:])
	return s[:8] + "-" + s[8:12] + "-" + s[12:16] + "-" + s[16:20] + "-" + s[20:]
}

// A UserEvent is a short message that one member broadcasts to the pool. Each member
// receives it at most once. Neither delivery nor ordering is guaranteed.
type UserEvent struct {
	Time    LamportTime // set by Fire
	ID      EventID     // set by Fire
	Name    string      // 1 to MaxEventName bytes
	Payload []byte      // at most MaxEventPayload bytes; never modified once fired
	Filter  EventFilter
}

// EventFilter selects the nodes that a user event is meant for. It is delivered to all
// members along with the event. The Pool does not evaluate it; the receiving program
// must ignore events that do not match its node.
type EventFilter struct{ Node, Service, Tag string }

// ErrEventTooLarge indicates that a field of an event exceeds its size limit.
var ErrEventTooLarge = errors.New("event too large")

// Fire broadcasts a user event to all members, including this one, and returns the
// event with its ID and time set. It returns an error if this member is leaving, or an
// error that wraps ErrEventTooLarge if the event exceeds a limit.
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

// validate returns an error if e cannot be sent.
func (e *UserEvent) validate() error {
	if e.Name == "" {
		return errors.New("swim: fire event: name is empty")
	}
	f := &e.Filter
	for _, field := range []struct {
		name     string
		n, limit int
	}{
		{"name", len(e.Name), MaxEventName}, {"payload", len(e.Payload), MaxEventPayload},
		{"node filter", len(f.Node), MaxEventFilter}, {"service filter", len(f.Service), MaxEventFilter},
		{"tag filter", len(f.Tag), MaxEventFilter},
	} {
		if field.n > field.limit {
			return fmt.Errorf("swim: fire event %.40q: %s is %d bytes, limit is %d: %w",
				e.Name, field.name, field.n, field.limit, ErrEventTooLarge)
		}
	}
	return nil
}

// eventState holds a Pool's user event state. The clock and the list of recent events
// ensure, in bounded memory, that each event is accepted at most once:
//
//	        floor                         clock
//	----------|------------------------------|-------> Lamport time
//	too old   |  new unless found in recent  |  new
//
// When recent is full, its oldest event is removed and becomes the new floor.
type eventState struct {
	clock  LamportTime // the latest time that this member has seen
	floor  UserEvent   // events up to this one are ignored; only Time and ID are set
	recent []UserEvent // sorted by time and ID
	synced bool        // whether this member has merged a peer's state
	queue  queue
}

// compare orders events by time, then by ID.
func (e UserEvent) compare(other UserEvent) int {
	return cmp.Or(cmp.Compare(e.Time, other.Time), bytes.Compare(e.ID[:], other.ID[:]))
}

// receiveEvent accepts an event from a peer, unless it is a duplicate or too old.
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

// witnessClock advances the clock to the time in a message (Lamport's rule IR2).
//
// Every message with membership updates carries the clock, so a member that learns of a
// new peer also learns the Lamport time at which that peer joined. Any event that the
// member fires afterward has a later time than the new peer's eventState.floor, so the
// peer accepts it.
func (p *Pool) witnessClock(t LamportTime) { p.events.clock = max(p.events.clock, t) }

// acceptEvent delivers a new event locally and queues it for gossip.
func (p *Pool) acceptEvent(e UserEvent) {
	p.events.add(e)
	p.out.UserEvents = append(p.out.UserEvents, e)
	p.trace(traceUserEvent, e.Name, e.Time, len(e.Payload))
	if !p.events.queue.put(string(e.ID[:]), appendEvent(nil, e)) {
		p.stats.Dropped.Full++
	}
	p.scheduleGossip()
}

// add records e as a recent event.
func (ev *eventState) add(e UserEvent) {
	ev.clock = max(ev.clock, e.Time)
	pos, _ := slices.BinarySearchFunc(ev.recent, e, UserEvent.compare)
	ev.recent = slices.Insert(ev.recent, pos, e)
	if len(ev.recent) > maxEvents {
		ev.floor = UserEvent{Time: ev.recent[0].Time, ID: ev.recent[0].ID}
		ev.recent = slices.Delete(ev.recent, 0, 1)
	}
}

// raiseFloor raises the floor to the clock in a join response, so that a new member
// ignores all earlier events.
func (ev *eventState) raiseFloor(sections []section) {
	for i := range sections {
		if s := &sections[i]; s.kind == kindClock {
			ev.floor.Time = max(ev.floor.Time, s.clock)
			// Use the largest possible ID, so that all events at exactly that time are
			// ignored too.
			ev.floor.ID = EventID(bytes.Repeat([]byte{0xff}, len(ev.floor.ID)))
		}
	}
}

// appendState appends the clock and the newest events for a push-pull, so that a member
// that was partitioned receives the events it missed.
func (ev *eventState) appendState(dst []byte) []byte {
	dst = ev.appendClock(dst)
	for _, e := range ev.recent[max(0, len(ev.recent)-maxEventsPushed):] {
		dst = appendEvent(dst, e)
	}
	return dst
}

// appendClock appends the clock, unless it is still zero.
func (ev *eventState) appendClock(dst []byte) []byte {
	if ev.clock == 0 {
		return dst
	}
	return appendSection(dst, kindClock, wire.AppendUvarint(nil, uint64(ev.clock)))
}

// appendEvent appends an event section.
func appendEvent(dst []byte, e UserEvent) []byte {
	body := append(wire.AppendUvarint(nil, uint64(e.Time)), e.ID[:]...)
	body = wire.AppendBytes(wire.AppendString(body, e.Name), e.Payload)
	for _, f := range []string{e.Filter.Node, e.Filter.Service, e.Filter.Tag} {
		body = wire.AppendString(body, f)
	}
	return appendSection(dst, kindEvent, body)
}

// decodeEvent decodes the body of an event section. The result does not alias the
// message.
func decodeEvent(r *wire.Reader) UserEvent {
	e := UserEvent{Time: decodeLamport(r)}
	copy(e.ID[:], r.Next(len(e.ID)))
	e.Name = r.String(MaxEventName)
	e.Payload = bytes.Clone(r.Bytes(MaxEventPayload))
	e.Filter = EventFilter{
		Node: r.String(MaxEventFilter), Service: r.String(MaxEventFilter), Tag: r.String(MaxEventFilter),
	}
	if e.Name == "" || e.Time == 0 {
		r.Fail(fmt.Errorf("%w: event without a name or a time", wire.ErrValue))
	}
	return e
}

func decodeLamport(r *wire.Reader) LamportTime {
	return LamportTime(decodeNumber(r, "Lamport time", maxLamport))
}
