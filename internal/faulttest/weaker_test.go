package faulttest

import (
	"strings"
	"time"

	"github.com/miekg/dns"
)

// startWeakerAgent adds a server or client agent whose ACL settings are missing or
// weaker than the cluster's. No agent may serve a request without a token.
func startWeakerAgent(in *incident) {
	server := in.seed%2 == 0 && in.toleratesFailure() // losing one of two voters would stop the cluster
	guest := in.startGuest(in.dc, server, func(n *node) {
		delete(n.config, "bootstrap_expect")
		switch variant := in.seed / 2 % 3; {
		case variant == 0:
			n.config["acl"].(object)["default_policy"] = "allow"
		case variant == 1 && server:
			n.config["acl"] = object{"enabled": false}
		default:
			delete(n.config, "acl")
		}
	})
	u := in.asserting(authorized)
	u.within(recoveryTimeout, func() {
		if r := u.inDC(in.dc).get("agent/members"); !strings.Contains(r.body, guest.name) {
			u.failf("%v; want %s", r, guest)
		}
	})
	in.sleep(5 * time.Second)
	for _, n := range append(running(in.dc.nodes), guest) {
		u.viaAgent(n).expectTokenRequired()
	}
	in.runWorkloads()
	guest.kill()
	heal := in.partition([]*node{guest}, in.nodes, 0) // the guest must have persisted the cluster's ACL settings
	guest.start()
	u.viaAgent(guest).expectTokenRequired()
	guest.kill()
	heal()
	u.within(recoveryTimeout, func() {
		u.inDC(in.dc).send("PUT", "agent/force-leave/"+guest.name+"?prune", nil)
		u.inDC(in.dc).get("agent/members").wantField("#", len(in.dc.nodes))
	})
}

// expectTokenRequired checks that the user's agent rejects requests without a token.
func (u *user) expectTokenRequired() {
	for _, request := range []string{"GET kv/" + baselineKey + "?stale", "PUT kv/open", "GET snapshot?stale", "GET operator/keyring",
		"GET agent/self", "PUT event/fire/open", "PUT agent/maintenance?enable=false"} {
		method, path, _ := strings.Cut(request, " ")
		if r := u.withToken("").send(method, path, nil); r.status == 200 {
			u.failf("%v; this request should require a token", r)
		}
	}
}

// dropACLSettings restarts all servers without their ACL settings. The cluster must
// accept anonymous requests only after the operator disables ACLs explicitly, and never
// through an agent that still has ACLs enabled.
func dropACLSettings(in *incident) {
	u, client := in.asserting(authorized), in.dc.nodes[len(in.dc.nodes)-1]
	restart := func(change func(object)) {
		in.powerOff(in.dc.nodes...)
		for _, n := range in.dc.nodes {
			if n.server {
				change(n.config)
			}
			n.start()
		}
		in.sleep(10 * time.Second)
	}
	restart(func(config object) { delete(config, "acl") })
	misconfigured := in.dc.nodes[len(in.dc.nodes)-2]
	misconfigured.stop()
	delete(misconfigured.config, "acl")
	misconfigured.start()
	in.sleep(5 * time.Second)
	for _, n := range in.dc.nodes {
		u.viaAgent(n).expectTokenRequired()
		u.viaAgent(n).sendDNS("baseline.service", dns.TypeA).wantStatus(500)
	}
	if r := u.viaAgent(in.leader).send("GET", "kv/"+baselineKey, nil); !strings.Contains(r.body,
		"acl.enabled = false if you intend to disable ACLs") {
		u.failf("%v; want an error that explains how to disable ACLs", r)
	}

	restart(func(config object) { config["acl"] = object{"enabled": false} })
	u.viaAgent(in.leader).withToken("").send("GET", "kv/"+baselineKey, nil).wantOK()
	u.viaAgent(client).expectTokenRequired()

	restart(func(config object) { delete(config, "acl") })
	u.viaAgent(in.leader).withToken("").send("GET", "kv/"+baselineKey, nil).wantOK()
}

// disableVerification restarts agents with verification of incoming gossip and RPC
// turned off, and checks that an agent without the gossip key still cannot join.
func disableVerification(in *incident) {
	for _, n := range []*node{in.dc.servers[0], in.dc.nodes[len(in.dc.nodes)-1]} {
		n.stop()
		n.config["encrypt_verify_incoming"] = false
		n.config["tls"].(object)["internal_rpc"] = object{"verify_incoming": false}
		n.start()
	}
	in.operator.awaitHealth()
	for _, n := range []*node{in.dc.servers[0], in.dc.nodes[len(in.dc.nodes)-1]} {
		guest := in.startGuest(in.dc, false, func(g *node) {
			delete(g.config, "encrypt")
			g.config["retry_join"] = []any{n.addr}
		})
		in.sleep(3 * time.Second)
		if r := in.viaAgent(n).get("agent/members"); strings.Contains(r.body, guest.name) {
			in.asserting(authorized).failf("%v; %s has no key", r, guest)
		}
		guest.kill()
	}
}

// denyWithWarmCaches changes the default policy from allow to deny on two of three servers. The
// agents that keep running must stop serving what they have cached for the anonymous token.
func denyWithWarmCaches(in *incident) {
	in.powerOff(in.dc.nodes...)
	for _, n := range in.dc.nodes {
		n.set("acl.default_policy", "allow")
		n.set("acl.tokens.dns", "")
	}
	in.dc.nodes[3].config["acl"] = object{"enabled": false}
	in.start(in.dc.nodes...)
	u, unchanged := in.withToken("").asserting(revoked), in.dc.nodes[2:]
	expect := func(timeout time.Duration, instances, status int) {
		u.concurrently(len(unchanged), func(u *user, i int) {
			u.via = unchanged[i]
			u.within(timeout, func() {
				u.send("GET", "health/service/baseline?cached", nil).wantOK().wantField("#", instances)
				u.sendDNS("baseline.service", dns.TypeA).wantStatus(status)
			})
		})
	}
	// The clients must use the server that keeps running, so that no connection breaks.
	in.partition(in.dc.nodes[3:], in.dc.servers[:2], 8300)
	expect(recoveryTimeout, 1, 200)
	for _, n := range in.dc.servers[:2] {
		in.whileStopped(n, func() { n.set("acl.default_policy", "deny") })
		in.awaitLeader(n)
	}
	if in.CacheDNS {
		expect(tokenTTL, 0, 404)
		return
	}
	// Without use_cache, the last result is kept for outages, and only a query would replace it.
	in.sleep(tokenTTL)
	in.powerOff(in.dc.servers...)
	for _, n := range unchanged[1:] {
		u.viaAgent(n).sendDNS("baseline.service", dns.TypeA).wantStatus(500)
	}
}
