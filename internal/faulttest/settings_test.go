package faulttest

import (
	"cmp"
	"slices"
	"time"
)

// A settingsStep is a set of configuration keys that the operator changes on all agents
// before taking the next step.
type settingsStep struct {
	keys    object
	weakens bool
}

// securitySteps returns the manual's steps for turning one of the layout's protections
// off and on again, or ACLs on and off again. The second half undoes the first.
func (in *incident) securitySteps() []settingsStep {
	allow, deny := object{"acl.enabled": true, "acl.default_policy": "allow"}, object{"acl.enabled": true, "acl.default_policy": "deny"}
	off := object{"acl.enabled": false, "acl.default_policy": "allow"}
	choices := [][]settingsStep{{{allow, false}, {deny, false}, {allow, true}, {off, true}}}
	if in.hasACLs() {
		choices[0] = []settingsStep{{allow, true}, {off, true}, {allow, false}, {deny, false}}
	}
	verification := func(incoming string, outgoing ...string) []settingsStep {
		step := func(on bool, keys ...string) settingsStep {
			s := settingsStep{object{}, !on}
			for _, key := range keys {
				s.keys[key] = on
			}
			return s
		}
		return []settingsStep{step(false, incoming), step(false, outgoing...), step(true, outgoing...), step(true, incoming)}
	}
	if usesEncryption(in.layout) {
		choices = append(choices, verification("encrypt_verify_incoming", "encrypt_verify_outgoing"))
	}
	if usesTLS(in.layout) {
		const rpc = "tls.internal_rpc."
		choices = append(choices, verification(rpc+"verify_incoming", rpc+"verify_outgoing", rpc+"verify_server_hostname"))
	}
	return pick(in.rng, choices...)
}

// toggleSecurity changes a security setting in all datacenters and changes it back,
// either one agent at a time or on all agents at once. One agent may be down for the
// first half or throughout.
func toggleSecurity(in *incident) {
	steps, rolling := in.securitySteps(), in.rng.IntN(2) == 0
	absent := pick(in.rng, nil, []*node{in.pickExpendable()})
	in.powerOff(absent...)
	if !in.hasACLs() && steps[0].keys["acl.enabled"] != nil {
		in.prepareForACLs()
	}
	for i, step := range steps {
		in.logAction("  set %v; one agent at a time: %t", step.keys, rolling)
		for _, n := range in.nodes {
			for key, value := range step.keys {
				n.set(key, value)
			}
		}
		agents := without(in.nodes, absent...)
		if rolling {
			in.restartOneByOne(agents, step)
		}
		if i%2 == 0 {
			continue
		}
		if !rolling {
			in.powerOff(agents...)
		}
		if i == len(steps)-1 || in.rng.IntN(2) == 0 {
			agents, absent = in.nodes, nil
		}
		u := &incident{user: in.withToken(in.rootToken), operator: in.operator}
		u.restoreService(agents...)
		u.expectACLMode(agents)
	}
}

// prepareForACLs configures the tokens that a cluster without ACLs needs to turn them on.
func (in *incident) prepareForACLs() {
	for _, n := range in.nodes {
		n.set("primary_datacenter", in.dcs[0].name)
		if n.server {
			n.set("acl.tokens."+map[bool]string{true: "initial_management", false: "replication"}[n.dc == in.dcs[0]], in.rootToken)
		}
	}
}

// restartOneByOne restarts the agents, and checks after each that all of them serve.
// Protections are turned on in the primary datacenter first, and off there last.
func (in *incident) restartOneByOne(agents []*node, step settingsStep) {
	u := in.asserting(available).withoutThinkTime()
	if step.keys["acl.enabled"] != nil {
		u = u.withToken("") // an agent may be unable to resolve tokens while ACLs are being turned on or off
		if policy := step.keys["acl.default_policy"]; policy == "deny" || step.weakens && step.keys["acl.enabled"] == true {
			u = u.withToken(in.rootToken)
		}
	}
	if step.keys["acl.default_policy"] == "deny" && !in.hasACLs() {
		primary := u.inDC(in.dcs[0]).withLocalAgents()
		primary.within(syncTimeout, func() {
			primary.put("acl/token/"+anonymousAccessor, object{"Policies": primary.createPolicy(in.random.UUID(), dnsRules)})
		})
		in.sleep(time.Minute) // cached tokens expire
	}
	agents = shuffled(in.rng, agents)
	rank := func(n *node) int { return 2*toInt((n.dc == in.dcs[0]) == step.weakens) + toInt(!n.server) }
	slices.SortStableFunc(agents, func(a, b *node) int { return cmp.Compare(rank(a), rank(b)) })
	for _, n := range agents {
		in.logAction("  restart %s", n)
		n.stop()
		n.start()
		u.inDC(n.dc).expectService([]*node{n}, syncTimeout)
		u.inDC(n.dc).expectService(running(n.dc.nodes), nonLeaderFailoverTimeout)
	}
	in.sleep(3 * time.Second) // the last restart takes effect
}

const anonymousAccessor = "00000000-0000-0000-0000-000000000002"

// expectACLMode checks that the agents accept an anonymous write exactly if their
// configuration says so.
func (in *incident) expectACLMode(agents []*node) {
	for _, n := range agents {
		acl, _ := n.config["acl"].(object)
		want := map[bool]int{false: 200, true: 403}[acl["default_policy"] == "deny"]
		u := in.viaAgent(n).withToken("").asserting(authorized)
		u.within(syncTimeout, func() { u.send("PUT", "kv/open", "").wantStatus(want) })
	}
}

// forgetACLSettings restarts some or all servers without their ACL settings. They must
// serve no data until the operator has followed their advice.
func forgetACLSettings(in *incident) {
	servers := shuffled(in.rng, in.dc.servers)[:1+in.rng.IntN(len(in.dc.servers))]
	in.powerOff(servers...)
	for _, n := range servers {
		n.config["acl"] = object{"tokens": n.config["acl"].(object)["tokens"]}
	}
	in.start(servers...)
	expectTokensRequired := func() {
		for _, n := range in.dc.nodes {
			in.viaAgent(n).asserting(authorized).expectTokenRequired()
		}
	}
	in.sleep(randomDuration(in.rng, 0, 15*time.Second))
	expectTokensRequired()
	in.restoreService(in.dc.nodes...)
	expectTokensRequired()
	for _, n := range servers {
		in.whileStopped(n, n.configure)
	}
	in.followAdvice(in.dc.nodes...)
	in.expectACLMode(in.dc.nodes)
}
