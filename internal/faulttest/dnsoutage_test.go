package faulttest

import (
	"slices"
	"time"

	"github.com/miekg/dns"
)

// dnsOutages assert exactly what an agent has cached, so each needs a cluster of its own.
var dnsOutages = []fault{
	{"resolve DNS names with no server", resolveDuringOutage, func(l layout) bool {
		return hasTwoDatacenters(l) && (!l.hasACLs() || l.DownPolicy == "extend-cache" && l.CopyTokens)
	}},
	{"narrow the DNS token and stop all servers", revokeBeforeOutage, func(l layout) bool {
		return slices.Equal(l.Servers, []int{3}) && (l.DownPolicy == "deny" || l.DownPolicy == "extend-cache")
	}},
}

// wantKnownNames checks that the user's agent resolves every kind of name within limit,
// and that a deregistered service stays absent.
func (u *user) wantKnownNames(limit time.Duration) {
	names := []struct {
		name  string
		qtype uint16
		want  string
	}{
		{"known.service.consul.", dns.TypeA, "192.0.2.7"},
		{"v1.KNOWN.service.dc1.consul.", dns.TypeSRV, "1 1 80 known.node.dc1.consul."},
		{"known.service.consul.", dns.TypeAAAA, ""},
		{"known.node.consul.", dns.TypeA, "192.0.2.7"},
		{"7.2.0.192.in-addr.arpa.", dns.TypePTR, "known.node.dc1.consul."},
		{"baseline.query.consul.", dns.TypeA, baselineAddress},
		{"failover.query.consul.", dns.TypeA, baselineAddress},
	}
	u.concurrently(len(names), func(u *user, i int) {
		u.sendDNS(names[i].name, names[i].qtype).wantBody(names[i].want).wantWithin(limit)
	})
	u.wantRemoteNames(u.otherDC(), limit)
	u.sendDNS("gone.service.consul.", dns.TypeA).wantStatus(404)
}

// wantRemoteNames checks that the user's agent resolves names in dc within limit.
func (u *user) wantRemoteNames(dc *datacenter, limit time.Duration) {
	kinds := []string{"service", "node", "query"}
	u.concurrently(len(kinds), func(u *user, i int) {
		u.sendDNS("baseline."+kinds[i]+"."+dc.name+".consul.", dns.TypeA).wantBody(baselineAddress).wantWithin(limit)
	})
}

// resolveDuringOutage checks that agents keep resolving known names while the servers of
// dc1 hang, while they are dead, and while only a lagging one is back.
func resolveDuringOutage(in *incident) {
	const firstWait, noWait = time.Second, 50 * time.Millisecond
	client, servers := in.dc.nodes[len(in.dc.nodes)-1], in.dc.servers
	u, writer := in.viaAgent(client).withoutThinkTime().asserting(survivesOutage), in.viaAgent(in.leader)
	for _, name := range []string{"known", "gone"} {
		writer.put("catalog/register", object{
			"Node": "known", "Address": "192.0.2.7", "Service": object{"Service": name, "Tags": []string{"v1"}, "Port": 80},
		})
	}
	u.within(5*time.Second, func() { u.sendDNS("gone.service.consul.", dns.TypeA).wantOK() })
	in.sleep(2 * time.Second)
	laggard := without(servers, in.leader)[0]
	laggard.stop()
	in.sleep(time.Second)
	writer.put("catalog/deregister", object{"Node": "known", "ServiceID": "gone"})
	u.within(10*time.Second, func() { u.wantKnownNames(firstWait) })
	wantRemote := func(limit time.Duration) {
		for _, n := range in.otherDC().nodes {
			u.viaAgent(n).wantRemoteNames(in.dc, limit)
		}
	}
	u.within(10*time.Second, func() { wantRemote(firstWait) })

	in.partition(servers, without(in.nodes, servers...), 0) // to the others, the servers hang
	u.wantKnownNames(firstWait)
	u.sendDNS("unknown.service.consul.", dns.TypeA).wantStatus(500).wantWithin(2 * time.Second)
	wantRemote(firstWait)
	in.sleep(2 * time.Second)
	u.wantKnownNames(firstWait)
	in.sleep(2 * time.Second)
	u.wantKnownNames(noWait)
	u.sendDNS("never-seen.service.consul.", dns.TypeA).wantStatus(500)

	for _, n := range running(servers) {
		n.kill()
	}
	for _, heal := range in.healFuncs {
		heal()
	}
	in.healFuncs = nil
	in.sleep(90 * time.Second) // gossip declares the servers failed
	u.wantKnownNames(noWait)
	wantRemote(firstWait)

	laggard.start() // it has no leader, and still has the deregistered service
	for range 5 {
		in.sleep(4 * time.Second)
		u.wantKnownNames(firstWait)
	}

	in.operator.restartAll()
	in.operator.awaitHealth()
	in.retry(func() { in.put("catalog/deregister", object{"Node": "known"}) })
	u.within(5*time.Second, func() { u.sendDNS("known.service.consul.", dns.TypeA).wantStatus(404) })
}

// revokeBeforeOutage checks that an outage does not revive the permissions of a DNS
// token, and that cached results follow acl.down_policy.
func revokeBeforeOutage(in *incident) {
	narrowed, unchanged := in.dc.nodes[3], in.dc.nodes[4]
	secret := in.random.UUID()
	in.put("acl/token", object{"AccessorID": accessorOf(secret), "SecretID": secret, "Policies": in.createPolicy(secret, dnsRules)})
	in.viaAgent(narrowed).put("agent/token/dns", object{"Token": secret})
	dig := func(n *node, name string) *response {
		return in.viaAgent(n).withoutThinkTime().asserting(revoked).sendDNS(name+".consul.", dns.TypeA)
	}
	in.within(5*time.Second, func() { dig(narrowed, "baseline.service").wantOK() })
	in.put("acl/token/"+accessorOf(secret), object{"Policies": in.createPolicy("x"+secret, `node_prefix "" { policy = "read" }`)})
	in.sleep(tokenTTL)
	dig(narrowed, "baseline.node").wantOK() // any lookup refreshes the token
	dig(unchanged, "baseline.service").wantOK()
	in.sleep(time.Second)

	in.powerOff(in.dc.servers...)
	if r := dig(narrowed, "baseline.service"); r.status == 200 {
		r.failf("%v; the token may no longer read this service", r)
	}
	in.sleep(tokenTTL)
	dig(unchanged, "baseline.service").wantStatus(map[bool]int{false: 200, true: 500}[in.DownPolicy == "deny"])
}

// readCachedDuringOutage checks that a cached response ages while the servers hang, and
// that stale-if-error does not wait for them, whether they hang or are dead.
func readCachedDuringOutage(in *incident) {
	const path = "health/service/baseline?cached"
	u := in.viaAgent(in.dc.nodes[len(in.dc.nodes)-1]).withoutThinkTime().asserting(boundedStale)
	want := func() {
		r := u.withHeader("Cache-Control", "max-age=1, stale-if-error=600").send("GET", path, nil).wantOK()
		if r.header.Get("Age") == "0" || r.received.Sub(r.sent) > time.Second {
			u.failf("%v with Age %s; want a prompt response that has aged", r, r.header.Get("Age"))
		}
	}
	u.get(path)
	in.partition(in.dc.servers, without(in.nodes, in.dc.servers...), 0)
	in.sleep(30 * time.Second)
	want()
	in.powerOff(in.dc.servers...)
	want()
}
