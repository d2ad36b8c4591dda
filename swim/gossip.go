package swim

import (
	"math"
	"slices"
)

// retransmitLimit returns how often each update is sent: lambda * log(n) (swim
// 4.1).
func (p *Pool) retransmitLimit() int {
	return p.cfg.RetransmitMult * int(math.Ceil(math.Log10(float64(p.members.live+1))))
}

// scheduleGossip makes sure that gossip is sent within one interval. The timer is
// off while there is no news.
func (p *Pool) scheduleGossip() {
	if p.timers.gossip == Never {
		p.timers.gossip = p.randomDeadline(p.cfg.GossipInterval)
	}
}

// tickGossip sends the news to a few random members. Pings and acks carry the
// same news.
func (p *Pool) tickGossip() {
	if p.now < p.timers.gossip {
		return
	}
	targets := p.members.pick(p.cfg.Rand, p.cfg.GossipFanout, p.isGossipTarget)
	for _, m := range targets {
		p.send(m.Addr, nil)
	}
	if len(targets) == 0 {
		p.queue.clear() // a member that joins later gets all state at once
		p.events.queue.clear()
	}
	p.timers.gossip = Never
	if p.queue.len()+p.events.queue.len() > 0 {
		p.timers.gossip = p.now + p.cfg.GossipInterval
	}
}

// isGossipTarget reports whether m gets gossip. Live members do. So do those that
// died recently, because they can refute if they are alive after all.
func (p *Pool) isGossipTarget(m *member) bool {
	return m.State.Live() || m.State == Dead && p.now-m.changed < p.cfg.GossipToDead
}

// The bounds of the queues for news of members and for user events: the number of
// updates that wait, and their bytes. A queue that is full drops the update that
// was sent most often, because most members have it.
const (
	maxQueue, maxQueueBytes           = 4096, 2 << 20
	maxEventQueue, maxEventQueueBytes = 1024, 512 << 10
)

// skipLimit bounds how many updates that do not fit are skipped while a packet
// is filled.
const skipLimit = 16

// A queue holds the updates that wait to be sent (swim 4.1). Each update is
// sent a bounded number of times. Those that were sent least go first. A new
// update about a member replaces the old one. The updates stand in tiers, by
// how often they were sent:
//
//	tiers[0]   carol is alive      never sent, goes first
//	tiers[1]
//	tiers[2]   bob is suspected    alice is alive
//
// An update that goes into a packet moves to the next tier. After its last
// time it is removed.
type queue struct {
	maxLen, maxBytes int

	tiers      [][]*update
	current    map[string]*update // the update about each member, by name
	bytes      int                // the size of the data of all updates in current
	superseded int                // replaced updates that still lie in the tiers
}

// maxSuperseded is how many more superseded updates than current ones may lie
// in the tiers. When there are more, all superseded ones are removed.
// Otherwise the upper tiers would grow for ever in a flood of news, because
// filling a packet would never reach them.
const maxSuperseded = 64

func newQueue(maxLen, maxBytes int) queue {
	return queue{maxLen: maxLen, maxBytes: maxBytes, current: make(map[string]*update)}
}

// An update is one encoded section that waits to be sent.
type update struct {
	key  string
	data []byte // nil once superseded; fill removes it from its tier
	sent int
}

// put adds an update about a member and replaces the old one. It returns false
// if another update had to be dropped to make room.
func (q *queue) put(key string, data []byte) bool {
	if u := q.current[key]; u != nil && u.sent == 0 {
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

// drop removes the update about a member.
func (q *queue) drop(key string) {
	if u := q.current[key]; u != nil {
		q.untrack(u)
		u.data = nil
		if q.superseded++; q.superseded > maxSuperseded+len(q.current) {
			q.sweep()
		}
	}
}

// untrack takes an update out of current.
func (q *queue) untrack(u *update) {
	delete(q.current, u.key)
	q.bytes -= len(u.data)
}

// sweep takes the superseded updates out of the tiers.
func (q *queue) sweep() {
	for s, tier := range q.tiers {
		q.tiers[s] = slices.DeleteFunc(tier, func(u *update) bool { return u.data == nil })
	}
	q.superseded = 0
}

// makeRoom makes room for n more updates with so many bytes in total. It
// returns false if other updates had to be dropped.
func (q *queue) makeRoom(n, bytes int) bool {
	hadRoom := true
	for len(q.current) > 0 && (len(q.current)+n > q.maxLen || q.bytes+bytes > q.maxBytes) {
		q.evict()
		hadRoom = false
	}
	return hadRoom
}

// evict drops one of the updates that were sent most often.
func (q *queue) evict() {
	for s := len(q.tiers) - 1; s >= 0; s-- {
		for len(q.tiers[s]) > 0 {
			u := q.tiers[s][0]
			q.tiers[s] = q.tiers[s][1:]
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

// fill appends updates to dst until it has size bytes. Updates that were sent
// least go first, and the newest of those before the others. Each update is
// sent limit times in all. The update about the member except is left out.
func (q *queue) fill(dst []byte, size, limit int, except string) []byte {
	var taken []*update
	skipped := 0
	for s := range q.tiers {
		tier := q.tiers[s]
		kept := len(tier) // the updates from kept on stay in the tier
		for i := len(tier) - 1; i >= 0; i-- {
			u := tier[i]
			switch {
			case u.data == nil: // superseded
				q.superseded--
			case u.key != except && skipped < skipLimit && len(dst)+len(u.data) <= size:
				dst = append(dst, u.data...)
				taken = append(taken, u)
			default:
				skipped++
				kept--
				tier[kept] = u
			}
			if skipped >= skipLimit { // the other updates of the tier stay, too
				kept -= i
				copy(tier[kept:], tier[:i])
				break
			}
		}
		q.tiers[s] = slices.Delete(tier, 0, kept)
		if skipped >= skipLimit {
			break
		}
	}
	q.markSent(taken, limit)
	return dst
}

// markSent moves the updates that were just sent to the next tier, or removes
// them after their last time.
func (q *queue) markSent(taken []*update, limit int) {
	// Oldest first, so that each tier stays sorted by age.
	for _, u := range slices.Backward(taken) {
		if u.sent++; u.sent >= limit {
			q.untrack(u)
			continue
		}
		q.ensureTier(u.sent)
		q.tiers[u.sent] = append(q.tiers[u.sent], u)
	}
}

// ensureTier makes sure that tier s exists.
func (q *queue) ensureTier(s int) {
	for len(q.tiers) <= s {
		q.tiers = append(q.tiers, nil)
	}
}
