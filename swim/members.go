package swim

import (
	"cmp"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"
)

// A member is the Pool's internal record of a Member: its description, its state, and
// the time of its last state change. It is kept small because a pool can have many
// thousands of members.
type member struct {
	*description
	Incarnation    Incarnation
	stateChangedAt time.Duration
	suspicion      *suspicion // non-nil if and only if State is Suspect
	State          State
}

// toMember converts m to the exported Member type.
func (m *member) toMember() Member {
	return Member{
		Name: m.Name, ID: m.ID, Addr: m.Addr, Tags: m.Tags,
		State: m.State, Incarnation: m.Incarnation, Protocols: m.Protocols,
	}
}

func (m *member) versionedState() versionedState { return versionedState{m.State, m.Incarnation} }

// members is this member's view of the pool. Lookups use the map and loops use the
// ring, so nothing depends on map iteration order.
//
// The ring holds all other members in a random order that is fixed for one probing pass
// (swim 4.3), and next is the index of the next probe target. The ring is shuffled
// after each pass, and new members are inserted at random positions. Two probes of the
// same member are therefore at most 2n-1 periods apart, which happens when it is first
// in one pass and last in the next.
type members struct {
	byName map[string]*member // including this member
	ring   []*member
	next   int
	live   int // number of Alive or Suspect members, including this one

	// encoded caches the push-pull encoding of the ring and is reset to nil on any
	// change. The cache matters when thousands of agents start concurrently and all
	// request the member list.
	encoded   []byte
	encodedAt time.Duration
}

// encodedTTL is how long the encoded cache stays valid. The cache goes stale because it
// includes the seconds since each member failed or left.
const encodedTTL = time.Second

// encodedRecords returns the push-pull encoding of the ring.
func (s *members) encodedRecords(now time.Duration) []byte {
	s.expireCache(now)
	if s.encoded == nil {
		s.encoded, s.encodedAt = encodeRecords(s.ring, now), now
	}
	return s.encoded
}

// expireCache drops the cached encoding of the ring once it is older than encodedTTL.
func (s *members) expireCache(now time.Duration) {
	if now-s.encodedAt >= encodedTTL {
		s.encoded = nil
	}
}

// insert adds a new member at a random position in the ring.
func (s *members) insert(m *member, rng *rand.Rand) {
	s.encoded = nil
	s.byName[m.Name] = m
	pos := rng.IntN(len(s.ring) + 1)
	s.ring = slices.Insert(s.ring, pos, m)
	if pos < s.next {
		s.next++ // keep next pointing at the same member
	}
	if m.State.Live() {
		s.live++
	}
}

// nextProbeTarget returns the next live member to probe, or nil if there is none.
func (s *members) nextProbeTarget(rng *rand.Rand) *member {
	// Two rounds cover the rest of the current pass and, after the shuffle, one full
	// pass.
	for range 2 * len(s.ring) {
		if s.next >= len(s.ring) {
			s.next, s.encoded = 0, nil
			rng.Shuffle(len(s.ring), func(i, j int) { s.ring[i], s.ring[j] = s.ring[j], s.ring[i] })
		}
		m := s.ring[s.next]
		s.next++
		if m.State.Live() {
			return m
		}
	}
	return nil
}

// pickRandom returns k distinct random members that satisfy eligible, or all such
// members if there are fewer than k.
func (s *members) pickRandom(rng *rand.Rand, k int, eligible func(*member) bool) []*member {
	var picked []*member
	n := len(s.ring)
	consider := func(m *member) {
		if len(picked) < k && eligible(m) && !slices.Contains(picked, m) {
			picked = append(picked, m)
		}
	}
	// Try a limited number of random picks first, which is fast if most members are
	// eligible.
	for i := 0; i < 4*k && len(picked) < k && n > 0; i++ {
		consider(s.ring[rng.IntN(n)])
	}
	if len(picked) < k && n > 0 { // few are eligible: scan the ring from a random position
		start := rng.IntN(n)
		for i := range n {
			consider(s.ring[(start+i)%n])
		}
	}
	return picked
}

// remove deletes and returns the members that satisfy shouldRemove.
func (s *members) remove(shouldRemove func(*member) bool) []*member {
	var removed []*member
	kept := s.ring[:0]
	next := s.next
	for i, m := range s.ring {
		if !shouldRemove(m) {
			kept = append(kept, m)
			continue
		}
		if i < s.next {
			next--
		}
		delete(s.byName, m.Name)
		removed = append(removed, m)
	}
	clear(s.ring[len(kept):])
	s.ring, s.next, s.encoded = kept, next, nil
	return removed
}

// setState changes the state and incarnation of m and updates the live count.
func (s *members) setState(m *member, st versionedState, now time.Duration) {
	s.encoded = nil
	if m.State.Live() && !st.state.Live() {
		s.live--
	}
	if !m.State.Live() && st.state.Live() {
		s.live++
	}
	if m.State != st.state {
		m.stateChangedAt = now
	}
	m.State, m.Incarnation = st.state, st.incarnation
}

// scheduleReap ensures that m is reaped once ReapAfter has elapsed.
func (p *Pool) scheduleReap(m *member) {
	p.timers.reap = min(p.timers.reap, m.stateChangedAt+p.cfg.ReapAfter)
}

// tickReap removes members that failed or left at least ReapAfter ago.
func (p *Pool) tickReap() {
	if p.now < p.timers.reap {
		return
	}
	p.timers.reap = Never
	p.reap(func(m *member) bool {
		if m.State.Live() {
			return false
		}
		if p.now-m.stateChangedAt >= p.cfg.ReapAfter {
			return true
		}
		p.scheduleReap(m)
		return false
	})
}

// evictionBatch is the number of members that a full pool evicts at once. Eviction scans
// and sorts the member list, so the following insertions share that cost.
const evictionBatch = 256

// evictOldest reaps the members that failed or left longest ago, to make room for new
// ones.
func (p *Pool) evictOldest() {
	departed := slices.DeleteFunc(slices.Clone(p.members.ring), func(m *member) bool { return m.State.Live() })
	slices.SortStableFunc(departed, func(a, b *member) int { return cmp.Compare(a.stateChangedAt, b.stateChangedAt) })
	oldest := make(map[*member]bool)
	for _, m := range departed[:min(len(departed), evictionBatch)] {
		oldest[m] = true
	}
	p.reap(func(m *member) bool { return oldest[m] })
}

// reap removes the members that satisfy shouldReap, and everything known about them.
func (p *Pool) reap(shouldReap func(*member) bool) {
	for _, m := range p.members.remove(shouldReap) {
		p.queue.drop(m.Name)
		p.coordinates.Forget(m.Name)
		p.trace(traceMemberReaped, m, m.State, m.stateChangedAt)
		if m.State != Pruned { // pruned members are already unlisted
			p.emitEvent(Reaped, m)
		}
	}
}

// A description holds a member's identity and address. It is immutable: a member that
// moves or changes its tags gets a new description.
type description struct {
	Name string
	ID   string
	Addr netip.AddrPort
	Tags map[string]string
	Protocols
	encodedTags string // Tags in wire format
}

func newDescription(c claim) *description {
	tags := string(c.Tags)
	return &description{
		Name: string(c.Name), ID: string(c.ID), Addr: c.Addr,
		Tags: decodeTags(tags), Protocols: c.Protocols, encodedTags: tags,
	}
}

// matchesDescription reports whether the Alive claim c has the same description as d.
func (d *description) matchesDescription(c claim) bool {
	return d.ID == string(c.ID) && d.Addr == c.Addr && d.Protocols == c.Protocols && d.encodedTags == string(c.Tags)
}
