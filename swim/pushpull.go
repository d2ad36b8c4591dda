package swim

import (
	"encoding/binary"
	"math"
	"time"

	"praetor/internal/lib/wire"
)

// pushPullScaleThreshold is the largest group in which the configured interval holds.
// Each doubling of the group adds one interval. All state grows with the
// group, so exchanging it as often as before would take too much of the
// network.
const pushPullScaleThreshold = 32

// scalePushPullInterval returns the interval between push-pulls in a group of n.
func scalePushPullInterval(interval time.Duration, n int) time.Duration {
	if n <= pushPullScaleThreshold {
		return interval
	}
	doublings := math.Ceil(math.Log2(float64(n) / pushPullScaleThreshold))
	return interval * time.Duration(doublings+1)
}

// tickPushPull exchanges all state with a random live member when it is time,
// and sometimes with a failed one.
func (p *Pool) tickPushPull() {
	p.members.expire(p.now)
	if p.now >= p.timers.pushPull {
		p.timers.pushPull = p.now + scalePushPullInterval(p.cfg.PushPullInterval, p.members.live)
		p.pushPull(func(m *member) bool { return m.State == Alive })
	}
	if p.now >= p.timers.reconnect {
		p.timers.reconnect = p.now + p.cfg.ReconnectInterval
		if p.shouldReconnect() {
			traceReconnect.Hit()
			p.pushPull(func(m *member) bool { return m.State == Dead })
		}
	}
}

// pushPull exchanges all state with one random member for which fit holds.
func (p *Pool) pushPull(eligible func(*member) bool) {
	if p.departure.started {
		return
	}
	for _, m := range p.members.pick(p.cfg.Rand, 1, eligible) {
		p.startExchange(exchange{purpose: forPushPull, due: p.now + p.cfg.TCPTimeout}, m.Addr, p.encodeState())
	}
}

// shouldReconnect decides at random whether this member tries to reach a failed one
// in this interval. After a partition the two sides must find each other
// again, though gossip to dead members has stopped. The whole group makes
// about as many attempts as there are failed members, however large the group
// is.
func (p *Pool) shouldReconnect() bool {
	failed := 0
	for _, m := range p.members.ring {
		if m.State == Dead {
			failed++
		}
	}
	if failed == 0 {
		return false
	}
	return p.cfg.Rand.IntN(max(p.members.live, 1)) < failed
}

// encodeState returns all that this member knows: the members, itself first, and the
// clock and the newest of the user events.
func (p *Pool) encodeState() []byte {
	return p.encodeStateWith(len(p.members.ring), p.members.records(p.now))
}

// encodeStateWith is state with only n of the other members, whose encoded records are
// others.
func (p *Pool) encodeStateWith(n int, others []byte) []byte {
	head := appendRecord(wire.AppendUvarint(nil, uint64(n+1)), p.self, p.now)
	size := len(head) + len(others)
	b := make([]byte, 0, 1+binary.MaxVarintLen64+size)
	b = wire.AppendUvarint(append(b, byte(kindMembers)), uint64(size))
	b = append(append(b, head...), others...)
	return p.events.appendState(b)
}

// encodeRecords returns the records of the members ms.
func encodeRecords(ms []*member, now time.Duration) []byte {
	// The state of a large group is a megabyte, so measure it first. A buffer
	// that grows would leave several times that much garbage.
	var buf [MaxName + MaxID + MaxTags + MaxName + 64]byte
	size := 0
	for _, m := range ms {
		size += len(appendRecord(buf[:0], m, now))
	}
	b := make([]byte, 0, size)
	for _, m := range ms {
		b = appendRecord(b, m, now)
	}
	return b
}

// merge applies the sections of a push-pull.
func (p *Pool) merge(sections []section) {
	if !p.events.synced && len(p.joins) > 0 {
		p.events.raiseFloor(sections) // events from before this member joined are not for it
	}
	for i := range sections {
		switch s := &sections[i]; s.kind {
		case kindMembers:
			p.events.synced = p.events.synced || len(s.records) > 0 && string(s.records[0].Name) != p.self.Name
			p.stats.PushPulls++
			for _, r := range s.records {
				p.mergeRecord(r, s.records[0].Name)
			}
		case kindClock:
			p.witnessClock(s.clock)
		case kindEvent:
			p.receiveEvent(*s.event)
		}
	}
}

// mergeRecord applies one record from the member called sender. A record says
// two things: the member was alive at this incarnation, and this is its state
// now. mergeRecord applies them in this order.
//
// If the sender believes that a member is dead which is live here, this member
// only suspects it, so that it has time to refute. So when a partition heals
// and each side believes that the other is dead, nobody is declared dead by
// mistake.
func (p *Pool) mergeRecord(r record, sender []byte) {
	m := p.members.byName[string(r.Name)]
	if !r.state.Live() && m == nil {
		p.addDeadOrLeft(r)
		return
	}
	c := r.claim
	if !c.state.Live() && !c.isAbout(m) {
		return // the record is about another node that had the name
	}
	if c.state != Suspect {
		c.accuser = sender
	}
	if c.state == Dead && m != p.self && m.State.Live() {
		traceDeadRecordDowngraded.Hit()
		c.state = Suspect
	}
	if c.state.Live() {
		alive := c
		alive.state = Alive
		p.applyUpdate(alive)
	}
	if c.state != Alive {
		p.applyUpdate(c)
	}
}

// addDeadOrLeft adds a member that failed or left before this one heard of it.
// The record says how long ago that was, so all forget the member at the same
// time. In the second half of that time the record is ignored. Otherwise a
// member that has just forgotten another could learn of it again from one that
// will forget it a little later.
func (p *Pool) addDeadOrLeft(r record) {
	if r.age >= p.cfg.ReapAfter/2 {
		return
	}
	m := p.addMember(r.claim)
	if m == nil {
		return
	}
	traceAddDeadOrLeft.Hit()
	m.changed = p.now - r.age
	p.scheduleReap(m)
	kind := Failed
	if m.State.Gone() {
		kind = Departed
	}
	if m.State != Pruned { // pruned members are not listed, so there is nothing to report
		p.emitEvent(kind, m)
	}
}
