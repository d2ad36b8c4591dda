package swim

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"praetor/swim/coordinate"
)

// A Pool runs the protocol for one member of a gossip pool. It tracks the other members
// and detects when they join, fail or leave. It is not safe for concurrent use.
//
// The driver calls Tick at or after Deadline, passes in incoming messages, and applies
// the Effects after each call. Time must not go backward; if it does, the Pool keeps
// using the latest time that it has seen.
type Pool struct {
	cfg  Config
	now  time.Duration // the time of the current call
	self *member       // this member, which is not in members.ring

	members  members
	suspects suspects
	queue    queue
	events   eventState

	detector
	streams
	conflictTracker
	timers    timers
	departure departure

	out   Effects
	stats Stats
	buffers
}

// detector is the state of the failure detector.
type detector struct {
	health awareness
	isolationDetector
	seq         sequence       // sequence number of the last ping
	probes      []*probe       // the probes of the current protocol period that have no ack yet
	lastSender  netip.AddrPort // the source of the latest datagram
	relays      []relay        // pings in flight on behalf of other members
	coordinates *coordinate.Client
}

// streams holds the in-flight exchanges and the joins that use them.
type streams struct {
	lastStreamID StreamID
	exchanges    []exchange
	joins        []*join
}

// conflictTracker tracks other nodes that use a name or ID that is already taken.
type conflictTracker struct {
	duplicateSightings int        // times another process was seen using this node's identity
	conflicts          []conflict // recently reported conflicts
}

// buffers are reused from call to call.
type buffers struct {
	inbox       []section // sections of the incoming datagram
	scratch     []byte    // the outgoing datagram
	selfAccused bool      // whether the incoming datagram claims that this member is not alive
}

// timers holds the next deadline of each periodic task, or Never.
type timers struct {
	probe, gossip, pushPull, reconnect, reap time.Duration
}

// New returns a Pool that contains only this member. It learns of other members by
// joining them or being joined. New returns an error if the configuration is invalid.
func New(now time.Duration, cfg Config) (*Pool, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	tags, err := encodeTags(cfg.Tags)
	if err != nil {
		return nil, err
	}
	p := &Pool{cfg: cfg, now: now}
	p.self = &member{
		description: &description{
			Name: cfg.Name, ID: cfg.ID,
			Addr: netip.AddrPortFrom(cfg.Addr.Addr().Unmap(), cfg.Addr.Port()),
			Tags: decodeTags(tags), Protocols: supportedProtocols, encodedTags: tags,
		},
		Incarnation: cfg.Incarnation, stateChangedAt: now,
	}
	p.queue = newQueue(maxQueue, maxQueueBytes)
	p.events.queue = newQueue(maxEventQueue, maxEventQueueBytes)
	p.members.byName = map[string]*member{cfg.Name: p.self}
	p.members.live = 1
	p.health.max = cfg.AwarenessMax
	p.suspects.nextActionAt = Never
	p.seq = sequence(cfg.Rand.Uint32())
	p.coordinates = newCoordinateClient(p.seq)
	p.timers = timers{
		probe:     p.randomDeadline(cfg.ProbeInterval),
		gossip:    Never,
		pushPull:  p.randomDeadline(cfg.PushPullInterval),
		reconnect: p.randomDeadline(cfg.ReconnectInterval),
		reap:      Never,
	}
	if cfg.FirstProbe > 0 {
		p.timers.probe = now + cfg.FirstProbe
	}
	return p, nil
}

// setNow records the time of the current call. Time never moves backward.
func (p *Pool) setNow(now time.Duration) { p.now = max(p.now, now) }

// Deadline returns when Tick must be called next, or Never.
func (p *Pool) Deadline() time.Duration {
	if p.departure.done {
		return Never
	}
	t := &p.timers
	deadline := min(t.probe, t.gossip, t.pushPull, t.reconnect, t.reap, p.suspects.nextActionAt, p.departure.deadline())
	for _, pr := range p.probes {
		deadline = min(deadline, pr.indirectAt)
	}
	for i := range p.relays {
		deadline = min(deadline, p.relays[i].deadline)
	}
	for i := range p.exchanges {
		deadline = min(deadline, p.exchanges[i].deadline)
	}
	for _, j := range p.joins {
		deadline = min(deadline, j.ackDeadline)
	}
	return deadline
}

// Tick runs the tasks that are due at now. It may be called at any time.
func (p *Pool) Tick(now time.Duration) {
	p.setNow(now)
	if p.departure.done {
		return
	}
	p.tickStreams()
	p.tickJoins()
	p.tickRelays()
	p.tickProbe()
	p.tickSuspects()
	p.tickGossip()
	p.tickPushPull()
	p.tickReap()
	p.tickLeave()
}

// Packet handles an incoming datagram. A datagram that is malformed or belongs to
// another pool is counted and dropped. The Pool does not retain b.
func (p *Pool) Packet(now time.Duration, from netip.AddrPort, b []byte) {
	p.setNow(now)
	p.stats.Traffic.PacketsIn++
	p.stats.Traffic.BytesIn += uint64(len(b))
	if p.departure.done {
		return
	}
	if len(b) > MaxPacket {
		p.stats.Dropped.Oversized++
		return
	}
	sections, err := p.decodeMessage(p.inbox[:0], b)
	if err != nil {
		return
	}
	p.recordContact()
	p.lastSender, p.selfAccused = from, false
	for i := range sections {
		p.handleSection(from, &sections[i])
	}
	p.respond(from, sections)
	clear(sections) // the sections alias b
	p.inbox = sections[:0]
	p.tickLeave()
}

// decodeMessage decodes a message, and counts it as dropped if decoding fails.
func (p *Pool) decodeMessage(dst []section, b []byte) ([]section, error) {
	r, err := openMessage(b, p.cfg.Label)
	if err != nil {
		p.stats.Dropped.count(err)
		return nil, err
	}
	sections, unknown, err := decodeSections(dst, r)
	if err != nil {
		p.stats.Dropped.count(err)
		return nil, err
	}
	p.stats.Dropped.Unknown += uint64(unknown)
	return sections, nil
}

// respond acks the ping in a datagram. It runs after the datagram's updates have been
// applied, so that the ack can carry a refutation if one of them accused this member.
//
// A datagram without a ping gets a response only if it claims that this member is not
// alive. The sender may be the only member that believes this, in which case gossip
// would not deliver the refutation to it.
func (p *Pool) respond(from netip.AddrPort, sections []section) {
	for i := range sections {
		if s := &sections[i]; s.kind == kindPing {
			p.handlePing(from, &s.probe)
			return // ack only one ping, so that a forged source address cannot be flooded
		}
	}
	if p.selfAccused {
		p.send(from, nil)
	}
}

// handleSection handles one section of a datagram. It ignores pings, which respond
// handles, and sections that are valid only on a stream.
func (p *Pool) handleSection(from netip.AddrPort, s *section) {
	switch s.kind {
	case kindAck:
		p.updateCoordinate(from, &s.probe)
		p.handleAck(s.probe.seq)
	case kindNack:
		p.handleNack(s.probe.seq)
	case kindPingReq:
		p.handlePingReq(from, &s.probe)
	case kindAlive, kindSuspect, kindDead, kindLeft, kindPruned:
		p.applyUpdate(s.claim)
	case kindClock:
		p.witnessClock(s.clock)
	case kindEvent:
		p.receiveEvent(*s.event)
	}
}

// send sends a datagram that contains control, an encoded section such as a ping or an
// ack, followed by as many queued updates as fit. control may be nil. Membership
// updates are added first so that a flood of user events cannot delay them; user events
// fill the remaining space. An empty datagram is not sent. Membership updates are
// accompanied by the Lamport clock; see witnessClock.
func (p *Pool) send(to netip.AddrPort, control []byte) { p.sendExcept(to, control, "") }

// sendExcept is like send but omits the queued update about the member named except,
// whose state the caller has already put in control.
func (p *Pool) sendExcept(to netip.AddrPort, control []byte, except string) {
	b := appendHeader(p.scratch[:0], p.cfg.Label)
	headerLen := len(b)
	b = append(b, control...)
	controlEnd, clock := len(b), p.events.appendClock(nil)
	if b = p.queue.fill(b, p.cfg.PacketSize-len(clock), p.retransmitLimit(), except); len(b) > controlEnd {
		b = append(b, clock...)
	}
	b = p.events.queue.fill(b, p.cfg.PacketSize, p.retransmitLimit(), "")
	p.scratch = b
	if len(b) == headerLen {
		return
	}
	p.stats.Traffic.PacketsOut++
	p.stats.Traffic.BytesOut += uint64(len(b))
	p.out.Packets = append(p.out.Packets, Packet{To: to, Data: slices.Clone(setChecksum(b))})
}

// Effects returns the pending actions for the driver. Each effect is returned once.
func (p *Pool) Effects() Effects {
	e := p.out
	p.out = Effects{}
	return e
}

// HasEffects reports whether Effects would return anything.
func (p *Pool) HasEffects() bool {
	e := &p.out
	return len(e.Packets)+len(e.Streams)+len(e.Events)+len(e.UserEvents)+len(e.Joins)+len(e.Acks) > 0 || e.Left
}

// Members returns all known members in any state, including this one, sorted by name.
func (p *Pool) Members() []Member {
	list := make([]Member, 0, len(p.members.ring)+1)
	list = append(list, p.self.toMember())
	for _, m := range p.members.ring {
		list = append(list, m.toMember())
	}
	slices.SortFunc(list, func(a, b Member) int { return strings.Compare(a.Name, b.Name) })
	return list
}

// Member returns the member with that name, if it is known.
func (p *Pool) Member(name string) (Member, bool) {
	m := p.members.byName[name]
	if m == nil {
		return Member{}, false
	}
	return m.toMember(), true
}

// MemberByID returns the member with the given ID, if it is known. A node that rejoined
// under another name temporarily has several entries; in that case MemberByID prefers a
// live entry, and then the first by name.
func (p *Pool) MemberByID(id string) (Member, bool) {
	var found *member
	if p.self.ID == id {
		found = p.self
	}
	preferred := func(m *member) bool {
		if found == nil || m.State.Live() != found.State.Live() {
			return found == nil || m.State.Live()
		}
		return m.Name < found.Name
	}
	for _, m := range p.members.ring {
		if m.ID == id && preferred(m) {
			found = m
		}
	}
	if found == nil {
		return Member{}, false
	}
	return found.toMember(), true
}

// Self returns this member.
func (p *Pool) Self() Member { return p.self.toMember() }

// Alive returns how many members are alive or suspected, including this one.
func (p *Pool) Alive() int { return p.members.live }

// SetTags changes the tags that this member advertises. The caller must not modify tags
// afterward. If the encoded tags exceed MaxTags, SetTags returns an error and changes
// nothing.
func (p *Pool) SetTags(now time.Duration, tags map[string]string) error {
	p.setNow(now)
	encoded, err := encodeTags(tags)
	if err != nil {
		return err
	}
	if encoded == p.self.encodedTags || p.departure.started {
		return nil
	}
	d := *p.self.description
	d.Tags, d.encodedTags = decodeTags(encoded), encoded
	p.self.description = &d
	p.self.Incarnation++
	p.announce()
	return nil
}

// emitEvent adds an event about m to the effects.
func (p *Pool) emitEvent(kind EventKind, m *member) {
	p.out.Events = append(p.out.Events, Event{Kind: kind, Member: m.toMember()})
}

// randomDeadline returns a random time within interval from now, so that members that
// started together do not act in lockstep. It returns Never if interval is not
// positive.
func (p *Pool) randomDeadline(interval time.Duration) time.Duration {
	if interval <= 0 {
		return Never
	}
	return p.now + time.Duration(p.cfg.Rand.Int64N(int64(interval))) + 1
}
