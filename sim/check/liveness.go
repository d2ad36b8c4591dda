package check

import (
	"time"

	"praetor/swim"
)

var (
	ruleAlive = NewRule("the living are seen alive", "swim 4.2",
		"A member that runs and can be reached refutes what is said against it, so everybody comes to take it for alive, and within a bound while nothing fails.")
	ruleDead = NewRule("the dead are seen dead", "swim 4.3",
		"The crash of a member is detected by all that are alive: within the round of probes, the suspicion and the spread of the news, while nothing fails.")
)

// liveness compares what all agents take each other for with what is true.
type liveness struct {
	World
	gossip *gossip
}

// Changed compares everybody's view of a host, whose agent has just begun or ended,
// with the truth as soon as gossip must have told. A fault in between lets the time
// begin anew.
func (c *liveness) Changed(h Host) {
	changed, bound := h.Changed(), BoundGossip
	if h.Agent() == nil {
		bound = boundDead(len(c.Hosts()))
	}
	var verify func()
	verify = func() {
		due := max(c.Disturbed(), changed) + bound
		switch {
		case h.Changed() != changed || h.Left() || !c.Clear():
		case due > c.Now():
			c.At(due, verify)
		default:
			c.Seen(h, c.Now()-bound)
		}
	}
	c.At(changed+bound, verify)
}

// Seen checks that all agents that have run since some time know whether a host's
// agent runs.
func (c *liveness) Seen(h Host, since time.Duration) {
	for _, a := range agents(c) {
		observer := a.Host()
		if observer.Pool() != h.Pool() || observer.Changed() > since {
			continue
		}
		state := stateOf(a, h)
		seen := state == swim.Alive.String() || state == swim.Suspect.String()
		switch {
		case h.Agent() != nil && !seen:
			c.Fail(ruleAlive, hostNames(observer, h), "%s runs since %.6fs, but %s takes it for %s", h.Name(), h.Changed().Seconds(), observer.Name(), state)
		case h.Agent() == nil && seen:
			c.Fail(ruleDead, hostNames(observer, h), "%s is down since %.6fs, but %s takes it for %s", h.Name(), h.Changed().Seconds(), observer.Name(), state)
		}
	}
}

// Quiet checks that every agent sees those alive that run, and nobody else, and has let
// in nobody of another group. A suspicion from before may have ended only now, while
// the others know better and say nothing; so there is time for an exchange of all state.
func (c *liveness) Quiet() {
	for _, a := range agents(c) {
		h := a.Host()
		for _, other := range c.Hosts() {
			state, up := stateOf(a, other), other.Agent() != nil
			switch {
			case state == swim.Suspect.String() && c.Now()-c.Disturbed() < longestSuspicion(len(c.Hosts()))*11/10:
				// It may have begun during the faults, and the agent's clock may be slow.
			case up && state != swim.Alive.String() && h.Pool() == other.Pool() && !c.recentlyDeclaredDead(a, other) && !c.Early(ruleAlive, boundRejoin):
				c.Fail(ruleAlive, hostNames(h, other), "%s runs, but %s takes it for %s", other.Name(), h.Name(), state)
			case !up && state == swim.Alive.String() && !c.Early(ruleDead, boundRejoin):
				c.Fail(ruleDead, hostNames(h, other), "%s is down, but %s takes it for alive", other.Name(), h.Name())
			}
		}
	}
}

// recentlyDeclaredDead reports whether an agent took another for dead not long ago.
func (c *liveness) recentlyDeclaredDead(a Agent, other Host) bool {
	last, known := c.gossip.last(a, other.Name())
	return known && last.state == swim.Dead && c.Now()-last.at < swim.DefaultLAN().PushPullInterval+10*time.Second
}

// stateOf returns what an agent's gossip says of a host, in a word.
func stateOf(a Agent, h Host) string {
	m, known := a.Member(h.Name())
	switch {
	case h == a.Host():
		return a.Self().State.String()
	case !known:
		return "unknown"
	}
	return m.State.String()
}

// boundDead is how long it may take in a group of n members until all know that one has
// died: some member's turn to probe it comes within 2n-1 periods (swim 4.3), which are
// stretched at the most by the worst local health; then the suspicion lasts for its
// longest time (lifeguard IV-B), and the news needs a few rounds of gossip.
func boundDead(n int) time.Duration {
	c := swim.DefaultLAN()
	probeCycle := time.Duration(2*n-1) * c.ProbeInterval * time.Duration(1+c.AwarenessMax)
	return probeCycle + longestSuspicion(n) + 20*c.GossipInterval
}
