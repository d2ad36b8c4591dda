package random

import (
	"fmt"
	"math/rand/v2"
	"time"

	"praetor/sim/kernel"
)

// addServices adds service instances on all hosts, clients that look them up, and faults
// of the client agents. It uses its own random stream.
func (r *randomScenario) addServices(rng *rand.Rand) {
	if r.focus != Catalog && (r.focus != All && r.focus != Locks || rng.IntN(4) > 0) {
		return
	}
	flipInterval := []time.Duration{200, 1000, 5000}[rng.IntN(3)] * time.Millisecond
	r.line("services %d names=%d flip=%v", 1+rng.IntN(12), 1+rng.IntN(3), flipInterval)
	sessions := r.focus == Locks // prepared queries can be bound to the lock clients' sessions
	if rng.IntN(2) == 0 || sessions {
		n, think := 1+rng.IntN(3), []time.Duration{100, 1000}[rng.IntN(2)]*time.Millisecond
		queries := ""
		if rng.IntN(2) == 0 || sessions {
			queries = " queries=1"
		}
		r.line("lookups %d think=%v%s", n, think, queries)
	}
	if rng.IntN(4) == 0 { // rename a node directly in the catalog, bypassing the agents
		t := kernel.Uniform(rng, faultsBegin, 10*time.Second)
		r.at(t, "catalog-register tea web node-id=4f1c address=192.0.2.7")
		r.at(t+kernel.Uniform(rng, time.Second, 9*time.Second),
			"catalog-register cup web node-id=4f1c address=192.0.2.7")
	}
	if r.agents == 0 || rng.IntN(2) == 0 {
		return
	}
	for t := faultsBegin; t < faultsEnd; t += kernel.Uniform(rng, 100*time.Millisecond, 4*time.Second) {
		r.at(t, "%s", agentFault(rng, fmt.Sprintf("a%d", 1+rng.IntN(r.agents))))
	}
}

// addUserEvents adds user events. It uses its own random stream.
func (r *randomScenario) addUserEvents(rng *rand.Rand) {
	if r.focus != SWIM && (r.focus != All || rng.IntN(4) > 0) {
		return
	}
	for n := range 2 + rng.IntN(6) {
		r.at(kernel.Uniform(rng, faultsBegin, faultsEnd-faultsBegin), "fire e%d", n+1)
	}
}

// addLockClients adds clients that hold locks, and faults that affect them.
func (r *randomScenario) addLockClients(rng, faultRNG *rand.Rand) {
	if r.focus != Locks && (r.focus != All || rng.IntN(4) > 0) {
		return
	}
	think := []int{50, 100, 300}[rng.IntN(3)]
	ttl := []int{1, 3, 6}[rng.IntN(3)]
	delay := []int{0, 1, 3}[rng.IntN(3)]
	n, keys := 2+rng.IntN(4), 1+rng.IntN(3)
	r.line("lockers %d keys=%d think=%dms ttl=%ds delay=%ds%s", n, keys, think, ttl, delay, r.addLockFaults(faultRNG))
}

// addLongFault adds one of three unusually long phases to some runs:
//
//   - a partition that lasts until the halves have declared each other failed and
//     stopped gossiping to each other;
//   - a server that stays failed until a new server has replaced it;
//   - an idle period that lasts until tombstones are reaped, followed by a leader crash.
//
// It returns the time at which the faults end.
func (r *randomScenario) addLongFault(rng *rand.Rand) time.Duration {
	duration := kernel.Uniform(rng, 60*time.Second, 60*time.Second) // 60s to 120s
	switch choice := rng.IntN(8); {
	case choice == 0 && r.focus == SWIM:
		r.line("at %v partition halves", faultsEnd)
		// Heal all links, not only those within a quorum. Members retry failed peers at
		// random, so they could take very long to find the few that are reachable.
		r.line("at %v heal", faultsEnd+duration)
	case choice == 0 && r.focus == Catalog && r.membershipChanges == 0:
		r.line("at %v heal", faultsEnd)
		r.line("restart all")
		r.line("binary n%d speaks=older", 1+rng.IntN(r.servers)) // the others reject its gossip, so it appears failed
		r.line("wait 30s")
		r.line("server n%d joins all%s", r.servers+1, r.serverArgs)
	case choice == 1 && (r.focus == All || r.focus == KV) && rng.IntN(4) == 0:
		r.line("at %v recover all", faultsEnd)
		r.line("stop")
		r.line("wait 17m")
		r.line("clients 2 keys=3 think=50ms")
		r.line("crash leader")
		duration = 17*time.Minute + 3*time.Second
	default:
		return faultsEnd
	}
	return faultsEnd + duration
}

// addFaultFreePhase adds a final phase without other faults to some runs. The
// checkers relax some rules during faults, so this phase is checked more strictly. It
// tests either lookups while services change, or the detection of one failed agent.
func (r *randomScenario) addFaultFreePhase(rng *rand.Rand) {
	choice := rng.IntN(10)
	switch {
	case choice == 0 && (r.focus == Catalog || r.focus == All && r.agents > 0):
		r.line("network loss=0%% flip=0%% burst=0%% tail=0%% garble=0%% reset=0%%")
		r.line("services %d names=%d flip=%ds", 3+rng.IntN(8), 1+rng.IntN(4), 5+rng.IntN(10))
		r.line("lookups 3 think=1s queries=1")
		r.line("wait 240s")
	case choice == 1 && (r.focus == Catalog || r.focus == SWIM):
		r.line("%s a%d", []string{"crash", "kill"}[rng.IntN(2)], 1+rng.IntN(r.agents))
		r.line("wait %v", kernel.Uniform(rng, 60*time.Second, 60*time.Second).Round(time.Second))
		r.line("restart all")
	default:
		return
	}
	r.line("quiet 30s")
}

// addShortTimeouts gives one agent shorter gossip timeouts than the others in some runs.
// That must not cause any other agent to be declared failed.
func (r *randomScenario) addShortTimeouts(rng *rand.Rand) {
	if r.agents > 0 && rng.IntN(6) == 0 {
		r.line("timing a%d gossip=%d", 1+rng.IntN(r.agents), 2+rng.IntN(3))
	}
}

// addAgentOutage isolates one agent in some runs, while all others are healthy. The agent
// may return before or after it is declared failed. In other runs, all client agents
// lose power at the same time. A returning agent must not harm the agents that stayed.
func (r *randomScenario) addAgentOutage(rng *rand.Rand) {
	if r.agents == 0 || rng.IntN(4) > 0 {
		return
	}
	r.line("wait 20s")
	if rng.IntN(4) > 0 {
		r.line("isolate a%d", 1+rng.IntN(r.agents))
		r.line("wait %v", kernel.Uniform(rng, 10*time.Second, 80*time.Second).Round(time.Second))
		r.line("heal")
	} else {
		r.line("crash agents")
		r.line("wait %v", kernel.Uniform(rng, time.Second, 60*time.Second).Round(time.Second))
		r.line("restart agents")
	}
	r.line("wait 60s")
	r.line("quiet 30s")
}

// agentFault returns a random step that starts or ends a fault of an agent.
func agentFault(rng *rand.Rand, name string) string {
	steps := []string{
		"crash " + name, "kill " + name, "restart agents", "restart agents",
		"isolate " + name, "cut " + name + " leader", "heal",
		"maintenance " + name + " on", "maintenance " + name + " off",
	}
	return steps[rng.IntN(len(steps))]
}
