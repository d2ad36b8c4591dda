package check

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"praetor/swim"
)

var (
	rulePrecedence = NewRule("the higher claim wins", "swim 4.2",
		"Of two claims about a member the one with the higher incarnation wins, and at the same incarnation the later state; a member refutes what is said against it.")
	ruleGossiped = NewRule("news is passed on", "swim 4.1",
		"An agent that learns something new of a member gossips it at once, and several times.")
	ruleMemberList = NewRule("an agent tells what its list says", "praetor, gossip",
		"The events of an agent's gossip, and the state that it sends in an exchange, describe the members as its own list does.")
	ruleReaped = NewRule("who is gone is forgotten in time", "serf; package swim",
		"A member that failed or left stays in the lists for the time that is set, and no longer.")
)

// claims is a second, simple implementation of what an agent must make of the claims that
// it hears. It works out what the agent's list must say after each message.
type claims struct {
	World
	gossip *gossip
	agents perAgent[expectations]
}

// expectations is what is expected of one agent.
type expectations struct {
	expected       []memberView // after the event under way
	exchange       bool         // that event is an exchange of state
	merges         uint64       // how many of those it had merged before
	incarnation    swim.Incarnation
	minIncarnation swim.Incarnation // its incarnation must come to at least this
	broadcasts     []pendingBroadcast
}

// memberView is what an agent takes a member for.
type memberView struct {
	name        string
	known       bool
	state       swim.State
	incarnation swim.Incarnation
	addr        netip.AddrPort
	changed     bool // the event under way has changed it
}

// pendingBroadcast is news that an agent has yet to pass on.
type pendingBroadcast struct {
	memberView
	transmits, rounds int
	round             time.Duration // when the last round of gossip was due at the latest
}

func viewOf(a Agent, name string) memberView {
	m, known := a.Member(name)
	return memberView{name: name, known: known, state: m.State, incarnation: m.Incarnation, addr: m.Addr}
}

// apply applies a claim.
func (b *memberView) apply(state swim.State, s swim.Said) {
	incarnation := s.Incarnation
	if state == swim.Dead && b.state.Live() {
		state = swim.Suspect // what others say only raises a suspicion
	}
	higher := incarnation > b.incarnation || incarnation == b.incarnation && state > b.state
	if !b.known && state == swim.Alive || b.known && higher && (state != swim.Suspect || b.state.Live()) {
		*b = memberView{b.name, true, state, incarnation, b.addr, true}
		if state == swim.Alive {
			b.addr = s.Addr
		}
	}
}

// claimedState returns the state that a statement claims, if it is a claim.
func claimedState(s swim.Said) (swim.State, bool) {
	for state := swim.Alive; state <= swim.Pruned; state++ {
		if s.Kind == state.String() {
			return state, true
		}
	}
	return 0, false
}

// onMessage works out what must come of a message that an agent is about to be given.
func (c *claims) onMessage(a Agent, cause Cause, message []byte) {
	exp, sections := c.agents.of(a), swim.Inspect(message)
	exp.exchange, exp.merges = cause == Exchange, a.GossipStats().PushPulls
	if exp.exchange {
		sections = swim.InspectState(message)
	}
	for s := range sections {
		state, isClaim := claimedState(s)
		h := hostNamed(c, string(s.Name))
		switch {
		case !isClaim || h == nil || string(h.ID()) != h.Name(): // two machines have had the name
		case h == a.Host():
			if state != swim.Alive && s.Incarnation >= a.Self().Incarnation {
				exp.minIncarnation = max(exp.minIncarnation, s.Incarnation+1)
			}
		case exp.exchange && !state.Live() && !viewOf(a, h.Name()).known: // it depends on how long ago that was
		default:
			i := slices.IndexFunc(exp.expected, func(b memberView) bool { return b.name == h.Name() })
			if i < 0 {
				i, exp.expected = len(exp.expected), append(exp.expected, viewOf(a, h.Name()))
			}
			if exp.exchange && (state == swim.Suspect || state == swim.Dead && exp.expected[i].state.Live()) {
				exp.expected[i].apply(swim.Alive, s) // a record also says where the member is
			}
			exp.expected[i].apply(state, s)
		}
	}
}

// Gossiped compares the agent's list with what was expected.
func (c *claims) Gossiped(a Agent, packets []swim.Packet) {
	exp, name := c.agents.of(a), a.Host().Name()
	expected, minIncarnation := exp.expected, exp.minIncarnation
	exp.expected, exp.minIncarnation = exp.expected[:0], 0
	if a.Host().Leaving() {
		return
	}
	self := a.Self()
	if exp.exchange && a.GossipStats().PushPulls == exp.merges {
		expected, minIncarnation = nil, 0 // the answer came too late, or a join has yet to accept it
	}
	if self.Incarnation < minIncarnation {
		c.Fail(rulePrecedence, hostNames(a.Host()), "%s is accused at incarnation %d, and does not refute", name, minIncarnation-1)
	}
	for _, want := range expected {
		got := viewOf(a, want.name)
		if got.changed = want.changed; got != want {
			c.Fail(rulePrecedence, []string{name, want.name}, "%s has %s as %v at incarnation %d and %v; what it has heard makes it %v at incarnation %d and %v",
				name, want.name, got.state, got.incarnation, got.addr, want.state, want.incarnation, want.addr)
		}
		if want.changed && !exp.exchange {
			exp.broadcasts = append(exp.broadcasts, pendingBroadcast{memberView: got, round: a.Now()})
		}
	}
	if self.Incarnation > exp.incarnation {
		exp.incarnation = self.Incarnation
		exp.broadcasts = append(exp.broadcasts, pendingBroadcast{memberView: viewOf(a, name), round: a.Now()})
	}
	if len(exp.broadcasts) > 0 {
		c.checkRetransmits(a, exp, packets)
	}
}

// checkRetransmits counts how often the agent tells its news. Each round of gossip has room for
// all of it, and in the smallest group news is told RetransmitMult times.
func (c *claims) checkRetransmits(a Agent, exp *expectations, packets []swim.Packet) {
	for _, p := range packets {
		for s := range swim.Inspect(p.Data) {
			for i := range exp.broadcasts {
				if u := &exp.broadcasts[i]; string(s.Name) == u.name && s.Kind == u.state.String() && s.Incarnation == u.incarnation {
					u.transmits++
				}
			}
		}
	}
	cfg := a.Gossip()
	for i := range exp.broadcasts {
		if u := &exp.broadcasts[i]; a.Ticks() && a.Now()-u.round >= cfg.GossipInterval {
			u.rounds, u.round = u.rounds+1, a.Now()
		}
	}
	exp.broadcasts = slices.DeleteFunc(exp.broadcasts, func(u pendingBroadcast) bool {
		current := viewOf(a, u.name)
		if current.state != u.state || current.incarnation != u.incarnation || a.LiveMembers() < 2 || u.transmits >= cfg.RetransmitMult {
			return true
		}
		if u.transmits < u.rounds-2 {
			c.Fail(ruleGossiped, []string{a.Host().Name(), u.name}, "in %d rounds of gossip %s has said %d times that %s is %v at incarnation %d",
				u.rounds, a.Host().Name(), u.transmits, u.name, u.state, u.incarnation)
		}
		return false
	})
}

// checkReply judges the state with which an agent answers an exchange.
func (c *claims) checkReply(a Agent, reply []byte) {
	var sent []memberView
	for s := range swim.InspectState(reply) {
		state, _ := claimedState(s)
		sent = append(sent, memberView{name: string(s.Name), known: true, state: state, incarnation: s.Incarnation, addr: s.Addr})
	}
	for _, m := range a.Members() {
		if b := viewOf(a, m.Name); len(sent) > 0 && len(c.Hosts()) < 100 && !slices.Contains(sent, b) { // a large group tells a joiner less
			c.Fail(ruleMemberList, hostNames(a.Host()), "%s has %s as %v at incarnation %d, and sends a state without that", a.Host().Name(), m.Name, m.State, m.Incarnation)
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
		last, known := c.gossip.last(a, m.Name)
		if !known || last.reaped || last.state != m.State && !(last.state.Live() && m.State.Live()) || m.State.Live() && !sameMetadata(last.member, m) {
			c.Fail(ruleMemberList, hostNames(a.Host(), h), "%s has %+v, and its last event said %+v", a.Host().Name(), m, last.member)
		}
		// A restarted agent may use an incarnation again, and a suspicion has no description.
		if other := h.Agent(); other != nil && m.State == swim.Alive && other.Self().Incarnation == m.Incarnation && other.Self().ID == m.ID &&
			h.Starts() == 1 && !sameMetadata(other.Self(), m) {
			c.Fail(ruleMemberList, hostNames(a.Host(), h), "the list of %s has %+v, but that member says of itself %+v", a.Host().Name(), m, other.Self())
		}
		// Its clock may be slow, and each agent that hears of the end late counts from then.
		if reapAfter := a.Gossip().ReapAfter; !m.State.Live() && c.Now()-last.at > reapAfter+reapAfter/8 && a.Host().Well(last.at) {
			c.Fail(ruleReaped, hostNames(a.Host(), h), "%s has had %s as %v for %v", a.Host().Name(), m.Name, m.State, c.Now()-last.at)
		}
	}
}

// News judges that an agent forgets a member, learns of one that it had forgotten, or
// gives its name to another machine.
func (c *claims) News(a Agent, subject Host, e swim.Event) {
	prev, known := c.gossip.last(a, subject.Name())
	reapAfter := a.Gossip().ReapAfter
	if e.Kind == swim.Reaped && (prev.state.Live() || c.Now()-prev.at < reapAfter/2-reapAfter/8) { // it may have heard of the end when half the time was over
		c.Fail(ruleReaped, hostNames(a.Host(), subject), "%s forgets %s, which it has had as %v for %v", a.Host().Name(), subject.Name(), prev.state, c.Now()-prev.at)
	}
	if known && prev.state.Live() && prev.id != e.Member.ID && prev.member.Addr != e.Member.Addr {
		c.Fail(rulePrecedence, hostNames(a.Host(), subject), "%s gives the name of a live member at %v to %+v", a.Host().Name(), prev.member.Addr, e.Member)
	}
	if known && prev.reaped && !e.Member.State.Live() && subject.Changed() < prev.at-reapAfter {
		c.Fail(ruleReaped, hostNames(a.Host(), subject), "%s had forgotten %s, and has it as %v again", a.Host().Name(), subject.Name(), e.Member.State)
	}
}

// Quiet checks that all agents know where the others are, and what they are.
func (c *claims) Quiet() {
	for _, a := range agents(c) {
		for _, other := range agents(c) {
			self := other.Self()
			if m, known := a.Member(self.Name); known && m.State == swim.Alive && m.Incarnation == self.Incarnation && m.ID == self.ID && !sameMetadata(m, self) && !c.Early(ruleMemberList, boundRejoin) {
				c.Fail(ruleMemberList, hostNames(a.Host(), other.Host()), "the list of %s has %+v, but that member says of itself %+v", a.Host().Name(), m, self)
			}
		}
	}
}

func sameMetadata(a, b swim.Member) bool {
	return a.ID == b.ID && a.Addr == b.Addr && maps.Equal(a.Tags, b.Tags)
}
