package swim

import (
	"encoding/binary"
	"math"
	"time"

	"praetor/internal/lib/wire"
)

// pushPullScaleThreshold is the largest pool that uses the configured push-pull
// interval unchanged. Each doubling beyond it adds one interval, because the full state
// grows with the pool and exchanging it at a fixed rate would use too much bandwidth.
const pushPullScaleThreshold = 32

// scalePushPullInterval returns the push-pull interval for a pool of n members.
func scalePushPullInterval(interval time.Duration, n int) time.Duration {
	if n <= pushPullScaleThreshold {
		return interval
	}
	doublings := math.Ceil(math.Log2(float64(n) / pushPullScaleThreshold))
	return interval * time.Duration(doublings+1)
}

// tickPushPull periodically exchanges full state with a random live member, and
// occasionally with a failed one.
func (p *Pool) tickPushPull() {
	p.members.expireCache(p.now)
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

// pushPull exchanges full state with one random member that satisfies eligible.
func (p *Pool) pushPull(eligible func(*member) bool) {
	if p.departure.started {
		return
	}
	for _, m := range p.members.pickRandom(p.cfg.Rand, 1, eligible) {
		p.startExchange(exchange{purpose: forPushPull, deadline: p.now + p.cfg.TCPTimeout}, m.Addr, p.encodeState())
	}
}

// shouldReconnect decides at random whether to contact a failed member in this
// interval. Reconnecting lets the two sides of a partition find each other after gossip
// to dead members has stopped. The pool as a whole makes about one attempt per failed
// member, regardless of its size.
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

// encodeState encodes this member's full state: all members, starting with itself,
// followed by the Lamport clock and the newest user events.
func (p *Pool) encodeState() []byte {
	return p.encodeStateWith(len(p.members.ring), p.members.encodedRecords(p.now))
}

// encodeStateWith is like encodeState but includes only n peers, whose encoded records
// are in others.
func (p *Pool) encodeStateWith(n int, others []byte) []byte {
	prefix := appendRecord(wire.AppendUvarint(nil, uint64(n+1)), p.self, p.now)
	size := len(prefix) + len(others)
	b := make([]byte, 0, 1+binary.MaxVarintLen64+size)
	b = wire.AppendUvarint(append(b, byte(kindMembers)), uint64(size))
	b = append(append(b, prefix...), others...)
	return p.events.appendState(b)
}

// encodeRecords returns the concatenated push-pull records of the members in list.
func encodeRecords(list []*member, now time.Duration) []byte {
	// The state of a large pool is about a megabyte, so compute its size first. Growing
	// the buffer would produce several times that much garbage.
	// buf holds the largest record: name, ID, tags, accuser's name, and 64 bytes for
	// the remaining fields and the length prefixes.
	var buf [MaxName + MaxID + MaxTags + MaxName + 64]byte
	size := 0
	for _, m := range list {
		size += len(appendRecord(buf[:0], m, now))
	}
	b := make([]byte, 0, size)
	for _, m := range list {
		b = appendRecord(b, m, now)
	}
	return b
}

// merge applies the sections of a push-pull.
func (p *Pool) merge(sections []section) {
	if !p.events.synced && len(p.joins) > 0 {
		p.events.raiseFloor(sections) // ignore events from before this member joined
	}
	for i := range sections {
		switch s := &sections[i]; s.kind {
		case kindMembers:
			// The first record describes the sender. Joining through itself does not
			// sync a member.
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

// mergeRecord applies one record received from sender. A record makes two claims, which
// are applied in order: that the member was alive at this incarnation, and that it now
// has the record's state.
//
// If the sender considers a member dead that is live locally, the member is only
// suspected, so that it has time to refute. This prevents false failures when a
// partition heals and each side considers the other dead.
func (p *Pool) mergeRecord(r record, sender []byte) {
	m := p.members.byName[string(r.Name)]
	if !r.state.Live() && m == nil {
		// The room that evictOldest makes is for live members. Otherwise a nearly full pool
		// would relearn the members that it has evicted from peers that still have them.
		if len(p.members.byName) < MaxMembers-evictionBatch {
			p.addDeadOrLeft(r)
		}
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

// addDeadOrLeft adds a member that failed or left before this member learned of it. The
// record's age lets all members reap it at the same time. A record older than half of
// ReapAfter is ignored; otherwise a member that was just reaped could be relearned from
// a peer that will reap it slightly later.
func (p *Pool) addDeadOrLeft(r record) {
	if r.age >= p.cfg.ReapAfter/2 {
		return
	}
	m := p.addMember(r.claim)
	if m == nil {
		return
	}
	traceAddDeadOrLeft.Hit()
	m.stateChangedAt = p.now - r.age
	p.scheduleReap(m)
	kind := Failed
	if m.State.Gone() {
		kind = Departed
	}
	if m.State != Pruned { // pruned members are not listed, so there is nothing to report
		p.emitEvent(kind, m)
	}
}
