package check

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"praetor/swim"
)

var (
	rulePrecedence = NewRule("the higher incarnation wins", "swim 4.2",
		"Of two updates about a member, the one with the higher incarnation wins, and at equal incarnations the later state wins; a member refutes accusations against itself.")
	ruleGossiped = NewRule("updates are gossiped", "swim 4.1",
		"An agent that receives a new update about a member gossips it immediately and retransmits it several times.")
	ruleMemberList = NewRule("events and push/pull match the member list", "praetor, gossip",
		"An agent's membership events, and the state that it sends in a push/pull exchange, agree with its own member list.")
	ruleReaped = NewRule("departed members are reaped on time", "serf; package swim",
		"A member that failed or left stays in the member lists for the configured time and no longer.")
)

// claimChecker is a simple reference implementation of how an agent must process claims, the
// gossip updates that assert a member's state. It computes the expected member list
// after each message.
type claimChecker struct {
	World
	gossip *gossipChecker
	agents perAgent[gossipExpectations]
}

// gossipExpectations holds the expected behavior of one agent.
type gossipExpectations struct {
	members        []memberView // expected member list entries after the current event
	isPushPull     bool         // the current event is a push/pull exchange
	pushPulls      uint64       // push/pull merges before the current event
	incarnation    swim.Incarnation
	minIncarnation swim.Incarnation // minimum incarnation needed to refute
	broadcasts     []pendingBroadcast
}

// memberView is an agent's view of one member.
type memberView struct {
	name        string
	known       bool
	state       swim.State
	incarnation swim.Incarnation
	addr        netip.AddrPort
	changed     bool // by the current event
}

// pendingBroadcast is an update that an agent must still gossip.
type pendingBroadcast struct {
	memberView
	transmits, rounds int
	lastRoundAt       time.Duration // when the last gossip round was counted, on the agent's clock
}

func viewOf(a Agent, name string) memberView {
	m, known := a.Member(name)
	return memberView{name: name, known: known, state: m.State, incarnation: m.Incarnation, addr: m.Addr}
}

// apply updates the view with a claim that the member is in the given state, unless the
// view already has newer information.
func (v *memberView) apply(state swim.State, claim swim.Statement) {
	incarnation := claim.Incarnation
	if state == swim.Dead && v.state.Live() {
		state = swim.Suspect // another member's report only starts a suspicion
	}
	supersedes := incarnation > v.incarnation || incarnation == v.incarnation && state > v.state
	joins := !v.known && state == swim.Alive
	changes := v.known && supersedes && (state != swim.Suspect || v.state.Live())
	if joins || changes {
		*v = memberView{v.name, true, state, incarnation, v.addr, true}
		if state == swim.Alive {
			v.addr = claim.Addr
		}
	}
}

// claimedState returns the member state that s asserts, and whether s is a claim.
func claimedState(s swim.Statement) (swim.State, bool) {
	for state := swim.Alive; state <= swim.Pruned; state++ {
		if s.Kind == state.String() {
			return state, true
		}
	}
	return 0, false
}

// onMessage computes the expected effect of a message that an agent is about to
// receive.
func (c *claimChecker) onMessage(a Agent, cause Cause, message []byte) {
	exp, sections := c.agents.of(a), swim.Inspect(message)
	exp.isPushPull, exp.pushPulls = cause == Exchange, a.GossipStats().PushPulls
	if exp.isPushPull {
		sections = swim.InspectState(message)
	}
	for s := range sections {
		state, isClaim := claimedState(s)
		h := hostNamed(c, string(s.Name))
		switch {
		case !isClaim || h == nil || string(h.ID()) != h.Name(): // no claim, or an unknown or replaced machine
		case h == a.Host():
			if state != swim.Alive && s.Incarnation >= a.Self().Incarnation {
				exp.minIncarnation = max(exp.minIncarnation, s.Incarnation+1)
			}
		case exp.isPushPull && !state.Live() && !viewOf(a, h.Name()).known: // the outcome depends on the record's age
		default:
			i := slices.IndexFunc(exp.members, func(v memberView) bool { return v.name == h.Name() })
			if i < 0 {
				i, exp.members = len(exp.members), append(exp.members, viewOf(a, h.Name()))
			}
			if exp.isPushPull && (state == swim.Suspect || state == swim.Dead && exp.members[i].state.Live()) {
				exp.members[i].apply(swim.Alive, s) // a record also carries the member's address
			}
			exp.members[i].apply(state, s)
		}
	}
}

// Gossiped compares the agent's member list with the expected list.
func (c *claimChecker) Gossiped(a Agent, packets []swim.Packet) {
	exp, name := c.agents.of(a), a.Host().Name()
	expected, minIncarnation := exp.members, exp.minIncarnation
	exp.members, exp.minIncarnation = exp.members[:0], 0
	if a.Host().Leaving() {
		return
	}
	self := a.Self()
	if exp.isPushPull && a.GossipStats().PushPulls == exp.pushPulls {
		expected, minIncarnation = nil, 0 // the reply was too late, or a join has not accepted it yet
	}
	if self.Incarnation < minIncarnation {
		c.Fail(rulePrecedence, hostNames(a.Host()), "%s is accused at incarnation %d and does not refute it",
			name, minIncarnation-1)
	}
	for _, want := range expected {
		got := viewOf(a, want.name)
		if got.changed = want.changed; got != want {
			c.Fail(rulePrecedence, []string{name, want.name},
				"%s lists %s as %v at incarnation %d and address %v, want %v at incarnation %d and address %v",
				name, want.name, got.state, got.incarnation, got.addr, want.state, want.incarnation, want.addr)
		}
		if want.changed && !exp.isPushPull {
			exp.broadcasts = append(exp.broadcasts, pendingBroadcast{memberView: got, lastRoundAt: a.Now()})
		}
	}
	if self.Incarnation > exp.incarnation {
		exp.incarnation = self.Incarnation
		exp.broadcasts = append(exp.broadcasts, pendingBroadcast{memberView: viewOf(a, name), lastRoundAt: a.Now()})
	}
	if len(exp.broadcasts) > 0 {
		c.checkRetransmits(a, exp, packets)
	}
}

// checkRetransmits counts how often the agent transmits each update. Every gossip round
// has room for all updates, and even in the smallest pool an update is sent
// RetransmitMult times.
func (c *claimChecker) checkRetransmits(a Agent, exp *gossipExpectations, packets []swim.Packet) {
	for _, p := range packets {
		for s := range swim.Inspect(p.Data) {
			for i := range exp.broadcasts {
				if u := &exp.broadcasts[i]; string(s.Name) == u.name && s.Kind == u.state.String() &&
					s.Incarnation == u.incarnation {
					u.transmits++
				}
			}
		}
	}
	cfg := a.Gossip()
	for i := range exp.broadcasts {
		if u := &exp.broadcasts[i]; a.Ticks() && a.Now()-u.lastRoundAt >= cfg.GossipInterval {
			u.rounds, u.lastRoundAt = u.rounds+1, a.Now()
		}
	}
	exp.broadcasts = slices.DeleteFunc(exp.broadcasts, func(u pendingBroadcast) bool {
		current := viewOf(a, u.name)
		if current.state != u.state || current.incarnation != u.incarnation || a.LiveMembers() < 2 ||
			u.transmits >= cfg.RetransmitMult {
			return true
		}
		if u.transmits < u.rounds-2 {
			c.Fail(ruleGossiped, []string{a.Host().Name(), u.name},
				"in %d gossip rounds, %s sent only %d updates saying that %s is %v at incarnation %d",
				u.rounds, a.Host().Name(), u.transmits, u.name, u.state, u.incarnation)
		}
		return false
	})
}

// checkReply checks the state that an agent sends in reply to a push/pull exchange.
func (c *claimChecker) checkReply(a Agent, reply []byte) {
	var sent []memberView
	for s := range swim.InspectState(reply) {
		state, _ := claimedState(s)
		sent = append(sent, memberView{
			name: string(s.Name), known: true, state: state, incarnation: s.Incarnation, addr: s.Addr,
		})
	}
	for _, m := range a.Members() {
		if view := viewOf(a, m.Name); len(sent) > 0 && len(c.Hosts()) < 100 && !slices.Contains(sent, view) {
			// large pools send a joining member partial state
			c.Fail(ruleMemberList, hostNames(a.Host()),
				"%s lists %s as %v at incarnation %d, but its push/pull state does not",
				a.Host().Name(), m.Name, m.State, m.Incarnation)
		}
	}
}

// Sampled compares an agent's member list with the events that it has reported and with
// each member's own record.
func (c *claimChecker) Sampled(a Agent) {
	for _, m := range a.Members() {
		h := hostNamed(c, m.Name)
		if h == nil || h == a.Host() || m.State == swim.Pruned {
			continue
		}
		last, known := c.gossip.lastReport(a, m.Name)
		stateDiffers := last.state != m.State && !(last.state.Live() && m.State.Live())
		reported := known && !last.reaped && !stateDiffers
		if !reported || m.State.Live() && !sameMetadata(last.member, m) {
			c.Fail(ruleMemberList, hostNames(a.Host(), h), "%s lists %+v, but its last event reported %+v",
				a.Host().Name(), m, last.member)
		}
		// A restarted agent may reuse an incarnation, and a suspicion carries no
		// metadata.
		if other := h.Agent(); other != nil && m.State == swim.Alive &&
			other.Self().Incarnation == m.Incarnation && other.Self().ID == m.ID &&
			h.Starts() == 1 && !sameMetadata(other.Self(), m) {
			c.Fail(ruleMemberList, hostNames(a.Host(), h), "%s lists %+v, but that member's own record is %+v",
				a.Host().Name(), m, other.Self())
		}
		// The extra eighth allows for a slow clock. The time counts from when the agent
		// learned of the departure, which may be later than the departure itself.
		if reapAfter := a.Gossip().ReapAfter; !m.State.Live() &&
			c.Now()-last.at > reapAfter+reapAfter/8 && a.Host().Well(last.at) {
			c.Fail(ruleReaped, hostNames(a.Host(), h), "%s has listed %s as %v for %v",
				a.Host().Name(), m.Name, m.State, c.Now()-last.at)
		}
	}
}

// News checks the events in which an agent reaps a member, relearns a reaped member, or
// reassigns a member's name to another machine.
func (c *claimChecker) News(a Agent, subject Host, e swim.Event) {
	prev, known := c.gossip.lastReport(a, subject.Name())
	reapAfter := a.Gossip().ReapAfter
	if e.Kind == swim.Reaped && (prev.state.Live() || c.Now()-prev.at < reapAfter/2-reapAfter/8) {
		// it may have learned of the departure halfway through
		c.Fail(ruleReaped, hostNames(a.Host(), subject), "%s reaps %s, which it has listed as %v for only %v",
			a.Host().Name(), subject.Name(), prev.state, c.Now()-prev.at)
	}
	if known && prev.state.Live() && prev.id != e.Member.ID && prev.member.Addr != e.Member.Addr {
		c.Fail(rulePrecedence, hostNames(a.Host(), subject), "%s reassigns the name of a live member at %v to %+v",
			a.Host().Name(), prev.member.Addr, e.Member)
	}
	if known && prev.reaped && !e.Member.State.Live() && subject.Changed() < prev.at-reapAfter {
		c.Fail(ruleReaped, hostNames(a.Host(), subject), "%s had reaped %s, but lists it as %v again",
			a.Host().Name(), subject.Name(), e.Member.State)
	}
}

// Quiet checks that every agent has the current address and tags of every other agent.
func (c *claimChecker) Quiet() {
	for _, a := range runningAgents(c) {
		for _, other := range runningAgents(c) {
			self := other.Self()
			if m, known := a.Member(self.Name); known && m.State == swim.Alive && m.Incarnation == self.Incarnation &&
				m.ID == self.ID && !sameMetadata(m, self) && !c.Early(ruleMemberList, boundRejoin) {
				c.Fail(ruleMemberList, hostNames(a.Host(), other.Host()),
					"%s lists %+v, but that member's own record is %+v", a.Host().Name(), m, self)
			}
		}
	}
}

func sameMetadata(a, b swim.Member) bool {
	return a.ID == b.ID && a.Addr == b.Addr && maps.Equal(a.Tags, b.Tags)
}
