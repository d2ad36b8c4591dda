package swim

import (
	"math"
	"slices"
)

// retransmitLimit returns how many times each update is sent: RetransmitMult *
// ceil(log10(n+1)) for n live members (swim 4.1).
func (p *Pool) retransmitLimit() int {
	return p.cfg.RetransmitMult * int(math.Ceil(math.Log10(float64(p.members.live+1))))
}

// scheduleGossip ensures that gossip is sent within one interval. The timer is stopped
// while no updates are queued.
func (p *Pool) scheduleGossip() {
	if p.timers.gossip == Never {
		p.timers.gossip = p.randomDeadline(p.cfg.GossipInterval)
	}
}

// tickGossip sends queued updates to a few random members. The same updates are also
// piggybacked on pings and acks.
func (p *Pool) tickGossip() {
	if p.now < p.timers.gossip {
		return
	}
	targets := p.members.pickRandom(p.cfg.Rand, p.cfg.GossipFanout, p.isGossipTarget)
	// A suspected or dead member gets gossip so that it can refute, but is unlikely to pass
	// it on. Without a substitute for each, updates would die out after a mass failure.
	substitutes := 0
	for _, m := range targets {
		p.send(m.Addr, nil)
		if m.State != Alive {
			substitutes++
		}
	}
	isSubstitute := func(m *member) bool { return m.State == Alive && !slices.Contains(targets, m) }
	for _, m := range p.members.pickRandom(p.cfg.Rand, substitutes, isSubstitute) {
		p.send(m.Addr, nil)
	}
	if len(targets) == 0 {
		p.queue.clear() // a member that joins later receives the full state
		p.events.queue.clear()
	}
	p.timers.gossip = Never
	if p.queue.len()+p.events.queue.len() > 0 {
		p.timers.gossip = p.now + p.cfg.GossipInterval
	}
}

// isGossipTarget reports whether m should receive gossip. Targets are live members and
// recently dead ones, which can refute if they are in fact alive.
func (p *Pool) isGossipTarget(m *member) bool {
	return m.State.Live() || m.State == Dead && p.now-m.stateChangedAt < p.cfg.GossipToDead
}

// Limits on the number and total size of queued membership updates and user events. A
// full queue drops its most-transmitted update, which most members already have.
const (
	maxQueue, maxQueueBytes           = 4096, 2 << 20
	maxEventQueue, maxEventQueueBytes = 1024, 512 << 10
)

// maxSkippedUpdates is the number of updates that fill may skip, usually because they
// do not fit in the packet, before it stops searching.
const maxSkippedUpdates = 16

// A queue holds updates that are waiting to be gossiped (swim 4.1). Each update is sent
// a limited number of times, and the least-transmitted updates go first. A new update
// about a member replaces the previous one. Updates are grouped into tiers by
// transmission count:
//
//	tiers[0]   carol is alive      never sent, goes first
//	tiers[1]
//	tiers[2]   bob is suspected    alice is alive
//
// An update moves to the next tier each time it is added to a packet, and is removed
// after its last transmission.
type queue struct {
	maxLen, maxBytes int

	tiers      [][]*update
	current    map[string]*update // the update about each member, by name
	bytes      int                // total size of the updates in current
	superseded int                // number of replaced updates still in the tiers
}

// maxSuperseded controls when superseded updates are swept from the tiers: a sweep runs
// when they outnumber the current updates by more than this. Without the sweep, a flood
// of new updates would keep fill from reaching the upper tiers, which would grow
// without bound.
const maxSuperseded = 64

func newQueue(maxLen, maxBytes int) queue {
	return queue{maxLen: maxLen, maxBytes: maxBytes, current: make(map[string]*update)}
}

// An update is an encoded section that is waiting to be sent.
type update struct {
	key           string
	data          []byte // nil once superseded; fill removes it from its tier
	transmissions int
}

// put queues an update under key, replacing any previous update for that key. It
// returns false if another update was dropped to make room.
func (q *queue) put(key string, data []byte) bool {
	// An update that has never been sent is already in tier 0, so overwrite it in
	// place.
	if u := q.current[key]; u != nil && u.transmissions == 0 {
		q.bytes += len(data) - len(u.data)
		u.data = data
		return q.makeRoom(0, 0)
	}
	q.drop(key)
	hadRoom := q.makeRoom(1, len(data))
	u := &update{key: key, data: data}
	q.current[key] = u
	q.bytes += len(data)
	q.ensureTier(0)
	q.tiers[0] = append(q.tiers[0], u)
	return hadRoom
}

// drop removes the update queued under key.
func (q *queue) drop(key string) {
	if u := q.current[key]; u != nil {
		q.untrack(u)
		u.data = nil
		if q.superseded++; q.superseded > maxSuperseded+len(q.current) {
			q.sweep()
		}
	}
}

// untrack removes u from current.
func (q *queue) untrack(u *update) {
	delete(q.current, u.key)
	q.bytes -= len(u.data)
}

// sweep removes superseded updates from the tiers.
func (q *queue) sweep() {
	for i, tier := range q.tiers {
		q.tiers[i] = slices.DeleteFunc(tier, func(u *update) bool { return u.data == nil })
	}
	q.superseded = 0
}

// makeRoom makes room for n more updates with the given total size. It returns false if
// it had to drop other updates.
func (q *queue) makeRoom(n, bytes int) bool {
	hadRoom := true
	for len(q.current) > 0 && (len(q.current)+n > q.maxLen || q.bytes+bytes > q.maxBytes) {
		q.evict()
		hadRoom = false
	}
	return hadRoom
}

// evict drops one of the most-transmitted updates.
func (q *queue) evict() {
	for i := len(q.tiers) - 1; i >= 0; i-- {
		for len(q.tiers[i]) > 0 {
			u := q.tiers[i][0]
			q.tiers[i] = q.tiers[i][1:]
			if u.data != nil {
				q.untrack(u)
				return
			}
			q.superseded--
		}
	}
}

func (q *queue) has(key string) bool { return q.current[key] != nil }
func (q *queue) len() int            { return len(q.current) }

// clear removes all updates.
func (q *queue) clear() { *q = newQueue(q.maxLen, q.maxBytes) }

// fill appends updates to dst as long as its length stays within maxSize. It prefers
// the least-transmitted updates and, among those, the newest. An update is removed
// after it has been sent maxTransmissions times. The update with the key skipKey is not
// sent.
func (q *queue) fill(dst []byte, maxSize, maxTransmissions int, skipKey string) []byte {
	var taken []*update
	skipped := 0
	for t := range q.tiers {
		tier := q.tiers[t]
		firstKept := len(tier) // tier[firstKept:] holds the updates that stay in the tier
		for i := len(tier) - 1; i >= 0; i-- {
			u := tier[i]
			switch {
			case u.data == nil: // superseded
				q.superseded--
			case u.key != skipKey && skipped < maxSkippedUpdates && len(dst)+len(u.data) <= maxSize:
				dst = append(dst, u.data...)
				taken = append(taken, u)
			default:
				skipped++
				firstKept--
				tier[firstKept] = u
			}
			if skipped >= maxSkippedUpdates { // keep the unvisited updates too
				firstKept -= i
				copy(tier[firstKept:], tier[:i])
				break
			}
		}
		q.tiers[t] = slices.Delete(tier, 0, firstKept)
		if skipped >= maxSkippedUpdates {
			break
		}
	}
	q.markSent(taken, maxTransmissions)
	return dst
}

// markSent moves the updates that were just sent to their next tier, or removes them
// once they have been sent limit times.
func (q *queue) markSent(taken []*update, limit int) {
	// Oldest first, so that each tier stays sorted by age.
	for _, u := range slices.Backward(taken) {
		if u.transmissions++; u.transmissions >= limit {
			q.untrack(u)
			continue
		}
		q.ensureTier(u.transmissions)
		q.tiers[u.transmissions] = append(q.tiers[u.transmissions], u)
	}
}

// ensureTier creates tier i if it does not exist.
func (q *queue) ensureTier(i int) {
	for len(q.tiers) <= i {
		q.tiers = append(q.tiers, nil)
	}
}
