package faulttest

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"
)

// A stray is an agent that reaches production although it does not belong there.
// Whatever it says or does, production's quorum must keep serving.

// strayWithOtherSettings starts a new agent whose security settings differ from
// production's.
func strayWithOtherSettings(in *incident) {
	server := in.rng.IntN(4) > 0 && in.toleratesFailure() // losing one of two voters would stop the cluster
	in.hostStrays(true, in.startGuest(in.dc, server, func(n *node) {
		delete(n.config, "bootstrap_expect")
		in.randomizeSecurity(n)
	}))
}

func (in *incident) randomizeSecurity(n *node) {
	n.config["acl"] = pick(in.rng, object{}, object{"enabled": false}, object{"enabled": true, "default_policy": "allow"},
		object{"enabled": true, "default_policy": "deny"}, object{"enabled": true, "default_policy": "deny"})
	if in.rng.IntN(3) == 0 {
		n.config["encrypt"] = in.gossipKey
		n.config["encrypt_verify_incoming"], n.config["encrypt_verify_outgoing"] = false, usesEncryption(in.layout) && in.rng.IntN(2) == 0
	}
	in.logAction("  %s has acl %v, encrypt_verify_incoming %v, encrypt_verify_outgoing %v",
		n, n.config["acl"], n.config["encrypt_verify_incoming"], n.config["encrypt_verify_outgoing"])
}

// strayFromOtherCluster starts a second cluster with the same datacenter name, and lets
// some of it reach production.
func strayFromOtherCluster(in *incident) {
	otherSettings := in.rng.IntN(2) == 0
	server := in.startGuest(in.dc, true, func(n *node) {
		n.joinOnly(n)
		if n.config["bootstrap_expect"] = 1; otherSettings {
			in.randomizeSecurity(n)
		}
	})
	client := in.startGuest(in.dc, false, func(n *node) { n.joinOnly(server) })
	in.sleep(10 * time.Second)
	in.hostStrays(true, in.release(server, client)...)
}

// strayFromDrill rehearses a recovery on a copy of one server's directory, partitioned
// from production. Then some of the drill reaches production.
func strayFromDrill(in *incident) {
	original := in.pickVictim(in.dc.servers)
	var drill []*node
	var heals []func()
	for i, server := range []bool{true, true, false} {
		drill = append(drill, in.startGuest(in.dc, server, func(n *node) {
			heals = append(heals, in.partition([]*node{n}, in.nodes, 0))
			n.joinOnly(append(drill, n)[0])
			if delete(n.config, "bootstrap_expect"); i == 0 {
				in.logAction("  copy the data directory of %s to %s", original, n)
				n.restoreDrive(original.drive.clone())
				in.recoverAsSoleVoter(n)
			}
		}))
	}
	for _, n := range drill {
		u := in.viaAgent(n).asserting(recovers)
		u.within(time.Minute, func() { u.do("GET", "status/leader", nil).wantBody(fmt.Sprintf(`"%v:8300"`, drill[0].addr)) })
	}
	in.sleep(randomDuration(in.rng, time.Second, 15*time.Second))
	strays := in.release(drill...)
	for _, heal := range heals {
		heal()
	}
	// While the original is down, its recovered copy looks exactly like a real recovery.
	in.hostStrays(!slices.Contains(strays, drill[0]), strays...)
}

// joinOnly configures the agent to join no member other than target.
func (n *node) joinOnly(target *node) {
	n.config["retry_join"] = []any{target.addr}
	delete(n.config, "retry_join_wan")
}

// release points another cluster's agents at production: either all of them, or one of
// the last two after the others have been destroyed. It returns those agents.
func (in *incident) release(agents ...*node) []*node {
	strays := pick(in.rng, agents, agents[len(agents)-1:], agents[len(agents)-2:][:1])
	in.logAction("  point %v at production; destroy %v", strays, without(agents, strays...))
	for _, n := range without(agents, strays...) {
		n.kill()
	}
	n := strays[len(strays)-1]
	in.whileStopped(n, func() { n.config["retry_join"] = []string{in.dc.name + ".test"} })
	return strays
}

// hostStrays checks that production serves while the strays run and after they are
// gone. mayRestart tells whether production's servers may restart while they run.
func (in *incident) hostStrays(mayRestart bool, strays ...*node) {
	in.expectServiceFor(pick(in.rng, 3*time.Second, 5*time.Second, 30*time.Second))
	if in.rng.IntN(2) == 0 {
		in.runWorkloads()
	}
	if mayRestart {
		in.maybeRestartServers()
	}
	// Keep a client, with production's settings. A gossip key would remain in its keyring.
	if n := strays[0]; !n.server && (usesEncryption(in.layout) || n.config["encrypt"] == nil) && in.rng.IntN(2) == 0 {
		in.whileStopped(n, n.configure)
		in.followAdvice(n)
	}
	for _, n := range running(strays) {
		if in.rng.IntN(3) == 0 {
			in.logAction("  %s leaves", n)
			in.viaAgent(n).send("PUT", "agent/leave", nil)
		}
		in.crash(n)
	}
	in.expectServiceFor(pick(in.rng, time.Second, 15*time.Second))
	in.maybeRestartServers()
	in.restoreService(in.dc.nodes...)
	if in.hasACLs() {
		in.viaAgent(in.pickRunning(in.dc.nodes)).asserting(authorized).expectTokenRequired()
	}
	in.pruneStrangers()
}

// maybeRestartServers sometimes restarts one server or all of them.
func (in *incident) maybeRestartServers() {
	servers := pick(in.rng, nil, nil, []*node{in.pickVictim(in.dc.servers)}, in.dc.servers)
	if len(servers) == 0 {
		return
	}
	in.powerOff(servers...)
	in.start(servers...)
	in.followAdvice(in.dc.nodes...)
	in.sleep(brokenConnWindow)
	in.expectServiceFor(time.Second)
}

// expectServiceFor checks for the duration d that every agent can use the datacenter.
func (in *incident) expectServiceFor(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); in.sleep(2 * time.Second) {
		in.asserting(quorumServes).expectService(in.nodes, nonLeaderFailoverTimeout)
	}
}

// expectService checks that a write, a read and a DNS query to the user's datacenter
// each succeed within timeout, through each of the agents.
func (u *user) expectService(agents []*node, timeout time.Duration) {
	u.concurrently(len(agents), func(u *user, i int) {
		u.via = agents[i]
		key := fmt.Sprint("kv/probe/", u.via)
		u.within(timeout, func() { u.send("PUT", key, u.now().String()).wantBody("true") })
		u.within(timeout, func() { u.send("GET", key, nil).wantOK() })
		u.within(timeout, func() { u.sendDNS("baseline.service", dns.TypeA).wantBody(baselineAddress) })
	})
}

// pruneStrangers removes the members that are not among the datacenter's nodes from its
// gossip pool.
func (in *incident) pruneStrangers() {
	in.asserting(recovers).within(recoveryTimeout, func() {
		for _, n := range in.dc.nodes {
			u := in.viaAgent(n)
			for name := range strings.FieldsSeq(u.get("agent/members").field("*.Name")) {
				if !slices.Contains(sortedNames(in.dc.nodes), any(name)) {
					u.send("PUT", "agent/force-leave/"+name+"?prune", nil)
				}
			}
			u.get("agent/members").wantField("*.Name", sortedNames(in.dc.nodes)...)
		}
	})
}
