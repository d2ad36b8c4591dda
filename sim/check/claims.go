package check

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"praetor/swim"
)

var (
	ruleRank = NewRule("the higher claim wins", "swim 4.2",
		"Of two claims about a member the one with the higher incarnation wins, and at the same incarnation the later state; a member refutes what is said against it.")
	rulePassedOn = NewRule("news is passed on", "swim 4.1",
		"An agent that learns something new of a member gossips it at once, and several times.")
	ruleLists = NewRule("an agent tells what its list says", "praetor, gossip",
		"The events of an agent's gossip, and the state that it sends in an exchange, describe the members as its own list does.")
	ruleForgets = NewRule("who is gone is forgotten in time", "serf; package swim",
		"A member that failed or left stays in the lists for the time that is set, and no longer.")
)

// claims is a second, simple implementation of what an agent must make of the claims that
// it hears. It works out what the agent's list must say after each message.
type claims struct {
	World
	gossip *gossip
	agents perAgent[listener]
}

// listener is what is expected of one agent.
type listener struct {
	expected    []belief // after the event under way
	exchange    bool     // that event is an exchange of state
	merges      uint64   // how many of those it had merged before
	incarnation swim.Incarnation
	refutes     swim.Incarnation // its incarnation must come to at least this
	untold      []untold
}

// belief is what an agent takes a member for.
type belief struct {
	name        string
	known       bool
	state       swim.State
	incarnation swim.Incarnation
	addr        netip.AddrPort
	news        bool // the event under way has changed it
}

// untold is news that an agent has yet to pass on.
type untold struct {
	belief
	told, rounds int
	round        time.Duration // when the last round of gossip was due at the latest
}

func believed(a Agent, name string) belief {
	m, known := a.Member(name)
	return belief{name: name, known: known, state: m.State, incarnation: m.Incarnation, addr: m.Addr}
}

// hear applies a claim.
func (b *belief) hear(state swim.State, s swim.Said) {
	incarnation := s.Incarnation
	if state == swim.Dead && b.state.Live() {
		state = swim.Suspect // what others say only raises a suspicion
	}
	higher := incarnation > b.incarnation || incarnation == b.incarnation && state > b.state
	if !b.known && state == swim.Alive || b.known && higher && (state != swim.Suspect || b.state.Live()) {
		*b = belief{b.name, true, state, incarnation, b.addr, true}
		if state == swim.Alive {
			b.addr = s.Addr
		}
	}
}

// claimed returns the state that a statement claims, if it is a claim.
func claimed(s swim.Said) (swim.State, bool) {
	for state := swim.Alive; state <= swim.Pruned; state++ {
		if s.Kind == state.String() {
			return state, true
		}
	}
	return 0, false
}

// hears works out what must come of a message that an agent is about to be given.
func (c *claims) hears(a Agent, cause Cause, message []byte) {
	l, said := c.agents.of(a), swim.Inspect(message)
	l.exchange, l.merges = cause == Exchange, a.GossipStats().PushPulls
	if l.exchange {
		said = swim.InspectState(message)
	}
	for s := range said {
		state, isClaim := claimed(s)
		h := hostNamed(c, string(s.Name))
		switch {
		case !isClaim || h == nil || string(h.ID()) != h.Name(): // two machines have had the name
		case h == a.Host():
			if state != swim.Alive && s.Incarnation >= a.Self().Incarnation {
				l.refutes = max(l.refutes, s.Incarnation+1)
			}
		case l.exchange && !state.Live() && !believed(a, h.Name()).known: // it depends on how long ago that was
		default:
			i := slices.IndexFunc(l.expected, func(b belief) bool { return b.name == h.Name() })
			if i < 0 {
				i, l.expected = len(l.expected), append(l.expected, believed(a, h.Name()))
			}
			if l.exchange && (state == swim.Suspect || state == swim.Dead && l.expected[i].state.Live()) {
				l.expected[i].hear(swim.Alive, s) // a record also says where the member is
			}
			l.expected[i].hear(state, s)
		}
	}
}

// Gossiped compares the agent's list with what was expected.
func (c *claims) Gossiped(a Agent, packets []swim.Packet) {
	l, name := c.agents.of(a), a.Host().Name()
	expected, refutes := l.expected, l.refutes
	l.expected, l.refutes = l.expected[:0], 0
	if a.Host().Leaving() {
		return
	}
	self := a.Self()
	if l.exchange && a.GossipStats().PushPulls == l.merges {
		expected, refutes = nil, 0 // the answer came too late, or a join has yet to accept it
	}
	if self.Incarnation < refutes {
		c.Fail(ruleRank, on(a.Host()), "%s is accused at incarnation %d, and does not refute", name, refutes-1)
	}
	for _, want := range expected {
		got := believed(a, want.name)
		if got.news = want.news; got != want {
			c.Fail(ruleRank, []string{name, want.name}, "%s has %s as %v at incarnation %d and %v; what it has heard makes it %v at incarnation %d and %v",
				name, want.name, got.state, got.incarnation, got.addr, want.state, want.incarnation, want.addr)
		}
		if want.news && !l.exchange {
			l.untold = append(l.untold, untold{belief: got, round: a.Now()})
		}
	}
	if self.Incarnation > l.incarnation {
		l.incarnation = self.Incarnation
		l.untold = append(l.untold, untold{belief: believed(a, name), round: a.Now()})
	}
	if len(l.untold) > 0 {
		c.passesOn(a, l, packets)
	}
}

// passesOn counts how often the agent tells its news. Each round of gossip has room for
// all of it, and in the smallest group news is told RetransmitMult times.
func (c *claims) passesOn(a Agent, l *listener, packets []swim.Packet) {
	for _, p := range packets {
		for s := range swim.Inspect(p.Data) {
			for i := range l.untold {
				if u := &l.untold[i]; string(s.Name) == u.name && s.Kind == u.state.String() && s.Incarnation == u.incarnation {
					u.told++
				}
			}
		}
	}
	cfg := a.Gossip()
	for i := range l.untold {
		if u := &l.untold[i]; a.Ticks() && a.Now()-u.round >= cfg.GossipInterval {
			u.rounds, u.round = u.rounds+1, a.Now()
		}
	}
	l.untold = slices.DeleteFunc(l.untold, func(u untold) bool {
		now := believed(a, u.name)
		if now.state != u.state || now.incarnation != u.incarnation || a.LiveMembers() < 2 || u.told >= cfg.RetransmitMult {
			return true
		}
		if u.told < u.rounds-2 {
			c.Fail(rulePassedOn, []string{a.Host().Name(), u.name}, "in %d rounds of gossip %s has said %d times that %s is %v at incarnation %d",
				u.rounds, a.Host().Name(), u.told, u.name, u.state, u.incarnation)
		}
		return false
	})
}

// replies judges the state with which an agent answers an exchange.
func (c *claims) replies(a Agent, reply []byte) {
	var said []belief
	for s := range swim.InspectState(reply) {
		state, _ := claimed(s)
		said = append(said, belief{name: string(s.Name), known: true, state: state, incarnation: s.Incarnation, addr: s.Addr})
	}
	for _, m := range a.Members() {
		if b := believed(a, m.Name); len(said) > 0 && len(c.Hosts()) < 100 && !slices.Contains(said, b) { // a large group tells a joiner less
			c.Fail(ruleLists, on(a.Host()), "%s has %s as %v at incarnation %d, and sends a state without that", a.Host().Name(), m.Name, m.State, m.Incarnation)
		}
	}
}

// Sampled compares an agent's list with the events that it has reported, and with what the
// members say of themselves.
func (c *claims) Sampled(a Agent) {
	for _, m := range a.Members() {
		h := hostNamed(c, m.Name)
		if h == nil || h == a.Host() || m.State == swim.Pruned {
			continue
		}
		told, known := c.gossip.last(a, m.Name)
		if !known || told.reaped || told.state != m.State && !(told.state.Live() && m.State.Live()) || m.State.Live() && !describedAlike(told.member, m) {
			c.Fail(ruleLists, on(a.Host(), h), "%s has %+v, and its last event said %+v", a.Host().Name(), m, told.member)
		}
		// A restarted agent may use an incarnation again, and a suspicion has no description.
		if other := h.Agent(); other != nil && m.State == swim.Alive && other.Self().Incarnation == m.Incarnation && other.Self().ID == m.ID &&
			h.Starts() == 1 && !describedAlike(other.Self(), m) {
			c.Fail(ruleLists, on(a.Host(), h), "the list of %s has %+v, but that member says of itself %+v", a.Host().Name(), m, other.Self())
		}
		// Its clock may be slow, and each agent that hears of the end late counts from then.
		if keep := a.Gossip().ReapAfter; !m.State.Live() && c.Now()-told.at > keep+keep/8 && a.Host().Well(told.at) {
			c.Fail(ruleForgets, on(a.Host(), h), "%s has had %s as %v for %v", a.Host().Name(), m.Name, m.State, c.Now()-told.at)
		}
	}
}

// News judges that an agent forgets a member, learns of one that it had forgotten, or
// gives its name to another machine.
func (c *claims) News(a Agent, about Host, e swim.Event) {
	was, known := c.gossip.last(a, about.Name())
	keep := a.Gossip().ReapAfter
	if e.Kind == swim.Reaped && (was.state.Live() || c.Now()-was.at < keep/2-keep/8) { // it may have heard of the end when half the time was over
		c.Fail(ruleForgets, on(a.Host(), about), "%s forgets %s, which it has had as %v for %v", a.Host().Name(), about.Name(), was.state, c.Now()-was.at)
	}
	if known && was.state.Live() && was.id != e.Member.ID && was.member.Addr != e.Member.Addr {
		c.Fail(ruleRank, on(a.Host(), about), "%s gives the name of a live member at %v to %+v", a.Host().Name(), was.member.Addr, e.Member)
	}
	if known && was.reaped && !e.Member.State.Live() && about.Changed() < was.at-keep {
		c.Fail(ruleForgets, on(a.Host(), about), "%s had forgotten %s, and has it as %v again", a.Host().Name(), about.Name(), e.Member.State)
	}
}

// Quiet checks that all agents know where the others are, and what they are.
func (c *claims) Quiet() {
	for _, a := range agents(c) {
		for _, other := range agents(c) {
			self := other.Self()
			if m, known := a.Member(self.Name); known && m.State == swim.Alive && m.Incarnation == self.Incarnation && m.ID == self.ID && !describedAlike(m, self) && !c.Early(ruleLists, boundRejoin) {
				c.Fail(ruleLists, on(a.Host(), other.Host()), "the list of %s has %+v, but that member says of itself %+v", a.Host().Name(), m, self)
			}
		}
	}
}

func describedAlike(a, b swim.Member) bool {
	return a.ID == b.ID && a.Addr == b.Addr && maps.Equal(a.Tags, b.Tags)
}
