package check

import (
	"time"

	"praetor/swim"
)

var (
	ruleAlive = NewRule("live members are eventually seen as alive", "swim 4.2",
		"A running, reachable member refutes accusations, so every agent eventually considers it alive, within a time limit if there are no faults.")
	ruleDead = NewRule("crashed members are eventually detected", "swim 4.3",
		"Every live member detects a crash; without faults, this takes at most one probe cycle, one suspicion timeout and the time to gossip the update.")
)

// livenessChecker compares the agents' views of each other with their actual state.
type livenessChecker struct {
	World
	gossip *gossipChecker
}

// Changed is called when a host's agent has just started or stopped. It schedules a
// check that all agents know this once gossip has had time to converge. A fault in the
// meantime restarts the wait.
func (c *livenessChecker) Changed(h Host) {
	changed, bound := h.Changed(), BoundGossip
	if h.Agent() == nil {
		bound = boundDetectCrash(len(c.Hosts()))
	}
	var verify func()
	verify = func() {
		deadline := max(c.Disturbed(), changed) + bound
		switch {
		case h.Changed() != changed || h.Left() || !c.Clear():
		case deadline > c.Now():
			c.At(deadline, verify)
		default:
			c.Seen(h, c.Now()-bound)
		}
	}
	c.At(changed+bound, verify)
}

// Seen checks that every agent that has been running since the given time knows whether
// h's agent is running.
func (c *livenessChecker) Seen(h Host, since time.Duration) {
	for _, a := range runningAgents(c) {
		observer := a.Host()
		if observer.Pool() != h.Pool() || observer.Changed() > since {
			continue
		}
		state := stateOf(a, h)
		listedAsLive := state == swim.Alive.String() || state == swim.Suspect.String()
		switch {
		case h.Agent() != nil && !listedAsLive:
			c.Fail(ruleAlive, hostNames(observer, h), "%s has been running since %.6fs, but %s lists it as %s",
				h.Name(), h.Changed().Seconds(), observer.Name(), state)
		case h.Agent() == nil && listedAsLive:
			c.Fail(ruleDead, hostNames(observer, h), "%s has been down since %.6fs, but %s lists it as %s",
				h.Name(), h.Changed().Seconds(), observer.Name(), state)
		}
	}
}

// Quiet checks that every agent lists exactly the running members as alive and has
// admitted no member of another pool. An old suspicion may have only just expired, and
// the other members do not gossip a correction, so Quiet allows time for a push/pull
// exchange.
func (c *livenessChecker) Quiet() {
	for _, a := range runningAgents(c) {
		h := a.Host()
		for _, other := range c.Hosts() {
			state, up := stateOf(a, other), other.Agent() != nil
			switch {
			case state == swim.Suspect.String() && c.Now()-c.Disturbed() < maxSuspicionTimeout(len(c.Hosts()))*11/10:
				// The suspicion may have started during the faults, and the agent's
				// clock may be slow.
			case up && state != swim.Alive.String() && h.Pool() == other.Pool() && !c.recentlyDeclaredDead(a, other) &&
				!c.Early(ruleAlive, boundRejoin):
				c.Fail(ruleAlive, hostNames(h, other), "%s is running, but %s lists it as %s",
					other.Name(), h.Name(), state)
			case !up && state == swim.Alive.String() && !c.Early(ruleDead, boundRejoin):
				c.Fail(ruleDead, hostNames(h, other), "%s is down, but %s lists it as alive", other.Name(), h.Name())
			}
		}
	}
}

// recentlyDeclaredDead reports whether an agent recently declared another host dead.
func (c *livenessChecker) recentlyDeclaredDead(a Agent, other Host) bool {
	last, known := c.gossip.lastReport(a, other.Name())
	return known && last.state == swim.Dead && c.Now()-last.at < swim.DefaultLAN().PushPullInterval+10*time.Second
}

// stateOf returns the name of h's state in the agent's member list.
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

// boundDetectCrash returns how long a pool of n members may take until all members know of a
// crash. Some member probes the crashed one within 2n-1 periods (swim 4.3), each
// stretched by at most the maximum local health multiplier. Then the suspicion lasts
// for its maximum timeout (lifeguard IV-B), and the update takes a few gossip rounds to
// spread.
func boundDetectCrash(n int) time.Duration {
	c := swim.DefaultLAN()
	probeCycle := time.Duration(2*n-1) * c.ProbeInterval * time.Duration(1+c.AwarenessMax)
	return probeCycle + maxSuspicionTimeout(n) + 20*c.GossipInterval
}
