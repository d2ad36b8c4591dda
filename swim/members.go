package swim

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"
)

// A member is what the Pool stores about one Member: its description, its
// state, and since when it has that state. There may be many thousands, so it
// is small.
type member struct {
	*description
	Incarnation Incarnation
	changed     time.Duration
	suspicion   *suspicion // not nil exactly while State is Suspect
	State       State
}

// toMember returns m in its exported form.
func (m *member) toMember() Member {
	return Member{
		Name: m.Name, ID: m.ID, Addr: m.Addr, Tags: m.Tags,
		State: m.State, Incarnation: m.Incarnation, Protocols: m.Protocols,
	}
}

func (m *member) versionedState() versionedState { return versionedState{m.State, m.Incarnation} }

// members is the group as this member sees it. Lookups by name use the map.
// Loops use the ring, so that nothing depends on the order of the map.
//
// The ring holds all members but this one, in a random order that lasts for
// one pass of probing (swim 4.3). next is the place of the member to probe
// next. At the end of a pass the ring is shuffled. A new member gets a random
// place. So two probes of one member are at most 2n-1 periods apart: it is
// first in one pass and last in the next.
type members struct {
	byName map[string]*member // including this member
	ring   []*member
	next   int
	live   int // how many are Alive or Suspect, counting this member

	// encoded is the ring as a push-pull sends it, nil once anything has changed.
	// When thousands of agents start at once, all of them ask for it.
	encoded   []byte
	encodedAt time.Duration
}

// encodedTTL is how long encoded may be used. It contains how many seconds ago
// a member failed or left, which changes with the time.
const encodedTTL = time.Second

// records returns the ring as a push-pull sends it.
func (s *members) records(now time.Duration) []byte {
	s.expire(now)
	if s.encoded == nil {
		s.encoded, s.encodedAt = encodeRecords(s.ring, now), now
	}
	return s.encoded
}

// expire drops the encoded ring when it is too old.
func (s *members) expire(now time.Duration) {
	if now-s.encodedAt >= encodedTTL {
		s.encoded = nil
	}
}

// insert puts a new member at a random place of the ring.
func (s *members) insert(m *member, rng *rand.Rand) {
	s.encoded = nil
	s.byName[m.Name] = m
	pos := rng.IntN(len(s.ring) + 1)
	s.ring = slices.Insert(s.ring, pos, m)
	if pos < s.next {
		s.next++ // the same member is still the next to probe
	}
	if m.State.Live() {
		s.live++
	}
}

// advance returns the next live member to probe, or nil if there is none.
func (s *members) advance(rng *rand.Rand) *member {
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

// pick returns k different random members for which fit holds. If there are
// fewer, it returns all of them.
func (s *members) pick(rng *rand.Rand, k int, eligible func(*member) bool) []*member {
	var picked []*member
	n := len(s.ring)
	consider := func(m *member) {
		if len(picked) < k && eligible(m) && !slices.Contains(picked, m) {
			picked = append(picked, m)
		}
	}
	for i := 0; i < 4*k && len(picked) < k && n > 0; i++ {
		consider(s.ring[rng.IntN(n)])
	}
	if len(picked) < k && n > 0 { // few members fit: look at all, from a random place
		start := rng.IntN(n)
		for i := range n {
			consider(s.ring[(start+i)%n])
		}
	}
	return picked
}

// remove takes the members for which gone holds out of the group and returns
// them.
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

// set changes the standing of a member and keeps the count of live members
// right.
func (s *members) set(m *member, st versionedState, now time.Duration) {
	s.encoded = nil
	if m.State.Live() && !st.state.Live() {
		s.live--
	}
	if !m.State.Live() && st.state.Live() {
		s.live++
	}
	if m.State != st.state {
		m.changed = now
	}
	m.State, m.Incarnation = st.state, st.incarnation
}

// scheduleReap makes sure that m is forgotten when ReapAfter has passed.
func (p *Pool) scheduleReap(m *member) {
	p.timers.reap = min(p.timers.reap, m.changed+p.cfg.ReapAfter)
}

// tickReap forgets the members that failed or left long ago.
func (p *Pool) tickReap() {
	if p.now < p.timers.reap {
		return
	}
	p.timers.reap = Never
	reaped := p.members.remove(func(m *member) bool {
		if m.State.Live() {
			return false
		}
		if p.now-m.changed >= p.cfg.ReapAfter {
			return true
		}
		p.scheduleReap(m)
		return false
	})
	for _, m := range reaped {
		p.queue.drop(m.Name)
		p.coordinates.Forget(m.Name)
		p.trace(traceMemberReaped, m, m.State, m.changed)
		if m.State != Pruned { // a pruned member left the lists long ago
			p.emitEvent(Reaped, m)
		}
	}
}

// A description says who a member is and how to reach it. It is never
// modified: a member that moves or changes its tags gets a new one.
type description struct {
	Name string
	ID   string
	Addr netip.AddrPort
	Tags map[string]string
	Protocols
	tags string // the encoded tags
}

func newDescription(c claim) *description {
	tags := string(c.Tags)
	return &description{
		Name: string(c.Name), ID: string(c.ID), Addr: c.Addr,
		Tags: decodeTags(tags), Protocols: c.Protocols, tags: tags,
	}
}

// equals reports whether an Alive has the same description.
func (d *description) equals(c claim) bool {
	return d.ID == string(c.ID) && d.Addr == c.Addr && d.Protocols == c.Protocols && d.tags == string(c.Tags)
}
